/* What a broker reads for its Kinesis clients: compressed batches, and from its own replica. */
#include "base/crc32c.h"
#include "proto/codec/codec.h"
#include "proto/schema/data.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/bench.h"
#include "tests/unit/broker/stream/api/fake_net.h"

enum { RECORDS = 1000 }; /* of a batch, which then has about 20 KB */

static void put_batch(struct bench *b, struct bytes batch)
{
    struct world_put put;
    world_put(&b->world, 1, batch, &put);
    assert_int_equal(put.refused, STATUS_OK);
    while (put.done == 0) {
        world_settle(&b->world);
    }
}

/* Returns the plain payload's size. */
static size_t put_compressed(struct bench *b)
{
    struct bytes batch = world_batch(RECORDS, 0, 0, 0);
    struct coder coder = {0};
    struct buf out = {0};
    struct batch_header h;
    assert_int_equal(batch_header_decode(batch, &h), STATUS_OK);
    assert_int_equal(buf_append(&out, batch.data, BATCH_HEADER_BYTES), STATUS_OK);
    struct bytes plain = bytes_of(batch.data + BATCH_HEADER_BYTES, h.payload_bytes);
    assert_int_equal(codec_compress(&coder, CODEC_ZSTD, plain, &out), STATUS_OK);
    h.codec = CODEC_ZSTD;
    h.payload_bytes = (uint32_t)(out.size - BATCH_HEADER_BYTES);
    h.payload_crc = crc32c(0, out.data + BATCH_HEADER_BYTES, h.payload_bytes);
    batch_header_encode(&h, out.data);
    put_batch(b, buf_bytes(&out));
    buf_release(&out);
    coder_release(&coder);
    return plain.size;
}

struct outcome {
    enum status status;
    Weir__ReadReply reply;
    Weir__ReadReferral referral; /* zero if the reply has none */
    Weir__ReadTaken taken;       /* ditto */
    size_t bytes;
};

/* From broker 2, or with another role from a client. */
static struct outcome read_as(struct bench *b, enum rpc_role role, uint32_t at, Weir__Read message)
{
    struct fake_call call;
    message.shard = SHARD_ID;
    fake_call_init(&call, RPC_READ, &message.base, (struct bytes){0});
    call.call.caller.role = role;
    call.call.caller.id = 2;
    assert_true(api_called(b->api[at], &call.call));
    while (call.replies == 0) {
        world_settle(&b->world);
    }
    struct outcome out = {.status = call.status, .bytes = call.attachment.size};
    if (call.status == STATUS_OK) {
        Weir__ReadReply *m = weir__read_reply__unpack(NULL, call.body.size, call.body.data);
        assert_non_null(m);
        out.reply = *m;
        out.referral = m->referral != NULL ? *m->referral : out.referral;
        out.taken = m->taken != NULL ? *m->taken : out.taken;
        weir__read_reply__free_unpacked(m, NULL);
    }
    fake_call_release(&call);
    return out;
}

static struct outcome read_at(struct bench *b, uint32_t at, Weir__Read message)
{
    return read_as(b, RPC_ROLE_BROKER, at, message);
}

static Weir__Read get_records(uint64_t offset)
{
    Weir__Read message = WEIR__READ__INIT;
    message.offset = offset;
    message.tip = message.may_refer = true;
    message.limit = WEIR__READ__LIMIT__CALL;
    return message;
}

static struct outcome read_referred(struct bench *b, uint64_t offset, Weir__ReadReferral referral)
{
    Weir__Read message = get_records(offset);
    message.referral = &referral;
    return read_at(b, 2, message);
}

TEST(a_read_is_cut_and_counted_by_plain_bytes)
{
    struct bench b;
    bench_open(&b);
    size_t plain = 0;
    for (int i = 0; i < 12; i++) {
        plain = put_compressed(&b);
    }
    Weir__Read message = get_records(1);
    message.may_refer = false;
    message.max_bytes = (uint32_t)(plain * 7 / 2);
    for (uint64_t reads = 1; reads <= 3; reads++) { /* the later ones know how well it shrinks */
        struct outcome out = read_at(&b, 1, message);
        assert_int_equal(out.reply.next_offset, message.offset + 3 * RECORDS);
        assert_true(out.bytes < plain);
        assert_int_equal(world_shard(&b.world, 1)->counters.out_bytes, reads * 3 * plain);
        message.offset = out.reply.next_offset;
    }
    message.offset = 1; /* libweir's limit is of stored bytes */
    assert_int_equal(read_as(&b, RPC_ROLE_USER, 1, message).reply.next_offset, 1 + 12 * RECORDS);
    bench_close(&b);
}

