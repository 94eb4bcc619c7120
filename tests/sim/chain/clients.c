/* Producers and consumers, and what a broker with a stale image does for them. */
#include "base/check.h"
#include "proto/codec/codec.h"
#include "tests/sim/chain/world.h"

/* As broker/stream/api/link_producers.c. `*link` becomes the one that was asked last. */
static enum producer_verdict judge(struct world *w, const struct route_stream *stream,
                                   const struct batch_header *h, struct kafka_link *link)
{
    enum producer_verdict verdict = producer_verdict_of(w->shards[link->shard].producers, h);
    struct kafka_link earlier;
    while (!producer_verdict_is_final(verdict) && route_previous_link(stream, link, &earlier)) {
        *link = earlier;
        verdict = producer_verdict_join(verdict,
                                        producer_verdict_of(w->shards[link->shard].producers, h));
    }
    return verdict;
}

static uint64_t append(struct world *w, const struct kafka_link *link, struct batch_header *h)
{
    struct model_shard *shard = &w->shards[link->shard];
    uint64_t offset = kafka_link_offset(link, ordinal_end_of(shard));
    h->base_offset = (uint64_t)shard->length * RECORDS_EACH;
    h->ordinal_end = ordinal_end_of(shard) + h->count;
    CHECK(producer_table_add(shard->producers, h) == STATUS_OK);
    shard->log[shard->length++] =
        (struct logged){h->ordinal_end, h->count, shard->epoch, w->stored_count};
    w->stored[w->stored_count++] = (struct stored){.partition = link->partition, .offset = offset};
    require(w, offset == w->partitions[link->partition].length, "offsets are dense");
    w->partitions[link->partition].length += h->count;
    return offset;
}

void client_produce(struct world *w, uint32_t producer, const struct route_stream *stream)
{
    struct producer_model *p = &w->producers[producer];
    if (p->next == 0 && p->stored == 0) {
        p->partition = pick(w, 1 + pick(w, route_partition_count(stream)));
    }
    if (p->next == p->acknowledged + PRODUCER_KAFKA_RETRIES || rng_once_in(&w->rng, 8)) {
        p->next = p->acknowledged;
    }
    const uint32_t number = p->next++;
    if (route_partition(stream, (int32_t)p->partition) == NULL) {
        return;
    }
    struct batch_header h = {.codec = CODEC_KAFKA,
                             .producer_id = producer + 1,
                             .producer_seq = number * RECORDS_EACH,
                             .count = RECORDS_EACH};
    const struct kafka_link last = kafka_last_link(route_topic(stream), p->partition);
    struct kafka_link asked = last;
    enum producer_verdict verdict = judge(w, stream, &h, &asked);
    bool is_open = w->shards[last.shard].state == IS_OPEN;
    bool is_new = verdict == VERDICT_NEXT || verdict == VERDICT_FORGOTTEN ||
                  (verdict == VERDICT_UNKNOWN && number == 0);
    if (verdict == VERDICT_STORED) {
        uint64_t ordinal = producer_table_original(w->shards[asked.shard].producers, &h).ordinal;
        require(w, number < p->stored && p->offsets[number] == kafka_link_offset(&asked, ordinal),
                "a retry gets its original's offset");
        w->retries_across += asked.index < last.index;
    } else if (is_new && is_open) {
        require(w, number == p->stored, "a producer's batches are stored once, and in order");
        p->offsets[p->stored++] = append(w, &last, &h);
    } else {
        require(w, !is_open || number > p->stored,
                "an open shard refuses only a batch after a gap");
        w->gaps_across += is_open && verdict == VERDICT_OUT_OF_ORDER && asked.index < last.index;
        return;
    }
    p->acknowledged += number == p->acknowledged && !rng_once_in(&w->rng, 2); /* or it is lost */
}

static void take_batch(struct world *w, const struct kafka_link *link, const struct logged *batch)
{
    struct partition_model *p = &w->partitions[link->partition];
    uint64_t end = kafka_link_offset(link, batch->ordinal_end);
    uint32_t epoch = kafka_link_epoch(link, batch->epoch);
    if (end <= p->position) {
        return;
    }
    require(w, p->fetched_epoch <= epoch && epoch <= p->leader_epoch,
            "the epochs of fetched batches rise, up to the partition's");
    require(w, end <= p->length, "a consumer does not pass the partition's end");
    if (batch->count > 0) {
        struct stored *truth = &w->stored[batch->value];
        require(w,
                truth->partition == link->partition && truth->offset == p->position &&
                    end == p->position + batch->count && !truth->was_read,
                "a record is read once, at the offset of its acknowledgement");
        truth->was_read = true;
    }
    w->gaps_crossed += batch->count == 0;
    p->position = end;
    p->fetched_epoch = epoch;
}

/* As broker/stream/api/fetch.c: some batches of one link. */
void client_fetch(struct world *w, uint32_t partition, const struct route_stream *stream)
{
    if (route_partition(stream, (int32_t)partition) == NULL) {
        return;
    }
    uint64_t position = w->partitions[partition].position;
    const struct kafka_link link = kafka_link_of_offset(route_topic(stream), partition, position);
    const struct model_shard *shard = &w->shards[link.shard];
    if (kafka_link_is_last(&link) && shard->state == IS_CLOSED &&
        ordinal_end_of(shard) >= BATCH_LINEAGE_ORDINALS) {
        return; /* a broker learns of the split before it can lead the shard's recovery */
    }
    for (uint32_t i = 0, room = 1 + pick(w, 4); i < shard->length && room > 0; i++) {
        if (shard->log[i].ordinal_end > kafka_link_ordinal(&link, position)) {
            take_batch(w, &link, &shard->log[i]);
            room--;
        }
    }
}
