/* A lookup has two steps, each of which may wait for the disk: it searches for an offset, and then
 * reads a header there if it needs an ordinal. */
#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/base.h"
#include "broker/stream/shard/floor.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/ordinals.h"

enum { TRIES_MAX = 8 }; /* each is for a batch that was trimmed while it was read */

/* The first epoch of the log that is at least `epoch`, and the one before it; zeroed: none. */
static struct epoch_pair find_epoch(const struct shard *shard, uint64_t epoch, uint32_t *out_before)
{
    uint32_t count;
    const struct epoch_pair *history = replica_history(shard->replica, &count);
    ARRAY_SEARCH(uint32_t, index, count, history[index].epoch < epoch);
    *out_before = index > 0 ? history[index - 1].epoch : 0;
    return index < count ? history[index] : (struct epoch_pair){0};
}

/* May be below the log's start, and is then not exact. */
static uint64_t topic_start(const struct shard_lookup *l)
{
    uint32_t before;
    return find_epoch(l->shard, l->topic_epoch, &before).start;
}

static uint64_t local_start(const struct shard_lookup *l)
{
    return max_u64(topic_start(l), shard_above_base(l->shard));
}

static uint32_t epoch_at(const struct shard *shard, uint64_t offset)
{
    uint32_t count;
    const struct epoch_pair *history = replica_history(shard->replica, &count);
    ARRAY_SEARCH(uint32_t, index, count, history[index].start <= offset);
    return index > 0 ? history[index - 1].epoch : 0;
}

static enum status advance(struct shard_lookup *l);

/* After the disk: `status` is OK if the lookup can go on. */
static void resume(struct shard_lookup *l, enum status status)
{
    l->status = status == STATUS_OK ? advance(l) : status;
    if (l->status != STATUS_MORE) {
        l->done(l);
    }
}

/* ---- the search ---- */

static void on_sought(struct log_seek *seek)
{
    struct shard_lookup *l = seek->owner;
    l->offset = seek->offset;
    /* The first record may be damaged: that is for its reader to meet. */
    bool is_found = seek->status == STATUS_OK ||
                    (seek->status == STATUS_CORRUPT && l->kind == SHARD_LOOKUP_FIRST);
    resume(l, is_found ? STATUS_OK : seek->status);
}

static enum status seek(struct shard_lookup *l, struct log_seek what)
{
    l->seek = what;
    l->seek.log = l->shard->log;
    l->seek.end = l->shard->commit;
    l->seek.done = on_sought;
    l->seek.owner = l;
    enum status status = store_seek(l->shard->set->store, &l->seek);
    return status == STATUS_OK ? STATUS_MORE : status;
}

static bool find_read_end(struct shard_lookup *l)
{
    if (shard_base(l->shard).cut != 0) {
        return false; /* a whole base may lie between that end and the next record */
    }
    const struct shard_place *read = l->shard->places->read;
    for (uint32_t i = 0; i < PLACES_READ_MAX; i++) {
        if (read[i].offset != 0 && read[i].ordinal == l->value) {
            l->offset = read[i].offset;
            return l->offset >= local_start(l);
        }
    }
    return false;
}

