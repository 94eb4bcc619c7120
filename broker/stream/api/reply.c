#include "broker/stream/api/reply.h"

#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/api/base_read.h"
#include "broker/stream/api/expiry.h"
#include "broker/stream/history/meter.h"
#include "broker/stream/shard/archive.h"
#include "proto/net/pace.h"

/* What a reader takes of some batches: of the last one its share. */
struct taken {
    uint64_t bytes, records, left;
    uint64_t event_bytes; /* a subscription takes no more of one batch; 0: another reader */
};

static void take_of(struct bytes data, uint64_t offset, struct taken *taken)
{
    struct batch_header h;
    while (data.size > 0 && taken->left > 0 && batch_header_decode(data, &h) == STATUS_OK &&
           batch_bytes(&h) <= data.size) {
        CHECK(h.count > 0); /* no header without a record decodes */
        uint64_t skipped = offset > h.base_offset ? offset - h.base_offset : 0;
        uint64_t count = skipped < h.count ? h.count - skipped : 0;
        uint64_t wanted = count < taken->left ? count : taken->left;
        if ((h.flags & BATCH_CONTROL) == 0) {
            size_t plain = codec_batch_plain_bytes(&h, data) - BATCH_HEADER_BYTES;
            if (taken->event_bytes != 0 && plain > taken->event_bytes) {
                /* A batch of 4 MiB is read for each of four events. */
                wanted = min_u64(wanted, max_u64(taken->event_bytes * h.count / plain, 1));
            }
            taken->bytes += plain * wanted / h.count;
            taken->records += wanted;
            taken->left -= wanted;
        }
        data = bytes_of(data.data + batch_bytes(&h), data.size - batch_bytes(&h));
    }
}

static Weir__ReadTaken taken_of(const struct wish *wish, const struct read_result *result)
{
    /* Who has a limit asks for one more than it takes, to know whether there is more. */
    struct taken taken = {
        .left = wish->max_records == 0 ? UINT64_MAX : wish->max_records - (wish->limited ? 1 : 0),
        .event_bytes = wish->limited || wish->is_native ? 0 : wish->max_plain_bytes};
    for (uint32_t i = 0; i < result->piece_count; i++) {
        take_of(result->pieces[i], wish->offset, &taken);
    }
    Weir__ReadTaken all = WEIR__READ_TAKEN__INIT;
    all.bytes = taken.bytes;
    all.records = taken.records;
    all.next_offset = result->next_offset;
    all.last_ms = result->last_ms;
    return all;
}

void api_count_read(struct api *api, struct shard *shard, const struct wish *wish,
                    const Weir__ReadTaken *taken)
{
    if (wish->limited) {
        const struct api_limits rates = api_limits_of(api, shard->id);
        limits_spend_read(api->limits, &rates, shard->id, net_now_ms(api->options.loop),
                          taken->bytes);
        loads_note_read(api->loads, shard->id, taken->bytes);
    }
    if (wish->uncounted && !wish->limited) {
        return;
    }
    uint64_t header_bytes = min_u64(taken->bytes, taken->records * RECORD_HEADER_BYTES);
    meter_read(api->options.meter, USAGE_KIND(STREAM), shard->id >> 32,
               taken->bytes - header_bytes);
    shard->counters.out_bytes += taken->bytes;
    shard->counters.out_records += taken->records;
    shard_touch(shard);
    uint64_t now_ms = net_wall_ms();
    bool at_tip = taken->next_offset >= shard->commit;
    shard->counters.iterator_age_ms =
        at_tip || now_ms < taken->last_ms ? 0 : now_ms - taken->last_ms;
    api_record_read(api, shard, taken->bytes, taken->records, wish->is_native);
}

