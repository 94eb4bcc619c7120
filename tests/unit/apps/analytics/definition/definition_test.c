#include "apps/analytics/definition/definition.h"

#include "apps/analytics/definition/status.h"
#include "apps/analytics/definition/streams.h"
#include "tests/support/test.h"

TEST(the_status_has_the_tasks_of_the_newest_report)
{
    const struct definition_report report = {
        .records = 5,
        .version = 2,
        .task_count = 2,
        .tasks = {{STAGE_READ, "a", 700, 5, 4000, 0}, {.stage = STAGE_COMPUTE}}};
    struct json text = {.compact = true};
    struct application_status status;
    definition_report_write(&report, &text);
    const struct weir_report reports[] = {{7, "new", text.out.data, text.out.size, 100},
                                          {7, "old", "{\"records\":1}", 13, 9000}};
    const struct weir_definitions list = {.reports = reports, .report_count = 2};
    struct weir_definition row = {.name = "app", .id = 7, .version = 2};
    application_status(&list, &row, 10000, &status);
    assert_string_equal(status.state, "RUNNING");
    assert_int_equal(status.report.task_count, 2);
    assert_string_equal(status.report.tasks[0].worker, "a");
    assert_int_equal(status.task_behind_s[0], 6);
    row.version++;
    application_status(&list, &row, 10000, &status);
    assert_string_equal(status.state, "STARTING");
    json_release(&text);
}

TEST(a_body_that_declares_streams_must_declare_all_of_them)
{
    const char *code =
        "CREATE INPUT s (n INTEGER) FROM STREAM 'in' FORMAT JSON; CREATE OUTPUT FROM s TO STREAM 'out' FORMAT JSON;";
    const char *wrong[][3] = {
        {"inn,i,t", "out", "in"}, {"in,out,t", "in", "out"}, {"in", "out,t", "t"}};
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(code), &(struct plan_given){0}, &errors);
    struct definition_body body = {.stored = {[1] = {.stream = "t"}}, .table_count = 2};
    struct bytes stream;
    assert_true(definition_check_streams(&body, plan, &stream));
    assert_true(definition_declare_streams(&body, plan));
    assert_true(bytes_equal(body.reads, bytes_of_string("in,t")));
    assert_true(definition_check_streams(&body, plan, &stream));
    for (size_t i = 0; i < 3; i++) {
        body.reads = bytes_of_string(wrong[i][0]);
        body.writes = bytes_of_string(wrong[i][1]);
        assert_false(definition_check_streams(&body, plan, &stream));
        assert_true(bytes_equal(stream, bytes_of_string(wrong[i][2])));
    }
    plan_free(plan);
}

TEST(a_body_that_reads_keys_is_too_new_for_workers_of_1_2)
{
    const struct definition_body body = {
        .sql = bytes_of_string("text"), .revision = SQL_RULES_3, .reads_keys = true};
    struct definition_body read;
    struct json text = {.compact = true};
    struct arena arena = {0};
    definition_write(&body, &text);
    assert_non_null(memmem(text.out.data, text.out.size, "\"revision\":6", 12));
    assert_int_equal(definition_read(buf_bytes(&text.out), &arena, &read), STATUS_OK);
    assert_true(read.reads_keys && definition_rules(&read) == SQL_RULES_3);
    json_release(&text);
    arena_release(&arena);
}

TEST(a_body_names_the_streams_of_its_large_tables)
{
    struct definition_body body = {.sql = bytes_of_string("text"),
                                   .tables = {bytes_of_string("1,a")},
                                   .stored = {[1] = {"_weir_sql_table_1", 300000, UINT32_MAX}},
                                   .table_count = 2,
                                   .revision = SQL_RULES_NEWEST};
    struct definition_body read;
    struct json text = {.compact = true};
    struct arena arena = {0};
    definition_write(&body, &text);
    assert_int_equal(definition_read(buf_bytes(&text.out), &arena, &read), STATUS_OK);
    assert_int_equal(read.table_count, 2);
    assert_int_equal(read.revision, SQL_RULES_NEWEST);
    assert_true(bytes_equal(read.tables[0], body.tables[0]));
    assert_memory_equal(read.stored, body.stored, sizeof(body.stored));
    json_release(&text);
    arena_release(&arena);
}

TEST(a_body_of_release_557dabd_has_its_tables_in_it_and_revision_0)
{
    const char *text = "{\"sql\":\"text\",\"from\":\"now\",\"begin\":1,\"since_ms\":5,"
                       "\"by_shard\":0,\"tables\":[\"1,a\",\"\"]}";
    struct definition_body read;
    assert_int_equal(definition_read(bytes_of_string(text), NULL, &read), STATUS_OK);
    assert_int_equal(read.revision, 0);
    assert_int_equal(read.table_count, 2);
    assert_true(bytes_equal(read.tables[0], bytes_of_string("1,a")));
    assert_string_equal(read.stored[0].stream, "");
}

TEST(a_body_is_written_back_as_it_was_read)
{
    const char *text =
        "{\"sql\":\"text\",\"from\":\"trim-horizon\",\"begin\":2,\"since_ms\":-5,\"by_shard\":1,"
        "\"revision\":1,\"reread_ms\":3,\"rewind_ms\":0,\"held_ms\":4,\"holds_open\":1,"
        "\"generations\":\"2,\",\"state_from_ms\":6,\"mixed_ms\":7,\"retired\":\"8,\",\"expired\":1,"
        "\"partial_totals\":[{\"version\":3,\"since_ms\":9},{\"version\":2,\"since_ms\":8}],"
        "\"reads\":\"in\",\"writes\":\"\",\"loss_version\":1,\"repeats_version\":2,\"lossless_ms\":3,"
        "\"lossy_update\":4,\"api\":\"{\\\"a\\\":1}\",\"tasks\":4,\"compute_tasks\":0,"
        "\"tables\":[{\"stream\":\"t\",\"size\":1,\"checksum\":4294967295},\"1,a\"]}";
    struct definition_body body;
    struct json again = {.compact = true};
    struct arena arena = {0};
    assert_int_equal(definition_read(bytes_of_string(text), &arena, &body), STATUS_OK);
    definition_write(&body, &again);
    assert_true(bytes_equal(buf_bytes(&again.out), bytes_of_string(text)));
    json_release(&again);
    for (size_t size = 0; size < strlen(text); size++) {
        assert_int_equal(definition_read(bytes_of(text, size), &arena, &body), STATUS_CORRUPT);
    }
    arena_release(&arena);
}

TEST(unknown_members_are_skipped_but_no_table_is)
{
    const char *newer =
        "{\"x\":{\"begin\":[1]},\"begin\":\"7\",\"sql\":\"text\",\"lossy_scaling\":2}";
    const char *wrong[] = {
        "{\"sql\":\"a\",\"tables\":{}}", "{\"sql\":\"a\",\"tables\":[{\"stream\":\"t\"}]}",
        "{\"sql\":\"a\",\"tables\":[{\"size\":1}]}",
        "{\"sql\":\"a\",\"tables\":[{\"stream\":\"t\",\"size\":4294967297}]}",
        "{\"sql\":\"a\",\"tables\":[\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\",\"\"]}"};
    struct definition_body body;
    assert_int_equal(definition_read(bytes_of_string(newer), NULL, &body), STATUS_OK);
    assert_int_equal(body.begin, 0);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(definition_read(bytes_of_string(wrong[i]), NULL, &body), STATUS_CORRUPT);
    }
}