/* Sets l->offset, which may be below the start. */
static enum status search(struct shard_lookup *l, const struct batch_tally *committed)
{
    struct shard *shard = l->shard;
    l->offset = shard->commit;
    switch (l->kind) {
    case SHARD_LOOKUP_ORDINAL:
        if (l->value >= committed->ordinal_end ||
            shard_log_find_ordinal(shard->log, l->value, &l->offset) || find_read_end(l)) {
            return STATUS_OK;
        }
        return seek(l, (struct log_seek){.key = LOG_KEY_ORDINAL_END, .ordinal_end = l->value + 1});
    case SHARD_LOOKUP_CREATED:
        if (l->value > committed->created_max_ms) {
            return STATUS_OK;
        }
        return seek(l, (struct log_seek){.key = LOG_KEY_CREATED_MAX_MS, .time_ms = l->value});
    case SHARD_LOOKUP_FIRST: {
        uint64_t horizon_ms = shard_horizon_ms(shard);
        l->offset = 0;
        if (!shard_learn_floor(shard)) {
            return STATUS_NOT_LEADER;
        }
        return shard_log_may_begin_before(shard->log, horizon_ms)
                   ? seek(l, (struct log_seek){.time_ms = horizon_ms})
                   : STATUS_OK;
    }
    case SHARD_LOOKUP_EPOCH_END: {
        const struct epoch_pair next =
            find_epoch(shard, min_u64(l->value, UINT32_MAX) + 1, &l->epoch);
        l->offset = next.epoch != 0 ? next.start : shard->commit;
        l->epoch = l->offset > local_start(l) ? l->epoch : (uint32_t)l->value;
        return STATUS_OK;
    }
    }
    UNREACHABLE();
}

/* ---- the ordinal at the offset ---- */

/* An epoch ends with the batch before the offset, because a LINEAGE at it begins far above that. */
static bool wants_batch_before(const struct shard_lookup *l)
{
    return l->kind == SHARD_LOOKUP_EPOCH_END && l->offset > local_start(l);
}

static void conclude(struct shard_lookup *l, uint64_t ordinal)
{
    struct shard_places *places = l->shard->places;
    l->ordinal = ordinal;
    l->is_below = l->kind == SHARD_LOOKUP_ORDINAL && l->value < ordinal;
    if (l->offset == local_start(l) && l->offset < l->shard->commit) {
        places->start = (struct shard_place){l->offset, ordinal};
    }
    if (l->kind == SHARD_LOOKUP_FIRST) {
        places->first = (struct shard_place){l->offset, ordinal};
        const struct batch_floor floor = shard_deleted(l->shard);
        l->ordinal = max_u64(ordinal, floor.ordinal);
        l->offset = max_u64(l->offset, floor.offset);
        l->epoch = epoch_at(l->shard, l->offset);
    }
}

static void conclude_from(struct shard_lookup *l, struct bytes batch)
{
    struct batch_header h;
    CHECK(batch_header_decode(batch, &h) == STATUS_OK);
    conclude(l, wants_batch_before(l) ? h.ordinal_end : batch_ordinal_begin(&h));
}

