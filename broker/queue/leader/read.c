/* A ledger's records by offset: from the cache, else from the tail ring, else from segments. What a
 * restore has left below the log start comes from the archive (docs/internals/archive.md, A53).
 *
 * A read from segments that goes on where an earlier one ended is four times as large. So a backlog
 * is read in large pieces, and a message that lies alone costs little more than its batch. */
#include "base/minmax.h"
#include "broker/queue/leader/internal.h"

enum {
    FETCH_BYTES_MIN = 2 * 1024,
    FETCH_BYTES_MAX = 512 * 1024,
    FETCH_GROWTH = 4,
    ARCHIVE_FETCH_BYTES_MIN = 32 * 1024,
    DAMAGE_REPORTED_MS = 2 * 60 * 1000,
    NEAR_OFFSETS = 64, /* records so close to one another are read one after the other */
};

bool read_is_hole(const struct shard *shard, uint64_t offset)
{
    uint64_t hole;
    return shard_log_next_hole(shard->log, offset, &hole) && hole == offset;
}

bool read_meets_damage(const struct leadership *l)
{
    return l->damaged_ms != 0 && ledgers_now_ms(l->set) < l->damaged_ms + DAMAGE_REPORTED_MS &&
           read_is_hole(l->shard, l->damaged_offset);
}

bool read_from_memory(struct shard *shard, uint64_t offset, struct bytes *out)
{
    struct log_batch batch;
    if (shard_log_tail(shard->log, offset, shard->end, 1, &batch, 1) == 0 &&
        shard_log_cached(shard->log, offset, shard->end, 1, &batch, 1) == 0) {
        return false;
    }
    *out = batch.bytes;
    return true;
}

enum status read_open_batch(struct ledgers *set, struct bytes *batches,
                            struct batch_header *out_header, struct bytes *out_records)
{
    struct batch_header h;
    if (batch_header_decode(*batches, &h) != STATUS_OK || batch_bytes(&h) > batches->size) {
        return STATUS_CORRUPT;
    }
    const struct bytes stored = bytes_of(batches->data, batch_bytes(&h));
    struct bytes plain = stored;
    if ((h.flags & BATCH_ENCRYPTED) != 0) {
        enum status status =
            vault_open(set->options.vault, ledgers_now_ms(set), &stored, 1, &plain);
        if (status != STATUS_OK) {
            return status;
        }
    }
    *batches = bytes_of(batches->data + stored.size, batches->size - stored.size);
    *out_header = h;
    return codec_open(&set->coder, &h,
                      bytes_of(plain.data + BATCH_HEADER_BYTES, plain.size - BATCH_HEADER_BYTES),
                      out_records);
}

