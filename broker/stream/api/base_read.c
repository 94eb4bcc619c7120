#include "broker/stream/api/base_read.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "broker/stream/api/expiry.h"
#include "broker/stream/api/partition_read.h"

enum {
    CHUNK_KEPT_MS =
        1000,      /* for the read that follows a search; its key may be disabled meanwhile */
    LOADS_MAX = 8, /* a request needs two, and two more if a pass ends meanwhile */
};

bool base_kept_directory(const struct shard *shard, const struct batch_base *base,
                         struct base_directory *out)
{
    return base->cut != 0 &&
           base_directory_decode(shard_kept_directory(shard, base->directory), out) == STATUS_OK;
}

/* ---- fetching the parts ---- */

static void request_advance(struct base_request *r);

static void request_fail(struct base_request *r, enum status status, const char *text)
{
    struct error error;
    (void)error_set(&error, status, "%s", text);
    r->on_failure(r, &error, NULL);
}

/* A chunk whose damage was given up comes as a LINEAGE. */
NODISCARD static enum status keep_part(struct base_request *r, struct shard *shard,
                                       const struct session_payload *reply)
{
    struct stored_batches batches = {.more = reply->pieces, .more_count = reply->piece_count};
    struct base_directory directory;
    struct batch_header h;
    struct bytes payload;
    if (!stored_batches_next(&batches, &h, &payload)) {
        return STATUS_CORRUPT;
    }
    if (r->loading == r->directory) {
        enum status status = h.control_type == BATCH_DIRECTORY && h.base_offset == r->loading
                                 ? base_directory_decode(payload, &directory)
                                 : STATUS_CORRUPT;
        return status == STATUS_OK ? shard_keep_directory(shard, r->loading, payload) : status;
    }
    struct api_chunk *chunk = &r->api->base.chunk;
    const bool is_chunk = h.control_type == BATCH_CHUNK && h.base_offset == r->loading;
    chunk->shard = chunk->plain.size = 0;
    enum status status = is_chunk ? codec_open(&r->api->coder, &h, payload, &payload)
                         : h.control_type == BATCH_LINEAGE ? STATUS_OK
                                                           : STATUS_CORRUPT;
    if (status == STATUS_OK && is_chunk) {
        status = buf_append(&chunk->plain, payload.data, payload.size);
    }
    if (status == STATUS_OK) {
        *chunk = (struct api_chunk){.shard = r->shard,
                                    .offset = r->loading,
                                    .until_ms = net_now_ms(r->api->options.loop) + CHUNK_KEPT_MS,
                                    .epoch = shard->epoch,
                                    .key_id = h.key_id,
                                    .plain = chunk->plain};
    }
    return status;
}

static void on_part_read(struct session_call *call, const struct session_payload *payload,
                         const struct error *error, const char *hint)
{
    struct base_request *r = CONTAINER_OF(call, struct base_request, call);
    struct shard *shard = r->api->closing ? NULL : shards_find(r->api->options.shards, r->shard);
    const bool is_wanted = shard != NULL && shard_base(shard).directory == r->directory;
    const enum status status =
        is_wanted && error == NULL ? keep_part(r, shard, payload) : STATUS_OK;
    if (is_wanted && error != NULL && error->status == STATUS_EXPIRED) { /* C6 */
        request_fail(r, STATUS_UNAVAILABLE,
                     "the compacted records are in neither the log nor the archive");
    } else if (is_wanted && error != NULL) {
        r->on_failure(r, error, hint);
    } else if (status != STATUS_OK) {
        request_fail(r, status,
                     status == STATUS_CORRUPT ? "the compacted records there are damaged"
                                              : status_text(status));
    } else {
        request_advance(r);
    }
}

static void load_part(struct base_request *r, struct shard *shard, uint64_t offset)
{
    if (++r->loads > LOADS_MAX) {
        request_fail(r, STATUS_BUSY, "the shard is being compacted; retry");
        return;
    }
    r->loading = offset;
    r->call = api_own_read(r->api, on_part_read);
    const struct wish wish = {.offset = offset,
                              .max_bytes = 1,
                              .max_records = 1,
                              .uncounted = true,
                              .is_stored = true,
                              .wants_parts = true};
    api_read_wish(r->api, &r->call, shard, &wish);
}

