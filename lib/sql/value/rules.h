/* The version of the rules by which SQL computes its results.
 *
 * A stored application keeps its rules until it is updated, because a replay must give the rows that
 * were already stored. So every change of a result depends on the rules, and released rules never
 * change. */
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
    SQL_RULES_NEWEST = SQL_RULES_5,
    /* What a text gets unless newer rules change its result, so that workers of 1.0 run it. They are
     * reported as old only with plan.lacks_correction. */
    SQL_RULES_USUAL = SQL_RULES_2,
};
