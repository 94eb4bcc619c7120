/* The version of the rules by which SQL computes its results. Every new text gets the newest.
 *
 * A stored application keeps its rules until it is corrected (apps/analytics/server/corrections.c) or
 * updated, because a replay must give the rows that were already stored. So every change of a result
 * depends on the rules, and released rules never change. */
#pragma once

enum sql_rules {
    SQL_RULES_1 = 1, /* releases up to bc0af23f */
    SQL_RULES_2,
    /* A table with a PRIMARY KEY is kept once and whole; it may declare __deleted. Some calls have
     * other results: see call_is_corrected(). */
    SQL_RULES_3,
    SQL_RULES_4, /* one name after UNNEST takes the only field of a ROW */
    SQL_RULES_5, /* CURRENT_TIMESTAMP is the time of arrival behind a watermark too */
    /* The numbers 6 to 8 are taken: see DEFINITION_REVISION. */
    SQL_RULES_9 = 9, /* release 2.0: no correction is left out, and no dialect is found by trial */
    SQL_RULES_NEWEST = SQL_RULES_9,
};
