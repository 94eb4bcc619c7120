/* What weirctl health says of an archive. */
#include "apps/status/archive.h"

#include <string.h>

#include "apps/status/judge.h"
#include "client/admin/whole.h"
#include "tests/support/test.h"

#define MINUTE_MS UINT64_C(60000)

static struct weir_archive_worker workers[2];
static struct weir_archive archive;
static struct judge judge;

static void begin(void)
{
    workers[0] = (struct weir_archive_worker){.name = "archivist-1", .error = ""};
    workers[1] = (struct weir_archive_worker){.name = "archivist-2", .error = ""};
    archive = (struct weir_archive){.is_set = true,
                                    .target = "cold",
                                    .bucket = "weir",
                                    .prefix = "",
                                    .wanted_lag_ms = MINUTE_MS,
                                    .lag_ms = MINUTE_MS,
                                    .line = 0xab,
                                    .state_bytes = 4096,
                                    .disks_last_s = UINT64_C(9) * 86400,
                                    .fullest_broker = 2,
                                    .restore_error = "",
                                    .delete_error = "",
                                    .workers = workers,
                                    .worker_count = 2};
}

static size_t count_findings(void)
{
    judge = (struct judge){0};
    const struct whole_archive whole = {.archive = archive};
    judge_archive(&judge, &whole.archive);
    judge_archive_problems(&judge, &archive);
    return judge.count;
}

static void expect_text(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("'%s' lacks '%s'", text, part);
    }
}

static void expect_finding(size_t at, const char *code, const char *what, const char *todo)
{
    assert_string_equal(judge.finding[at].code, code);
    expect_text(judge.finding[at].what, what);
    expect_text(judge.finding[at].todo, todo);
}

TEST(no_archive_and_a_sound_one_give_no_finding)
{
    archive = (struct weir_archive){0};
    assert_int_equal(count_findings(), 0);
    begin();
    archive.needs_adoption = true; /* as in a drill */
    archive.disks_last_s = 60;
    assert_int_equal(count_findings(), 0);
}

TEST(an_archive_needs_a_worker)
{
    begin();
    archive.worker_count = 0;
    archive.lag_ms = 30 * MINUTE_MS;
    assert_int_equal(count_findings(), 1);
    expect_finding(0, "archive_without_worker", "the last 30 minutes", "start a weir-archivist");
    archive.state_bytes = 0;
    assert_int_equal(count_findings(), 1);
    expect_text(judge.finding[0].what, "no copy of the cluster's state");
}

TEST(a_failing_store_is_reported_once_it_lasts)
{
    begin();
    workers[1].error = "403 AccessDenied";
    workers[1].failing_ms = 2000;
    assert_int_equal(count_findings(), 0);
    workers[1].failing_ms = archive.lag_ms = 20 * MINUTE_MS;
    assert_int_equal(count_findings(), 1);
    expect_finding(0, "archive_store_failing", "for 20 minutes at 1 of 2 workers",
                   "archivist-2 reports: 403 AccessDenied");
    assert_true(judge.finding[0].is_problem);
}

TEST(lag_says_what_is_at_stake)
{
    begin();
    archive.lag_ms = 4 * MINUTE_MS;
    assert_int_equal(count_findings(), 0);
    archive.lag_ms = 10 * MINUTE_MS;
    assert_int_equal(count_findings(), 1);
    expect_finding(0, "archive_behind",
                   "the last 10 minutes; without uploads the disk of broker-2 is full in 9 days",
                   "add a weir-archivist");
    assert_false(judge.finding[0].is_problem);
    archive.disks_last_s = 3600;
    assert_int_equal(count_findings(), 1);
    assert_true(judge.finding[0].is_problem);
    archive.disks_last_s = UINT64_MAX;
    assert_int_equal(count_findings(), 1);
    assert_null(strstr(judge.finding[0].what, "disk"));
}

TEST(each_kind_of_problem_has_its_remedy)
{
    static struct weir_archive_problem problems[] = {
        {WEIR_ARCHIVE_LOST, "old", 0, 1, 2},        {WEIR_ARCHIVE_DAMAGED, "orders", 3, 100, 200},
        {WEIR_ARCHIVE_DAMAGED, "orders", 4, 0, 10}, {WEIR_ARCHIVE_GAP, "clicks", 1, 5, 9},
        {WEIR_ARCHIVE_FORK, "trades", 2, 777, 778},
    };
    begin();
    archive.problems = problems;
    archive.problem_count = 1;
    assert_int_equal(count_findings(), 0);
    archive.problem_count = 5;
    assert_int_equal(count_findings(), 3);
    expect_finding(0, "archive_damaged", "offsets 100 to 199 of orders shard 3",
                   "weirctl archive skip orders 3 --accept-loss");
    expect_text(judge.finding[0].what, "and 1 more");
    expect_finding(1, "archive_gap", "uploads have stopped", "weirctl archive skip clicks 1");
    expect_finding(2, "archive_fork", "at offset 777", "weirctl stream archive trades --off");
}

TEST(shards_that_wait_for_their_restore_are_not_lost)
{
    begin();
    archive.shards_restoring = 8;
    archive.lag_ms = 600 * MINUTE_MS;
    assert_int_equal(count_findings(), 1);
    expect_finding(0, "shards_restoring", "8 shards are being restored", "wait");
    assert_true(judge_stops(&judge));
    archive.restore_error = "the brokers are in 2 zones";
    assert_int_equal(count_findings(), 1);
    expect_finding(0, "shards_restoring", "take no records", "allow-fewer-zones");

    const struct weir_cluster cluster = {.shards_without_leader = 9, .shards_without_majority = 7};
    struct weir_cluster rest = archive_without_restoring(&cluster, &archive);
    assert_int_equal(rest.shards_without_leader, 1);
    assert_int_equal(rest.shards_without_majority, 0);
    assert_int_equal(archive_without_restoring(&cluster, NULL).shards_without_majority, 7);
}

TEST(rows_that_are_behind_are_a_warning)
{
    begin();
    archive.shards_behind = 1;
    assert_int_equal(count_findings(), 1);
    expect_finding(0, "archive_catching_up", "the archive of 1 shard has", "wait");
    assert_false(judge.finding[0].is_problem);
}

TEST(json_has_the_line_in_hexadecimal_and_null_for_an_unknown_time)
{
    struct json json = {0};
    begin();
    archive.disks_last_s = UINT64_MAX;
    const Weir__ArchiveStatus status = WEIR__ARCHIVE_STATUS__INIT;
    const struct whole_archive whole = {.archive = archive, .status = &status};
    archive_write(&whole.archive, &json);
    json_raw(&json, NULL, bytes_of("", 1));
    expect_text((const char *)json.out.data, "\"line\": \"00000000000000ab\"");
    expect_text((const char *)json.out.data, "\"disks_last_s\": null");
    json_release(&json);
}
