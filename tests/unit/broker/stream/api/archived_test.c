/* Calls about an archived stream: docs/internals/archive.md, A1, A7 and A12 to A15. */
#include "broker/storage/log/private.h"
#include "broker/stream/api/api.h"
#include "broker/stream/api/workers.h"
#include "lib/archive/local.h"
#include "proto/schema/data.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/fake_net.h"
#include "tests/unit/broker/stream/api/fake_worker.h"
#include "tests/unit/broker/stream/shard/world.h"

#include <stdio.h>
#include <string.h>

enum { BATCHES = 7, LOG_START = 4, SINCE_MS = 77, APART_MS = 60 * 1000 };

/* Offset 0 is the EPOCH_START, 1 to 6 are records, each in a batch and a segment of its own. The
 * logs begin at 4. Calls go to the leader. */
struct bench {
    struct world world;
    struct route *route;
    struct api *api;
    struct buf log; /* all that it ever had */
    struct batch_header header[BATCHES];
    size_t at[BATCHES + 1];
    struct fake_call attached;
};

/* The call itself stands for the worker's session. */
static void attach(struct bench *b, struct fake_call *call, const char *name)
{
    char text[32];
    Weir__ArchiveAttach message = WEIR__ARCHIVE_ATTACH__INIT;
    (void)snprintf(text, sizeof(text), "%s", name);
    message.worker = text;
    fake_call_init(call, RPC_ARCHIVE_ATTACH, &message.base, (struct bytes){0});
    call->call.session = (struct session *)(void *)call;
    assert_true(api_called(b->api, &call->call));
    assert_int_equal(call->replies, 0);
}

static void cancel(struct fake_call *call)
{
    call->call.gone = true;
    call->call.cancelled(&call->call);
    assert_int_equal(call->status, STATUS_CANCELLED);
}

static enum status allow_batches(void *context, const struct session_call *call, uint64_t shard,
                                 const struct bytes *pieces, uint32_t piece_count,
                                 struct error *error)
{
    (void)context, (void)call, (void)shard, (void)pieces, (void)piece_count, (void)error;
    return STATUS_OK;
}

static void bench_open(struct bench *b)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    *b = (struct bench){0};
    world_open(&b->world);
    b->world.retention_hours = 1;
    b->world.local_s = 5;
    b->world.since_ms = SINCE_MS;
    world_elect(&b->world, 1, 1);
    for (uint32_t i = 1; i < BATCHES; i++) {
        struct world_put put;
        b->world.wall_ms += APART_MS;
        world_put(&b->world, 1, world_batch(1, 0, 0, i), &put);
        world_settle(&b->world);
    }
    world_read_all(&b->world, 1, &b->log);
    for (uint32_t i = 0; i < BATCHES; i++) {
        const struct bytes rest = bytes_of(b->log.data + b->at[i], b->log.size - b->at[i]);
        assert_int_equal(batch_decode(rest, &b->header[i]), STATUS_OK);
        b->at[i + 1] = b->at[i] + batch_bytes(&b->header[i]);
    }
    assert_int_equal(shard_retain(world_shard(&b->world, 1), LOG_START), STATUS_OK);
    world_settle(&b->world);
    b->route = route_new(cluster);
    b->api = api_new(&(struct api_options){.shards = b->world.broker[1].shards,
                                           .route = b->route,
                                           .broker = 1,
                                           .authorize_batches = allow_batches});
    attach(b, &b->attached, "archivist-1");
}

static void bench_close(struct bench *b)
{
    api_close(b->api);
    assert_true(b->attached.over);
    while (fake_worker_count() > 0) {
        assert_true(fake_worker_question()->is_cancelled);
        fake_worker_fail(STATUS_CANCELLED, "cancelled");
    }
    world_close(&b->world);
    api_free(b->api);
    route_free(b->route);
    buf_release(&b->log);
}

static struct bytes batches(const struct bench *b, uint32_t from, uint32_t to)
{
    return bytes_of(b->log.data + b->at[from], b->at[to] - b->at[from]);
}

/* Until it is answered, or waits for a worker. */
static void wait_for(struct bench *b, struct fake_call *call, unsigned questions)
{
    for (int i = 0; i < 1000 && call->replies == 0 && fake_worker_count() == questions; i++) {
        world_settle(&b->world);
    }
}