TEST(the_follower_serves_and_the_leader_counts)
{
    struct bench b;
    bench_open(&b);
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    const struct shard *leader = world_shard(&b.world, 1), *follower = world_shard(&b.world, 2);
    struct outcome referred = read_at(&b, 1, get_records(1));
    assert_int_equal(referred.bytes, 0);
    assert_int_equal(referred.referral.commit, 1 + 2 * RECORDS);

    put_batch(&b, world_batch(5, 0, 0, 0)); /* the referral does not cover it */
    struct outcome served = read_referred(&b, 1, referred.referral);
    assert_int_equal(served.reply.next_offset, 1 + 2 * RECORDS);
    assert_true(served.reply.tip);
    assert_int_equal(served.taken.records, 2 * RECORDS);
    assert_int_equal(served.taken.bytes, served.bytes - 2 * BATCH_HEADER_BYTES);
    assert_int_equal(leader->counters.out_bytes + follower->counters.out_bytes, 0);

    Weir__Read report = get_records(1);
    report.taken = &served.taken;
    assert_int_equal(read_at(&b, 1, report).bytes, 0);
    assert_int_equal(leader->counters.out_bytes, served.taken.bytes);
    assert_int_equal(leader->counters.out_records, 2 * RECORDS);

    assert_true(read_at(&b, 1, get_records(1 + 2 * RECORDS)).bytes > 0); /* too little to refer */
    Weir__Read few = get_records(1);
    few.max_records = 2;
    assert_true(read_at(&b, 1, few).bytes > 0);
    bench_close(&b);
}

TEST(a_tip_is_claimed_only_if_the_leader_knew_it_and_the_follower_reaches_it)
{
    struct bench b;
    bench_open(&b);
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    Weir__ReadReferral referral = read_at(&b, 1, get_records(1)).referral;
    referral.tip = false;
    assert_false(read_referred(&b, 1, referral).reply.tip);

    b.world.broker[2].cut = true;
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    referral = read_at(&b, 1, get_records(1)).referral;
    assert_true(referral.tip);
    struct outcome served = read_referred(&b, 1, referral);
    assert_int_equal(served.reply.next_offset, 1 + RECORDS);
    assert_int_equal(served.reply.commit, 1 + 2 * RECORDS);
    assert_false(served.reply.tip);
    assert_true(served.reply.behind_ms > 0);
    assert_int_equal(read_referred(&b, 1 + RECORDS, referral).status, STATUS_STALE);
    bench_close(&b);
}

TEST(a_leader_that_cannot_confirm_its_leadership_refers_to_no_tip)
{
    struct bench b;
    bench_open(&b);
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    fake_turn_last(1); /* 0 means never */
    assert_true(read_at(&b, 1, get_records(1)).referral.tip);

    b.world.broker[1].cut = true;
    b.heard = false;
    world_elect(&b.world, 3, 2);
    fake_turn_last(b.world.now_ms + API_TIP_MS + 1); /* the world has a clock of its own */
    Weir__ReadReferral referral = read_at(&b, 1, get_records(1)).referral;
    assert_int_equal(referral.commit, 1 + RECORDS);
    assert_false(referral.tip);
    bench_close(&b);
}

TEST(a_referral_names_a_seal_only_once_it_is_committed)
{
    struct bench b;
    bench_open(&b);
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    struct shard *leader = world_shard(&b.world, 1);
    b.world.broker[2].cut = b.world.broker[3].cut = true;
    assert_int_equal(shard_seal(leader), STATUS_OK);
    world_settle(&b.world);
    assert_int_equal(leader->seal_end, 2 + RECORDS);
    Weir__ReadReferral referral = read_at(&b, 1, get_records(1)).referral;
    assert_int_equal(referral.commit, 1 + RECORDS);
    assert_int_equal(referral.seal_end, 0); /* another leader may still truncate it */
    bench_close(&b);
}

TEST(a_follower_reports_the_end_only_when_it_has_reached_the_seal)
{
    struct bench b;
    bench_open(&b);
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    b.world.broker[2].cut = true;
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    assert_int_equal(shard_seal(world_shard(&b.world, 1)), STATUS_OK);
    world_settle(&b.world);
    Weir__ReadReferral referral = read_at(&b, 1, get_records(1)).referral;
    assert_int_equal(referral.seal_end, 2 + 2 * RECORDS);
    Weir__ReadReply lagging = read_referred(&b, 1, referral).reply;
    assert_int_equal(lagging.next_offset, 1 + RECORDS);
    assert_false(lagging.ended || lagging.tip);

    Weir__Read message = get_records(1);
    message.referral = &referral;
    referral.tip = false; /* the end needs no confirmation */
    Weir__ReadReply whole = read_at(&b, 3, message).reply;
    assert_int_equal(whole.next_offset, referral.seal_end);
    assert_true(whole.ended && whole.tip);
    bench_close(&b);
}

TEST(a_referral_holds_only_in_its_epoch_and_only_for_brokers)
{
    struct bench b;
    bench_open(&b);
    put_batch(&b, world_batch(RECORDS, 0, 0, 0));
    Weir__ReadReferral referral = read_at(&b, 1, get_records(1)).referral;
    assert_true(read_as(&b, RPC_ROLE_USER, 1, get_records(1)).bytes > 0);
    Weir__Read message = get_records(1);
    message.referral = &referral;
    assert_int_equal(read_as(&b, RPC_ROLE_USER, 2, message).taken.records, 0);
    assert_int_equal(read_referred(&b, 1, referral).taken.records, RECORDS);
    world_elect(&b.world, 3, 2);
    assert_int_equal(read_referred(&b, 1, referral).status, STATUS_STALE);
    bench_close(&b);
}
