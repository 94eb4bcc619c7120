/* Kafka's readers at a leader: expiry, the archive, and reads that outlive their Fetch. */
#include "broker/stream/api/partition.h"

#include "base/cleanup.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/api/user_records.h"
#include "proto/schema/locate.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/fake_net.h"
#include "tests/unit/broker/stream/api/fake_worker.h"
#include "tests/unit/broker/stream/shard/world.h"

enum { BATCHES = 7, LOG_START = 4, MINUTE_MS = 60 * 1000, APART_MS = 10 * MINUTE_MS };

/* Offset 0 is the EPOCH_START. Offsets 1 to 6 are ordinals 0 to 5, each in a batch and a segment of
 * its own, ten minutes apart. */
static struct bench {
    struct world world;
    struct route *route;
    struct api *api;
    struct buf log; /* all that it ever had */
    size_t at[BATCHES + 1];
    struct fake_call attached;
    struct api_tip *tip; /* that has been asked for */
} b;

static void on_confirm(void *context, struct api_tip *tip)
{
    (void)context;
    b.tip = tip;
}

static void confirm(bool leads)
{
    struct api_tip *tip = b.tip;
    assert_non_null(tip);
    b.tip = NULL;
    tip->done(tip, leads);
}

static void make_route(void)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    static char name[] = "s";
    uint8_t id[16] = {[15] = 7}, first[HASH_KEY_BYTES] = {0}, last[HASH_KEY_BYTES];
    memset(last, 0xff, sizeof(last));
    uint32_t number = (uint32_t)SHARD_ID;
    Weir__KafkaTopic topic = WEIR__KAFKA_TOPIC__INIT;
    topic.id = (ProtobufCBinaryData){sizeof(id), id};
    topic.shards = &number;
    topic.n_shards = 1;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    attributes.kafka = &topic;
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams = &stream;
    stream.id = 7;
    stream.name = name;
    stream.shard_count = number + 1;
    stream.attributes = &attributes;
    Weir__ShardInfo shard = WEIR__SHARD_INFO__INIT, *shards = &shard;
    shard.stream = 7;
    shard.number = number;
    shard.hash_first = (ProtobufCBinaryData){HASH_KEY_BYTES, first};
    shard.hash_last = (ProtobufCBinaryData){HASH_KEY_BYTES, last};
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    update.full = true;
    update.version = 1;
    update.n_streams = update.n_shards = 1;
    update.streams = &streams;
    update.shards = &shards;
    b.route = route_new(cluster);
    assert_int_equal(route_apply(b.route, &update, NULL), STATUS_OK);
}

static void put_one(void)
{
    struct world_put put;
    world_put(&b.world, 1, world_batch(1, 0, 0, 0), &put);
    world_settle(&b.world);
    assert_int_equal(put.done, 1);
}

static void open_bench(bool is_archived)
{
    b = (struct bench){0};
    world_open(&b.world);
    b.world.has_ordinals = true;
    b.world.retention_hours = 1;
    b.world.local_s = is_archived ? 5 : 0;
    b.world.since_ms = is_archived ? 1 : 0;
    world_elect(&b.world, 1, 1);
    for (uint32_t i = 1; i < BATCHES; i++) {
        b.world.wall_ms += APART_MS;
        put_one();
    }
    world_read_all(&b.world, 1, &b.log);
    for (uint32_t i = 0; i < BATCHES; i++) {
        struct batch_header h;
        assert_int_equal(batch_decode(bytes_of(b.log.data + b.at[i], b.log.size - b.at[i]), &h),
                         STATUS_OK);
        b.at[i + 1] = b.at[i] + batch_bytes(&h);
    }
    make_route();
    b.api = api_new(&(struct api_options){
        .shards = b.world.broker[1].shards, .route = b.route, .broker = 1, .confirm = on_confirm});
    if (is_archived) {
        static char worker[] = "archivist-1";
        Weir__ArchiveAttach message = WEIR__ARCHIVE_ATTACH__INIT;
        message.worker = worker;
        fake_call_init(&b.attached, RPC_ARCHIVE_ATTACH, &message.base, (struct bytes){0});
        b.attached.call.session = (struct session *)(void *)&b.attached;
        assert_true(api_called(b.api, &b.attached.call));
        assert_int_equal(shard_retain(world_shard(&b.world, 1), LOG_START), STATUS_OK);
        world_settle(&b.world);
    }
}

static void pass(uint64_t ms)
{
    world_settle(&b.world);
    fake_timers_fire(net_now_ms(NULL) + ms);
    fake_timers_fire(net_now_ms(NULL));
}

static void close_bench(void)
{
    api_close(b.api);
    while (fake_worker_count() > 0) {
        fake_worker_fail(STATUS_CANCELLED, "cancelled");
    }
    world_close(&b.world);
    fake_timers_fire(net_now_ms(NULL));
    assert_int_equal(b.api->partitions.read_count, 0);
    assert_int_equal(fake_timers_count(), 0);
    api_free(b.api);
    route_free(b.route);
    buf_release(&b.log);
}

/* ---- Fetch ---- */