static void start(struct bench *b, struct fake_call *call, enum rpc_method method,
                  const ProtobufCMessage *message)
{
    unsigned questions = fake_worker_count();
    fake_call_init(call, method, message, (struct bytes){0});
    assert_true(api_called(b->api, &call->call));
    wait_for(b, call, questions);
}

static void start_read(struct bench *b, struct fake_call *call, enum rpc_method method,
                       uint64_t offset, uint32_t max_records)
{
    Weir__Read read = WEIR__READ__INIT;
    read.shard = SHARD_ID;
    read.offset = offset;
    read.max_records = max_records;
    read.wait_ms = 1000;
    start(b, call, method, &read.base);
}

static Weir__ReadReply read_reply(struct fake_call *call, struct bytes wanted)
{
    assert_int_equal(call->replies, 1);
    assert_int_equal(call->status, STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&call->attachment), wanted));
    Weir__ReadReply *unpacked = weir__read_reply__unpack(NULL, call->body.size, call->body.data);
    Weir__ReadReply reply = *unpacked;
    weir__read_reply__free_unpacked(unpacked, NULL);
    fake_call_release(call);
    return reply;
}

static void worker_gives(struct bytes data, uint64_t offset)
{
    Weir__ArchiveReadReply reply = WEIR__ARCHIVE_READ_REPLY__INIT;
    reply.offset = offset;
    fake_worker_reply(&reply, data);
}

/* ---- reading ---- */

TEST(a_read_below_the_log_start_is_served_from_the_archive)
{
    struct bench b;
    bench_open(&b);
    struct fake_call call;
    start_read(&b, &call, RPC_READ, 1, 2);
    assert_int_equal(fake_worker_question()->message.offset, 1);
    assert_int_equal(fake_worker_question()->message.log_start, LOG_START);
    Weir__ArchiveReadReply found = WEIR__ARCHIVE_READ_REPLY__INIT;
    found.offset = 4;
    found.end = 5;
    found.behind_bytes = batches(&b, 4, 5).size;
    fake_worker_reply(&found, batches(&b, 1, 4));
    Weir__ReadReply reply = read_reply(&call, batches(&b, 1, 3));
    assert_int_equal(reply.next_offset, 3);
    assert_int_equal(reply.commit, BATCHES);
    assert_int_equal(reply.behind_bytes, batches(&b, 3, BATCHES).size);
    assert_int_equal(reply.behind_ms, 4 * APART_MS);
    assert_int_equal(reply.behind_gaps, 0);
    assert_int_equal(world_shard(&b.world, 1)->counters.out_records, 2);

    start_read(&b, &call, RPC_READ, 3, 0);
    worker_gives(batches(&b, 3, 6), 6);
    assert_int_equal(read_reply(&call, batches(&b, 3, LOG_START)).next_offset, LOG_START);
    bench_close(&b);
}

static enum status status_with(struct bench *b, struct bytes data)
{
    struct fake_call call;
    start_read(b, &call, RPC_READ, 1, 0);
    worker_gives(data, 4);
    fake_call_release(&call);
    return call.status;
}

/* Batches 1 and 2, the second with this header. */
static enum status status_with_second(struct bench *b, struct batch_header h)
{
    uint8_t copy[1024];
    const struct bytes good = batches(b, 1, 3);
    memcpy(copy, good.data, good.size);
    batch_header_encode(&h, copy + batches(b, 1, 2).size);
    return status_with(b, bytes_of(copy, good.size));
}

