/* Whether an application can be divided by key. */
#include "apps/analytics/prepare/prepare.h"
#include "lib/sql/plan/partition.h"

enum { REACH_MAX_MS = 3 * MS_HOUR };

/* Division by key changes the order of rows with different keys, which IN ORDER forbids, and which
 * applications of older releases must ask for. And at an update the old version may run on for some
 * seconds, when its tables in streams may be deleted. */
static bool allows_keys(const struct definition_body *body, const struct plan *plan)
{
    bool allows = !body->by_shard && plan->order == ORDER_UNSAID &&
                  (body->revision > 0 || body->parallelism.tasks > 0);
    for (size_t i = 0; i < body->table_count; i++) {
        allows &= body->stored[i].stream[0] == '\0' && body->tables[i].size <= DEFINITION_BYTES_MAX;
    }
    return allows;
}

bool definition_find_keys(const struct definition_body *body, struct plan *plan, uint64_t hours,
                          uint64_t out_keys[PLAN_INPUTS_MAX], int64_t *out_reach_ms)
{
    if (plan_joins_table(plan)) {
        bool is_found = allows_keys(body, plan) && plan_find_partition(plan, out_keys);
        *out_reach_ms = is_found ? TIME_NEVER : 0;
        return is_found;
    }
    int64_t reach_ms = 0;
    for (size_t i = 0; i < plan->operator_count && reach_ms <= REACH_MAX_MS; i++) {
        reach_ms += operator_reach(plan->operators[i], body->since_ms);
    }
    /* An update that changes the keys rebuilds their windows from the inputs. */
    bool can_rebuild = reach_ms <= REACH_MAX_MS && 2 * reach_ms <= (int64_t)hours * MS_HOUR;
    bool is_found = can_rebuild && allows_keys(body, plan) && plan_find_partition(plan, out_keys);
    *out_reach_ms = is_found ? reach_ms : 0;
    return is_found;
}