struct fetch {
    struct api_fetch fetch;
    struct fetch_item item[2];
    _Atomic uint64_t found_bytes;
    bool is_done;
};

static void on_done(struct api_fetch *fetch)
{
    struct fetch *f = CONTAINER_OF(fetch, struct fetch, fetch);
    assert_false(f->is_done);
    f->is_done = true;
}

/* Both are of the one shard. */
static void start(struct fetch *f, uint64_t first, uint64_t second)
{
    *f = (struct fetch){.fetch = {.items = f->item,
                                  .count = 2,
                                  .min_bytes = 1,
                                  .max_bytes = 10000,
                                  .wait_ms = MINUTE_MS,
                                  .found_bytes = &f->found_bytes,
                                  .done = on_done}};
    for (int i = 0; i < 2; i++) {
        f->item[i] = (struct fetch_item){.shard = SHARD_ID,
                                         .ordinal = i == 0 ? first : second,
                                         .epoch = PARTITION_ANY_EPOCH,
                                         .max_bytes = 1000};
    }
    api_fetch_start(b.api, &f->fetch);
}

/* The clock stands still meanwhile, so the Fetch waits for the disk. */
static void wait_for_disk(const struct fetch *f)
{
    for (int i = 0; i < 100000 && !f->is_done && fake_worker_count() == 0; i++) {
        pass(0);
    }
}

static void expect(struct fetch *f, int index, enum status status, uint64_t count)
{
    assert_true(f->is_done);
    assert_int_equal(f->item[index].status, status);
    assert_int_equal(f->item[index].count, count);
    buf_release(&f->item[index].records);
}

static void worker_finds(uint64_t offset)
{
    Weir__ArchiveReadReply reply = WEIR__ARCHIVE_READ_REPLY__INIT;
    assert_true(fake_worker_question()->message.is_seek);
    reply.offset = offset;
    fake_worker_reply(&reply, (struct bytes){0});
}

static void worker_gives(uint32_t from)
{
    Weir__ArchiveReadReply reply = WEIR__ARCHIVE_READ_REPLY__INIT;
    assert_int_equal(fake_worker_question()->message.offset, from);
    reply.offset = LOG_START;
    fake_worker_reply(&reply, bytes_of(b.log.data + b.at[from], b.at[LOG_START] - b.at[from]));
}

/* Beside one that has a record, the ordinal gets nothing, and its read goes on. */
static void begin_slow_read(uint64_t ordinal)
{
    struct fetch f;
    start(&f, ordinal, 5);
    wait_for_disk(&f);
    pass(20);
    expect(&f, 0, STATUS_OK, 0);
    expect(&f, 1, STATUS_OK, 1);
    assert_int_equal(fake_worker_count(), 1);
}

TEST(a_read_from_the_archive_outlives_its_fetch)
{
    struct fetch f;
    open_bench(true);
    begin_slow_read(1);
    worker_finds(2);
    begin_slow_read(1);
    worker_gives(2);
    start(&f, 1, 5);
    expect(&f, 0, STATUS_OK, 2);
    expect(&f, 1, STATUS_OK, 1);
    assert_int_equal(f.item[0].ordinal, 3);

    begin_slow_read(1);
    fake_worker_fail(STATUS_UNAVAILABLE, "the store is away");
    start(&f, 1, 5);
    expect(&f, 0, STATUS_UNAVAILABLE, 0);
    expect(&f, 1, STATUS_OK, 1);
    close_bench();
}

/* Only the last is in the archive, where a read would show. */
TEST(a_fetch_that_is_nearly_full_does_not_read_all_further_partitions)
{
    enum { COUNT = 50 };
    struct fetch f;
    struct fetch_item items[COUNT];
    open_bench(true);
    start(&f, 5, 6);
    wait_for_disk(&f);
    const uint32_t room = (uint32_t)f.item[0].records.size + 10;
    expect(&f, 0, STATUS_OK, 1);
    for (int i = 0; i < COUNT; i++) {
        items[i] = (struct fetch_item){.shard = SHARD_ID,
                                       .ordinal = i < COUNT - 1 ? 5 : 1,
                                       .epoch = PARTITION_ANY_EPOCH,
                                       .max_bytes = 1000};
    }
    f = (struct fetch){.fetch = {.items = items,
                                 .count = COUNT,
                                 .min_bytes = 1,
                                 .max_bytes = room,
                                 .found_bytes = &f.found_bytes,
                                 .done = on_done}};
    api_fetch_start(b.api, &f.fetch);
    wait_for_disk(&f);
    assert_int_equal(fake_worker_count(), 0);
    assert_true(f.is_done && items[0].count == 1 && f.fetch.bytes == items[0].records.size);
    buf_release(&items[0].records);
    close_bench();
}

TEST(a_result_that_nobody_takes_is_dropped)
{
    open_bench(true);
    begin_slow_read(1);
    worker_finds(2);
    worker_gives(2);
    assert_true(b.api->partitions.finished_bytes > 0);
    pass(MINUTE_MS);
    assert_int_equal(b.api->partitions.finished_bytes + b.api->partitions.read_count, 0);
    begin_slow_read(1); /* it is under way when the broker stops */
    close_bench();
}

