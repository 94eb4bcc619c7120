/* Ordinals in real shards and stores: docs/internals/replication.md, "Ordinals". */
#include "broker/stream/shard/ordinals.h"

#include <poll.h>
#include <stdlib.h>

#include "base/rng.h"
#include "broker/storage/log/identity.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

#define SKIP BATCH_LINEAGE_ORDINALS

static void on_done(struct shard_lookup *lookup)
{
    *(bool *)lookup->owner = true;
}

/* Its `owner` is NULL if it was answered at once. */
static struct shard_lookup look_up(struct shard *shard, uint32_t topic_epoch,
                                   enum shard_lookup_kind kind, uint64_t value)
{
    static bool is_done;
    is_done = false;
    struct shard_lookup l = {.kind = kind,
                             .value = value,
                             .topic_epoch = topic_epoch,
                             .done = on_done,
                             .owner = &is_done};
    if (shard_lookup(shard, &l) != STATUS_MORE) {
        l.owner = NULL;
        return l;
    }
    while (!is_done) {
        struct pollfd fd = {.fd = store_event_fd(shards_store(shard->set)), .events = POLLIN};
        assert_int_equal(poll(&fd, 1, 60000), 1);
        shards_poll(shard->set);
    }
    return l;
}

static struct shard_lookup find(struct shard *shard, uint32_t topic_epoch,
                                enum shard_lookup_kind kind, uint64_t value)
{
    struct shard_lookup l = look_up(shard, topic_epoch, kind, value);
    assert_int_equal(l.status, STATUS_OK);
    return l;
}

static uint64_t committed(struct shard *shard)
{
    struct batch_tally tally;
    assert_int_equal(shard_committed_tally(shard, &tally), STATUS_OK);
    return tally.ordinal_end;
}

static struct shard *elect(struct world *w, uint32_t leader, uint32_t epoch)
{
    world_elect(w, leader, epoch);
    assert_true(world_shard(w, leader)->open);
    return world_shard(w, leader);
}

static struct shard_put put(struct world *w, uint32_t leader, uint32_t count)
{
    struct world_put p;
    world_put(w, leader, world_batch(count, 0, 0, 0), &p);
    world_settle(w);
    assert_int_equal(p.done, 1);
    assert_int_equal(p.put.status, STATUS_OK);
    return p.put;
}

static struct shard *open_topic(struct world *w)
{
    world_open(w);
    w->has_ordinals = true;
    return elect(w, 1, 1);
}

static void set_cut(struct world *w, uint32_t broker, bool is_cut)
{
    w->broker[broker].cut = is_cut;
    for (uint32_t id = 1; id <= WORLD_BROKERS && !is_cut; id++) {
        shards_peer_up(w->broker[id].shards, (struct replica_id){.broker = broker}, 0);
    }
}

/* The survivor alone is the configuration from here on. */
static struct shard *recover(struct world *w, uint32_t survivor, uint32_t epoch)
{
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        w->broker[id].cut = id != survivor;
    }
    w->config = (struct replica_config){.version = w->config.version + 1,
                                        .voter_count = 1,
                                        .voter = {{.broker = survivor, .disk_gen = 1}}};
    w->generation++;
    return elect(w, survivor, epoch);
}

static uint32_t directory_format(const struct world *w, uint32_t broker)
{
    struct identity identity;
    assert_int_equal(disk_identity_read(disk_os(), w->broker[broker].dir, &identity), STATUS_OK);
    return identity.format;
}