static void request_advance(struct base_request *r)
{
    struct shard *shard = r->api->closing ? NULL : shards_find(r->api->options.shards, r->shard);
    if (shard == NULL || !shard->open) {
        request_fail(r, STATUS_NOT_LEADER, "only the shard's leader has its compacted records");
        return;
    }
    const struct batch_base base = shard_base(shard);
    struct base_directory directory;
    r->directory = base.directory;
    if (base.cut == 0 || base_kept_directory(shard, &base, &directory)) {
        r->on_ready(r, shard, &base, base.cut == 0 ? NULL : &directory);
    } else {
        load_part(r, shard, base.directory);
    }
}

/* NULL: it is being fetched, and `on_ready` or `on_failure` comes again. */
static const struct api_chunk *need_chunk(struct base_request *r, struct shard *shard,
                                          uint64_t offset)
{
    const struct api_chunk *chunk = &r->api->base.chunk;
    if (chunk->shard == r->shard && chunk->offset == offset && chunk->epoch == shard->epoch &&
        chunk->until_ms > net_now_ms(r->api->options.loop)) {
        return chunk;
    }
    load_part(r, shard, offset);
    return NULL;
}

/* ---- searching ---- */

static void on_seek_failed(struct base_request *r, const struct error *error, const char *hint)
{
    struct base_seek *seek = CONTAINER_OF(r, struct base_seek, request);
    seek->done(seek, error, hint);
}

static void on_seek_ready(struct base_request *r, struct shard *shard,
                          const struct batch_base *base, const struct base_directory *directory)
{
    struct base_seek *seek = CONTAINER_OF(r, struct base_seek, request);
    const struct base_goal *goal = &seek->goal;
    const size_t index = directory == NULL ? 0 : base_find_chunk(directory, goal);
    const bool is_by_time =
        (goal->end | goal->ordinal_end | goal->created_max_ms | goal->epoch) == 0;
    seek->is_whole = directory != NULL && goal->append_ms <= directory->summary.first_ms;
    seek->is_found =
        directory != NULL && (index < directory->count || (is_by_time && seek->is_whole));
    seek->offset = !seek->is_found ? base->cut
                   : index == 0    ? base->first
                                   : base_directory_at(directory, index - 1).end;
    seek->ordinal =
        index == 0 ? base->first_ordinal : base_directory_at(directory, index - 1).ordinal_end;
    if (seek->is_found && !(is_by_time && seek->is_whole)) {
        const struct api_chunk *chunk =
            need_chunk(r, shard, base_directory_at(directory, index).offset);
        if (chunk == NULL) {
            return;
        }
        if (chunk->plain.size > 0 && base_chunk_seek(buf_bytes(&chunk->plain), goal, &seek->offset,
                                                     &seek->ordinal) != STATUS_OK) {
            request_fail(r, STATUS_CORRUPT, "the compacted records there are damaged");
            return;
        }
    }
    seek->offset = max_u64(seek->offset, base->first); /* a floor may lie within a copied batch */
    seek->done(seek, NULL, NULL);
}

void base_seek_start(struct api *api, uint64_t shard, struct base_seek *seek)
{
    seek->request = (struct base_request){
        .api = api, .shard = shard, .on_ready = on_seek_ready, .on_failure = on_seek_failed};
    request_advance(&seek->request);
}

/* ---- reading ---- */

struct base_reading {
    struct base_request request;
    struct session_call *call;
    struct wish wish;
    struct api_grant grant;
};

static struct base_read read_of_wish(const struct shard *shard, const struct wish *wish)
{
    return (struct base_read){.shard = shard->id,
                              .gaps = wish->is_stored    ? BASE_GAPS_OMITTED
                                      : wish->knows_gaps ? BASE_GAPS_AS_GAP
                                                         : BASE_GAPS_AS_LINEAGE,
                              .max_bytes = wish->max_bytes,
                              .max_records = wish->max_records,
                              .offset = wish->offset};
}

