/* Batches of producers, and who waits for a commit. */
#include <string.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/storage/crypt/crypt.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/spill.h"
#include "broker/stream/shard/token_table.h"
#include "proto/wire/kpl.h"

static uint64_t append_time(const struct shard *shard)
{
    uint64_t wall_ms = shard->set->hooks.wall_ms(shard->set->hooks.context);
    return wall_ms > shard->last_ms ? wall_ms : shard->last_ms;
}

/* How long producers should wait before they send more: from half of the bound on, rising. */
static uint32_t pace_ms(const struct shard *shard)
{
    uint32_t calm = SHARD_PUTS_MAX / 2;
    uint32_t over = shard->put_count > calm ? shard->put_count - calm : 0;
    return over * SHARD_PACE_MS_MAX / (SHARD_PUTS_MAX - calm);
}

static void finish(struct shard_put *put, enum status status)
{
    put->pace_ms = pace_ms(put->shard);
    put->status = status;
    list_push(&put->shard->set->finished, &put->node);
    shards_schedule(put->shard->set);
}

void shard_confirmed(struct shard *shard, uint64_t at_ms)
{
    shard->confirmed_ms = at_ms > shard->confirmed_ms ? at_ms : shard->confirmed_ms;
}

void puts_committed(struct shard *shard, uint64_t end)
{
    if (shard->mark_end != 0 && shard->mark_end <= end) {
        shard_confirmed(shard, shard->mark_ms);
        shard->mark_end = 0;
    }
}

void puts_acknowledge(struct shard *shard, uint64_t end, uint64_t copied)
{
    CHECK(end <= shard->commit);
    shard->told_end = end > shard->told_end ? end : shard->told_end;
    while (!list_empty(&shard->puts)) {
        struct shard_put *put = CONTAINER_OF(shard->puts.next, struct shard_put, node);
        if (put->end > end) {
            return;
        }
        CHECK(shard->put_count > 0);
        list_remove(&put->node);
        shard->put_count--;
        shard->set->two_copies += put->end > copied && !put->duplicate ? put->count : 0;
        finish(put, STATUS_OK);
    }
}

/* But for those that only wait for their last copy: they are committed, whatever came after. */
void puts_fail(struct shard *shard, enum status status)
{
    puts_acknowledge(shard, shard->commit, shard->told_end);
    while (!list_empty(&shard->puts)) {
        shard->put_count--;
        finish(CONTAINER_OF(list_pop(&shard->puts), struct shard_put, node), status);
    }
}

/* By rising end: a retry waits for an original that came before others. */
static void wait_for_answer(struct shard *shard, struct shard_put *put)
{
    CHECK(shard->role == REPLICA_LEADING && put->end > shard->told_end);
    struct list *at = shard->puts.prev;
    while (at != &shard->puts && CONTAINER_OF(at, struct shard_put, node)->end > put->end) {
        at = at->prev;
    }
    list_push(at->next, &put->node); /* before the next one */
    shard->put_count++;
}

/* What a producer may send: its header is good, it is data, and it has what this version reads. */
NODISCARD static enum status check_header(struct bytes batch, struct batch_header *h,
                                          struct error *error)
{
    enum status status = batch_header_decode(batch, h);
    if (status != STATUS_OK || batch_bytes(h) != batch.size) {
        return error_set(error, STATUS_CORRUPT, "the attachment is not one whole batch");
    }
    if ((h->flags & BATCH_CONTROL) != 0 || h->control_type != BATCH_CONTROL_NONE) {
        return error_set(error, STATUS_INVALID, "a producer may not send control batches");
    }
    if (h->flags != 0 || h->key_id != 0) {
        return error_set(error, STATUS_UNSUPPORTED, "a producer may not send encrypted batches");
    }
    if (h->codec == CODEC_KAFKA) {
        return error_set(error, STATUS_UNSUPPORTED, "codec %u is only for Kafka's protocol",
                         (unsigned)h->codec);
    }
    return STATUS_OK;
}