TEST(a_topic_begins_with_its_epoch_and_raises_the_directory)
{
    struct world w = {0};
    world_open(&w);
    struct shard *shard = elect(&w, 1, 1);
    put(&w, 1, 5);
    assert_false(shard_has_ordinals(shard));
    assert_int_equal(look_up(shard, 2, SHARD_LOOKUP_FIRST, 0).status, STATUS_NOT_LEADER);
    assert_int_equal(directory_format(&w, 1), DIRECTORY_PLAIN);
    assert_int_equal(directory_format(&w, 3), DIRECTORY_PLAIN);

    w.has_ordinals = true;
    elect(&w, 1, 2);
    assert_int_equal(directory_format(&w, 1), DIRECTORY_WITH_ORDINALS);
    assert_int_equal(directory_format(&w, 3), DIRECTORY_WITH_ORDINALS);
    assert_int_equal(committed(shard), 0);
    const struct shard_put first = put(&w, 1, 3);
    assert_int_equal(first.ordinal, 0);
    assert_int_equal(find(shard, 2, SHARD_LOOKUP_FIRST, 0).offset, first.base_offset - 1);
    assert_int_equal(find(shard, 2, SHARD_LOOKUP_ORDINAL, 0).offset, first.base_offset);
    assert_int_equal(find(shard, 2, SHARD_LOOKUP_CREATED, 0).offset, first.base_offset - 1);
    world_close(&w);
}

TEST(a_second_topic_continues_the_first_and_hides_it)
{
    struct world w = {0};
    open_topic(&w);
    put(&w, 1, 3);
    w.has_ordinals = false;
    elect(&w, 2, 2);
    put(&w, 2, 4);
    w.has_ordinals = true;
    struct shard *shard = elect(&w, 3, 3);
    assert_int_equal(put(&w, 3, 1).ordinal, 7);
    assert_int_equal(find(shard, 3, SHARD_LOOKUP_FIRST, 0).ordinal, 7);
    assert_int_equal(shard_first_ordinal(shard), 7);
    assert_true(find(shard, 3, SHARD_LOOKUP_ORDINAL, 6).is_below);
    assert_false(find(shard, 3, SHARD_LOOKUP_ORDINAL, 7).is_below);
    assert_int_equal(find(shard, 3, SHARD_LOOKUP_EPOCH_END, 1).ordinal, 7);
    world_close(&w);
}

TEST(only_a_reader_that_begins_in_a_backlog_waits_for_a_search)
{
    struct world w = {0};
    open_topic(&w);
    put(&w, 1, 2);
    const struct shard_put second = put(&w, 1, 2);
    world_restart(&w, 1);
    struct shard *shard = elect(&w, 1, 2);
    put(&w, 1, 2);
    assert_null(find(shard, 1, SHARD_LOOKUP_ORDINAL, 6).owner);
    assert_null(find(shard, 1, SHARD_LOOKUP_ORDINAL, 4).owner);
    assert_non_null(find(shard, 1, SHARD_LOOKUP_ORDINAL, 2).owner);
    shard_note_read(shard,
                    &(struct batch_header){
                        .has_ordinals = true, .base_offset = 1, .count = 2, .ordinal_end = 2});
    const struct shard_lookup next = find(shard, 1, SHARD_LOOKUP_ORDINAL, 2);
    assert_null(next.owner);
    assert_int_equal(next.offset, second.base_offset);
    world_close(&w);
}

TEST(the_first_ordinal_follows_expiry_and_a_committed_batch_stays)
{
    struct world w = {0};
    struct shard *shard = open_topic(&w);
    w.retention_hours = 1;
    put(&w, 1, 3);
    w.wall_ms += 40 * 60 * 1000;
    put(&w, 1, 4);
    assert_int_equal(find(shard, 1, SHARD_LOOKUP_FIRST, 0).ordinal, 0);
    w.wall_ms += 40 * 60 * 1000;
    assert_int_equal(find(shard, 1, SHARD_LOOKUP_FIRST, 0).ordinal, 3);
    w.wall_ms += 40 * 60 * 1000;
    assert_int_equal(find(shard, 1, SHARD_LOOKUP_FIRST, 0).ordinal, 7);

    uint64_t end = shard->end;
    assert_int_equal(shard_append_roll(shard), STATUS_OK);
    assert_int_equal(shard_retain(shard, end), STATUS_BUSY);
    world_settle(&w);
    assert_int_equal(shard_retain(shard, end), STATUS_OK);
    world_settle(&w);
    world_restart(&w, 2);
    shard = elect(&w, 2, 2);
    assert_int_equal(shard->log_start, end);
    assert_true(find(shard, 1, SHARD_LOOKUP_ORDINAL, 6).is_below);
    assert_int_equal(put(&w, 2, 1).ordinal, 7);
    world_close(&w);
}