TEST(what_a_worker_returns_is_verified)
{
    struct bench b;
    bench_open(&b);
    assert_int_equal(status_with(&b, (struct bytes){0}), STATUS_UNAVAILABLE);
    assert_int_equal(status_with(&b, batches(&b, 2, 4)), STATUS_UNAVAILABLE);
    assert_int_equal(status_with(&b, batches(&b, 0, 4)), STATUS_UNAVAILABLE);
    struct batch_header h = b.header[2];
    assert_int_equal(status_with_second(&b, h), STATUS_OK);
    h.prev_crc++;
    assert_int_equal(status_with_second(&b, h), STATUS_UNAVAILABLE);
    h = b.header[2];
    h.base_offset++;
    assert_int_equal(status_with_second(&b, h), STATUS_UNAVAILABLE);
    h = b.header[2];
    h.shard++;
    assert_int_equal(status_with_second(&b, h), STATUS_UNAVAILABLE);
    b.log.data[b.at[3] - 1] ^= 1;
    assert_int_equal(status_with(&b, batches(&b, 1, 4)), STATUS_UNAVAILABLE);
    bench_close(&b);
}

TEST(a_lost_range_has_no_chain)
{
    struct bench b;
    bench_open(&b);
    uint8_t lineage[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h;
    batch_make_epoch_start(&(struct epoch_start){.epoch = 1, .lineage = true},
                           &(struct batch_slot){.shard = SHARD_ID, .base_offset = 2, .epoch = 1},
                           lineage, &h);
    h.count = 1;
    batch_header_encode(&h, lineage);
    struct buf data = {0};
    assert_int_equal(buf_append(&data, batches(&b, 1, 2).data, batches(&b, 1, 2).size), STATUS_OK);
    assert_int_equal(buf_append(&data, lineage, sizeof(lineage)), STATUS_OK);
    assert_int_equal(buf_append(&data, batches(&b, 3, 4).data, batches(&b, 3, 4).size), STATUS_OK);
    assert_int_equal(status_with(&b, buf_bytes(&data)), STATUS_OK);
    buf_release(&data);
    bench_close(&b);
}

TEST(an_error_is_not_an_absence)
{
    static const enum status pairs[][2] = {
        {STATUS_EXPIRED, STATUS_EXPIRED},       {STATUS_BUSY, STATUS_BUSY},
        {STATUS_NOT_FOUND, STATUS_UNAVAILABLE}, {STATUS_CORRUPT, STATUS_UNAVAILABLE},
        {STATUS_DENIED, STATUS_UNAVAILABLE},    {STATUS_TIMEOUT, STATUS_UNAVAILABLE},
    };
    struct bench b;
    bench_open(&b);
    struct fake_call call;
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        start_read(&b, &call, RPC_READ, 1, 0);
        fake_worker_fail(pairs[i][0], "the cause");
        assert_int_equal(call.status, pairs[i][1]);
        assert_true(pairs[i][0] == STATUS_TIMEOUT || strstr(call.text, "the cause") != NULL);
    }
    cancel(&b.attached);
    start_read(&b, &call, RPC_READ, 1, 0);
    assert_int_equal(call.status, STATUS_UNAVAILABLE);
    assert_non_null(strstr(call.text, "no weir-archivist"));
    struct api_stats stats;
    api_stats(b.api, &stats);
    assert_int_equal(stats.archive_reads, 7);
    assert_int_equal(stats.archive_failures, 6);
    assert_int_equal(stats.archive_workers, 0);

    b.world.local_s = 0;
    b.world.is_unknown = true;
    start_read(&b, &call, RPC_READ, 1, 0);
    assert_int_equal(call.status, STATUS_UNAVAILABLE);
    b.world.is_unknown = false;
    start_read(&b, &call, RPC_READ, 1, 0);
    assert_int_equal(call.status, STATUS_EXPIRED);
    bench_close(&b);
}

static const void *who_is_asked(struct bench *b, enum status status)
{
    struct fake_call call;
    start_read(b, &call, RPC_READ, 1, 0);
    const void *session = fake_worker_question()->session;
    fake_worker_fail(status, "no");
    return session;
}