/* Readers trust every batch that is in the log: what cannot be read must not come in. */
NODISCARD static enum status check_payload(struct coder *coder, const struct batch_header *h,
                                           struct bytes payload, struct shard_put *put,
                                           struct error *error)
{
    if (put->checked) {
        put->records = h->codec == CODEC_NONE ? payload : put->opened;
        return STATUS_OK;
    }
    if (crc32c(0, payload.data, payload.size) != h->payload_crc) {
        return error_set(error, STATUS_CORRUPT, "the batch's payload was damaged on its way");
    }
    struct bytes records;
    enum status status = codec_open(coder, h, payload, &records);
    if (status == STATUS_UNSUPPORTED) {
        return error_set(error, status, "this version cannot read codec %u", (unsigned)h->codec);
    }
    if (status == STATUS_CORRUPT) {
        return error_set(error, STATUS_INVALID,
                         "the batch does not decompress (%s) to its declared size of %zu bytes",
                         codec_name(h->codec), codec_plain_bytes(h, payload));
    }
    if (status != STATUS_OK) {
        return error_set(error, status, "%s", status_text(status));
    }
    status = batch_check_records(h, records, error);
    if (status == STATUS_OK) {
        put->records = records;
    }
    return status;
}

/* Kafka's readers get the records in a KPL aggregate that belong into the shard, and each has an
 * ordinal. So this rule is a part of the log's format. */
NODISCARD static enum status count_user_records(struct shard_put *put, struct error *error)
{
    struct bytes records = put->records;
    struct record record;
    struct kpl_view aggregate;
    put->ordinals = 0;
    while (records.size > 0 && record_next(&records, &record) == STATUS_OK) {
        enum status status = kpl_open(record.data, &aggregate);
        if (status == STATUS_INVALID) {
            put->ordinals++;
            continue;
        }
        if (status != STATUS_OK) {
            return error_set(error, status, "%s", status_text(status));
        }
        for (struct kpl_record user; put->range != NULL && kpl_next(&aggregate, &user);) {
            put->ordinals += kpl_in_range(&user, *put->range);
        }
        kpl_release(&aggregate);
        if (put->range == NULL) {
            return error_set(error, STATUS_BUSY, "the shard's hash keys are not known yet; retry");
        }
    }
    return STATUS_OK;
}

enum status shard_find_original(const struct shard *shard, const struct batch_header *h,
                                struct token_batch *out)
{
    *out = (struct token_batch){0};
    if (h->producer_id == 0 && !token_is_set(h)) {
        return STATUS_OK;
    }
    if (!shard->producers_built) {
        return STATUS_BUSY;
    }
    if (h->producer_id == 0) {
        return spill_find(shard, h, out);
    }
    enum status status = producer_table_check(shard->producers, h, shard->commit, &out->base);
    if (status == STATUS_EXISTS) {
        const struct producer_original known = producer_table_original(shard->producers, h);
        out->append_ms = known.append_ms;
        out->count = known.count;
    }
    return producer_is_kafkas(h) ? lookup_producer_in_topic(shard, h, status, out->base) : status;
}

/* OK: append it. EXISTS: *out_original. */
NODISCARD static enum status check_producer(struct shard *shard, const struct batch_header *h,
                                            struct token_batch *out_original, struct error *error)
{
    enum status status = shard_find_original(shard, h, out_original);
    if (status == STATUS_OK || status == STATUS_EXISTS) {
        return status;
    }
    if (!shard->producers_built) {
        rebuild_queue(shard, true);
    }
    if (!shard->producers_built || h->producer_id == 0) {
        return error_set(error, STATUS_BUSY,
                         "the shard is still reading what it knows of its producers; retry");
    }
    return error_set(error, status, "producer %llu epoch %u sequence %u: %s",
                     (unsigned long long)h->producer_id, h->producer_epoch, h->producer_seq,
                     status_text(status));
}