/* Its last batch is damaged, and nobody else has it. */
TEST(a_leader_counts_on_from_where_its_log_was_cut)
{
    struct world w = {0};
    struct shard *shard = open_topic(&w);
    put(&w, 1, 3);
    uint64_t end = shard->end;
    struct world_put lost;
    w.broker[2].cut = w.broker[3].cut = true;
    world_put(&w, 1, world_batch(5, 0, 0, 0), &lost);
    world_settle(&w);
    shard_log_note_hole(shard->log, end, shard->end);
    shard_damaged(shard);
    w.broker[2].cut = w.broker[3].cut = false;
    world_elect(&w, 1, 2);
    for (uint32_t id = 2; id <= WORLD_BROKERS; id++) {
        shard_absent(shard, &(struct shard_absence){.from = {.broker = id, .disk_gen = 1},
                                                    .offset = end,
                                                    .promised = 2});
    }
    world_settle(&w);
    assert_true(shard->open);
    assert_int_equal(put(&w, 1, 1).ordinal, 3);
    world_close(&w);
}

TEST(a_forced_recovery_ends_above_one_that_its_replica_missed)
{
    struct world w = {0};
    open_topic(&w);
    put(&w, 1, 3);
    w.broker[3].cut = true;
    put(&w, 1, 4);
    recover(&w, 1, 2);
    assert_int_equal(put(&w, 1, 2).ordinal, SKIP + 7);
    struct shard *shard = recover(&w, 3, 3);
    const struct shard_put next = put(&w, 3, 2);
    assert_int_equal(next.ordinal, 2 * SKIP + 3);

    const struct shard_lookup end = find(shard, 1, SHARD_LOOKUP_EPOCH_END, 2);
    assert_int_equal(end.epoch, 1);
    assert_int_equal(end.ordinal, 3);
    const struct shard_lookup lost = find(shard, 1, SHARD_LOOKUP_ORDINAL, SKIP + 8);
    assert_false(lost.is_below);
    assert_int_equal(lost.offset, next.base_offset - BATCH_LINEAGE_OFFSETS);
    world_close(&w);
}

TEST(so_does_one_from_a_replica_that_missed_the_switch_or_everything)
{
    struct world w = {0};
    world_open(&w);
    w.broker[3].cut = true;
    elect(&w, 1, 1);
    w.has_ordinals = true;
    w.config.voter_count = 1;
    w.broker[2].cut = true;
    elect(&w, 1, 2);
    assert_int_equal(put(&w, 1, 3).ordinal, 0);
    recover(&w, 2, 3);
    assert_int_equal(put(&w, 2, 3).ordinal, SKIP);
    recover(&w, 3, 4);
    assert_int_equal(put(&w, 3, 3).ordinal, 2 * SKIP);
    world_close(&w);
}

TEST(a_log_without_a_batch_stays_within_the_ordinals_of_its_generation)
{
    struct world w = {0};
    world_open(&w);
    elect(&w, 1, 1);
    struct shard *shard = recover(&w, 1, 2);
    assert_int_equal(shard_retain(shard, shard->commit), STATUS_OK);
    world_settle(&w);
    world_restart(&w, 1);
    w.has_ordinals = true;
    recover(&w, 1, 3);
    const uint64_t first = put(&w, 1, 3).ordinal;
    recover(&w, 2, 4);
    assert_int_equal(put(&w, 2, 3).ordinal, first + SKIP);
    world_close(&w);
}

TEST(a_restored_shard_counts_on_from_the_archive)
{
    struct world w = {0};
    world_open(&w);
    struct store_info info;
    store_info(w.broker[1].store, &info);
    const struct shard_grant grant = {
        .epoch = 4,
        .generation = 1,
        .has_ordinals = true,
        .resume = {.point = {.end = 100, .epoch = 3, .crc = 0xabcd},
                   .tally = {.has_ordinals = true, .ordinal_end = 250, .created_max_ms = 9}},
        .replica = {.broker = 1, .disk_gen = 1},
        .boot = info.boot_id,
        .config = w.config};
    struct shard *shard = world_shard(&w, 1);
    assert_int_equal(shard_fence(shard, grant.epoch, &w.config), STATUS_OK);
    assert_int_equal(shard_grant(shard, &grant), STATUS_OK);
    world_settle(&w);
    assert_int_equal(put(&w, 1, 1).ordinal, SKIP + 250);
    assert_false(find(shard, 1, SHARD_LOOKUP_ORDINAL, 10).may_be_archived);
    w.local_s = 60;
    const struct shard_lookup old = find(shard, 1, SHARD_LOOKUP_ORDINAL, 10);
    assert_true(old.is_below && old.may_be_archived);
    assert_false(find(shard, 4, SHARD_LOOKUP_ORDINAL, 10).may_be_archived);
    world_close(&w);
}

