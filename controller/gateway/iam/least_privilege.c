/* The setting that makes every action need an Allow, and who loses what by it. */
#include <string.h>

#include "base/check.h"
#include "controller/gateway/iam/internal.h"
#include "lib/iam/rights/survey.h"

enum { IMPLIED_MAX = 128 };

void set_least_privilege(struct iam_call *call, Weir__RightsRow__Kind of)
{
    static char name[] = RIGHTS_LEAST_PRIVILEGE;
    const char *enabled = parameter(call, "Enabled");
    bool is_wanted = strcmp(enabled, "true") == 0;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    (void)of;
    row.kind = WEIR__RIGHTS_ROW__KIND__SETTING;
    row.name = name;
    row.gone = !is_wanted;
    if (!is_wanted && strcmp(enabled, "false") != 0) {
        (void)refuse(call, 400, "ValidationError", "Enabled must be true or false.");
    } else if (is_wanted != rights_have_least_privilege(call->rights)) {
        (void)change_row(call, &row);
    }
}

struct implied_list {
    struct access_implied all[IMPLIED_MAX];
    size_t count;
};

static void add_implied(void *context, const struct access_implied *implied)
{
    struct implied_list *list = context;
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->all[i].operation, implied->operation) == 0 &&
            strcmp(list->all[i].action, implied->action) == 0) {
            return;
        }
    }
    CHECK(list->count < IMPLIED_MAX);
    list->all[list->count++] = *implied;
}

static void tell_loss(struct iam_call *call, const Weir__RightsRow *row,
                      const struct access_implied *implied)
{
    const struct iam_extents operation = rights_extents(call->rights, row, implied->operation);
    if (operation.allowed == IAM_NOWHERE || operation.denied == IAM_EVERYWHERE) {
        return;
    }
    const struct iam_extents action = rights_extents(call->rights, row, implied->action);
    if (action.allowed == IAM_EVERYWHERE || action.denied == IAM_EVERYWHERE) {
        return;
    }
    struct bytes who =
        arena_format(call->arena, "%s%s", row->kind == ROLE ? "role/" : "", row->name);
    answer_object(&call->answer, NULL);
    answer_text(&call->answer, "Who", who.data == NULL ? "" : (const char *)who.data);
    answer_text(&call->answer, "Operation", implied->operation);
    answer_text(&call->answer, "When", implied->when);
    answer_text(&call->answer, "Action", implied->action);
    answer_text(&call->answer, "Allowed", action.allowed == IAM_NOWHERE ? "nowhere" : "partly");
    answer_end(&call->answer);
}

/* A page has MaxItems callers. Other groups than that of certificates show in their members. */
void get_least_privilege(struct iam_call *call, Weir__RightsRow__Kind of)
{
    struct implied_list list = {0};
    struct page page;
    size_t callers = 0;
    if (!page_begin(call, &page)) {
        return;
    }
    access_each_implied(add_implied, &list);
    answer_bool(&call->answer, "Enabled", rights_have_least_privilege(call->rights));
    answer_list(&call->answer, "Losses");
    for (Weir__RightsRow__Kind kind = of; kind <= ROLE; kind++) {
        for (size_t i = 0; i < rights_count(call->rights, kind) && !page.is_truncated; i++) {
            const Weir__RightsRow *row = rights_at(call->rights, kind, i);
            bool is_listed = (kind != GROUP || strcmp(row->name, RIGHTS_CERTIFICATES) == 0) &&
                             page_takes_at(call, &page, callers++);
            for (size_t k = 0; is_listed && k < list.count; k++) {
                tell_loss(call, row, &list.all[k]);
            }
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}
