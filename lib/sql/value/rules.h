/* The version of the rules by which SQL computes its results.
 *
 * A stored application keeps its rules until it is updated, because a replay must give the rows that
 * were already stored. So every change of a result depends on the rules, and released rules never
 * change. */
#pragma once

enum sql_rules {
    SQL_RULES_1 = 1, /* releases up to bc0af23f */
    SQL_RULES_2,
    SQL_RULES_NEWEST = SQL_RULES_2,
};
