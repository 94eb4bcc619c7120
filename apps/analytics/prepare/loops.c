/* Finds the way by which an application's rows would come back to the input that they are computed from. */
#include "apps/analytics/definition/calls.h"
#include "apps/analytics/live/drain.h"
#include "apps/analytics/prepare/prepare.h"
#include "base/cleanup.h"

/* Records of one stream cause records of another. */
struct feed {
    struct feed *next;
    struct bytes from, to;
    const char *application; /* NULL: the one that is checked */
    const struct feed *seen; /* the last search that has passed it, by its start */
};

static void add_feeds(const struct plan *plan, const char *application, struct arena *arena,
                      struct feed **list)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        bool follows[PLAN_OPERATORS_MAX] = {0};
        drain_mark_downstream(plan->streams[plan->inputs[i].stream].op, follows);
        drain_mark_error_readers(plan, follows);
        for (size_t k = 0; k < plan->output_count; k++) {
            struct feed *feed = follows[plan->streams[plan->outputs[k].stream].op->number]
                                    ? arena_take(arena, sizeof(*feed))
                                    : NULL;
            if (feed) {
                *feed = (struct feed){.next = *list,
                                      .from = arena_copy(arena, plan->inputs[i].source),
                                      .to = arena_copy(arena, plan->outputs[k].target),
                                      .application = application};
                *list = feed;
            }
        }
    }
}

/* The feed that ends a way from `at` back to the input of `start`; NULL: there is none. */
static const struct feed *find_way_back(struct feed *list, const struct feed *start,
                                        struct feed *at)
{
    const struct feed *last = bytes_equal(at->to, start->from) ? at : NULL;
    at->seen = start;
    for (struct feed *next = list; !last && next; next = next->next) {
        if (next->seen != start && bytes_equal(next->from, at->to)) {
            last = find_way_back(list, start, next);
        }
    }
    return last;
}

static void add_other_feeds(const struct preparation *p, struct arena *arena, struct feed **list)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition.kind = DEFINITION_KIND, .bodies = true};
    struct weir_definitions *all = NULL;
    if (weir_define(p->client, &options, p->timeout_ms, &all, &(struct weir_error){0}) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < all->count; i++) {
        const struct weir_definition *row = &all->definitions[i];
        AUTO(arena_release) struct arena own = {0};
        struct definition_body body;
        if (strcmp(row->name, p->name) == 0 ||
            definition_read(bytes_of(row->body, row->body_size), &own, &body) != STATUS_OK) {
            continue;
        }
        const struct plan_given given = definition_given(&body);
        struct plan *plan = plan_new(body.sql, &given, &(struct sql_errors){0});
        if (plan) {
            add_feeds(plan, (const char *)arena_copy(arena, bytes_of_string(row->name)).data, arena,
                      list);
        }
        plan_free(plan);
    }
    weir_definitions_free(all);
}

enum weir_status check_feeds_no_input(const struct preparation *p, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct feed *list = NULL;
    add_feeds(p->plan, NULL, &arena, &list);
    struct feed *const own = list;
    if (own && p->client) {
        add_other_feeds(p, &arena, &list);
    }
    for (struct feed *start = own; start && !arena.failed; start = start->next) {
        const struct feed *last = find_way_back(list, start, start);
        if (last) {
            (void)snprintf(
                error->text, sizeof(error->text),
                "the SQL would feed its own input %.*s%s%.64s, and read its rows again: write to another stream",
                NAME_ARGUMENTS(start->from), last->application ? " through the application " : "",
                last->application ? last->application : "");
            return error->status = WEIR_INVALID;
        }
    }
    return arena.failed ? call_lacks_memory(error) : WEIR_OK;
}