static void answer_duplicate(struct shard *shard, const struct batch_header *h,
                             struct token_batch known, struct shard_put *put)
{
    put->ordinal = producer_is_kafkas(h) ? producer_table_original(shard->producers, h).ordinal : 0;
    put->base_offset = known.base;
    put->end = known.base + known.count;
    if (known.base < shard->lineage_base) { /* it keeps the number that it was given */
        put->generation = shard->generation_before;
    }
    put->append_ms = known.append_ms;
    put->duplicate = true;
    if (put->end <= shard->told_end) {
        finish(put, STATUS_OK);
    } else {
        wait_for_answer(shard, put); /* an original that is not committed may still be truncated */
    }
}

enum status puts_next_slot(struct shard *shard, struct replica_slot *slot, struct error *error)
{
    if (shard->set->out) {
        return error_set(error, STATUS_IO, "the disk of broker-%u has failed", shard->set->broker);
    }
    if (shard->set->closing) {
        return error_set(error, STATUS_CLOSING, "broker-%u is stopping", shard->set->broker);
    }
    if (!shard->open) {
        return error_set(error, STATUS_NOT_LEADER, "broker-%u does not lead this shard",
                         shard->set->broker);
    }
    if (shard->is_alone) {
        return error_set(error, STATUS_NO_QUORUM, "broker-%u hears no other replica of this shard",
                         shard->set->broker);
    }
    enum status status = replica_slot(shard->replica, slot);
    if (status != STATUS_OK) {
        return error_set(error, status, "%s", status_text(status));
    }
    if (shard->put_count >= SHARD_PUTS_MAX) {
        return error_set(error, STATUS_BUSY, "%u batches of this shard wait for their commit",
                         shard->put_count);
    }
    return STATUS_OK;
}

/* Fills in the leader's fields and proposes. The core's WRITE copies the batch into the journal. */
NODISCARD static enum status propose(struct shard *shard, const struct replica_slot *slot,
                                     const struct bytes *parts, uint32_t part_count,
                                     const struct batch_header *h, uint32_t third_ms)
{
    if (shard->open && shard_handover(shard).is_frozen) { /* it may have told its end */
        return STATUS_BUSY;
    }
    struct replica_input *in = shard_input(shard, REPLICA_PROPOSED);
    in->third_ms = third_ms;
    in->batch = (struct replica_batch){.base = slot->base_offset,
                                       .count = h->count,
                                       .epoch = h->epoch,
                                       .crc = h->header_crc,
                                       .prev_crc = h->prev_crc,
                                       .bytes = (uint32_t)batch_bytes(h),
                                       .flags = batch_flags_for_core(h)};
    const struct input_batches batches = {.headers = h, .parts = parts, .parts_each = part_count};
    if (shard->mark_end == 0) { /* whoever acknowledges it follows us after now */
        shard->mark_end = batch_end(h);
        shard->mark_ms = shard->set->hooks.now_ms(shard->set->hooks.context);
    }
    return shard_step(shard, &batches);
}

/* The put waits before the step: in a shard of one replica the step may already commit it. */
enum status puts_propose(struct shard *shard, const struct replica_slot *slot,
                         const struct bytes *parts, uint32_t part_count,
                         const struct batch_header *h, struct shard_put *put)
{
    wait_for_answer(shard, put);
    enum status status = propose(shard, slot, parts, part_count, h, put->third_ms);
    if (status != STATUS_OK) {
        list_remove(&put->node);
        shard->put_count--;
    }
    return status;
}

enum status puts_propose_control(struct shard *shard, const struct replica_slot *slot,
                                 const struct bytes *batch, const struct batch_header *h)
{
    return propose(shard, slot, batch, 1, h, 0);
}

struct batch_slot puts_fill_slot(const struct shard *shard, const struct replica_slot *slot)
{
    return (struct batch_slot){.shard = shard->id,
                               .base_offset = slot->base_offset,
                               .append_ms = append_time(shard),
                               .epoch = slot->epoch,
                               .prev_crc = slot->prev_crc,
                               .generation = shard->generation,
                               .before = shard->tally};
}