enum status read_into_cache(struct ledgers *set, struct cache_log *log, uint64_t offset,
                            struct bytes batches)
{
    while (batches.size > 0) {
        struct batch_header h;
        struct bytes records;
        enum status status = read_open_batch(set, &batches, &h, &records);
        if (status != STATUS_OK) {
            return status;
        }
        if ((h.flags & BATCH_CONTROL) != 0 && h.base_offset < offset && offset < batch_end(&h)) {
            h.count -= (uint32_t)(offset - h.base_offset); /* within a LINEAGE */
            h.base_offset = offset;
        }
        status = cache_add(log, &h, records);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return STATUS_OK;
}

enum status read_start(struct leadership *l, struct log_read *read)
{
    const struct ledgers_options *options = &l->set->options;
    read->log = l->shard->log;
    read->end = l->shard->end;
    read->owner = l;
    if (read->offset >= l->shard->log_start) {
        return store_read(shards_store(options->shards), read);
    }
    options->read_archived(options->context, l->shard, read, &l->archive_failure);
    return STATUS_OK;
}

static void on_fetched(struct log_read *read)
{
    struct fetch *fetch = CONTAINER_OF(read, struct fetch, read);
    struct leadership *l = read->owner;
    fetch->is_busy = false;
    if (leadership_serves(l)) {
        if (read->status == STATUS_OK) {
            fetch->span = max_u64(read->next - read->first_base, NEAR_OFFSETS);
            read->status =
                read_into_cache(l->set, &l->cached, read->offset, buf_bytes(&read->data));
        }
        if (read->status != STATUS_OK && read->status != STATUS_NOT_FOUND) {
            fetch->failed_ms = ledgers_now_ms(l->set);
        }
        if (read->status == STATUS_UNAVAILABLE) {
            l->archive_paused_ms = ledgers_now_ms(l->set) + READ_FAILURE_MS;
        }
        if (read->status == STATUS_CORRUPT) {
            l->damaged_offset = read->offset;
            l->damaged_ms = ledgers_now_ms(l->set);
        }
        l->retries_read = true; /* not ledger_on_read(): a hook of the core may be running */
        host_wake(l->host);
    }
    buf_release(&read->data);
    leadership_unref(l);
}

static bool is_continued_at(const struct fetch *fetch, uint64_t offset)
{
    return fetch->failed_ms == 0 && offset - fetch->read.next < fetch->span;
}

NODISCARD static enum status start_fetch(struct leadership *l, struct fetch *fetch, uint64_t offset)
{
    struct log_read *read = &fetch->read;
    bool is_archived = offset < l->shard->log_start;
    if (!is_continued_at(fetch, offset)) {
        *fetch = (struct fetch){.span = NEAR_OFFSETS,
                                .read.max_bytes =
                                    is_archived ? ARCHIVE_FETCH_BYTES_MIN : FETCH_BYTES_MIN};
    } else if (read->max_bytes < FETCH_BYTES_MAX) {
        read->max_bytes *= FETCH_GROWTH;
        fetch->span *= FETCH_GROWTH;
    }
    read->offset = offset;
    read->no_wait = l->damaged_ms != 0 && !is_archived && read_is_hole(l->shard, offset);
    read->done = on_fetched;
    fetch->is_busy = true;
    fetch->number = ++l->fetch_count;
    l->references++;
    enum status status = read_start(l, read);
    if (status != STATUS_OK) {
        fetch->is_busy = false;
        l->references--;
    }
    if (status == STATUS_NOT_FOUND) {
        l->retries_read = true; /* it has left the ring and is not in a segment yet */
    }
    return status == STATUS_OK || status == STATUS_NOT_FOUND ? STATUS_MORE : status;
}

/* MORE, or why this offset has just failed. */
NODISCARD static enum status fetch_stored(struct leadership *l, uint64_t offset)
{
    struct fetch *continued = NULL, *oldest = NULL;
    bool is_coming = false;
    bool is_archived = offset < l->shard->log_start;
    struct fetch *first = is_archived ? l->fetches + FETCHES_MAX : l->fetches;
    struct fetch *end = first + (is_archived ? ARCHIVE_FETCHES_MAX : FETCHES_MAX);
    /* Else reading ahead would replace the failure that a receive is to be told of. */
    if (is_archived && ledgers_now_ms(l->set) < l->archive_paused_ms) {
        return STATUS_UNAVAILABLE;
    }
    for (struct fetch *fetch = first; fetch < end; fetch++) {
        if (fetch->is_busy) {
            is_coming = is_coming || offset - fetch->read.offset < fetch->span;
        } else if (fetch->failed_ms != 0 && fetch->read.offset == offset &&
                   ledgers_now_ms(l->set) < fetch->failed_ms + READ_FAILURE_MS) {
            return fetch->read.status;
        } else if (is_continued_at(fetch, offset)) {
            continued = fetch;
        } else if (oldest == NULL || fetch->number < oldest->number) {
            oldest = fetch;
        }
    }
    struct fetch *chosen = continued != NULL ? continued : oldest;
    return is_coming || chosen == NULL ? STATUS_MORE : start_fetch(l, chosen, offset);
}

/* OK: the cache has it now. */
NODISCARD static enum status bring(struct leadership *l, uint64_t offset)
{
    if (l->shard != NULL && offset >= l->shard->end) {
        outbox_flush(l);
    }
    if (l->shard == NULL || offset >= l->shard->end) {
        l->retries_read = true;
        return STATUS_MORE;
    }
    struct bytes batch;
    return offset >= l->shard->log_start && read_from_memory(l->shard, offset, &batch)
               ? read_into_cache(l->set, &l->cached, offset, batch)
               : fetch_stored(l, offset);
}

static uint64_t first_readable(const struct leadership *l, uint64_t offset)
{
    return offset >= l->shard->log_start ? l->shard->log_start : shard_first(l->shard);
}

enum status read_record(void *context, uint64_t offset, struct bytes *out, uint64_t *next)
{
    struct leadership *l = context;
    if (l->shard != NULL && (offset < first_readable(l, offset) || offset >= l->outbox.end)) {
        *next = max_u64(*next, first_readable(l, offset));
        return STATUS_NOT_FOUND;
    }
    struct cached_record found;
    if (!cache_find(&l->cached, offset, &found)) {
        enum status status = bring(l, offset);
        if (status != STATUS_OK) {
            return status;
        }
        bool is_cached = cache_find(&l->cached, offset, &found);
        CHECK(is_cached);
    }
    if (found.is_control) {
        *next = found.batch_end;
        return STATUS_NOT_FOUND;
    }
    *out = found.record.data;
    return STATUS_OK;
}