/* With what api->base.batches has, which ends at read->offset. */
static void reply_expanded(struct api *api, struct session_call *call, struct shard *shard,
                           const struct wish *wish, const struct base_read *read,
                           uint64_t rest_bytes)
{
    const struct bytes piece = buf_bytes(&api->base.batches);
    const struct read_result result = {
        .pieces = &piece,
        .piece_count = piece.size > 0 ? 1 : 0,
        .next_offset = read->offset,
        .last_ms = read->last_ms,
        .was_encrypted = read->key_id != 0,
        .archived = {.end = rest_bytes > 0 ? shard_base(shard).cut : 0, .bytes = rest_bytes}};
    api_reply_batches(api, call, shard, wish, &result);
}

static void on_reading_failed(struct base_request *r, const struct error *error, const char *hint)
{
    struct base_reading *p = CONTAINER_OF(r, struct base_reading, request);
    if (hint != NULL) {
        session_reply_error(p->call, error->status, hint, "%s", error->text);
    } else {
        api_refuse(r->api, p->call, r->shard, error->status, error->text);
    }
    free(p);
}

static void on_reading_ready(struct base_request *r, struct shard *shard,
                             const struct batch_base *base, const struct base_directory *directory)
{
    struct base_reading *p = CONTAINER_OF(r, struct base_reading, request);
    struct api *api = r->api;
    if (p->call->gone || !api_grant_holds(api, &p->grant, p->call, r->shard)) {
        request_fail(r, STATUS_BUSY, API_GRANT_ENDED);
        return;
    }
    if (directory == NULL || p->wish.offset < base->first) {
        api_note_passed(shard, p->wish.offset);
        request_fail(r, STATUS_EXPIRED, "the records at that offset are no longer kept");
        return;
    }
    const size_t index = base_find_chunk(directory, &(struct base_goal){.end = p->wish.offset + 1});
    const bool is_behind_chunks = index == directory->count;
    const struct base_entry entry = is_behind_chunks ? (struct base_entry){.end = base->cut}
                                                     : base_directory_at(directory, index);
    const struct api_chunk *chunk = is_behind_chunks ? NULL : need_chunk(r, shard, entry.offset);
    if (chunk == NULL && !is_behind_chunks) {
        return;
    }
    struct base_read read = read_of_wish(shard, &p->wish);
    read.last_ms =
        index > 0 ? base_directory_at(directory, index - 1).append_ms : directory->summary.first_ms;
    api->base.batches.size = 0;
    enum status status;
    if (chunk != NULL && chunk->plain.size > 0) {
        read.key_id = chunk->key_id;
        status = base_chunk_read(buf_bytes(&chunk->plain), &read, &api->base.batches);
    } else {
        read.gaps = chunk != NULL ? BASE_GAPS_AS_LINEAGE : read.gaps;
        status = base_read_gap(&read, entry.end, &api->base.batches);
    }
    if (status != STATUS_OK) {
        request_fail(r, status, status_text(status));
        return;
    }
    const uint64_t bytes = directory->summary.stored_bytes;
    reply_expanded(api, p->call, shard, &p->wish, &read,
                   1 + bytes / max_u64(directory->count, 1) * (directory->count - index));
    free(p);
}

/* The base's chunks that follow one another from the offset on, if the reader can skip them. */
static uint64_t chunks_to_skip(const struct shard *shard, const struct batch_base *base,
                               const struct wish *wish, struct base_directory *directory)
{
    return wish->offset < base->directory && (wish->knows_gaps || wish->is_stored) &&
                   !wish->wants_parts && !wish->is_referred &&
                   base_kept_directory(shard, base, directory)
               ? base_chunks_from(directory, wish->offset)
               : 0;
}

bool api_is_beside_log(struct shard *shard, const struct wish *wish)
{
    if (wish->offset < shard->log_start || wish->is_fetch) {
        return wish->offset < shard->log_start;
    }
    const struct batch_base base = shard_base(shard);
    struct base_directory directory;
    return wish->offset < base.cut || shard_check_base(shard, wish->offset) != STATUS_OK ||
           chunks_to_skip(shard, &base, wish, &directory) > 0;
}