TEST(the_shards_worker_is_asked_unless_it_fails_or_is_frozen)
{
    struct bench b;
    bench_open(&b);
    struct fake_call second, again;
    attach(&b, &again, "archivist-1");
    assert_int_equal(b.attached.status, STATUS_IN_USE);
    attach(&b, &second, "archivist-2");
    bool is_first = archive_worker_weight(archive_worker_hash("archivist-1"), SHARD_ID) >
                    archive_worker_weight(archive_worker_hash("archivist-2"), SHARD_ID);
    const void *own = is_first ? &again : &second, *other = is_first ? &second : &again;
    assert_ptr_equal(who_is_asked(&b, STATUS_UNAVAILABLE), own);
    assert_ptr_equal(who_is_asked(&b, STATUS_UNAVAILABLE), other);
    assert_ptr_equal(who_is_asked(&b, STATUS_TIMEOUT), own);
    fake_timers_fire(net_now_ms(NULL) + WORKERS_AVOID_MS - 1);
    assert_ptr_equal(who_is_asked(&b, STATUS_UNAVAILABLE), other);
    assert_ptr_equal(who_is_asked(&b, STATUS_UNAVAILABLE), other);
    fake_timers_fire(net_now_ms(NULL) + WORKERS_AVOID_MS);
    assert_ptr_equal(who_is_asked(&b, STATUS_UNAVAILABLE), own);
    bench_close(&b);
}

TEST(old_reads_are_bounded_and_outlive_an_impatient_reader)
{
    struct bench b;
    bench_open(&b);
    static struct fake_call calls[WORKERS_READS_MAX + 1];
    for (uint32_t i = 0; i <= WORKERS_READS_MAX; i++) {
        start_read(&b, &calls[i], RPC_READ, 1, 0);
    }
    assert_int_equal(calls[WORKERS_READS_MAX].status, STATUS_BUSY);
    cancel(&calls[0]);
    assert_false(fake_worker_question()->is_cancelled);
    worker_gives(batches(&b, 1, 2), 2);
    assert_int_equal(calls[0].replies, 1);
    start_read(&b, &calls[0], RPC_READ, 1, 0);
    assert_int_equal(calls[0].replies, 0);
    bench_close(&b);
    assert_int_equal(calls[1].status, STATUS_CLOSING);
    assert_int_equal(calls[1].replies, 1);
}

TEST(a_fetch_gets_what_is_stored_and_committed)
{
    struct bench b;
    bench_open(&b);
    b.world.wall_ms += 1000 * APART_MS;
    b.world.broker[2].cut = b.world.broker[3].cut = true;
    struct world_put put;
    world_put(&b.world, 1, world_batch(1, 0, 0, 9), &put);
    struct fake_call call;
    start_read(&b, &call, RPC_READ, LOG_START, 0);
    assert_int_equal(call.status, STATUS_EXPIRED);
    start_read(&b, &call, RPC_ARCHIVE_FETCH, LOG_START, 0);
    assert_int_equal(read_reply(&call, batches(&b, LOG_START, BATCHES)).next_offset, BATCHES);
    assert_int_equal(world_shard(&b.world, 1)->counters.out_records, 0);
    start_read(&b, &call, RPC_ARCHIVE_FETCH, BATCHES, 0);
    assert_int_equal(read_reply(&call, (struct bytes){0}).next_offset, BATCHES);
    start_read(&b, &call, RPC_ARCHIVE_FETCH, 1, 0);
    assert_int_equal(call.status, STATUS_EXPIRED);
    bench_close(&b);
}

/* ---- positions ---- */

static void start_resolve(struct bench *b, struct fake_call *call, Weir__PositionType type,
                          uint64_t value)
{
    Weir__Resolve request = WEIR__RESOLVE__INIT;
    request.shard = SHARD_ID;
    request.type = type;
    request.offset = request.timestamp_ms = value;
    start(b, call, RPC_RESOLVE, &request.base);
}

static uint64_t position_of(struct bench *b, struct fake_call *call)
{
    wait_for(b, call, 0);
    assert_int_equal(call->replies, 1);
    assert_int_equal(call->status, STATUS_OK);
    Weir__Position *position = weir__position__unpack(NULL, call->body.size, call->body.data);
    uint64_t offset = position->offset;
    weir__position__free_unpacked(position, NULL);
    fake_call_release(call);
    return offset;
}