/* The salt for the next batch. IO: there is no randomness. */
NODISCARD static enum status take_salt(struct shard *shard, struct batch_header *h)
{
    struct shard_salt *salt = &shard->salt;
    if (salt->epoch != h->epoch || salt->batches >= CRYPT_SALT_BATCHES_MAX ||
        salt->bytes + h->payload_bytes > CRYPT_SALT_BYTES_MAX) {
        *salt = (struct shard_salt){.epoch = h->epoch};
        if (!shard->set->hooks.random(shard->set->hooks.context, salt->salt, BATCH_SALT_BYTES)) {
            salt->epoch = 0;
            return STATUS_IO;
        }
    }
    salt->batches++;
    salt->bytes += h->payload_bytes;
    memcpy(h->key_salt, salt->salt, BATCH_SALT_BYTES);
    return STATUS_OK;
}

enum status puts_encrypt(struct shard *shard, bool must, struct batch_header *h,
                         struct bytes *payload, uint8_t *head, struct error *error)
{
    if (shard->set->hooks.seal == NULL) {
        return STATUS_OK;
    }
    struct batch_header sealed = *h;
    enum status status = take_salt(shard, &sealed);
    if (status != STATUS_OK) {
        return error_set(error, status, "the system gives no random bytes");
    }
    status =
        shard->set->hooks.seal(shard->set->hooks.context, shard, must, &sealed, payload, error);
    if (status == STATUS_OK && (sealed.flags & BATCH_ENCRYPTED) != 0) {
        batch_header_encode(&sealed, head);
        *h = sealed;
    }
    return status;
}

NODISCARD static enum status append(struct shard *shard, const struct replica_slot *slot,
                                    const uint8_t *given, struct bytes payload,
                                    struct shard_put *put, struct error *error)
{
    enum status status =
        shard_log_admit(shard->log, BATCH_HEADER_BYTES + payload.size + BATCH_SEAL_BYTES);
    if (status != STATUS_OK) {
        return error_set(error, status, "broker-%u: %s", shard->set->broker, status_text(status));
    }
    uint8_t head[BATCH_HEADER_BYTES];
    memcpy(head, given, sizeof(head));
    struct batch_slot fields = puts_fill_slot(shard, slot);
    fields.ordinals = put->ordinals;
    fields.created_ms = put->has_created_ms ? put->created_ms : fields.append_ms;
    struct batch_header h;
    batch_assign(head, &fields, &h);
    status = puts_encrypt(shard, put->encrypt, &h, &payload, head, error);
    if (status != STATUS_OK) {
        return status;
    }
    const struct bytes parts[2] = {bytes_of(head, sizeof(head)), payload};
    put->base_offset = h.base_offset;
    put->end = batch_end(&h);
    put->append_ms = h.append_ms;
    put->ordinal = batch_ordinal_begin(&h);
    put->duplicate = false;
    status = puts_propose(shard, slot, parts, 2, &h, put);
    if (status != STATUS_OK) {
        shard->salt.epoch = 0; /* its offset goes to another batch: never with the same key */
        return error_set(error, status, "%s", status_text(status));
    }
    if (put->keeper != 0 && (h.flags & BATCH_ENCRYPTED) == 0) {
        shard_log_tail_kept(shard->log, h.base_offset, put->keeper);
    }
    return STATUS_OK;
}

/* After the look-up of retries: a retry of what is in the log is answered, not sent to a child
 * (docs/internals/moves.md). A SEAL that is not committed may still be truncated; only a committed
 * one says that the batch will never be here. */
NODISCARD static enum status check_open(const struct shard *shard, struct error *error)
{
    if (shard->sealed) {
        return error_set(error, STATUS_SEALED, "the shard is closed: its children take the record");
    }
    if (shard->seal_end != 0 || shard->is_closed) {
        return error_set(error, STATUS_BUSY, "the shard is being closed; retry");
    }
    if (shard->waits_for_parents) {
        return error_set(error, STATUS_BUSY, "the shard's parents are still being closed; retry");
    }
    return STATUS_OK;
}

