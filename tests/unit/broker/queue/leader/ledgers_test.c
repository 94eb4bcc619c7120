/* Three brokers with real logs and one queue. The test decides when messages between them arrive. */
#include "broker/queue/leader/ledgers.h"

#include "broker/stream/history/history.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/fake_net.h"
#include "tests/unit/broker/stream/shard/world.h"

enum { QUEUE = 11, PART = 12, TURNS = 8 };

struct bench {
    struct world world;
    struct route *route;
    struct catalog *catalog;
    struct ledgers *ledgers[WORLD_BROKERS + 1];
    struct history *history; /* of broker 1 */
    struct list tips;
    bool withholds_tips;
    struct ledger_replicas replicas;
    Weir__QueueTarget target;
    struct arena arena;
    struct fake_call calls[16];
    size_t call_count;
    uint64_t now_ms;
};

enum status session_call(struct session *session, enum rpc_method method,
                         struct session_payload payload, uint32_t timeout_ms,
                         struct session_request *request,
                         void (*done)(struct session_request *, const struct session_reply *))
{
    (void)session, (void)method, (void)payload, (void)timeout_ms, (void)request, (void)done;
    UNREACHABLE(); /* there are no sessions */
}

void session_cancel(struct session_request *request)
{
    (void)request;
    UNREACHABLE();
}

static uint64_t cluster_ms(void *context)
{
    return UINT64_C(1800000000000) + ((struct bench *)context)->now_ms;
}

static void confirm(void *context, struct api_tip *tip)
{
    list_push(&((struct bench *)context)->tips, &tip->node);
}

static struct ledger_replicas replicas(void *context, const struct shard *shard)
{
    (void)shard;
    return ((struct bench *)context)->replicas;
}

static struct session *controller(void *context)
{
    (void)context;
    return NULL;
}

static void schedule(void *context)
{
    (void)context;
}

static void list_ledger(struct route *route)
{
    static char name[] = "_weir_ledger@7";
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams = &stream;
    stream.id = (uint32_t)(SHARD_ID >> 32);
    stream.name = name;
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    update.full = true;
    update.version = update.n_streams = 1;
    update.streams = &streams;
    assert_int_equal(route_apply(route, &update, NULL), STATUS_OK);
}

static void list_queue(struct catalog *catalog)
{
    static char name[] = "jobs";
    Weir__QueuePart part = WEIR__QUEUE_PART__INIT, *parts = &part;
    Weir__QueueLayout layout = WEIR__QUEUE_LAYOUT__INIT, *layouts = &layout;
    Weir__QueueSettings settings = WEIR__QUEUE_SETTINGS__INIT;
    Weir__QueueRow row = WEIR__QUEUE_ROW__INIT, *rows = &row;
    Weir__QueueRows reply = WEIR__QUEUE_ROWS__INIT;
    part.id = PART;
    part.ledger = SHARD_ID;
    layout.parts = &parts;
    settings.retention_s = 3600;
    row.id = QUEUE;
    row.name = name;
    row.settings = &settings;
    row.layouts = &layouts;
    reply.rows = &rows;
    reply.full = true;
    layout.n_parts = row.n_layouts = reply.n_rows = 1;
    row.version = reply.version = reply.newest = 1;
    assert_int_equal(catalog_apply(catalog, &reply), STATUS_OK);
}

static void bench_open(struct bench *b)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    *b = (struct bench){
        .route = route_new(cluster), .catalog = catalog_new(), .target = WEIR__QUEUE_TARGET__INIT};
    b->target.queue = QUEUE;
    b->target.part = PART;
    b->target.ledger = SHARD_ID;
    list_init(&b->tips);
    fake_timers_fire(0);
    world_open(&b->world);
    list_ledger(b->route);
    list_queue(b->catalog);
    b->history = history_new(HISTORY_BYTES, cluster_ms(b));
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        b->ledgers[id] =
            ledgers_new(&(struct ledgers_options){.shards = b->world.broker[id].shards,
                                                  .route = b->route,
                                                  .catalog = b->catalog,
                                                  .broker = id,
                                                  .history = id == 1 ? b->history : NULL,
                                                  .memory_bytes = UINT32_MAX,
                                                  .cache_bytes = 1 << 20,
                                                  .segment_bytes = 1 << 20,
                                                  .context = b,
                                                  .cluster_ms = cluster_ms,
                                                  .confirm = confirm,
                                                  .replicas = replicas,
                                                  .controller = controller,
                                                  .schedule = schedule});
    }
    world_elect(&b->world, 1, 1);
}

