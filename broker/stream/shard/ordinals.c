/* What a leader's next batch continues, and what is remembered of the ordinals in its log. */
#include "broker/stream/shard/ordinals.h"

#include <stdlib.h>

#include "broker/stream/shard/internal.h"

void ordinals_forget(struct shard *shard)
{
    shard->tally = (struct batch_tally){0};
    shard->tally_end = 0;
    free(shard->places);
    shard->places = NULL;
}

static bool is_tally_known(const struct shard *shard)
{
    return shard->tally_end == shard->end;
}

enum status ordinals_before_epoch(struct shard *shard, struct batch_tally *out)
{
    struct store *store = shard->set->store;
    bool has_batch = shard->end > shard->log_start;
    *out = is_tally_known(shard) ? shard->tally : (struct batch_tally){0};
    if (!is_tally_known(shard) && has_batch && store_has_ordinals(store)) {
        enum status status = shard_log_tally_at(shard->log, shard->end, out);
        if (status != STATUS_OK) {
            return status;
        }
    }
    /* A log that had ordinals and has no batch is elected only by force (R18). Its LINEAGE then
     * leads to the ordinals of the new generation, which nobody has given yet. */
    if (!out->has_ordinals && shard->wants_ordinals) {
        *out = batch_tally_begin(shard->log_generation);
    }
    enum status status = out->has_ordinals ? store_require_ordinals(store) : STATUS_OK;
    if (status == STATUS_IO) {
        shards_fail(shard->set, status, "identity");
    }
    return status;
}

struct shard_places *ordinals_places(struct shard *shard)
{
    if (shard->places == NULL) {
        shard->places = calloc(1, sizeof(*shard->places));
        if (shard->places != NULL) {
            shard->places->start.offset = shard->places->first.offset = UINT64_MAX;
        }
    }
    return shard->places;
}

enum status shard_committed_tally(struct shard *shard, struct batch_tally *out)
{
    if (!shard->open || shard->set->out) {
        return STATUS_NOT_LEADER;
    }
    if (shard->commit == shard->tally_end) {
        /* Kept for the time in which a quiet shard's next batch waits for its commit. */
        if (shard->places != NULL) {
            shard->places->committed = shard->tally;
            shard->places->committed_end = shard->commit;
        }
        *out = shard->tally;
        return STATUS_OK;
    }
    struct shard_places *places = ordinals_places(shard);
    if (places == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (places->committed_end != shard->commit) {
        if (shard_log_tally_at(shard->log, shard->commit, &places->committed) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        places->committed_end = shard->commit;
    }
    *out = places->committed;
    return STATUS_OK;
}

void shard_note_read(struct shard *shard, const struct batch_header *last)
{
    struct shard_places *places = last->has_ordinals ? ordinals_places(shard) : NULL;
    if (places != NULL) {
        places->read[places->next_read++ % PLACES_READ_MAX] =
            (struct shard_place){batch_end(last), last->ordinal_end};
    }
}

uint64_t shard_first_ordinal(const struct shard *shard)
{
    return shard->places != NULL ? shard->places->first.ordinal : 0;
}