bool api_reject_unknown_base(struct api *api, struct session_call *call, struct shard *shard,
                             uint64_t offset)
{
    const enum status status = shard_check_base(shard, offset);
    if (status != STATUS_OK) {
        api_refuse(api, call, shard->id, status,
                   status == STATUS_BUSY ? "the shard is still reading its log; retry"
                                         : "only the shard's leader has its compacted records");
    }
    return status != STATUS_OK;
}

bool api_read_base(struct api *api, struct session_call *call, struct shard *shard,
                   const struct wish *wish)
{
    if (wish->is_fetch || api_reject_unknown_base(api, call, shard, wish->offset)) {
        return !wish->is_fetch;
    }
    const struct batch_base base = shard_base(shard);
    struct base_directory directory;
    const uint64_t chunks = chunks_to_skip(shard, &base, wish, &directory);
    if (chunks > 0) {
        struct base_read read = read_of_wish(shard, wish);
        read.last_ms = max_u64(directory.summary.clean_ms,
                               base_directory_at(&directory, directory.count - 1).append_ms);
        api->base.batches.size = 0;
        if (base_read_gap(&read, wish->offset + chunks, &api->base.batches) == STATUS_OK) {
            reply_expanded(api, call, shard, wish, &read, 0);
            return true;
        }
    } else if (wish->offset >= base.cut) {
        return false;
    }
    struct base_reading *p = chunks > 0 ? NULL : malloc(sizeof(*p));
    if (p == NULL) {
        api_refuse(api, call, shard->id, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
        return true;
    }
    *p = (struct base_reading){.request = {.api = api,
                                           .shard = shard->id,
                                           .on_ready = on_reading_ready,
                                           .on_failure = on_reading_failed},
                               .call = call,
                               .wish = *wish,
                               .grant = api_grant_now(api)};
    request_advance(&p->request);
    return true;
}

/* ---- hiding it in the log ---- */

static bool is_hidden(uint16_t control_type, const struct wish *wish)
{
    return control_type == BATCH_CHUNK || control_type == BATCH_DIRECTORY ||
           (control_type == BATCH_BASE && !wish->is_stored);
}

/* Every read on a disk that has a base asks this, so it decodes no header. */
static bool has_hidden(const struct read_result *result, const struct wish *wish)
{
    enum { SIZE_AT = 12, CONTROL_TYPE_AT = 70 };
    for (uint32_t i = 0; i < result->piece_count; i++) {
        const struct bytes piece = result->pieces[i];
        for (size_t at = 0; at + BATCH_HEADER_BYTES <= piece.size;
             at += BATCH_HEADER_BYTES + (size_t)get_u32(piece.data + at + SIZE_AT)) {
            if (is_hidden(piece.data[at + CONTROL_TYPE_AT], wish)) {
                return true;
            }
        }
    }
    return false;
}

enum status api_hide_base(struct api *api, const struct wish *wish, struct read_result *result)
{
    /* The archive may have what no replica on this disk has ever had. */
    const bool may_have =
        result->archived.end != 0 || store_has_bases(shards_store(api->options.shards));
    if (wish->wants_parts || !may_have || !has_hidden(result, wish)) {
        return STATUS_OK;
    }
    struct stored_batches batches = {.more = result->pieces, .more_count = result->piece_count};
    struct buf *out = &api->base.hidden;
    struct batch_header h;
    enum status status = STATUS_OK;
    out->size = 0;
    for (struct bytes payload;
         status == STATUS_OK && stored_batches_next(&batches, &h, &payload);) {
        uint8_t roll[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
        if (is_hidden(h.control_type, wish)) {
            batch_make_roll_for(&h, roll);
            status = buf_append(out, roll, sizeof(roll));
        } else {
            status = buf_append(out, payload.data - BATCH_HEADER_BYTES, batch_bytes(&h));
        }
    }
    api->base.hidden_piece = buf_bytes(out);
    result->pieces = &api->base.hidden_piece;
    result->piece_count = 1;
    return status;
}