/* OK: append it. EXISTS: it is a retry, and has been taken care of. */
NODISCARD static enum status admit(struct shard *shard, const struct batch_header *h,
                                   struct shard_put *put, struct error *error)
{
    const char *refusal = put->is_own ? NULL : shard_site_refusal(shard);
    /* During a switch, a retry gets its answer here: the next site knows only the newest batches. */
    struct token_batch original;
    if (refusal != NULL && (shard_handover(shard).id == 0 ||
                            shard_find_original(shard, h, &original) != STATUS_EXISTS)) {
        return error_set(error, STATUS_BUSY, "%s", refusal);
    }
    put->shard = shard;
    put->generation = shard->generation;
    put->count = put->ordinals = h->count;
    put->records = (struct bytes){0};
    enum status status = check_producer(shard, h, &original, error);
    if (status == STATUS_EXISTS) {
        answer_duplicate(shard, h, original, put);
    }
    bool is_new = status == STATUS_OK || (status == STATUS_UNKNOWN_PRODUCER && put->is_in_sequence);
    return is_new ? check_open(shard, error) : status;
}

enum status shard_put(struct shard *shard, struct bytes batch, struct shard_put *put,
                      struct error *error)
{
    struct replica_slot slot;
    struct batch_header h;
    enum status status = puts_next_slot(shard, &slot, error);
    status = status == STATUS_OK ? check_header(batch, &h, error) : status;
    status = status == STATUS_OK ? admit(shard, &h, put, error) : status;
    if (status != STATUS_OK) {
        return status == STATUS_EXISTS ? STATUS_OK : status;
    }
    struct bytes payload =
        bytes_of(batch.data + BATCH_HEADER_BYTES, batch.size - BATCH_HEADER_BYTES);
    status = check_payload(&shard->set->coder, &h, payload, put, error);
    if (status == STATUS_OK && shard_has_ordinals(shard)) {
        status = count_user_records(put, error);
    }
    return status == STATUS_OK ? append(shard, &slot, batch.data, payload, put, error) : status;
}

enum status shard_put_kafka(struct shard *shard, const struct batch_header *h, struct bytes payload,
                            struct shard_put *put, struct error *error)
{
    CHECK(h->codec == CODEC_KAFKA && h->payload_bytes == payload.size &&
          (shard_has_ordinals(shard) || !producer_is_kafkas(h)));
    struct replica_slot slot;
    enum status status = puts_next_slot(shard, &slot, error);
    status = status == STATUS_OK ? admit(shard, h, put, error) : status;
    if (status != STATUS_OK) {
        return status == STATUS_EXISTS ? STATUS_OK : status;
    }
    uint8_t head[BATCH_HEADER_BYTES];
    struct batch_header encoded = *h;
    batch_header_encode(&encoded, head);
    return append(shard, &slot, head, payload, put, error);
}

enum status shard_producer_verdict(struct shard *shard, const struct batch_header *h,
                                   enum producer_verdict *out)
{
    if (!shard->producers_built) {
        rebuild_queue(shard, true);
        return STATUS_BUSY;
    }
    *out = producer_verdict_of(shard->producers, h);
    return STATUS_OK;
}

uint32_t shard_has(const struct shard *shard, const struct batch_header *h)
{
    struct token_batch original;
    return shard_find_original(shard, h, &original) == STATUS_EXISTS ? original.count : 0;
}

enum status shard_producer(struct shard *shard, uint64_t id, struct producer_newest *out)
{
    if (!shard->open || shard->set->out || shard->set->closing) {
        return STATUS_NOT_LEADER;
    }
    if (!shard->producers_built) {
        rebuild_queue(shard, true);
        return STATUS_BUSY;
    }
    if (!producer_table_newest(shard->producers, id, out)) {
        return STATUS_NOT_FOUND;
    }
    return out->end <= shard->commit ? STATUS_OK : STATUS_BUSY;
}

uint64_t shard_promise(struct shard *shard)
{
    uint64_t now_ms = shard->set->hooks.now_ms(shard->set->hooks.context);
    if (!shard->open || shard->commit != shard->end || !shard->is_last_ms_known ||
        shard->confirmed_ms == 0 || shard->confirmed_ms > now_ms) {
        return 0;
    }
    uint64_t wall_ms = shard->set->hooks.wall_ms(shard->set->hooks.context);
    uint64_t since_ms = now_ms - shard->confirmed_ms; /* somebody else may lead since then */
    uint64_t promised_ms = wall_ms > since_ms ? wall_ms - since_ms : 0;
    shard->last_ms = promised_ms > shard->last_ms ? promised_ms : shard->last_ms;
    return promised_ms;
}

