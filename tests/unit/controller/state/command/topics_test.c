/* The commands on topics and subscriptions, and the rows that they leave. */
#include "controller/state/command/command.h"
#include "controller/state/db/flows.h"
#include "lib/flow/totals.h"
#include "proto/schema/topic_settings.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/messages.h"
#include "tests/unit/controller/state/command/rows.h"

enum { HOUR_MS = 3600 * 1000, SUBSCRIPTIONS_MAX = 10001 };

static struct arena arena;

static int tear_down(void **state)
{
    arena_release(&arena);
    return rows_tear_down(state);
}

#define APPLY(...) apply(MESSAGE(CmdTopic, cmd_topic, __VA_ARGS__))
#define EXPECT(STATUS, ACTION, ...)                                                            \
    assert_int_equal(APPLY(.control = MESSAGE(TopicControl, topic_control,                     \
                                              .action = WEIR__TOPIC_CONTROL__ACTION__##ACTION, \
                                              .name = (char *)(uintptr_t)__VA_ARGS__)),        \
                     STATUS_##STATUS)
#define SETTINGS(...) .settings = MESSAGE(TopicSettings, topic_settings, __VA_ARGS__)
/* Number `n` gives it its id and its fingerprint. */
#define WITH(n, ...)                                                                               \
    .subscription = MESSAGE(SubscriptionRow, subscription_row, .id = id_of(n), .fingerprint = (n), \
                            .endpoint = TEXT("q"), __VA_ARGS__)
#define PLAIN(n) WITH(n, .pending = false)
#define ITS(...) .settings = MESSAGE(SubscriptionSettings, subscription_settings, __VA_ARGS__)

static ProtobufCBinaryData id_of(uint64_t number)
{
    uint8_t *id = arena_take(&arena, DB_SUBSCRIPTION_ID_BYTES);
    assert_non_null(id);
    put_u64(id, number);
    return (ProtobufCBinaryData){.len = DB_SUBSCRIPTION_ID_BYTES, .data = id};
}

/* With neither a control nor cursors it drops what has expired. */
static enum status apply(Weir__CmdTopic *topic)
{
    static uint64_t seed;
    topic->shards = 4;
    topic->retention_hours = 24;
    topic->topics_max = 5;
    topic->subscriptions_max = SUBSCRIPTIONS_MAX;
    topic->bytes_max = 1 << 20;
    return rows_apply(MESSAGE(
        Command, command, .kind_case = WEIR__COMMAND__KIND_QUEUE,
        .queue = MESSAGE(CmdQueue, cmd_queue, .seed = ++seed, .topic = topic, .drop_due = true)));
}

static void pass_hours(uint64_t hours)
{
    rows.clock_ms += hours * HOUR_MS;
    assert_int_equal(APPLY(.control = NULL), STATUS_OK);
}

static const Weir__TopicRow *topic(const char *name)
{
    const Weir__TopicRow *row = db_topic_find(rows.db, 0, name, &arena);
    assert_non_null(row);
    return row;
}

static const Weir__TopicStream *stream_of(const char *name)
{
    return db_topic_stream_get(rows.db, topic(name)->places[topic(name)->n_places - 1]->stream,
                               &arena);
}

/* The version of subscription 1 of topic "t" that has this revision; there is at most one. */
static const Weir__SubscriptionRow *version_at(uint64_t revision)
{
    const Weir__SubscriptionRow *row, *found = NULL;
    struct bytes id = bytes_of(id_of(1).data, DB_SUBSCRIPTION_ID_BYTES);
    for (uint64_t since = 0;
         (row = db_subscription_next(rows.db, topic("t")->id, id, since, &arena)) != NULL &&
         row->fingerprint == 1;
         since = row->since) {
        if (row->since <= revision && (row->until == 0 || revision < row->until)) {
            assert_null(found);
            found = row;
        }
    }
    return found;
}

static uint64_t revision(void)
{
    return db_queue_totals(rows.db)->version;
}

static uint32_t cursors(void)
{
    uint64_t oldest_ms;
    return db_cursors_count(rows.db, stream_of("t")->stream, &oldest_ms);
}

TEST_IN(rows_set_up, tear_down, topics_share_a_stream_for_each_retention)
{
    EXPECT(INVALID, CREATE, "a.b");
    EXPECT(OK, CREATE, "a");
    EXPECT(OK, CREATE, "b", .given = TOPIC_GIVEN(KEY), SETTINGS(.key = TEXT("alias/none")));
    EXPECT(OK, CREATE, "a", .given = TOPIC_GIVEN(SIGNATURE_VERSION),
           SETTINGS(.signature_version = 1));
    EXPECT(EXISTS, CREATE, "a", .given = TOPIC_GIVEN(SIGNATURE_VERSION),
           SETTINGS(.signature_version = 2));
    assert_int_equal(stream_of("a")->stream, stream_of("b")->stream);
    assert_int_equal(topic("b")->key_status, STATUS_KEY_NOT_FOUND);
    assert_int_equal(db_shards_open(rows.db), 1);

    EXPECT(OK, SET, "a", .given = TOPIC_GIVEN(ARCHIVE_DAYS), SETTINGS(.archive_days = 7));
    assert_int_equal(stream_of("a")->retention_hours, 7 * 24);
    assert_int_equal(topic("a")->places[1]->since, topic("a")->version);
    pass_hours(25);
    assert_int_equal(topic("a")->n_places, 2);
    pass_hours(1);
    assert_int_equal(topic("a")->n_places, 1);
    assert_non_null(stream_of("b"));
}

TEST_IN(rows_set_up, tear_down, topics_and_slices_are_limited)
{
    for (char name[] = "a"; name[0] <= 'e'; name[0]++) {
        EXPECT(OK, CREATE, name);
    }
    EXPECT(LIMIT, CREATE, "f");
    EXPECT(INVALID, ISOLATE, "a", .slices = 65);
    for (char name[] = "a"; name[0] <= 'c'; name[0]++) {
        EXPECT(OK, ISOLATE, name, .slices = 64);
    }
    EXPECT(LIMIT, ISOLATE, "d", .slices = 64);
    EXPECT(OK, ISOLATE, "a", .slices = 64);
    assert_true(topic("a")->n_places == 2 && topic("a")->places[1]->spread);
}

TEST_IN(rows_set_up, tear_down, every_revision_has_one_version_of_a_subscription)
{
    EXPECT(OK, CREATE, "t");
    uint64_t before = revision();
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(1));
    uint64_t subscribed = revision();
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(1));
    EXPECT(EXISTS, SUBSCRIBE, "t", .given = SUBSCRIPTION_GIVEN(RAW), WITH(1, ITS(.raw = true)));
    assert_int_equal(revision(), subscribed);
    EXPECT(OK, SET_SUBSCRIPTION, "t", .given = SUBSCRIPTION_GIVEN(RAW), WITH(1, ITS(.raw = true)));
    uint64_t changed = revision();
    EXPECT(OK, UNSUBSCRIBE, "t", PLAIN(1));
    EXPECT(NOT_FOUND, UNSUBSCRIBE, "t", PLAIN(1));

    pass_hours(47);
    assert_null(version_at(before));
    assert_null(version_at(revision()));
    for (uint64_t at = subscribed; at <= changed; at++) {
        assert_int_equal(version_at(at)->settings->raw, at == changed);
    }
    pass_hours(1);
    assert_null(version_at(changed));
}

