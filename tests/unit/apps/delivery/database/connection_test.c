/* Which errors of a database are about one row. */
#include "apps/delivery/database/connection.h"

#include "tests/support/test.h"

TEST(values_constraints_limits_and_triggers_may_refuse_a_row)
{
    static const char *const codes[] = {"22P02", "22001", "23505", "23503", "54000",
                                        "P0001", "P0004", "44000", "U0001", "45000"};
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        assert_true(sql_may_be_row_error(codes[i], false));
    }
}

TEST(the_state_of_the_server_is_never_the_fault_of_a_row)
{
    static const char *const codes[] = {"",      "08006", "25006", "40001", "40P01", "53100",
                                        "55P03", "57014", "58030", "42501", "2200H", "XX001"};
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        assert_false(sql_may_be_row_error(codes[i], false));
        assert_false(sql_may_be_row_error(codes[i], true));
    }
}

TEST(a_syntax_error_is_about_a_row_only_when_it_is_in_a_value)
{
    static const char *const codes[] = {"42601", "42704", "0A000", "XX000"};
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        assert_false(sql_may_be_row_error(codes[i], false));
        assert_true(sql_may_be_row_error(codes[i], true));
    }
}
