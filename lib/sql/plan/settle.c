/* Which dialect each statement has, and which remain after OR REPLACE, IF NOT EXISTS and DROP. */
#include "lib/sql/plan/internal.h"

static bool is_table_like(enum statement_kind kind)
{
    return kind == STATEMENT_CONNECTOR || kind == STATEMENT_VIEW || kind == STATEMENT_STREAM ||
           kind == STATEMENT_INPUT || kind == STATEMENT_TABLE;
}

static bool is_same_thing(const struct statement *a, const struct statement *b)
{
    enum statement_kind kind = b->kind == STATEMENT_DROP ? b->dropped : b->kind;
    if (a->dialect == DIALECT_STANDARD || b->dialect == DIALECT_STANDARD) {
        return is_table_like(a->kind) && is_table_like(kind) &&
               is_same_in_any_case(a->name, b->name);
    }
    if (a->kind == STATEMENT_SELECT || a->kind != kind || !bytes_equal(a->name, b->name)) {
        return false;
    }
    /* a stream may go out to several streams of the cluster */
    return kind != STATEMENT_OUTPUT || b->kind == STATEMENT_DROP ||
           bytes_equal(a->target, b->target);
}

void statements_choose_dialects(const struct planner *planner, struct script *script)
{
    bool is_kinesis = false;
    for (const struct statement *s = script->statements; s; s = s->next) {
        is_kinesis |= s->kind == STATEMENT_INPUT || s->kind == STATEMENT_PUMP;
    }
    /* An INSERT without a pump, and an input with a WATERMARK, are standard. */
    is_kinesis &= !script->has_standard && !(planner->given && planner->given->keeps_standard);
    for (struct statement *s = script->statements; s && planner->plan->rules >= SQL_RULES_9;
         s = s->next) {
        if (s->kind == STATEMENT_SELECT && s->dialect == DIALECT_EITHER) {
            bool is_bounded = planner->given && planner->given->is_bounded;
            s->dialect = is_kinesis && !is_bounded ? DIALECT_KINESIS : DIALECT_STANDARD;
            script->has_standard |= !is_kinesis;
        }
    }
}

struct statement *statements_settle(struct planner *planner, struct statement *all)
{
    struct statement *first = NULL, **end = &first;
    while (all) {
        struct statement *now = all, **old = &first;
        all = all->next;
        now->next = NULL;
        while (*old && !is_same_thing(*old, now)) {
            old = &(*old)->next;
        }
        if (now->is_conditional && (*old == NULL) == (now->kind == STATEMENT_DROP)) {
            continue;
        }
        if (*old && !now->replace && now->kind != STATEMENT_DROP) {
            plan_error(planner, now->name_place, "CREATE OR REPLACE …", "\"%.*s\" already exists",
                       NAME_ARGUMENTS(now->name));
        } else if (!*old && now->kind == STATEMENT_DROP) {
            plan_error(planner, now->name_place, NULL, "there is no \"%.*s\"",
                       NAME_ARGUMENTS(now->name));
        }
        if (*old) {
            end = end == &(*old)->next ? old : end;
            *old = (*old)->next;
        }
        if (now->kind != STATEMENT_DROP) {
            *end = now;
            end = &now->next;
        }
    }
    return first;
}
