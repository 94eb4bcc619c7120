/* Checks that the shard still has what the reader has read (docs/decisions/0095-rolled-back-shards.md).
 * No session survives a rollback, so one check for each new session is enough.
 *
 *     READ the last offset --- missing or newer ---> RESOLVE the first newer record ---> READ again
 *
 * The second READ rules out a forced recovery that was committed between the first two calls. */
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "client/reader/reader.h"
#include "proto/wire/batch.h"

NODISCARD static enum status send_step(struct weir_reader *reader, struct session *session,
                                       enum verify_step step)
{
    Weir__Read read = WEIR__READ__INIT;
    Weir__Resolve resolve = WEIR__RESOLVE__INIT;
    read.shard = resolve.shard = (uint64_t)reader->stream << 32 | reader->shard;
    read.offset = reader->history.end - 1;
    read.max_bytes = 1;
    read.uncounted = true;
    resolve.type = WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
    resolve.timestamp_ms = reader->history.newest_ms + 1;
    bool resolves = step == VERIFY_RESOLVE;
    const struct session_payload payload = {.body = resolves ? &resolve.base : &read.base};
    enum status status = session_call(session, resolves ? RPC_RESOLVE : RPC_READ, payload,
                                      ANSWER_MS, &reader->request, reader_on_reply);
    reader->verify.step = step;
    reader->asked = status == STATUS_OK ? ASK_VERIFY : ASK_NOTHING;
    return status;
}

static void trust_session(struct weir_reader *reader)
{
    reader->verify.serial = (uint32_t)max_u64(reader->verify.serial, reader->serial);
}

bool reader_verify_first(struct weir_reader *reader, struct session *session)
{
    if (reader->history.end == 0 || reader->serial <= reader->verify.serial) {
        trust_session(reader);
        return false;
    }
    enum status status = send_step(reader, session, VERIFY_READ);
    if (status != STATUS_OK && status != STATUS_DENIED) {
        reader_back_off(reader);
    }
    return status != STATUS_DENIED; /* the caller's own call reports that */
}

NODISCARD static enum status check_divergence(struct weir_reader *reader, struct bytes body)
{
    Weir__Position *position = weir__position__unpack(NULL, body.size, body.data);
    if (position == NULL) {
        return STATUS_CORRUPT;
    }
    reader->verify.diverged_at = position->offset;
    weir__position__free_unpacked(position, NULL);
    if (reader->verify.diverged_at < reader->history.end) {
        return send_step(reader, reader->request.session, VERIFY_READ_AGAIN);
    }
    trust_session(reader);
    return STATUS_OK;
}

NODISCARD static enum status check_last_batch(struct weir_reader *reader, struct bytes batches)
{
    struct read_history *history = &reader->history;
    struct batch_header h = {0};
    if (batches.size > 0 && batch_header_decode(batches, &h) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    if (history->newest_ms == 0) {
        history->newest_ms = h.append_ms;
        trust_session(reader);
    } else if (batches.size > 0 &&
               (h.append_ms <= history->newest_ms || h.control_type == BATCH_LINEAGE)) {
        trust_session(reader);
    } else if (reader->verify.step == VERIFY_READ) {
        return send_step(reader, reader->request.session, VERIFY_RESOLVE);
    } else {
        char text[WEIR_ERROR_TEXT_BYTES];
        (void)snprintf(text, sizeof(text),
                       "shard %u of '%.64s' was rolled back from offset %llu to %llu: read again "
                       "from the arrival time of the last record received",
                       reader->shard, reader->opening.name, (unsigned long long)history->end,
                       (unsigned long long)reader->verify.diverged_at);
        reader->verify.has_diverged = true;
        reader_fail(reader, STATUS_INVALID, text);
    }
    return STATUS_OK;
}

/* A record that can no longer be read must not block those after it. */
static bool is_unreadable(const struct session_reply *reply)
{
    return reply->status == STATUS_EXPIRED || reply->status == STATUS_CORRUPT ||
           reply->status == STATUS_DENIED ||
           (status_is_of_key(reply->status) && reply->status != STATUS_KEY_UNAVAILABLE) ||
           (reply->hint != NULL && strcmp(reply->hint, SESSION_HINT_ARCHIVE) == 0);
}

enum status reader_verify_reply(struct weir_reader *reader, const struct session_reply *reply)
{
    if (reply->status == STATUS_OK) {
        return reader->verify.step == VERIFY_RESOLVE ? check_divergence(reader, reply->body)
                                                     : check_last_batch(reader, reply->attachment);
    }
    if (reader->verify.step != VERIFY_RESOLVE && is_unreadable(reply)) {
        trust_session(reader);
        return STATUS_OK;
    }
    return reply->status;
}