struct wish api_wish_of(const struct session_call *call, const struct shard *shard,
                        const Weir__Read *request)
{
    struct wish wish = {.offset = request->offset,
                        .max_bytes = request->max_bytes,
                        .max_records = request->max_records,
                        .tip = request->tip,
                        .uncounted = request->uncounted,
                        .wants_details = request->details,
                        .knows_gaps = request->knows_gaps || call->caller.role == RPC_ROLE_BROKER,
                        .is_fetch = call->method == RPC_ARCHIVE_FETCH,
                        .is_encrypted_upload = request->is_encrypted_upload,
                        .is_native =
                            request->limit == WEIR__READ__LIMIT__NONE && request->consumer == 0,
                        .limited = request->limit != WEIR__READ__LIMIT__NONE};
    if (wish.is_fetch) {
        return wish;
    }
    wish.max_sent_bytes = request->max_bytes;
    wish.max_bytes -= (uint32_t)((uint64_t)wish.max_bytes * shard->kafka_saved_permille / 1000);
    if (call->caller.role != RPC_ROLE_BROKER) {
        return wish;
    }
    wish.max_plain_bytes = request->max_bytes;
    wish.max_bytes -= (uint32_t)((uint64_t)wish.max_bytes * shard->saved_permille / 1000);
    wish.may_refer = request->may_refer;
    if (request->referral != NULL) {
        wish.is_referred = true;
        wish.referral = *request->referral;
    }
    return wish;
}

/* Cuts the result behind the last batch that fits `max_plain_bytes`, but keeps the first. Else
 * GetRecords would be charged for records that do not fit its response. */
static void fit_plain(struct api *api, struct shard *shard, const struct wish *wish,
                      struct read_result *result)
{
    uint64_t stored = 0, plain = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < result->piece_count; i++) {
        const struct bytes piece = result->pieces[i];
        struct bytes rest = piece;
        struct batch_header h;
        while (batch_header_decode(rest, &h) == STATUS_OK && batch_bytes(&h) <= rest.size) {
            plain += codec_batch_plain_bytes(&h, rest);
            rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h));
            if (stored == 0 || plain <= wish->max_plain_bytes) {
                api->pieces[i] = bytes_of(piece.data, piece.size - rest.size);
                count = i + 1;
                result->next_offset = batch_end(&h);
                result->last_ms = h.append_ms;
            } else if (result->archived.end != 0) {
                result->archived.bytes += batch_bytes(&h);
                result->archived.gaps += (h.flags & BATCH_CONTROL) != 0 ? h.count : 0;
            }
            stored += batch_bytes(&h);
        }
    }
    result->pieces = api->pieces;
    result->piece_count = count;
    if (result->next_offset < shard->commit && plain > 0) {
        shard->saved_permille = (uint32_t)((plain - min_u64(stored, plain)) * 1000 / plain);
    }
}

bool api_knows_tip(const struct api *api, const struct shard *shard)
{
    return shard->open && shard->confirmed_ms != 0 &&
           net_now_ms(api->options.loop) <= shard->confirmed_ms + API_TIP_MS;
}

/* What is left to read after the result: in the archive, then in the log. */
static void measure_rest(const struct shard *shard, const struct read_result *result,
                         Weir__ReadReply *out)
{
    uint64_t from = max_u64(result->next_offset, shard->log_start);
    uint64_t bytes_from = max_u64(from, result->archived.end);
    out->behind_bytes = result->archived.bytes;
    if (bytes_from < shard->commit) {
        out->behind_bytes +=
            shard_log_bytes_between(shard->log, bytes_from, shard->commit, result->read);
    }
    /* The archivist and the log each know some of the archive's gaps. */
    uint64_t archived = from - result->next_offset;
    archived = min_u64(archived - min_u64(result->archived.gaps, archived),
                       shard_count_records(shard, result->next_offset, from));
    out->has_all_gaps = archived == 0;
    out->behind_gaps = shard->commit - result->next_offset - archived -
                       shard_count_records(shard, from, shard->commit);
}

void api_send_read(const struct api *api, struct session_call *call, const Weir__ReadReply *message,
                   const struct read_result *result)
{
    for (uint32_t i = 0; i < result->piece_count; i++) {
        pace_spend(api->options.loop, result->pieces[i].size);
    }
    session_reply(call, (struct session_payload){.body = &message->base,
                                                 .pieces = result->pieces,
                                                 .piece_count = result->piece_count});
}