TEST(positions_before_the_log_are_the_archives)
{
    struct bench b;
    bench_open(&b);
    struct fake_call call;
    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0);
    assert_true(fake_worker_question()->message.is_seek);
    assert_int_equal(fake_worker_question()->message.time_ms, b.world.wall_ms - 60 * APART_MS);
    worker_gives((struct bytes){0}, 1);
    assert_int_equal(position_of(&b, &call), 1);

    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, b.header[4].append_ms);
    worker_gives((struct bytes){0}, 6); /* nothing below the log start is that recent */
    assert_int_equal(position_of(&b, &call), LOG_START);
    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, b.header[4].append_ms + 1);
    assert_int_equal(position_of(&b, &call), 5); /* without a worker */
    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_AFTER_OFFSET, 1);
    assert_int_equal(position_of(&b, &call), 2);

    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0);
    fake_worker_fail(STATUS_EXPIRED, "no");
    assert_int_equal(call.status, STATUS_UNAVAILABLE);
    b.world.local_s = 0;
    b.world.is_unknown = true;
    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0);
    assert_int_equal(call.status, STATUS_UNAVAILABLE);
    bench_close(&b);
}

TEST(what_is_trimmed_during_a_seek_is_not_skipped)
{
    struct bench b;
    bench_open(&b);
    struct fake_call call;
    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, b.header[4].append_ms);
    assert_int_equal(shard_retain(world_shard(&b.world, 1), 6), STATUS_OK);
    worker_gives((struct bytes){0}, 4);
    wait_for(&b, &call, 0);
    assert_int_equal(fake_worker_question()->message.log_start, 6);
    worker_gives((struct bytes){0}, 4);
    assert_int_equal(position_of(&b, &call), 4);
    bench_close(&b);
}

TEST(a_position_in_the_archive_knows_the_control_batches_below_the_log)
{
    struct bench b;
    bench_open(&b);
    world_elect(&b.world, 1, 2);
    world_elect(&b.world, 1, 3);
    struct world_put put;
    b.world.wall_ms += APART_MS;
    world_put(&b.world, 1, world_batch(1, 0, 0, 9), &put);
    world_settle(&b.world);
    assert_int_equal(shard_retain(world_shard(&b.world, 1), BATCHES + 2), STATUS_OK);
    world_settle(&b.world);
    struct fake_call call;
    start_resolve(&b, &call, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0);
    worker_gives((struct bytes){0}, BATCHES + 1);
    Weir__Position *position = weir__position__unpack(NULL, call.body.size, call.body.data);
    assert_int_equal(position->offset, BATCHES + 1);
    assert_int_equal(position->records_end, BATCHES);
    assert_true(position->is_records_end_exact);
    weir__position__free_unpacked(position, NULL);
    fake_call_release(&call);
    bench_close(&b);
}

/* ---- what workers tell ---- */

static Weir__ShardStatusReply *status_of(struct bench *b)
{
    Weir__ShardStatusRequest request = WEIR__SHARD_STATUS_REQUEST__INIT;
    struct fake_call call;
    start(b, &call, RPC_SHARD_STATUS, &request.base);
    Weir__ShardStatusReply *reply =
        weir__shard_status_reply__unpack(NULL, call.body.size, call.body.data);
    fake_call_release(&call);
    return reply;
}

TEST(a_worker_and_the_leader_tell_each_other_what_they_have)
{
    struct bench b;
    bench_open(&b);
    Weir__ShardStatusReply *status = status_of(&b);
    assert_int_equal(status->shards[0]->log_start, 0);
    weir__shard_status_reply__free_unpacked(status, NULL);

    uint64_t gaps[] = {2, 3};
    Weir__ArchiveTip tip = WEIR__ARCHIVE_TIP__INIT;
    tip.end = 5;
    tip.epoch = 1;
    tip.crc = b.header[4].header_crc;
    Weir__ArchiveTell tell = WEIR__ARCHIVE_TELL__INIT;
    tell.shard = SHARD_ID;
    tell.since_ms = SINCE_MS;
    tell.tip = &tip;
    tell.first = 1;
    tell.gaps = gaps;
    tell.n_gaps = 2;
    struct fake_call call;
    start(&b, &call, RPC_ARCHIVE_TELL, &tell.base);
    Weir__ArchiveLog *log = weir__archive_log__unpack(NULL, call.body.size, call.body.data);
    assert_true(log->has_tip);
    assert_int_equal(log->commit, BATCHES);
    assert_int_equal(log->start->end, LOG_START);
    assert_int_equal(log->start->epoch, 1);
    assert_int_equal(log->start->crc, b.header[LOG_START - 1].header_crc);
    assert_int_equal(log->pending_bytes, batches(&b, 5, BATCHES).size);
    weir__archive_log__free_unpacked(log, NULL);
    fake_call_release(&call);

    status = status_of(&b);
    assert_int_equal(status->shards[0]->log_start, 1);
    assert_int_equal(status->shards[0]->local_start, LOG_START);
    assert_int_equal(status->shards[0]->n_gaps, 2);
    assert_memory_equal(status->shards[0]->gaps, gaps, sizeof(gaps));
    weir__shard_status_reply__free_unpacked(status, NULL);

    world_elect(&b.world, 2, 2);
    start(&b, &call, RPC_ARCHIVE_TELL, &tell.base);
    assert_int_equal(call.status, STATUS_NOT_LEADER);
    bench_close(&b);
}