void shard_append_seal(struct shard *shard, uint32_t epoch)
{
    struct shards *set = shard->set;
    struct replica_slot slot;
    uint8_t batch[BATCH_HEADER_BYTES + SEAL_BYTES];
    /* Whatever is missing now, the controllers ask again. */
    if (set->out || replica_slot(shard->replica, &slot) != STATUS_OK || slot.epoch != epoch ||
        store_admit_control(set->store, sizeof(batch)) != STATUS_OK) {
        return;
    }
    struct batch_slot fields = puts_fill_slot(shard, &slot);
    struct batch_header h;
    batch_make_seal(&fields, batch, &h);
    const struct bytes part = bytes_of(batch, sizeof(batch));
    enum status status = propose(shard, &slot, &part, 1, &h, 0);
    trace(status == STATUS_OK ? TRACE_INFO : TRACE_WARNING, "shards",
          "shard %s: SEAL at offset %llu: %s", SHARD_NAME(shard->id),
          (unsigned long long)h.base_offset, status_text(status));
}

/* BUSY, IO, CORRUPT, and what replica_slot() says: nothing was proposed. */
NODISCARD static enum status propose_epoch_start(struct shard *shard, uint32_t epoch, bool lineage,
                                                 struct batch_header *out)
{
    struct shards *set = shard->set;
    struct replica_slot slot;
    struct replica_view view;
    replica_view(shard->replica, &view);
    struct epoch_start start = {.epoch = epoch,
                                .cfg_ver = view.cfg_ver,
                                .broker = shard->self.broker,
                                .disk_gen = shard->self.disk_gen,
                                .boot_id = set->boot,
                                .time_ms = append_time(shard),
                                .lineage = lineage};
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    enum status status = set->out ? STATUS_IO : replica_slot(shard->replica, &slot);
    if (status != STATUS_OK) {
        return status;
    }
    if (slot.epoch != epoch || store_admit_control(set->store, sizeof(batch)) != STATUS_OK ||
        !set->hooks.random(set->hooks.context, start.salt, sizeof(start.salt))) {
        return STATUS_BUSY;
    }
    struct batch_slot fields = puts_fill_slot(shard, &slot);
    status = shard->open ? STATUS_OK : ordinals_before_epoch(shard, &fields.before);
    if (status != STATUS_OK) {
        return status;
    }
    batch_make_epoch_start(&start, &fields, batch, out);
    const struct bytes part = bytes_of(batch, sizeof(batch));
    return propose(shard, &slot, &part, 1, out, 0);
}

enum status shard_append_roll(struct shard *shard)
{
    return shard->open && shard->seal_end != 0 ? STATUS_SEALED : puts_append_roll(shard);
}

enum status puts_append_roll(struct shard *shard)
{
    struct batch_header h;
    return shard->open ? propose_epoch_start(shard, shard->epoch, false, &h) : STATUS_NOT_LEADER;
}

void shard_start_epoch(struct shard *shard, uint32_t epoch)
{
    if (!shard->is_last_ms_known) {
        rebuild_queue(shard, true); /* it was damaged; the core asks again */
        return;
    }
    bool lineage = shard->log_generation < shard->generation;
    struct batch_header h = {0};
    enum status status = propose_epoch_start(shard, epoch, lineage, &h);
    if (status == STATUS_OK && lineage) {
        trace(TRACE_ERROR, "shards",
              "shard %s: forced recovery %u: what other replicas had from offset %llu on is "
              "lost; new records begin at offset %llu",
              SHARD_NAME(shard->id), shard->generation, (unsigned long long)h.base_offset,
              (unsigned long long)batch_end(&h));
    }
    /* Whatever is missing now, the core asks again (its tick). */
    if (status == STATUS_NO_MEMORY) {
        trace(TRACE_WARNING, "shards", "shard %s: EPOCH_START of %u: %s", SHARD_NAME(shard->id),
              epoch, status_text(status));
    }
}
