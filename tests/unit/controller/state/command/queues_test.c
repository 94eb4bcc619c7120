/* The commands on queues, and the rows that they leave. */
#include <stdio.h>
#include <unistd.h>

#include "proto/schema/command_version.h"
#include "proto/schema/queue_settings.h"
#include "proto/schema/queue_unread.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/messages.h"
#include "tests/unit/controller/state/command/rows.h"

enum { DAY_MS = 24 * 3600 * 1000 };

static struct arena arena;
static uint32_t queues_max;

static int set_up(void **state)
{
    queues_max = 100;
    return rows_set_up(state);
}

static int tear_down(void **state)
{
    arena_release(&arena);
    return rows_tear_down(state);
}

#define SETTINGS(...) .settings = MESSAGE(QueueSettings, queue_settings, __VA_ARGS__)
#define UPKEEP(...)   apply(MESSAGE(CmdQueue, cmd_queue, __VA_ARGS__))
#define CONTROL(ACTION, ...)                                                              \
    MESSAGE(QueueControl, queue_control, .action = WEIR__QUEUE_CONTROL__ACTION__##ACTION, \
            __VA_ARGS__)
#define EXPECT(STATUS, ACTION, ...)                                                              \
    assert_int_equal(UPKEEP(.control = CONTROL(ACTION, .name = (char *)(uintptr_t)__VA_ARGS__)), \
                     STATUS_##STATUS)
#define REPORT(...) report(MESSAGE(QueueLoads__Part, queue_loads__part, __VA_ARGS__))
#define DEAD_LETTERS(name)                                               \
    .given = QUEUE_GIVEN(DEAD_LETTER_QUEUE) | QUEUE_GIVEN(MAX_RECEIVES), \
    SETTINGS(.dead_letter_queue = TEXT(name), .max_receives = 3)

static enum status apply(Weir__CmdQueue *queue)
{
    static uint64_t seed;
    Weir__Command command = WEIR__COMMAND__INIT;
    queue->seed = ++seed;
    queue->queues_max = queues_max;
    queue->bytes_max = 4000;
    command.kind_case = WEIR__COMMAND__KIND_QUEUE;
    command.queue = queue;
    return rows_apply(&command);
}

static void report(Weir__QueueLoads__Part *part)
{
    assert_int_equal(UPKEEP(.reports = &part, .n_reports = 1), STATUS_OK);
}

static const Weir__QueueRow *row(const char *name)
{
    const Weir__QueueRow *found = db_queue_find(rows.db, 0, name, &arena);
    assert_non_null(found);
    return found;
}

static uint64_t part_id(const char *name, size_t layout, size_t index)
{
    return row(name)->layouts[layout]->parts[index]->id;
}

static struct db_ledger ledger_of(const char *name)
{
    struct db_ledger ledger;
    uint64_t shard = row(name)->layouts[row(name)->n_layouts - 1]->parts[0]->ledger;
    assert_true(db_ledger_get(rows.db, (uint32_t)(shard >> 32), &ledger));
    return ledger;
}

TEST_IN(set_up, tear_down, the_name_gives_the_kind)
{
    static const char *const bad[] = {"",        ".fifo",       "a.b",
                                      "a b",     "a.fifo.fifo", "/a",
                                      "orders/", "orders/a/b",  "_weir_ledger@2/a"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        EXPECT(INVALID, CREATE, bad[i]);
    }
    EXPECT(NOT_FOUND, CREATE, "returns/a");
    assert_int_equal(db_ledger_count(rows.db), 0);
    EXPECT(OK, CREATE, "a.fifo");
    EXPECT(OK, CREATE, "orders/a.fifo");
    assert_int_equal(row("a.fifo")->kind, WEIR__QUEUE_ROW__KIND__FIFO);
    assert_int_equal(row("orders/a.fifo")->kind, WEIR__QUEUE_ROW__KIND__STREAM);
    assert_int_equal(row("orders/a.fifo")->start_ms, rows.clock_ms);
}

static uint64_t expired_ms_after(uint32_t retention_s, bool notes_expiry)
{
    assert_int_equal(
        UPKEEP(.notes_expiry = notes_expiry,
               .control = CONTROL(SET, .name = TEXT("a"), .given = QUEUE_GIVEN(RETENTION),
                                  SETTINGS(.retention_s = retention_s))),
        STATUS_OK);
    return row("a")->expired_ms;
}

TEST_IN(set_up, tear_down, a_second_raise_keeps_what_the_first_had_expired)
{
    EXPECT(OK, CREATE, "a");
    rows.clock_ms += DAY_MS;
    (void)expired_ms_after(60, true);
    uint64_t expired_ms = expired_ms_after(3600, true);
    assert_int_equal(expired_ms_after(7200, true), expired_ms);
}

TEST_IN(set_up, tear_down, a_raise_is_not_dated_by_a_clock_that_was_ahead_before)
{
    EXPECT(OK, CREATE, "a");
    rows.clock_ms += 2 * DAY_MS;
    (void)expired_ms_after(60, true);
    (void)expired_ms_after(120, true);
    rows.clock_ms -= DAY_MS;
    uint64_t expired_ms = expired_ms_after(3600, true);
    assert_int_equal(expired_ms, rows.clock_ms - 120000);
}

TEST_IN(set_up, tear_down, a_raised_retention_notes_what_has_expired)
{
    EXPECT(OK, CREATE, "a");
    rows.clock_ms += DAY_MS;
    assert_int_equal(expired_ms_after(60, true), 0);
    assert_int_equal(expired_ms_after(120, false), 0);
    uint64_t expired_ms = expired_ms_after(3600, true);
    assert_int_equal(expired_ms, rows.clock_ms - 120000);
    rows.clock_ms += DAY_MS;
    expired_ms = expired_ms_after(7200, true);
    assert_int_equal(expired_ms, rows.clock_ms - 3600000);
    assert_int_equal(expired_ms_after(9000, false), 0);
}

TEST_IN(set_up, tear_down, only_the_given_settings_are_changed_or_compared)
{
    EXPECT(OK, CREATE, "a", .given = QUEUE_GIVEN(VISIBILITY),
           SETTINGS(.visibility_s = 0, .wait_s = 9));
    assert_int_equal(row("a")->settings->visibility_s + row("a")->settings->wait_s, 0);
    assert_int_equal(row("a")->settings->retention_s, 345600);
    EXPECT(OK, CREATE, "a");
    EXPECT(EXISTS, CREATE, "a", .exclusive = true);
    EXPECT(EXISTS, CREATE, "a", .given = QUEUE_GIVEN(VISIBILITY), SETTINGS(.visibility_s = 30));
    assert_non_null(strstr(rows_said(), "VisibilityTimeout"));

    uint64_t version = row("a")->version;
    EXPECT(VALIDATION, SET, "a", .given = QUEUE_GIVEN(RETENTION), SETTINGS(.retention_s = 59));
    EXPECT(VALIDATION, SET, "a", .given = QUEUE_GIVEN(DELAY), SETTINGS(.delay_s = 901));
    EXPECT(VALIDATION, SET, "a", .given = QUEUE_GIVEN(CONTENT_DEDUPLICATION));
    EXPECT(OK, SET, "a", .if_version = version,
           .given = QUEUE_GIVEN(DELAY) | QUEUE_GIVEN(DELAY_MAX),
           SETTINGS(.delay_s = 901, .delay_max_s = 901));
    EXPECT(STALE, SET, "a", .if_version = version);
}

TEST_IN(set_up, tear_down, a_dead_letter_queue_exists_is_of_the_same_kind_and_allows_it)
{
    EXPECT(INVALID, CREATE, "dead", .given = QUEUE_GIVEN(REDRIVE_ALLOW_POLICY),
           SETTINGS(.redrive_allow_policy = TEXT("{\"redrivePermission\":\"byQueue\"}")));
    EXPECT(INVALID, CREATE, "a", DEAD_LETTERS("dead"));
    EXPECT(OK, CREATE, "dead", .given = QUEUE_GIVEN(REDRIVE_ALLOW_POLICY),
           SETTINGS(.redrive_allow_policy =
                        TEXT("{ \"redrivePermission\": \"byQueue\", \"sourceQueueArns\": "
                             "[ \"arn:aws:sqs:us-east-1:000000000000:a\" ] }")));
    EXPECT(INVALID, CREATE, "b", DEAD_LETTERS("dead"));
    EXPECT(OK, CREATE, "a", DEAD_LETTERS("dead"));
    EXPECT(INVALID, SET, "a", DEAD_LETTERS("a"));
    EXPECT(INVALID, CREATE, "b.fifo", DEAD_LETTERS("a"));
    EXPECT(OK, SET, "dead", DEAD_LETTERS("a")); /* a circle */
    EXPECT(OK, DELETE, "dead");
    EXPECT(OK, SET, "a", .given = QUEUE_GIVEN(VISIBILITY));
}

TEST_IN(set_up, tear_down, queues_share_two_ledgers_for_each_broker_up_to_their_limits)
{
    char policy[3000] = "";
    queues_max = 18;
    for (char name[] = "a"; name[0] < 'a' + 18; name[0]++) {
        EXPECT(OK, CREATE, name);
    }
    assert_int_equal(db_ledger_count(rows.db), 6);
    assert_int_equal(ledger_of("a").parts, 3);
    assert_int_equal(db_shards_open(rows.db), 1);
    EXPECT(LIMIT, CREATE, "z");
    assert_non_null(strstr(rows_said(), "queues-max"));
    memset(policy, ' ', sizeof(policy) - 1);
    EXPECT(LIMIT, SET, "a", .given = QUEUE_GIVEN(POLICY), SETTINGS(.policy = policy));
    EXPECT(OK, DELETE, "a");
    EXPECT(OK, CREATE, "z");
}

TEST_IN(set_up, tear_down, with_a_broker_down_an_existing_ledger_will_do)
{
    EXPECT(OK, CREATE, "a");
    Weir__Command down = WEIR__COMMAND__INIT;
    down.kind_case = WEIR__COMMAND__KIND_BROKER_DOWN;
    down.broker_down = MESSAGE(CmdBrokerDown, cmd_broker_down, .broker = 1, .boot = 1);
    assert_int_equal(rows_apply(&down), STATUS_OK);
    EXPECT(OK, CREATE, "b");
    EXPECT(PLACEMENT, PARTS, "b", .parts = 2);
    assert_int_equal(ledger_of("b").parts, 2);
}

TEST_IN(set_up, tear_down, a_layout_is_dropped_when_all_parts_are_drained_and_a_day_has_passed)
{
    EXPECT(OK, CREATE, "a");
    EXPECT(INVALID, PARTS, "a", .parts = 3);
    EXPECT(OK, PARTS, "a", .parts = 2);
    EXPECT(OK, PARTS, "a", .parts = 1);
    uint64_t id = row("a")->id, first = part_id("a", 0, 0);
    for (size_t layout = 0; layout < 3; layout++) {
        REPORT(.queue = id, .part = part_id("a", layout, 0), .drained = true);
    }
    rows.clock_ms += DAY_MS - 1;
    assert_null(db_queue_due(rows.db, rows.clock_ms++, &arena));
    assert_int_equal(UPKEEP(.drop_due = true), STATUS_OK);
    assert_int_equal(row("a")->n_layouts, 2);
    assert_int_equal(row("a")->dropped[0]->id, first);

    REPORT(.queue = id, .part = first, .dropped = true);
    REPORT(.queue = id, .part = part_id("a", 0, 1), .drained = true);
    assert_int_equal(UPKEEP(.drop_due = true), STATUS_OK);
    assert_true(row("a")->n_layouts == 1 && row("a")->n_dropped == 0);
    assert_int_equal(db_ledger_count(rows.db), 2);
}

TEST_IN(set_up, tear_down, a_fifo_queue_has_several_parts_only_while_it_deduplicates_by_group)
{
    EXPECT(OK, CREATE, "a.fifo");
    EXPECT(INVALID, PARTS, "a.fifo", .parts = 2);
    for (int round = 0; round < 2; round++) {
        EXPECT(OK, SET, "a.fifo", .given = QUEUE_GIVEN(DEDUPLICATE_BY_GROUP),
               SETTINGS(.deduplicate_by_group = true));
        assert_int_equal(UPKEEP(.control = CONTROL(PARTS, .queue = row("a.fifo")->id, .parts = 32)),
                         round == 0 ? STATUS_OK : STATUS_LIMIT);
        EXPECT(OK, SET, "a.fifo", .given = QUEUE_GIVEN(DEDUPLICATE_BY_GROUP));
        assert_true(row("a.fifo")->n_layouts == 3 && row("a.fifo")->layouts[2]->n_parts == 1);
    }
}

TEST_IN(set_up, tear_down, a_missing_key_makes_no_ledger_and_another_keep_does)
{
    EXPECT(OK, CREATE, "a");
    EXPECT(OK, SET, "a", .given = QUEUE_GIVEN(KEY), SETTINGS(.key = TEXT("alias/none")));
    assert_int_equal(row("a")->key_status, STATUS_KEY_NOT_FOUND);
    assert_false(row("a")->settings->managed_encryption);
    EXPECT(OK, SET, "a", .given = QUEUE_GIVEN(KEY), SETTINGS(.key = TEXT("alias/aws/sqs")));
    assert_true(row("a")->key_status == 0 && row("a")->n_layouts == 1);
    EXPECT(OK, SET, "a", .given = QUEUE_GIVEN(KEEP));
    EXPECT(OK, CREATE, "b", .given = QUEUE_GIVEN(KEEP));
    assert_true(ledger_of("a").keep_s == 0 && ledger_of("a").parts == 2);
}

TEST_IN(set_up, tear_down, a_task_ends_when_every_part_has_reported_its_end)
{
    EXPECT(OK, CREATE, "dead");
    EXPECT(OK, PARTS, "dead", .parts = 1);
    EXPECT(INVALID, START_TASK, "dead");
    EXPECT(OK, CREATE, "a", DEAD_LETTERS("dead"));
    EXPECT(NOT_FOUND, START_TASK, "dead",
           .task = MESSAGE(QueueTask, queue_task, .destination = TEXT("b")));
    EXPECT(OK, START_TASK, "dead");
    EXPECT(INVALID, START_TASK, "dead");
    uint64_t id = row("dead")->id, task = row("dead")->tasks[0]->id;
    REPORT(.queue = id, .part = part_id("dead", 0, 0), .task = task, .moved = 5);
    REPORT(.queue = id, .part = part_id("dead", 0, 0), .task = task, .moved = 7, .task_done = true);
    EXPECT(OK, CANCEL_TASK, "dead");
    assert_int_equal(row("dead")->tasks[0]->state, WEIR__QUEUE_TASK__STATE__CANCELLING);
    REPORT(.queue = id, .part = part_id("dead", 1, 0), .task = task, .moved = 1, .task_done = true);
    assert_int_equal(row("dead")->tasks[0]->state, WEIR__QUEUE_TASK__STATE__CANCELLED);
    assert_int_equal(row("dead")->tasks[0]->moved, 8);
    EXPECT(NOT_FOUND, CANCEL_TASK, "dead");
    EXPECT(OK, START_TASK, "dead");
    assert_true(row("dead")->tasks[0]->id > task);
}

TEST_IN(set_up, tear_down, a_stream_with_queues_cannot_be_deleted)
{
    Weir__Command deletion = WEIR__COMMAND__INIT;
    deletion.kind_case = WEIR__COMMAND__KIND_DELETE_STREAM;
    deletion.delete_stream = MESSAGE(CmdDeleteStream, cmd_delete_stream, .name = TEXT("orders"));
    EXPECT(OK, CREATE, "orders/a");
    assert_int_equal(rows_apply(&deletion), STATUS_IN_USE);
    EXPECT(OK, DELETE, "orders/a");
    assert_int_equal(rows_apply(&deletion), STATUS_OK);
    EXPECT(NOT_FOUND, CREATE, "orders/a");
}

TEST_IN(set_up, tear_down, deleted_queues_and_unused_ledgers_leave_a_bounded_rest)
{
    const struct db_queue_totals *totals = db_queue_totals(rows.db);
    EXPECT(OK, CREATE, "a");
    uint32_t stream = ledger_of("a").stream;
    assert_int_equal(UPKEEP(.unused_ledger = stream), STATUS_IN_USE);
    EXPECT(OK, DELETE, "a");
    assert_int_equal(totals->count + totals->bytes + totals->tombstones, 0);
    assert_int_equal(db_ledger_unused(rows.db, rows.clock_ms), stream);
    assert_int_equal(UPKEEP(.unused_ledger = stream), STATUS_OK);
    assert_true(db_ledger_count(rows.db) == 0 && totals->tombstones == 1);

    uint64_t version = totals->version;
    db_begin(rows.db);
    for (uint64_t id = 1; id <= DB_QUEUE_TOMBSTONES_MAX; id++) {
        assert_true(totals->forgotten < version);
        db_queue_put(rows.db, MESSAGE(QueueRow, queue_row, .id = id, .deleted = true), 0);
    }
    assert_int_equal(db_commit(rows.db, rows.next_index++, 0, NULL), STATUS_OK);
    assert_int_equal(totals->forgotten, version);
    assert_int_equal(db_queue_since(rows.db, DB_QUEUES_ALL, 0, &arena)->id, 1);
}

TEST_IN(set_up, tear_down, an_adopted_part_under_a_customer_key_is_unread)
{
    Weir__Command reached = WEIR__COMMAND__INIT;
    reached.kind_case = WEIR__COMMAND__KIND_VERSION_REACHED;
    reached.version_reached =
        MESSAGE(CmdVersionReached, cmd_version_reached, .version = COMMAND_VERSION_6);
    assert_int_equal(rows_apply(&reached), STATUS_OK);
    EXPECT(OK, CREATE, "a");
    struct db_ledger ledger = ledger_of("a");
    ledger.is_restored = true;
    (void)snprintf(ledger.key, sizeof(ledger.key), "customer");
    db_begin(rows.db);
    db_ledger_put(rows.db, &ledger);
    assert_int_equal(db_commit(rows.db, rows.next_index++, 0, NULL), STATUS_OK);
    Weir__QueueLoads__Orphan *orphan =
        MESSAGE(QueueLoads__Orphan, queue_loads__orphan, .queue = 7, .name = TEXT("b"), .part = 8,
                .ledger = db_shard_id(ledger.stream, 0));
    assert_int_equal(
        UPKEEP(.control = CONTROL(ADOPT, .queue = 0), .orphans = &orphan, .n_orphans = 1),
        STATUS_OK);
    assert_true(queue_part_is_unread(row("b"), 8));
}

TEST_IN(set_up, tear_down, after_a_restore_orphans_are_adopted_once_and_ledgers_stay)
{
    char backup[80];
    uint64_t index;
    (void)snprintf(backup, sizeof(backup), "%s.backup", rows.path);
    EXPECT(OK, CREATE, "a");
    assert_int_equal(db_copy(rows.path, backup, &index, NULL), STATUS_OK);
    EXPECT(OK, DELETE, "a");
    EXPECT(OK, CREATE, "a");
    const Weir__QueueRow *lost = row("a");
    Weir__QueueLoads__Orphan *orphan =
        MESSAGE(QueueLoads__Orphan, queue_loads__orphan, .queue = lost->id, .name = lost->name,
                .retention_s = 99, .part = part_id("a", 0, 0),
                .ledger = lost->layouts[0]->parts[0]->ledger);
    assert_int_equal(db_renew(backup, &index, NULL), STATUS_OK);
    assert_int_equal(db_restore(rows.db, backup, NULL), STATUS_OK);
    (void)unlink(backup);
    rows.next_index = db_meta(rows.db)->applied_index + 1;
    rows.clock_ms++;

    for (int round = 0; round < 2; round++) {
        assert_int_equal(
            UPKEEP(.control = CONTROL(ADOPT, .queue = 0), .orphans = &orphan, .n_orphans = 1),
            STATUS_OK);
    }
    const Weir__QueueRow *adopted = db_queue_get(rows.db, lost->id, &arena);
    assert_memory_equal(adopted->name, "adopted-", 8); /* the backup has another queue "a" */
    assert_true(adopted->n_layouts == 1 && adopted->settings->retention_s == 99);
    assert_true(db_queue_totals(rows.db)->forgotten > lost->version);
    EXPECT(OK, DELETE, "a");
    EXPECT(OK, DELETE, adopted->name);
    assert_int_equal(db_ledger_unused(rows.db, INT64_MAX), 0);

    uint32_t restored = (uint32_t)(orphan->ledger >> 32);
    EXPECT(OK, CREATE, "b");
    assert_int_not_equal(ledger_of("b").stream, restored); /* which has no leader */
    assert_int_equal(UPKEEP(.unused_ledger = restored), STATUS_IN_USE);
    assert_int_equal(UPKEEP(.unused_ledger = restored, .even_restored = true), STATUS_OK);
}