/* ---- random histories ---- */

enum { STEPS = 40, PUTS_MAX = 4 * STEPS };

struct history {
    struct world w;
    struct rng rng;
    uint32_t leader, epoch, topic_epoch; /* topic_epoch 0: it is no topic now */
    struct world_put put[PUTS_MAX];
    uint32_t puts;
};

/* No two acknowledged puts share an ordinal, whichever of them survived. */
static void check_acknowledged(const struct history *h)
{
    uint64_t end = 0;
    for (uint32_t i = 0; i < h->puts; i++) {
        const struct shard_put *p = &h->put[i].put;
        if (h->put[i].done == 1 && p->status == STATUS_OK && p->has_created_ms) {
            assert_true(p->ordinal >= end);
            end = p->ordinal + p->count;
        }
    }
}

static void check_lookups(struct history *h, const struct batch_header *b,
                          const struct batch_header *before)
{
    struct shard *shard = world_shard(&h->w, h->leader);
    if (before->epoch < h->topic_epoch) {
        uint64_t first = batch_ordinal_begin(b);
        assert_int_equal(find(shard, h->topic_epoch, SHARD_LOOKUP_FIRST, 0).ordinal, first);
        assert_true(first == 0 ||
                    find(shard, h->topic_epoch, SHARD_LOOKUP_ORDINAL, first - 1).is_below);
    } else if (b->epoch != before->epoch) {
        const struct shard_lookup l =
            find(shard, h->topic_epoch, SHARD_LOOKUP_EPOCH_END, b->epoch - 1);
        assert_int_equal(l.epoch, before->epoch);
        assert_int_equal(l.ordinal, before->ordinal_end);
    }
    if (b->ordinals > 0) {
        uint64_t ordinal = batch_ordinal_begin(b) + rng_below(&h->rng, b->ordinals);
        const struct shard_lookup l = find(shard, h->topic_epoch, SHARD_LOOKUP_ORDINAL, ordinal);
        assert_int_equal(l.offset, b->base_offset);
        assert_false(l.is_below);
    }
    if (b->created_max_ms > before->created_max_ms) {
        const struct shard_lookup l =
            find(shard, h->topic_epoch, SHARD_LOOKUP_CREATED, b->created_max_ms);
        assert_int_equal(l.offset, b->base_offset);
    }
}

static void check_log(struct history *h)
{
    struct buf all = {0};
    struct batch_header b, before = {0};
    world_read_all(&h->w, h->leader, &all);
    for (size_t at = 0; at < all.size; at += batch_bytes(&b), before = b) {
        assert_int_equal(batch_decode(bytes_of(all.data + at, all.size - at), &b), STATUS_OK);
        if (before.has_ordinals) {
            assert_true(b.has_ordinals && b.created_max_ms >= before.created_max_ms);
            assert_int_equal(batch_ordinal_begin(&b),
                             before.ordinal_end + (b.generation - before.generation) * SKIP);
        }
        if (h->topic_epoch != 0 && b.epoch >= h->topic_epoch) {
            check_lookups(h, &b, &before);
        }
    }
    assert_int_equal(committed(world_shard(&h->w, h->leader)), before.ordinal_end);
    buf_release(&all);
    check_acknowledged(h);
}

static void on_put(struct shard_put *p)
{
    CONTAINER_OF(p, struct world_put, put)->done++;
}