TEST_IN(rows_set_up, tear_down, a_subscription_is_confirmed_restored_or_expires)
{
    Weir__TopicInfo counts;
    EXPECT(OK, CREATE, "t");
    EXPECT(OK, SUBSCRIBE, "t", WITH(1, .pending = true));
    EXPECT(OK, SUBSCRIBE, "t", WITH(2, .pending = true));
    EXPECT(OK, CONFIRM, "t", PLAIN(1));
    pass_hours(48);
    EXPECT(NOT_FOUND, CONFIRM, "t", .restore = true, PLAIN(2));
    EXPECT(OK, UNSUBSCRIBE, "t", .anonymous = true, PLAIN(1));
    EXPECT(NOT_FOUND, CONFIRM, "t", PLAIN(1));
    EXPECT(OK, CONFIRM, "t", .restore = true, WITH(1, .authenticated = true));
    EXPECT(OK, CONFIRM, "t", PLAIN(1));
    EXPECT(DENIED, UNSUBSCRIBE, "t", .anonymous = true, PLAIN(1));
    db_topic_counts(rows.db, topic("t")->id, &counts);
    assert_true(counts.confirmed == 1 && counts.pending == 0 && counts.deleted == 1);
}

TEST_IN(rows_set_up, tear_down, a_deleted_topic_leaves_nothing_after_its_retention)
{
    const struct db_topic_totals *totals = db_topic_totals(rows.db);
    EXPECT(OK, CREATE, "t.fifo");
    EXPECT(INVALID, SUBSCRIBE, "t.fifo",
           WITH(1, .protocol = WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP));
    EXPECT(OK, SUBSCRIBE, "t.fifo", PLAIN(1));
    EXPECT(OK, SUBSCRIBE, "t.fifo", PLAIN(2));
    EXPECT(OK, UNSUBSCRIBE, "t.fifo", PLAIN(2));
    const Weir__TopicRow *row = topic("t.fifo");
    assert_null(
        db_queue_find(rows.db, 0, db_queue_get(rows.db, row->entrance, &arena)->name, &arena));
    EXPECT(OK, DELETE, "t.fifo");
    assert_int_equal(totals->topics + totals->fifo_topics + totals->subscriptions, 0);
    pass_hours(47);
    assert_non_null(db_subscription_seek(rows.db, row->id, 0, &arena));
    pass_hours(1);
    assert_int_equal(totals->bytes + db_queue_totals(rows.db)->count, 0);
    assert_null(db_topic_stream_seek(rows.db, 0, &arena));
}