/* Returns how many questions then wait for a worker. */
static unsigned tell_after(struct bench *b, uint64_t ms)
{
    fake_timers_fire(net_now_ms(NULL) + ms);
    Weir__ArchiveTip tip = WEIR__ARCHIVE_TIP__INIT;
    tip.end = BATCHES;
    tip.epoch = 1;
    tip.crc = b->header[BATCHES - 1].header_crc;
    Weir__ArchiveTell tell = WEIR__ARCHIVE_TELL__INIT;
    tell.shard = SHARD_ID;
    tell.since_ms = SINCE_MS;
    tell.tip = &tip;
    struct fake_call call;
    start(b, &call, RPC_ARCHIVE_TELL, &tell.base);
    fake_call_release(&call);
    return fake_worker_count();
}

static void worker_lists(uint64_t asked, uint64_t begin, uint64_t end)
{
    assert_int_equal(fake_worker_question()->message.offset, asked);
    uint64_t gap[] = {begin, end};
    Weir__ArchiveReadReply reply = WEIR__ARCHIVE_READ_REPLY__INIT;
    reply.gaps = gap;
    reply.n_gaps = 2;
    reply.gaps_end = BATCHES;
    fake_worker_reply(&reply, (struct bytes){0});
}

TEST(a_leader_asks_what_lies_below_its_log_until_it_finds_a_record)
{
    struct bench b;
    bench_open(&b);
    struct shard *shard = world_shard(&b.world, 1);
    assert_int_equal(tell_after(&b, 0), 0);
    shard->log->is_control_exact = false; /* as if 1.0 had trimmed it */
    assert_int_equal(tell_after(&b, 0), 1);
    fake_worker_fail(STATUS_UNAVAILABLE, "no");
    assert_int_equal(tell_after(&b, 4999), 0);
    assert_int_equal(tell_after(&b, 1), 1);
    worker_gives((struct bytes){0}, 0); /* as 1.0 does */
    assert_int_equal(tell_after(&b, 9999), 0);
    assert_int_equal(tell_after(&b, 1), 1);
    worker_lists(3, 2, 4);
    worker_lists(1, 2, 4);
    assert_int_equal(shard_count_records(shard, 1, LOG_START), 1);
    assert_int_equal(tell_after(&b, APART_MS), 0);
    assert_int_equal(shard_retain(shard, LOG_START + 1), STATUS_OK);
    assert_int_equal(shard_count_records(shard, LOG_START, BATCHES), BATCHES - LOG_START);
    bench_close(&b);
}

TEST(a_late_answer_hides_no_record)
{
    struct bench b;
    bench_open(&b);
    struct shard *shard = world_shard(&b.world, 1);
    shard->log->is_control_exact = false;
    assert_int_equal(tell_after(&b, 0), 1);
    assert_int_equal(shard_retain(shard, LOG_START + 1), STATUS_OK);
    worker_lists(3, 3, 4);
    assert_int_equal(shard_count_records(shard, LOG_START, BATCHES), BATCHES - LOG_START);

    shard->log->is_control_exact = false;
    assert_int_equal(tell_after(&b, APART_MS), 1);
    world_elect(&b.world, 2, 2);
    worker_lists(4, 4, 5);
    assert_int_equal(fake_worker_count(), 0);
    bench_close(&b);
}