void api_reply_read(const struct api *api, struct session_call *call, const struct shard *shard,
                    const struct read_result *result)
{
    Weir__ReadReply message = WEIR__READ_REPLY__INIT;
    message.next_offset = result->next_offset;
    message.commit = shard->commit;
    message.has_details = result->has_details;
    message.is_topic = result->is_topic;
    message.partition = result->partition;
    message.log_start = call->method == RPC_ARCHIVE_FETCH ? shard->log_start : shard_first(shard);
    if (result->next_offset < shard->commit) {
        /* Against the newest record, not the clock: it must not grow while nothing is written. */
        uint64_t newest_ms = shard_newest_ms(shard);
        uint64_t behind_ms = newest_ms > result->last_ms ? newest_ms - result->last_ms : 0;
        message.behind_ms = behind_ms == 0 ? 1 : behind_ms;
        measure_rest(shard, result, &message);
    } else {
        message.tip = (result->is_confirmed && shard->open) || api_knows_tip(api, shard);
    }
    if (shard->sealed && result->next_offset >= shard->seal_end) {
        message.ended = true; /* behind the SEAL there are control batches only */
        message.behind_ms = message.behind_bytes = 0;
        message.tip = true;
    }
    api_send_read(api, call, &message, result);
}

static bool has_plaintext(const struct read_result *result)
{
    for (uint32_t i = 0; i < result->piece_count; i++) {
        struct bytes rest = result->pieces[i];
        struct batch_header h;
        while (batch_header_decode(rest, &h) == STATUS_OK && batch_bytes(&h) <= rest.size) {
            if (h.flags == 0 || (h.flags == BATCH_CONTROL && h.control_type == BATCH_CHUNK)) {
                return true;
            }
            rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h));
        }
    }
    return false;
}

/* Only brokers know which of a stream's records were written while it was not encrypted. */
static void reply_fetch(struct api *api, struct session_call *call, struct shard *shard,
                        const struct read_result *result)
{
    struct error denial;
    if (has_plaintext(result) &&
        api->options.authorize_batches(api->options.context, call, shard->id, result->pieces,
                                       result->piece_count, &denial) != STATUS_OK) {
        session_reply_error(call, denial.status, NULL, "%s", denial.text);
    } else {
        api_reply_read(api, call, shard, result);
    }
}

void api_reply_batches(struct api *api, struct session_call *call, struct shard *shard,
                       const struct wish *wish, const struct read_result *result)
{
    if (wish->is_fetch && wish->is_encrypted_upload) {
        api_reply_read(api, call, shard, result);
        return;
    }
    if (wish->is_fetch) {
        reply_fetch(api, call, shard, result);
        return;
    }
    /* Kafka's readers begin with a whole batch, and compare their ordinal with the floor. */
    if (api_reject_deleted(api, call, shard, wish->is_stored ? UINT64_MAX : wish->offset) ||
        (!wish->takes_expired &&
         api_reject_expired(call, shard, result->pieces, result->piece_count))) {
        return;
    }
    struct read_result plain = *result;
    plain.is_confirmed = wish->is_confirmed;
    if (api_hide_base(api, wish, &plain) != STATUS_OK) {
        api_refuse(api, call, shard->id, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
        return;
    }
    struct bytes opened;
    enum status status = api->options.vault == NULL
                             ? STATUS_UNSUPPORTED
                             : vault_open(api->options.vault, net_now_ms(api->options.loop),
                                          plain.pieces, plain.piece_count, &opened);
    if (status == STATUS_OK) {
        plain.pieces = &opened;
        plain.piece_count = 1;
    } else if (status != STATUS_UNSUPPORTED) { /* else nothing is encrypted */
        api_refuse(api, call, shard->id, status,
                   status == STATUS_CORRUPT ? "the encrypted records there have been tampered with"
                                            : status_text(status));
        return;
    }
    struct error denial;
    if ((status == STATUS_OK || plain.was_encrypted) &&
        api->options.authorize_batches(api->options.context, call, shard->id, plain.pieces,
                                       plain.piece_count, &denial) != STATUS_OK) {
        session_reply_error(call, denial.status, NULL, "%s", denial.text);
        return;
    }
    status = api_convert(api, shard, wish, &plain);
    if (status != STATUS_OK) {
        api_refuse(api, call, shard->id, status, status_text(status));
        return;
    }
    if (wish->max_plain_bytes != 0) {
        fit_plain(api, shard, wish, &plain);
    }
    if (wish->is_stored) { /* Fetch counts what it sends */
        api_reply_read(api, call, shard, &plain);
        return;
    }
    Weir__ReadTaken taken = taken_of(wish, &plain);
    if (wish->is_referred) {
        api_reply_referred(api, call, wish, &plain, &taken);
        return;
    }
    api_count_read(api, shard, wish, &taken);
    api_reply_read(api, call, shard, &plain);
}