TEST_IN(rows_set_up, tear_down, a_topic_with_many_subscriptions_gets_its_own_stream)
{
    EXPECT(OK, CREATE, "t");
    db_gather(rows.db);
    for (uint64_t n = 1; n < SUBSCRIPTIONS_MAX; n++) {
        EXPECT(OK, SUBSCRIBE, "t", PLAIN(n));
    }
    db_gather_end(rows.db);
    assert_int_equal(stream_of("t")->slices, 1);
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(SUBSCRIPTIONS_MAX));
    assert_int_equal(stream_of("t")->slices, 16);
    EXPECT(LIMIT, SUBSCRIBE, "t", PLAIN(SUBSCRIPTIONS_MAX + 1));
}

static enum status write_cursor(Weir__TopicCursor *cursor, uint64_t counter)
{
    return APPLY(.cursors = MESSAGE(TopicCursors, topic_cursors, .shard = cursor->shard,
                                    .counter = counter, .writes = &cursor, .n_writes = 1));
}

TEST_IN(rows_set_up, tear_down, only_the_owner_writes_cursors_and_none_of_an_ended_replay)
{
    EXPECT(OK, CREATE, "t");
    EXPECT(INVALID, SUBSCRIBE, "t", WITH(1, ITS(.replay_from_ms = rows.clock_ms + HOUR_MS)));
    EXPECT(OK, SUBSCRIBE, "t", WITH(1, ITS(.replay_from_ms = 1)));
    Weir__TopicCursor *cursor =
        db_cursor_next(rows.db, stream_of("t")->stream, 0, (struct bytes){0}, &arena);
    assert_int_equal(cursors(), 1);
    assert_int_equal((uint32_t)cursor->shard, topic("t")->id >> 62);
    assert_true(cursor->replay == revision() && cursor->until_ms == rows.clock_ms);

    struct db_application application = {.id = 1};
    command_topic_application(stream_of("t")->stream, 0, application.name);
    db_begin(rows.db);
    db_application_put(rows.db, &application);
    db_lease_put(rows.db, &(struct db_lease){
                              .application = 1, .shard = cursor->shard, .worker = 2, .counter = 7});
    assert_int_equal(db_commit(rows.db, rows.next_index++, 0, NULL), STATUS_OK);

    EXPECT(OK, SET_SUBSCRIPTION, "t", .given = SUBSCRIPTION_GIVEN(REPLAY_FROM), PLAIN(1));
    assert_int_equal(write_cursor(cursor, 7), STATUS_OK);
    cursor->replay = 0;
    assert_int_equal(write_cursor(cursor, 6), STATUS_FENCED);
    assert_int_equal(cursors(), 0);
    assert_int_equal(write_cursor(cursor, 7), STATUS_OK);
    EXPECT(OK, UNSUBSCRIBE, "t", PLAIN(1));
    assert_int_equal(cursors(), 1); /* a queue still gets what was published before */
    pass_hours(48);
    assert_int_equal(cursors(), 0);
}

static void apply_flows(Weir__CmdFlows *flows)
{
    assert_int_equal(rows_apply(MESSAGE(Command, command, .kind_case = WEIR__COMMAND__KIND_FLOWS,
                                        .flows = flows)),
                     STATUS_OK);
}