static void settle(struct bench *b)
{
    for (int turn = 0; turn < TURNS; turn++) {
        fake_timers_fire(b->now_ms += 20);
        while (!b->withholds_tips && !list_empty(&b->tips)) {
            struct api_tip *tip = CONTAINER_OF(list_pop(&b->tips), struct api_tip, node);
            tip->done(tip, true);
        }
        for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
            ledgers_turn(b->ledgers[id]);
        }
        world_settle(&b->world);
    }
}

static void bench_close(struct bench *b)
{
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        ledgers_close(b->ledgers[id]);
    }
    world_close(&b->world);
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        ledgers_free(b->ledgers[id]);
    }
    for (size_t i = 0; i < b->call_count; i++) {
        assert_int_equal(b->calls[i].replies, 1);
        fake_call_release(&b->calls[i]);
    }
    history_free(b->history);
    catalog_free(b->catalog);
    route_free(b->route);
    arena_release(&b->arena);
}

static struct fake_call *ask(struct bench *b, uint32_t broker, enum rpc_method method,
                             const ProtobufCMessage *message)
{
    struct fake_call *call = &b->calls[b->call_count++];
    fake_call_init(call, method, message, (struct bytes){0});
    call->call.deadline_ms = UINT64_MAX;
    assert_true(ledgers_called(b->ledgers[broker], &call->call));
    settle(b);
    return call;
}

/* The letter is its body and its token. */
static struct fake_call *send_letter(struct bench *b, uint32_t broker, uint8_t letter)
{
    uint8_t token[BATCH_TOKEN_BYTES] = {letter};
    Weir__QueueSend__Entry entry = WEIR__QUEUE_SEND__ENTRY__INIT, *entries = &entry;
    entry.body = (ProtobufCBinaryData){1, token};
    Weir__QueueSend message = WEIR__QUEUE_SEND__INIT;
    message.target = &b->target;
    message.token = (ProtobufCBinaryData){sizeof(token), token};
    message.entries = &entries;
    message.n_entries = 1;
    return ask(b, broker, RPC_LEDGER_SEND, &message.base);
}

static void *reply_of(struct bench *b, const struct fake_call *call,
                      const ProtobufCMessageDescriptor *descriptor)
{
    assert_true(call->over);
    assert_int_equal(call->status, STATUS_OK);
    return protobuf_c_message_unpack(descriptor, IN_ARENA(&b->arena), call->body.size,
                                     call->body.data);
}

static uint64_t id_of(struct bench *b, const struct fake_call *send)
{
    const Weir__QueueSendReply *reply = reply_of(b, send, &weir__queue_send_reply__descriptor);
    return reply->results[0]->id;
}

static const char *receive_letters(struct bench *b, uint32_t broker)
{
    uint8_t attempt[16] = {1, (uint8_t)b->call_count};
    Weir__QueueReceive message = WEIR__QUEUE_RECEIVE__INIT;
    message.target = &b->target;
    message.max_messages = message.max_bytes = 1000;
    message.visibility_ms = 600000;
    message.attempt = (ProtobufCBinaryData){sizeof(attempt), attempt};
    const Weir__QueueReceiveReply *reply =
        reply_of(b, ask(b, broker, RPC_LEDGER_RECEIVE, &message.base),
                 &weir__queue_receive_reply__descriptor);
    char *letters = arena_take(&b->arena, reply->n_messages + 1);
    for (size_t i = 0; i < reply->n_messages; i++) {
        letters[i] = (char)reply->messages[i]->body.data[0];
    }
    return letters;
}

TEST(a_send_without_a_majority_is_not_acknowledged_and_its_leader_forgets_it)
{
    struct bench b;
    bench_open(&b);
    assert_true(id_of(&b, send_letter(&b, 1, 'a')) > 0);
    b.world.broker[1].cut = true;
    const struct fake_call *lost = send_letter(&b, 1, 'b');
    assert_false(lost->over);
    world_elect(&b.world, 2, 2);
    assert_string_equal(receive_letters(&b, 2), "a");
    assert_true(id_of(&b, send_letter(&b, 2, 'c')) > 0);
    b.world.broker[1].cut = false;
    world_elect(&b.world, 2, 3);
    world_elect(&b.world, 1, 4); /* it leads again, without a turn in between */
    settle(&b);
    assert_int_equal(lost->status, STATUS_NOT_LEADER);
    assert_string_equal(receive_letters(&b, 1), "c");
    bench_close(&b);
}

