/* The controllers' usage is bounded in time and in names. */
#include <stdio.h>

#include "controller/state/command/command.h"
#include "controller/state/db/usage.h"
#include "proto/schema/command.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

enum { FIRST_DAY = 20000, NAMES_KEPT = 4 };

/* Ten bytes were put into that stream at noon. */
static void use(struct script *script, uint32_t day, const char *name)
{
    uint8_t packed[512];
    uint64_t amounts[] = {[USAGE_PUT_BYTES] = 10};
    Weir__UsageRow row = WEIR__USAGE_ROW__INIT, *rows = &row;
    Weir__CmdUsage usage = WEIR__CMD_USAGE__INIT;
    Weir__Command command = WEIR__COMMAND__INIT, *commands = &command;
    Weir__CommandList list = WEIR__COMMAND_LIST__INIT;
    struct command_results results;
    struct error error;
    row.name = (char *)(uintptr_t)name;
    row.hour = (FIRST_DAY + day) * USAGE_DAY_HOURS + 12;
    row.amounts = amounts;
    row.n_amounts = sizeof(amounts) / sizeof(amounts[0]);
    usage.rows = &rows;
    usage.n_rows = 1;
    command.kind_case = WEIR__COMMAND__KIND_USAGE;
    command.usage = &usage;
    command.time_ms = (uint64_t)row.hour * USAGE_HOUR_MS;
    command.history_divisor = DB_USAGE_RESOURCES_MAX / NAMES_KEPT;
    list.commands = &commands;
    list.n_commands = 1;
    size_t size = weir__command_list__pack(&list, packed);
    assert_int_equal(command_apply(script->db, db_meta(script->db)->applied_index + 1,
                                   bytes_of(packed, size), &results, &error),
                     STATUS_OK);
    command_results_release(&results);
}

static void add_bytes(void *context, uint32_t hour, const uint64_t amounts[USAGE_UNITS])
{
    (void)hour;
    *(uint64_t *)context += amounts[USAGE_PUT_BYTES];
}

/* Each name with its bytes in the rows of hours, and in those of days. */
static void expect_stored(struct script *script, const char *wanted)
{
    char text[256] = "";
    size_t size = 0;
    for (struct db_usage_resource one = {0}; db_usage_resource_next(script->db, one.id, &one);) {
        uint64_t in_hours = 0, in_days = 0;
        db_usage_each(script->db, one.id, (struct db_usage_range){1, 0, UINT32_MAX}, add_bytes,
                      &in_hours);
        db_usage_each(script->db, one.id, (struct db_usage_range){USAGE_DAY_HOURS, 0, UINT32_MAX},
                      add_bytes, &in_days);
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%.20s %u %u;", one.name,
                                 (unsigned)in_hours, (unsigned)in_days);
    }
    assert_string_equal(text, wanted);
}

TEST_IN(script_set_up, script_tear_down, hours_are_kept_for_a_week_and_days_for_over_a_year)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    use(script, 0, "gone");
    for (uint32_t day = 0; day <= DB_USAGE_DAYS; day++) {
        use(script, day, "kept");
    }
    script_restart(script);
    expect_stored(script, "gone 0 10;kept 80 4010;");
    use(script, DB_USAGE_DAYS + 1, "kept");
    expect_stored(script, "kept 80 4010;");
}

TEST_IN(script_set_up, script_tear_down, too_many_names_share_one_until_others_expire)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    for (const char *names = "abcdefa"; *names != '\0'; names++) {
        use(script, 0, (const char[]){*names, '\0'});
    }
    expect_stored(script, "a 20 20;b 10 10;c 10 10;d 10 10;(others) 20 20;");
    use(script, DB_USAGE_DAYS + 1, "a");
    use(script, DB_USAGE_DAYS + 1, "g");
    expect_stored(script, "a 10 10;g 10 10;");
}