static void lose(Weir__FlowLoss *loss)
{
    loss->lost_at_ms = rows.clock_ms;
    apply_flows(MESSAGE(CmdFlows, cmd_flows, .n_losses = 1, .losses = &loss));
}

#define FIRST_UUID "01000000-0000-0000-0000-000000000000"

TEST_IN(rows_set_up, tear_down, a_loss_after_quiet_weeks_does_not_include_earlier_ones)
{
    const char *id = "subscription/t/" FIRST_UUID;
    EXPECT(OK, CREATE, "t");
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(1));
    Weir__FlowIncrement *increment = MESSAGE(FlowIncrement, flow_increment, .owner = topic("t")->id,
                                             .subscription = id_of(1), .given_up = 1000);
    Weir__FlowLoss *loss = MESSAGE(FlowLoss, flow_loss, .kind = WEIR__FLOW__KIND__SUBSCRIPTION,
                                   .name = TEXT("t"), .detail = TEXT(FIRST_UUID), .given_up = 1000);
    apply_flows(MESSAGE(
        CmdFlows, cmd_flows,
        .count = MESSAGE(FlowCount, flow_count, .n_increments = 1, .increments = &increment)));
    lose(loss);
    lose(MESSAGE(FlowLoss, flow_loss, .name = TEXT("old"), .sampled = 1));
    assert_non_null(db_flow_loss(rows.db, "app/old", &arena));

    pass_hours(1000);
    lose(MESSAGE(FlowLoss, flow_loss, .name = TEXT("new"), .sampled = 1));
    assert_null(db_flow_loss(rows.db, "app/old", &arena));
    loss->given_up += 2;
    lose(loss);
    assert_int_equal(db_flow_loss(rows.db, id, &arena)->dropped, 2);

    EXPECT(OK, UNSUBSCRIBE, "t", PLAIN(1));
    pass_hours(1000);
    assert_null(db_flow_loss(rows.db, id, &arena));
}

static uint64_t filtered_of(uint64_t number)
{
    Weir__FlowCounts *row = db_flow_counts(rows.db, topic("t")->id, id_of(number), &arena);
    return db_flow_add_bucket(rows.db, row)->filtered;
}

/* Ten messages for bucket 1, of which subscription 1 has matched three. */
static void filter_ten(uint64_t revision)
{
    static uint64_t sequence;
    uint8_t exception[FLOW_EXCEPTION_BYTES] = {1, [DB_SUBSCRIPTION_ID_BYTES] = 3};
    Weir__FlowIncrement *increment = MESSAGE(FlowIncrement, flow_increment, .owner = topic("t")->id,
                                             .filtered = 10, .revision = revision, .bucket = 1);
    increment->exceptions = (ProtobufCBinaryData){sizeof(exception), exception};
    sequence++;
    apply_flows(MESSAGE(CmdFlows, cmd_flows,
                        .count = MESSAGE(FlowCount, flow_count, .sequence = sequence,
                                         .n_increments = 1, .increments = &increment)));
}

TEST_IN(rows_set_up, tear_down, a_bucket_counts_for_those_that_were_active_at_its_revision)
{
    EXPECT(OK, CREATE, "t");
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(1));
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(2));
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(0x101));
    EXPECT(OK, SUBSCRIBE, "t", WITH(0x201, .pending = true));
    uint64_t id = topic("t")->id, early = db_queue_totals(rows.db)->version;
    filter_ten(early);
    assert_int_equal(filtered_of(0x201), 0);

    EXPECT(OK, SUBSCRIBE, "t", WITH(1, .may_send = true)); /* another version */
    EXPECT(OK, UNSUBSCRIBE, "t", PLAIN(0x101));
    EXPECT(OK, CONFIRM, "t", PLAIN(0x201));
    EXPECT(OK, SUBSCRIBE, "t", PLAIN(0x301));
    filter_ten(early);
    filter_ten(db_queue_totals(rows.db)->version);
    assert_int_equal(filtered_of(2), 0);
    assert_int_equal(filtered_of(0x101), 20);
    assert_int_equal(filtered_of(0x201), 10);
    assert_int_equal(filtered_of(0x301), 10);
    pass_hours(1000);
    assert_int_equal(filtered_of(1), 21);

    EXPECT(OK, DELETE, "t");
    pass_hours(1000);
    assert_int_equal(db_flow_bucket_filtered(rows.db, id, id_of(1)), 0);
}
