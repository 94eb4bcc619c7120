/* READ below the log start: of an archived stream the batches come from a worker, and are checked
 * like those of a segment (docs/internals/archive.md, A12 and A14). */
#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/api/base_read.h"
#include "broker/stream/api/expiry.h"
#include "broker/stream/api/reply.h"

struct archived_read {
    struct worker_read read;
    struct api *api;
    uint64_t shard;
    struct wish wish;
    struct api_grant grant;
};

/* A LINEAGE may stand for a lost range, whose checksums nobody knows. */
static bool follows(const struct batch_header *h, const struct batch_header *before)
{
    return h->base_offset == batch_end(before) &&
           (h->prev_crc == before->header_crc || h->control_type == BATCH_LINEAGE ||
            before->control_type == BATCH_LINEAGE);
}

/* Checks all of `batches`. *taken is what the reader gets of them: the log serves what it has. */
NODISCARD static enum status take_batches(uint64_t shard, uint64_t log_start,
                                          const struct wish *wish, struct bytes batches,
                                          struct bytes *taken, struct read_result *out,
                                          struct error *error)
{
    uint64_t end =
        wish->max_records == 0 ? log_start : min_u64(log_start, wish->offset + wish->max_records);
    struct batch_header h, before = {0};
    size_t at = 0;
    *taken = bytes_of(batches.data, 0);
    do {
        unsigned long long offset = at == 0 ? wish->offset : batch_end(&before);
        if (at == batches.size ||
            batch_decode(bytes_of(batches.data + at, batches.size - at), &h) != STATUS_OK) {
            return error_set(error, STATUS_CORRUPT,
                             "the batch at offset %llu is missing or damaged", offset);
        }
        bool fits = at == 0 ? h.base_offset <= wish->offset && wish->offset < batch_end(&h)
                            : follows(&h, &before);
        if (!fits || h.shard != shard) {
            return error_set(error, STATUS_CORRUPT,
                             "the batch for offset %llu does not belong there", offset);
        }
        at += batch_bytes(&h);
        if (h.base_offset < end) {
            taken->size = at;
            out->next_offset = batch_end(&h);
            out->last_ms = h.append_ms;
        } else {
            out->archived.bytes += batch_bytes(&h);
            bool is_gap = (h.flags & BATCH_CONTROL) != 0 && h.base_offset < log_start;
            out->archived.gaps += is_gap ? h.count : 0;
        }
        before = h;
    } while (at < batches.size);
    return STATUS_OK;
}

static enum status on_batches(struct worker_read *read, const Weir__ArchiveReadReply *reply,
                              struct bytes batches, struct error *error)
{
    struct archived_read *p = CONTAINER_OF(read, struct archived_read, read);
    struct shard *shard = api_shard(p->api, read->call, p->shard);
    if (shard == NULL) {
        return STATUS_OK;
    }
    if (!api_grant_holds(p->api, &p->grant, read->call, p->shard)) {
        api_refuse(p->api, read->call, p->shard, STATUS_BUSY, API_GRANT_ENDED);
        return STATUS_OK;
    }
    struct bytes taken;
    struct read_result result = {
        .pieces = &taken,
        .piece_count = 1,
        .archived = {.end = reply->end, .bytes = reply->behind_bytes, .gaps = reply->behind_gaps}};
    enum status status =
        take_batches(shard->id, shard->log_start, &p->wish, batches, &taken, &result, error);
    if (status == STATUS_OK) {
        api_reply_batches(p->api, read->call, shard, &p->wish, &result);
    }
    return status;
}