/* has_created_ms marks those that get ordinals. */
static void put_some(struct history *h)
{
    struct shard *shard = world_shard(&h->w, h->leader);
    for (uint64_t n = 1 + rng_below(&h->rng, 3); n > 0; n--) {
        struct world_put *p = &h->put[h->puts++];
        *p = (struct world_put){.put = {.done = on_put,
                                        .has_created_ms = shard_has_ordinals(shard),
                                        .created_ms = h->puts + rng_below(&h->rng, 20)}};
        const struct bytes batch = world_batch(1 + (uint32_t)rng_below(&h->rng, 2000), 0, 0, 0);
        assert_int_equal(shard_put(shard, batch, &p->put, NULL), STATUS_OK);
    }
}

/* The best log among those that are not cut. */
static void elect_best(struct history *h)
{
    struct log_point best = {0};
    for (uint32_t i = 0, first = (uint32_t)rng_below(&h->rng, 3); i < h->w.config.voter_count;
         i++) {
        uint32_t id = h->w.config.voter[(first + i) % h->w.config.voter_count].broker;
        struct replica_view view;
        replica_view(world_shard(&h->w, id)->replica, &view);
        if (!h->w.broker[id].cut && (view.last.epoch > best.epoch ||
                                     (view.last.epoch == best.epoch && view.last.end > best.end))) {
            best = view.last;
            h->leader = id;
        }
    }
    elect(&h->w, h->leader, ++h->epoch);
}

static void heal(struct history *h)
{
    for (uint32_t i = 0; i < h->w.config.voter_count; i++) {
        set_cut(&h->w, h->w.config.voter[i].broker, false);
    }
    world_settle(&h->w);
}

static void trim(struct history *h)
{
    struct shard *shard = world_shard(&h->w, h->leader);
    if (rng_once_in(&h->rng, 2)) {
        assert_int_equal(shard_append_roll(shard), STATUS_OK);
        world_settle(&h->w);
        assert_int_equal(shard_retain(shard, shard->commit - 1), STATUS_OK);
    } else {
        uint64_t offset = shard_log_excess(shard->log, 1, shard->commit - 1);
        assert_true(offset == shard->log_start || shard_retain(shard, offset) == STATUS_OK);
    }
}

static void step(struct history *h, bool may_force)
{
    uint64_t what = rng_below(&h->rng, 10);
    uint32_t some = 1 + (uint32_t)rng_below(&h->rng, WORLD_BROKERS);
    bool has_three = h->w.config.voter_count == WORLD_BROKERS;
    if (may_force && what < 3) {
        h->leader = some;
        recover(&h->w, some, ++h->epoch);
    } else if (what == 3) {
        h->w.has_ordinals = !h->w.has_ordinals || !rng_once_in(&h->rng, 2);
        h->topic_epoch = h->w.has_ordinals ? h->epoch + 1 : 0;
        elect_best(h);
    } else if (what == 4 && has_three) { /* a leader takes its last puts with it */
        heal(h);
        set_cut(&h->w, h->leader, true);
        put_some(h);
        elect_best(h);
    } else if (what == 5) {
        world_restart(&h->w, h->leader);
        elect_best(h);
    } else if (what == 6 && has_three && some != h->leader) {
        heal(h);
        set_cut(&h->w, some, true);
    } else if (what == 7) {
        trim(h);
    } else {
        put_some(h);
    }
    world_settle(&h->w);
}

TEST(ordinals_are_dense_and_never_given_twice_in_random_histories)
{
    const char *count = getenv("ORDINAL_SEEDS");
    uint64_t seeds = count != NULL ? strtoull(count, NULL, 10) : 2;
    struct history *h = malloc(sizeof(*h));
    assert_non_null(h);
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        print_message("seed %llu\n", (unsigned long long)seed);
        *h = (struct history){.w.segment_bytes = 128 * 1024, .leader = 1, .epoch = 1};
        rng_init(&h->rng, seed);
        world_open(&h->w);
        h->w.has_ordinals = seed % 2 == 0;
        h->topic_epoch = h->w.has_ordinals ? 1 : 0;
        elect(&h->w, 1, 1);
        for (uint32_t i = 0; i < STEPS; i++) {
            step(h, i >= STEPS * 3 / 4);
            check_log(h);
        }
        world_close(&h->w);
    }
    free(h);
}