static enum status check_leader(struct shard_lookup *l, struct batch_tally *out_committed)
{
    enum status status = shard_committed_tally(l->shard, out_committed);
    if (status != STATUS_OK) {
        return status;
    }
    if (l->shard->epoch < l->topic_epoch || !out_committed->has_ordinals ||
        shard_check_base(l->shard, 0) != STATUS_OK) {
        return STATUS_NOT_LEADER;
    }
    return ordinals_places(l->shard) != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

static void on_read(struct log_read *read)
{
    struct shard_lookup *l = read->owner;
    struct batch_tally committed;
    enum status status = read->status == STATUS_OK ? check_leader(l, &committed) : read->status;
    if (status == STATUS_OK) {
        conclude_from(l, buf_bytes(&read->data));
    }
    buf_release(&read->data);
    if (status == STATUS_NOT_FOUND) {
        resume(l, ++l->tries < TRIES_MAX ? STATUS_OK : STATUS_BUSY);
        return;
    }
    l->status = status;
    l->done(l);
}

static enum status read_header(struct shard_lookup *l)
{
    struct shard *shard = l->shard;
    uint64_t offset = wants_batch_before(l) ? l->offset - 1 : l->offset;
    struct log_batch batch;
    if (shard_log_tail(shard->log, offset, shard->commit, 1, &batch, 1) == 1) {
        conclude_from(l, batch.bytes);
        return STATUS_OK;
    }
    l->read = (struct log_read){.log = shard->log,
                                .offset = offset,
                                .end = shard->commit,
                                .max_bytes = 1,
                                .done = on_read,
                                .owner = l};
    enum status status = store_read(shard->set->store, &l->read);
    return status == STATUS_OK ? STATUS_MORE : status == STATUS_NOT_FOUND ? STATUS_BUSY : status;
}

static enum status finish(struct shard_lookup *l, const struct batch_tally *committed)
{
    const struct shard *shard = l->shard;
    const struct shard_places *places = shard->places;
    uint64_t start = local_start(l);
    l->offset = max_u64(l->offset, start);
    /* The epoch that a trimmed log begins with seems to be the topic's first. */
    l->may_be_archived = l->offset == start && shard_first(shard) < start &&
                         (topic_start(l) < start || start == shard_base(shard).cut ||
                          (start == shard->log_start && shard_base(shard).cut != 0));
    if (l->kind != SHARD_LOOKUP_EPOCH_END) {
        l->epoch = epoch_at(shard, l->offset);
    }
    if (l->kind == SHARD_LOOKUP_CREATED || (l->kind == SHARD_LOOKUP_ORDINAL && l->offset > start)) {
        return STATUS_OK;
    }
    if (l->offset == shard->commit) {
        conclude(l, committed->ordinal_end);
    } else if (l->offset == start && places->start.offset == start) {
        conclude(l, places->start.ordinal);
    } else if (l->kind == SHARD_LOOKUP_FIRST && places->first.offset == l->offset) {
        conclude(l, places->first.ordinal);
    } else {
        return read_header(l);
    }
    return STATUS_OK;
}

static enum status advance(struct shard_lookup *l)
{
    struct batch_tally committed;
    enum status status = check_leader(l, &committed);
    if (status == STATUS_OK && l->step == LOOKUP_SEARCH) {
        l->step = LOOKUP_FINISH;
        status = search(l, &committed);
    }
    return status == STATUS_OK ? finish(l, &committed) : status;
}

enum status shard_lookup(struct shard *shard, struct shard_lookup *lookup)
{
    CHECK(lookup->done != NULL);
    lookup->shard = shard;
    lookup->step = LOOKUP_SEARCH;
    lookup->tries = 0;
    lookup->ordinal = 0;
    lookup->is_below = false;
    lookup->status = advance(lookup);
    return lookup->status;
}

bool shard_topic_first(const struct shard *shard, uint32_t topic_epoch, uint64_t *out)
{
    uint32_t before;
    uint64_t start = find_epoch(shard, topic_epoch, &before).start;
    if (!shard_knows_base(shard) ||
        (shard_base(shard).cut != 0 && start <= shard_above_base(shard))) {
        *out = max_u64(shard_base(shard).first_ordinal, shard_deleted(shard).ordinal);
        return true;
    }
    if (start < shard->log_start &&
        (shard_first(shard) < shard->log_start || shard_retention(shard).is_unknown)) {
        *out = max_u64(shard_archive_first_ordinal(shard), shard_deleted(shard).ordinal);
        return true;
    }
    const struct shard_places *places = shard->places;
    *out = max_u64(shard_first_ordinal(shard), shard_deleted(shard).ordinal);
    return places != NULL && places->first.offset != UINT64_MAX &&
           places->first.offset >= max_u64(start, shard->log_start);
}

enum status lookup_producer_in_topic(const struct shard *shard, const struct batch_header *h,
                                     enum status status, uint64_t original)
{
    if (status == STATUS_OK || status == STATUS_BUSY) {
        return status;
    }
    if (status == STATUS_UNKNOWN_PRODUCER) {
        return h->producer_id < shard->first_producer_id || shard->generation > 0 ? STATUS_OK
                                                                                  : status;
    }
    uint32_t before;
    uint64_t start = find_epoch(shard, shard->topic_epoch, &before).start;
    start = before != 0 ? start : 0; /* else it is not exact */
    if (producer_table_kafka_end(shard->producers, h->producer_id) <= start) {
        return STATUS_OK;
    }
    return status == STATUS_EXISTS && original < start ? STATUS_OUT_OF_ORDER : status;
}