static void ask_worker(struct api *api, struct session_call *call, const struct shard *shard,
                       const struct wish *wish)
{
    struct archived_read *p = malloc(sizeof(*p));
    if (p == NULL) {
        api_refuse(api, call, shard->id, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
        return;
    }
    *p = (struct archived_read){.read = {.call = call, .on_reply = on_batches},
                                .api = api,
                                .shard = shard->id,
                                .wish = *wish,
                                .grant = api_grant_now(api)};
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = shard->id;
    message.offset = wish->offset;
    message.max_bytes = wish->max_bytes;
    message.log_start = shard->log_start;
    workers_ask(&api->workers, &p->read, &message);
}

void api_refuse_unknown(struct api *api, struct session_call *call, const struct shard *shard)
{
    const char *text =
        "this broker has no metadata of the stream or of its archive, so it does not know "
        "where it begins: see weirctl health";
    const struct route_stream *stream =
        route_stream(api->options.route, (uint32_t)(shard->id >> 32));
    if (stream != NULL && stream->attributes->lacks_archive) { /* readers show this text */
        session_reply_error(call, STATUS_UNAVAILABLE, SESSION_HINT_ARCHIVE, "%s", text);
    } else {
        api_refuse(api, call, shard->id, STATUS_UNAVAILABLE, text);
    }
}

void api_read_trimmed(struct api *api, struct session_call *call, struct shard *shard,
                      const struct wish *wish)
{
    if (api_read_base(api, call, shard, wish)) {
        return;
    }
    const struct shard_retention retention = shard_retention(shard);
    if (!wish->is_fetch && !wish->wants_parts && !retention.is_unknown) {
        api_note_passed(shard, wish->offset);
    }
    if (wish->is_fetch || (retention.local_s == 0 && !retention.is_unknown)) {
        session_reply_error(call, STATUS_EXPIRED, NULL,
                            "offset %llu is no longer kept: the shard begins at %llu",
                            (unsigned long long)wish->offset, (unsigned long long)shard->log_start);
    } else if (retention.is_unknown) {
        api_refuse_unknown(api, call, shard);
    } else if (call->gone) {
        api_refuse(api, call, shard->id, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    } else {
        ask_worker(api, call, shard, wish);
    }
}

/* ---- for the broker itself ---- */

struct own_read {
    struct worker_read read;
    struct log_read *to;
    struct error *why;
    uint64_t shard, log_start;
};

static void on_own_failure(struct worker_read *read, enum status status, const char *why)
{
    const struct own_read *p = CONTAINER_OF(read, struct own_read, read);
    p->to->status = error_set(p->why, status == STATUS_EXPIRED ? status : STATUS_UNAVAILABLE,
                              "cannot read from the archive: %s", why);
    p->to->done(p->to);
}

static enum status on_own_batches(struct worker_read *read, const Weir__ArchiveReadReply *reply,
                                  struct bytes batches, struct error *error)
{
    (void)reply;
    const struct own_read *p = CONTAINER_OF(read, struct own_read, read);
    struct bytes taken;
    struct read_result result = {0};
    enum status status =
        take_batches(p->shard, p->log_start, &(struct wish){.offset = p->to->offset}, batches,
                     &taken, &result, error);
    if (status != STATUS_OK) {
        return status;
    }
    p->to->status = buf_append(&p->to->data, taken.data, taken.size);
    p->to->first_base = p->to->offset;
    p->to->next = result.next_offset;
    p->to->done(p->to);
    return STATUS_OK;
}

void api_read_archived(struct api *api, const struct shard *shard, struct log_read *read,
                       struct error *why)
{
    CHECK(read->offset < shard->log_start);
    struct own_read *p = malloc(sizeof(*p));
    if (p == NULL) {
        read->status = error_set(why, STATUS_NO_MEMORY, "out of memory");
        read->done(read);
        return;
    }
    *p = (struct own_read){.read = {.on_reply = on_own_batches, .on_failure = on_own_failure},
                           .to = read,
                           .why = why,
                           .shard = shard->id,
                           .log_start = shard->log_start};
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = shard->id;
    message.offset = read->offset;
    message.max_bytes = (uint32_t)read->max_bytes;
    message.log_start = shard->log_start;
    workers_ask(&api->workers, &p->read, &message);
}
