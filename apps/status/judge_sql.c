/* SQL applications that run, but wait for their owner's choice. */
#include <stdio.h>
#include <string.h>

#include "apps/status/flows.h"
#include "apps/status/rules.h"

bool judge_sql(struct judge *judge, const Weir__Flow *flow, const struct about *about)
{
    const bool is_stale = strncmp(flow->error, FLOW_SQL_STALE, strlen(FLOW_SQL_STALE)) == 0;
    if (is_stale) {
        judge_add(judge, ABOUT(CODE(sql_stale_rows), about->kind, about->name, about->command),
                  PROBLEM, "add that option with weirctl sql update", "SQL application %s: %s",
                  flow->name, flow->error);
    }
    const bool is_unmatched =
        strncmp(flow->error, FLOW_SQL_UNMATCHED, strlen(FLOW_SQL_UNMATCHED)) == 0;
    if (is_unmatched) {
        judge_add(
            judge, ABOUT(CODE(sql_column_unmatched), about->kind, about->name, about->command),
            WARNING, "change the column with weirctl sql update, or give the records that field",
            "SQL application %s reads NULL or a default: %s", flow->name, flow->error);
    }
    if (flow->has_old_rules) {
        char todo[JUDGE_TEXT_BYTES];
        (void)snprintf(todo, sizeof(todo),
                       "weirctl sql upgrade %s; with --dry-run, it shows which state is kept",
                       flow->name);
        judge_add(
            judge, ABOUT(CODE(sql_old_rules), about->kind, about->name, about->command), PROBLEM,
            todo,
            "SQL application %s keeps the SQL rules of an earlier release, under which some results may be wrong: the new ones need its owner's consent",
            flow->name);
    }
    return is_stale || is_unmatched;
}