TEST(a_retry_at_the_next_leader_gets_the_same_id_once_that_is_confirmed)
{
    struct bench b;
    bench_open(&b);
    uint64_t id = id_of(&b, send_letter(&b, 1, 'a'));
    assert_int_equal(send_letter(&b, 2, 'a')->status, STATUS_NOT_LEADER);
    world_elect(&b.world, 2, 2);
    b.withholds_tips = true;
    const struct fake_call *retry = send_letter(&b, 2, 'a');
    assert_false(retry->over);
    b.withholds_tips = false;
    settle(&b);
    assert_int_equal(id_of(&b, retry), id);
    assert_string_equal(receive_letters(&b, 2), "a");
    bench_close(&b);
}

TEST(a_restored_ledger_begins_anew_far_above_its_old_offsets)
{
    struct bench b;
    bench_open(&b);
    struct shard *shard = world_shard(&b.world, 1);
    struct store_info info;
    store_info(b.world.broker[1].store, &info);
    const struct shard_grant grant = {.epoch = 2,
                                      .generation = 1,
                                      .resume.point = {.end = UINT64_C(1) << 40, .epoch = 1},
                                      .replica = shard->self,
                                      .boot = info.boot_id,
                                      .config = b.world.config};
    assert_int_equal(shard_fence(shard, 2, &b.world.config), STATUS_OK);
    assert_int_equal(shard_grant(shard, &grant), STATUS_OK);
    settle(&b);
    assert_true(id_of(&b, send_letter(&b, 1, 'a')) > grant.resume.point.end);
    world_elect(&b.world, 2, 3);
    assert_string_equal(receive_letters(&b, 2), "a");
    bench_close(&b);
}

TEST(calls_keep_their_order_while_the_log_is_busy)
{
    struct bench b;
    bench_open(&b);
    assert_true(send_letter(&b, 1, 'a')->over);
    assert_int_equal(shard_hand_over(world_shard(&b.world, 1), (struct replica_id){0}), STATUS_OK);
    const struct fake_call *first = send_letter(&b, 1, 'b'), *retry = send_letter(&b, 1, 'b');
    assert_false(send_letter(&b, 1, 'c')->over || first->over || retry->over);
    b.world.now_ms += 2000; /* nobody has taken over */
    shards_tick(b.world.broker[1].shards);
    settle(&b);
    assert_int_equal(id_of(&b, retry), id_of(&b, first));
    assert_string_equal(receive_letters(&b, 1), "abc");
    bench_close(&b);
}

TEST(full_followers_stop_new_sends_only)
{
    struct bench b;
    bench_open(&b);
    uint64_t id = id_of(&b, send_letter(&b, 1, 'a'));
    b.replicas.disk_full = true;
    settle(&b);
    assert_int_equal(send_letter(&b, 1, 'b')->status, STATUS_DISK_FULL);
    assert_int_equal(id_of(&b, send_letter(&b, 1, 'a')), id);
    assert_string_equal(receive_letters(&b, 1), "a");
    bench_close(&b);
}

TEST(a_record_that_is_not_understood_stops_the_ledger)
{
    struct bench b;
    struct world_put put;
    struct metrics m = {0};
    bench_open(&b);
    world_put(&b.world, 1, world_batch(1, 0, 0, 0), &put);
    world_settle(&b.world);
    assert_int_not_equal(send_letter(&b, 1, 'a')->status, STATUS_OK);
    assert_non_null(strstr(send_letter(&b, 1, 'a')->text, "cannot be loaded at offset 1"));
    assert_int_equal(world_shard(&b.world, 1)->end, 2);
    ledgers_write_metrics(b.ledgers[1], &m);
    assert_int_equal(buf_append(&m.out, "", 1), STATUS_OK);
    assert_non_null(strstr((char *)m.out.data, "weir_ledger_serving{ledger=\"_weir_ledger@7\"} 0"));
    metrics_release(&m);
    bench_close(&b);
}

TEST(a_part_is_gone_only_if_the_rows_here_are_as_new_as_the_callers)
{
    struct bench b;
    bench_open(&b);
    b.target.row_version = 2;
    assert_int_equal(send_letter(&b, 1, 'a')->status, STATUS_UNAVAILABLE);
    b.target.part++;
    assert_int_equal(send_letter(&b, 1, 'a')->status, STATUS_UNAVAILABLE);
    b.target.row_version = 1;
    assert_int_equal(send_letter(&b, 1, 'a')->status, STATUS_EXPIRED);
    const Weir__QueueSend nothing = WEIR__QUEUE_SEND__INIT;
    assert_int_equal(ask(&b, 1, RPC_LEDGER_SEND, &nothing.base)->status, STATUS_INVALID);
    bench_close(&b);
}

