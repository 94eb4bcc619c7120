/* The callers for whom the policy that the upgrade writes is not enough (lib/access/implied.h). */
#include "base/cleanup.h"
#include "controller/active/upgrade/breaks.h"
#include "controller/context/rights.h"
#include "controller/state/implied.h"
#include "lib/iam/rights/survey.h"

enum { STOPS_TEXT_BYTES = 220 }; /* further actions are named without an example */

/* The actions that may stop one caller. */
struct stops {
    struct arena *arena;
    struct bytes text[2]; /* by its boundary, and by keys and endpoints */
};

static void add_stop(void *context, const struct implied_stop *stop)
{
    struct stops *stops = context;
    const Weir__RightsRow *limit = stop->limit;
    struct bytes *text = &stops->text[limit != NULL];
    const char *where = limit == NULL                                ? ""
                        : limit->kind == WEIR__RIGHTS_ROW__KIND__KEY ? " on key "
                                                                     : " through endpoint ";
    *text = arena_format(
        stops->arena, "%s%s%s%s%s", text->size == 0 ? "" : (const char *)text->data,
        text->size == 0 ? "" : ", ", stop->action, where, limit == NULL ? "" : limit->name);
    if (text->size > 0 && text->size <= STOPS_TEXT_BYTES) {
        *text = arena_format(stops->arena, "%s (for example in %s%s%s)", (const char *)text->data,
                             stop->operation, stop->when[0] == '\0' ? "" : " ", stop->when);
    }
}

static void add_caller(struct breaks *found, struct implied_survey *survey, size_t index)
{
    static const char *const kinds[] = {[WEIR__RIGHTS_ROW__KIND__USER] = "user",
                                        [WEIR__RIGHTS_ROW__KIND__GROUP] = "group",
                                        [WEIR__RIGHTS_ROW__KIND__ROLE] = "role"};
    static const char *const limits[] = {"its permissions boundary",
                                         "the policy of the key or endpoint"};
    AUTO(arena_release) struct arena arena = {0};
    const Weir__RightsRow *row = implied_caller(survey, index);
    struct stops stops = {.arena = &arena};
    implied_each_stop(survey, index, add_stop, &stops);
    for (size_t i = 0; i < sizeof(limits) / sizeof(*limits); i++) {
        if (stops.text[i].size > 0) {
            breaks_add(found, kinds[row->kind], row->name, "%s must allow what it uses of %s",
                       limits[i], (const char *)stops.text[i].data);
        }
    }
    found->arena->failed |= arena.failed;
}

void least_privilege_breaks(struct controller *c, struct breaks *found)
{
    AUTO(arena_release) struct arena arena = {0};
    struct rights *rights = rights_now(c);
    if (rights_have_least_privilege(rights)) {
        return;
    }
    struct implied_survey *survey =
        implied_survey_of(c->db, rights, watch_settings(c->watch)->account_id, &arena);
    for (size_t i = 0; survey != NULL && implied_caller(survey, i) != NULL; i++) {
        add_caller(found, survey, i);
    }
    found->arena->failed |= arena.failed;
}