TEST(below_the_archive_is_out_of_range_but_a_loss_in_it_is_not)
{
    struct fetch f;
    open_bench(true);
    start(&f, 0, 6);
    wait_for_disk(&f);
    worker_finds(2);
    worker_gives(2);
    pass(0);
    expect(&f, 0, STATUS_EXPIRED, 0);

    start(&f, 0, 6);
    wait_for_disk(&f);
    worker_finds(1);
    uint8_t gap[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h;
    batch_make_gap(SHARD_ID, 1, 3, b.world.wall_ms, gap, &h);
    fake_worker_reply(&(Weir__ArchiveReadReply)WEIR__ARCHIVE_READ_REPLY__INIT,
                      bytes_of(gap, sizeof(gap)));
    pass(0);
    worker_gives(3);
    pass(0);
    expect(&f, 0, STATUS_OK, 1);
    assert_int_equal(f.item[0].ordinal, 3);
    close_bench();
}

TEST(only_a_confirmed_tip_puts_an_ordinal_out_of_range)
{
    struct fetch f;
    open_bench(false);
    start(&f, 7, 5);
    assert_false(f.is_done);
    confirm(false);
    pass(0);
    expect(&f, 0, STATUS_NOT_LEADER, 0);
    expect(&f, 1, STATUS_OK, 1);

    start(&f, 7, 6);
    confirm(true);
    pass(0);
    expect(&f, 0, STATUS_INVALID, 0);

    start(&f, 7, 6);
    put_one();
    confirm(true);
    pass(0);
    expect(&f, 0, STATUS_OK, 0);
    expect(&f, 1, STATUS_OK, 1);
    close_bench();
}

TEST(a_waiting_fetch_ends_with_the_broker)
{
    struct fetch f;
    open_bench(false);
    start(&f, 6, 6);
    pass(1000);
    assert_false(f.is_done);
    close_bench();
    expect(&f, 0, STATUS_NOT_LEADER, 0);
}

/* ---- expiry ---- */

static Weir__Location locate(Weir__Locate__By by, uint64_t value)
{
    Weir__Locate request = WEIR__LOCATE__INIT;
    request.shard = SHARD_ID;
    request.by = by;
    request.value = value;
    AUTO(fake_call_release) struct fake_call call;
    fake_call_init(&call, RPC_LOCATE, &request.base, (struct bytes){0});
    assert_true(api_called(b.api, &call.call));
    for (int i = 0; i < 100000 && call.replies == 0; i++) {
        if (b.tip != NULL) {
            confirm(true);
        }
        pass(0);
    }
    assert_int_equal(call.replies, 1);
    assert_int_equal(call.status, STATUS_OK);
    Weir__Location *unpacked = weir__location__unpack(NULL, call.body.size, call.body.data);
    const Weir__Location location = *unpacked;
    weir__location__free_unpacked(unpacked, NULL);
    return location;
}

TEST(expired_records_are_neither_fetched_nor_found)
{
    struct fetch f;
    open_bench(false);
    b.world.wall_ms += 35 * MINUTE_MS; /* ordinal 2 is 65 minutes old */
    start(&f, 2, 3);
    wait_for_disk(&f);
    expect(&f, 0, STATUS_EXPIRED, 0);
    expect(&f, 1, STATUS_OK, 3);
    assert_int_equal(locate(WEIR__LOCATE__BY__FIRST, 0).ordinal, 3);
    assert_int_equal(locate(WEIR__LOCATE__BY__CREATED, 1).ordinal, 3);
    assert_int_equal(locate(WEIR__LOCATE__BY__ORDINAL, 0).offset, 4);
    assert_int_equal(locate(WEIR__LOCATE__BY__CREATED_MAX, 0).ordinal, 5);

    b.world.wall_ms += 60 * MINUTE_MS;
    assert_int_equal(locate(WEIR__LOCATE__BY__FIRST, 0).ordinal, 6);
    assert_false(locate(WEIR__LOCATE__BY__CREATED, 1).found);
    assert_false(locate(WEIR__LOCATE__BY__CREATED_MAX, 0).found);
    close_bench();
}

/* ---- copies ---- */

TEST(a_batch_with_fewer_records_than_its_header_counts_is_damaged)
{
    struct coder coder = {0};
    AUTO(buf_release) struct buf out = {0};
    const struct bytes batch = world_batch(2, 0, 0, 0);
    struct batch_header h;
    assert_int_equal(batch_decode(batch, &h), STATUS_OK);
    h.ordinal_end = h.ordinals = 3;
    struct user_copy copy = {.out = &out, .max_bytes = 1000};
    const struct bytes payload = bytes_of(batch.data + BATCH_HEADER_BYTES, h.payload_bytes);
    assert_int_equal(user_records_copy((struct user_coders){.native = &coder}, &h, payload, &copy),
                     STATUS_CORRUPT);
    assert_int_equal(copy.ordinal, 2);
    assert_int_equal(kafka_batch_size(out.data), out.size);
}