TEST(waits_end_when_they_are_cancelled_or_the_replica_is_dropped)
{
    struct bench b;
    bench_open(&b);
    Weir__QueueWait wait = WEIR__QUEUE_WAIT__INIT;
    wait.target = &b.target;
    wait.wait_ms = 20000;
    struct fake_call *cancelled = ask(&b, 1, RPC_LEDGER_WAIT, &wait.base);
    const struct fake_call *left = ask(&b, 1, RPC_LEDGER_WAIT, &wait.base);
    cancelled->call.cancelled(&cancelled->call);
    assert_int_equal(shards_drop(b.world.broker[1].shards, world_shard(&b.world, 1)), STATUS_OK);
    ledgers_turn(b.ledgers[1]);
    assert_int_equal(cancelled->status, STATUS_CANCELLED);
    assert_int_equal(left->status, STATUS_NOT_LEADER);
    bench_close(&b);
}

TEST(a_ledger_is_no_stream)
{
    struct bench b;
    bench_open(&b);
    struct api *api = api_new(
        &(struct api_options){.shards = b.world.broker[1].shards, .route = b.route, .broker = 1});
    Weir__Put put = WEIR__PUT__INIT;
    put.shard = SHARD_ID; /* the first field of all of these */
    const enum rpc_method methods[] = {RPC_PUT, RPC_READ, RPC_RESOLVE, RPC_PRODUCER_MARK};
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        struct fake_call *call = &b.calls[b.call_count++];
        fake_call_init(call, methods[i], &put.base, world_batch(1, 0, 0, 0));
        assert_true(api_called(api, &call->call));
        assert_int_equal(call->status, STATUS_NOT_FOUND);
    }
    api_free(api);
    bench_close(&b);
}

/* Lets time pass, and returns broker 1's figure for the last minute; -1: it has none. */
static int visible_after(struct bench *b, uint32_t minutes)
{
    for (uint64_t end_ms = b->now_ms + (uint64_t)minutes * HISTORY_MINUTE_MS; b->now_ms < end_ms;) {
        b->now_ms += 5000;
        history_tick(b->history, cluster_ms(b));
        fake_timers_fire(b->now_ms);
        ledgers_turn(b->ledgers[1]);
        world_settle(&b->world);
    }
    Weir__HistoryQuery query = WEIR__HISTORY_QUERY__INIT, *queries = &query;
    Weir__GetHistory request = WEIR__GET_HISTORY__INIT;
    Weir__History reply;
    query.metric = HISTORY_QUEUE_VISIBLE;
    query.resource = QUEUE;
    query.end_minute = (uint32_t)(cluster_ms(b) / HISTORY_MINUTE_MS);
    query.start_minute = query.end_minute - 1;
    request.queries = &queries;
    request.n_queries = query.period_minutes = 1;
    assert_int_equal(history_read(b->history, &request, &b->arena, &reply), STATUS_OK);
    return reply.series[0]->n_sum == 0 ? -1 : (int)reply.series[0]->sum[0];
}

TEST(an_idle_queue_is_not_sampled_and_its_backlog_stays_right)
{
    struct bench b;
    bench_open(&b);
    assert_true(id_of(&b, send_letter(&b, 1, 'a')) > 0);
    assert_int_equal(visible_after(&b, 3), 1);
    size_t bytes = history_bytes(b.history);
    assert_int_equal(visible_after(&b, 10), 1);
    assert_int_equal(history_bytes(b.history), bytes);

    assert_true(id_of(&b, send_letter(&b, 1, 'b')) > 0);
    assert_int_equal(visible_after(&b, 1), 2);
    assert_int_equal(visible_after(&b, 2), 2);
    assert_string_equal(receive_letters(&b, 1), "ab");
    assert_int_equal(visible_after(&b, 9), 0);
    assert_int_equal(visible_after(&b, 3), 2); /* their visibility timeout has ended */
    b.now_ms += UINT64_C(5) * HISTORY_MINUTE_MS;
    assert_int_equal(visible_after(&b, 2), 2);

    world_elect(&b.world, 2, 2);
    assert_int_equal(visible_after(&b, 2), -1);
    bench_close(&b);
}
