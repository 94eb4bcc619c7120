/* Delivers the records of a retry, batch by batch. Before a batch is sent, the order's note says which ids it
 * has, and under which version and origin it goes. Names of objects and marks of tables follow from that, so
 * a successor writes the same again, and a table skips it.
 *
 * Records that fail again are replaced in the store before a table commits. So a successor may have fewer
 * records, but all that the first attempt has stored. */
#include <stdio.h>
#include <string.h>

#include <weir/app.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/record/reason.h"
#include "apps/delivery/redrive/overlap.h"
#include "apps/delivery/redrive/retries.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/minmax.h"
#include "lib/delivery/spec/tables.h"

enum {
    BATCH_IDS = 8192,
    BATCH_BYTES = 16 * 1024 * 1024,
    PAUSE_MS = 2000,
    PAUSE_STEP_MS = 100,
    NOTE_VERSION = 1,
    NOTE_BYTES = 37,
    REFUSAL_BYTES = 1000,
};

struct batch_note {
    uint32_t version;
    uint64_t first, last; /* ids */
    uint64_t first_ms;    /* for the names of objects */
    uint64_t origin;
};

struct batch {
    const struct plan *plan;
    struct batch_note note;
    bool is_noted; /* by an earlier worker, which may have sent it */
    bool has_failed;
    uint64_t bytes;
    size_t count;
    uint64_t ids[BATCH_IDS];
    /* By the id less note.first. */
    Weir__RejectedRecord *records[BATCH_IDS];
    atomic_bool is_rejected_again[BATCH_IDS];
    const char *documents[BATCH_IDS];
    struct bytes partition_keys[BATCH_IDS];
    struct record_place places[BATCH_IDS];
    struct arena arena;            /* of the documents */
    struct weir_app_lease *leases; /* of the source, if the delivery still reads it */
    size_t lease_count, lease_capacity;
};

struct work {
    struct retrying *retrying;
    struct weir_client *client;
    struct sink *sink;
    struct evaluator *evaluator;
    char refusal[REFUSAL_BYTES];
};

/* DONE: the batch, or the order. REFUSED: work.refusal says why. INTERRUPTED: the next claim goes on. */
enum ending { ENDING_DONE, ENDING_REFUSED, ENDING_INTERRUPTED };

static enum ending refuse(struct work *w, const char *what, const char *why)
{
    (void)snprintf(w->refusal, sizeof(w->refusal), "%s%.*s", what, (int)reason_public_size(why),
                   why);
    return ENDING_REFUSED;
}

static enum ending end_call(struct work *w, enum status status, const char *why)
{
    return status == STATUS_OK           ? ENDING_DONE
           : status_is_retryable(status) ? ENDING_INTERRUPTED
                                         : refuse(w, "", why);
}

/* ---- a batch ---- */

static void write_note(const struct batch_note *note, uint8_t out[NOTE_BYTES])
{
    out[0] = NOTE_VERSION;
    put_u32(out + 1, note->version);
    put_u64(out + 5, note->first);
    put_u64(out + 13, note->last);
    put_u64(out + 21, note->first_ms);
    put_u64(out + 29, note->origin);
}

static bool read_note(struct bytes text, struct batch_note *out)
{
    if (text.size != NOTE_BYTES || text.data[0] != NOTE_VERSION) {
        return false;
    }
    *out = (struct batch_note){.version = get_u32(text.data + 1),
                               .first = get_u64(text.data + 5),
                               .last = get_u64(text.data + 13),
                               .first_ms = get_u64(text.data + 21),
                               .origin = get_u64(text.data + 29)};
    return out->last - out->first < BATCH_IDS;
}

static void batch_free(struct batch **batch)
{
    for (size_t i = 0; i < (*batch)->count; i++) {
        weir__rejected_record__free_unpacked(
            (*batch)->records[(*batch)->ids[i] - (*batch)->note.first], NULL);
    }
    arena_release(&(*batch)->arena);
    free((*batch)->leases);
    free(*batch);
}

static const Weir__RejectedRecord *first_of(const struct batch *b)
{
    return b->records[b->ids[0] - b->note.first];
}

/* One version has rejected all of its records, and they belong into one directory. */
static bool has_room(const struct batch *b, uint64_t id, const Weir__RejectedRecord *record)
{
    const struct spec *spec = &b->plan->spec;
    if (b->is_noted || b->count == 0) {
        return !b->is_noted || id <= b->note.last;
    }
    return !spec->from_queue && id - b->note.first < BATCH_IDS && b->bytes < BATCH_BYTES &&
           record->version == first_of(b)->version &&
           (spec->invokes || spec->table[0] != '\0' ||
            !prefix_separates(spec->prefix, b->plan->zone, b->note.first_ms, record->arrival_ms));
}

static bool add_to_batch(void *context, uint64_t id, const Weir__RejectedRecord *record)
{
    struct batch *b = context;
    if (!has_room(b, id, record)) {
        return false;
    }
    size_t size = weir__rejected_record__get_packed_size(record);
    AUTO(free_pointer) uint8_t *packed = malloc(size + 1);
    Weir__RejectedRecord *copy =
        packed == NULL ? NULL
                       : weir__rejected_record__unpack(
                             NULL, weir__rejected_record__pack(record, packed), packed);
    if (copy == NULL) {
        b->has_failed = true;
        return false;
    }
    if (!b->is_noted && b->count == 0) {
        b->note = (struct batch_note){
            .version = b->plan->version, .first = id, .first_ms = record->arrival_ms};
    }
    b->records[id - b->note.first] = copy;
    b->ids[b->count++] = id;
    b->bytes += size;
    return true;
}

/* No other batch has its origin: records that fail again get new ids. */
static void complete_note(struct batch *b, const Weir__RejectedStore *store)
{
    uint8_t digest[SHA256_BYTES], number[8];
    struct sha256 hash = sha256_begin();
    const uint64_t head[] = {store->owner, store->id, first_of(b)->rejected_ms};
    for (size_t i = 0, heads = sizeof(head) / sizeof(head[0]); i < heads + b->count; i++) {
        put_u64(number, i < heads ? head[i] : b->ids[i - heads]);
        sha256_add(&hash, bytes_of(number, sizeof(number)));
    }
    sha256_end(&hash, digest);
    b->note.origin = get_u64(digest);
    b->note.last = b->ids[b->count - 1];
}

static enum ending store_note(struct work *w, const struct batch *b)
{
    AUTO(arena_release) struct arena arena = {0};
    uint8_t text[NOTE_BYTES];
    write_note(&b->note, text);
    const struct bytes note = bytes_of(text, sizeof(text));
    Weir__RejectedReply *reply = NULL;
    return rejected_retry_claim(w->client, &w->retrying->claim, &note, KEEP_CALL_MS, &arena, &reply,
                                &(struct weir_error){0}) == WEIR_OK
               ? ENDING_DONE
               : ENDING_INTERRUPTED;
}

/* ---- records of a stream ---- */

/* As a line of errors, from which transfer_reenter() takes it. UNSUPPORTED, NO_MEMORY. */
static enum status add_line(struct batch *b, size_t at, struct bundle *lines)
{
    AUTO(buf_release) struct buf line = {0};
    AUTO(bundle_release) struct bundle origins = {0};
    const Weir__RejectedRecord *kept = b->records[at];
    const struct weir_read_record record = rejected_as_record(kept);
    const struct weir_record_details details = rejected_details(kept);
    struct kept_row row;
    if (!kept_row_read(kept, &row)) {
        return STATUS_UNSUPPORTED;
    }
    b->partition_keys[at] = bytes_of(record.key, record.key_size);
    b->places[at] = (struct record_place){record.position, record.sub_sequence, .is_known = true};
    b->documents[at] =
        row.document.size == 0 ? NULL : (const char *)arena_copy(&b->arena, row.document).data;
    struct item item = {.index = at, .arrival_ms = kept->arrival_ms}, with_origin = item;
    struct failure failure = {.type = FAILED_PROCESSING,
                              .code = kept->code,
                              .text = "",
                              .record = row.row,
                              .item = item,
                              .origin = row.origin};
    enum status status = b->arena.failed ? STATUS_NO_MEMORY : STATUS_OK;
    if (status == STATUS_OK && kept->part == 0) {
        status = origin_keep(&details, details_key(&details), &origins, &with_origin);
        failure.code = WHOLE_RECORD;
        failure.record = bytes_of(record.data, record.data_size);
        failure.origin = origin_of(buf_bytes(&origins.origins), &with_origin);
    }
    struct group *group = bundle_group(lines, FAILED_PROCESSING, NULL, 0, 0);
    status = group == NULL ? STATUS_NO_MEMORY : status;
    status = status == STATUS_OK ? failure_write(&failure, &line) : status;
    return status == STATUS_OK
               ? bundle_add(lines, group, buf_bytes(&line), (struct bytes){0}, &item)
               : status;
}

/* The version that has rejected a part says which steps that has behind it. One that is not kept any
 * more is taken to be like the present one. */
static enum ending enter_batch(struct work *w, struct batch *b, struct transfer *t)
{
    AUTO(bundle_release) struct bundle lines = {0};
    struct error error = {0};
    for (size_t i = 0; i < b->count; i++) {
        enum status status = add_line(b, b->ids[i] - b->note.first, &lines);
        if (status != STATUS_OK) {
            return refuse(w, "this worker cannot read a kept record: ", status_text(status));
        }
    }
    struct plan *old = first_of(b)->version == t->plan->version
                           ? plan_keep(t->plan)
                           : plan_fetch(t->worker, t->parcel.delivery, first_of(b)->version,
                                        &(uint32_t){0}, &error);
    if (old == NULL && status_is_retryable(error.status)) {
        return ENDING_INTERRUPTED;
    }
    const struct reentry from = {.spec = old != NULL ? &old->spec : &t->plan->spec,
                                 .bundle = &lines,
                                 .records = &b->count,
                                 .count = 1,
                                 .partition_keys = b->partition_keys};
    bool is_in = transfer_reenter(t, &from);
    plan_drop(old);
    for (size_t i = 0; i < t->bundle->count; i++) {
        t->bundle->groups[i].first_ms = b->note.first_ms;
    }
    return is_in         ? ENDING_DONE
           : b->is_noted ? ENDING_INTERRUPTED
                         : refuse(w, "the records cannot be processed now: ", t->trouble);
}

static bool may_have_some(struct transfer *t)
{
    bool has_some = t->part == WINDOW_ERRORS || atomic_load(&t->may_have_objects) ||
                    atomic_load(&t->has_written) || atomic_load(&t->is_uncertain);
    for (size_t i = 0; i < t->group_count && !has_some; i++) {
        const struct progress *p = t->progress[i];
        has_some = p != NULL && memchr(p->receipt.states, RECORD_DELIVERED, p->group->records);
    }
    return has_some;
}

static bool is_superseded(const struct transfer *t)
{
    struct plan *newest =
        plan_fetch(t->worker, t->parcel.delivery, 0, &(uint32_t){0}, &(struct error){0});
    bool differs =
        newest != NULL && memcmp(newest->digest, t->plan->digest, sizeof(newest->digest)) != 0;
    plan_drop(newest);
    return differs;
}

/* A later order would not recognize what this one has stored. So once the target may have some of the
 * batch, it is tried until it works, or until the definition is changed. */
static enum ending send_until_done(struct work *w, const struct batch *b, struct transfer *t)
{
    while (!transfer_send(t)) {
        if (atomic_load(t->stop)) {
            return ENDING_INTERRUPTED;
        }
        if (!b->is_noted && !may_have_some(t)) {
            return refuse(w, "the records cannot be delivered now: ", t->trouble);
        }
        if (is_superseded(t)) {
            return refuse(w,
                          "the delivery was updated while its target failed, and that may have "
                          "some of the records; compare them before the next retry: ",
                          t->trouble);
        }
        for (uint64_t past = 0; past < PAUSE_MS && !atomic_load(t->stop); past += PAUSE_STEP_MS) {
            clock_sleep_ms(PAUSE_STEP_MS);
        }
    }
    return ENDING_DONE;
}

static enum ending deliver_records(struct work *w, struct batch *b, struct plan *plan, uint32_t run)
{
    struct retrying *r = w->retrying;
    if (!b->is_noted) {
        complete_note(b, r->store);
    }
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct second_try second_try = {.store = r->store, .records = b->records};
    AUTO(transfer_release)
    struct transfer t = {.worker = r->worker,
                         .second_try = &second_try,
                         .is_rejected_again = b->is_rejected_again,
                         .run = run,
                         .stop = &r->stop,
                         .sink = w->sink,
                         .evaluator = &w->evaluator,
                         .parcel = {.delivery = r->store->flow,
                                    .origin = {.shard = b->note.origin, .part = REDRIVE_PART},
                                    .to_offset = 1,
                                    .documents = b->documents,
                                    .places = b->places},
                         .range = "retry",
                         .plan = plan,
                         .bundle = &bundle,
                         .lock = PTHREAD_MUTEX_INITIALIZER};
    enum ending ending = enter_batch(w, b, &t);
    ending = ending == ENDING_DONE && !b->is_noted ? store_note(w, b) : ending;
    ending = ending == ENDING_DONE ? send_until_done(w, b, &t) : ending;
    if (ending == ENDING_DONE) {
        overlap_note_retried(&t, b->ids[b->count - 1] - b->note.first + 1);
    }
    return ending;
}

/* ---- a message of a queue ---- */

static enum status invoke_with(struct work *w, const struct spec *spec,
                               const Weir__RejectedRecord *kept, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(event_release) struct lambda_event event = {.source_arn = spec->arn};
    const Weir__RejectedMessage *from = kept->message;
    struct weir_queue_attribute *attributes =
        arena_take(&arena, (from->n_attributes + 1) * sizeof(*attributes));
    for (size_t i = 0; attributes != NULL && i < from->n_attributes; i++) {
        const Weir__RejectedMessage__Attribute *one = from->attributes[i];
        attributes[i] = (struct weir_queue_attribute){.name = one->name,
                                                      .type = one->type,
                                                      .value = one->value.data,
                                                      .value_size = one->value.len};
    }
    const struct weir_queue_message message = {.id = from->id,
                                               .handle = "",
                                               .body = kept->data.data,
                                               .body_size = kept->data.len,
                                               .group = from->group,
                                               .deduplication_id = from->deduplication_id,
                                               .sender = from->sender,
                                               .source_queue = from->source_queue,
                                               .attributes = attributes,
                                               .attribute_count = from->n_attributes,
                                               .sent_ms = kept->arrival_ms,
                                               .first_receive_ms = from->first_receive_ms,
                                               .sequence_number = from->sequence_number,
                                               .receive_count = from->receive_count + 1};
    if (attributes == NULL || !event_add_message(&event, &message, from->trace_header)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    bool has_failed = false;
    struct function_call call = {
        .spec = spec, .event = &event, .ids = &message.id, .failed = &has_failed};
    struct place *place =
        place_find_bound(w->retrying->worker, false, spec->target, spec->function_name, error);
    enum status status =
        place == NULL ? STATUS_NOT_FOUND : sink_invoke(w->sink, &place->target, &call, error);
    place_drop(place);
    if (status == STATUS_OK && has_failed) {
        return error_set(error, STATUS_VALIDATION, LISTED_AS_FAILED);
    }
    return status != STATUS_OK && call.result == INVOCATION_FAILED ? STATUS_VALIDATION : status;
}

static enum ending deliver_message(struct work *w, struct batch *b)
{
    const Weir__RejectedStore *store = w->retrying->store;
    struct error error = {0};
    enum status status = invoke_with(w, &b->plan->spec, first_of(b), &error);
    if (status != STATUS_VALIDATION) {
        return status == STATUS_OK ? ENDING_DONE
                                   : refuse(w, "the function cannot be invoked now: ", error.text);
    }
    Weir__RejectedRecord again = *first_of(b), *records[] = {&again};
    const struct rejected_batch batch = {.owner = store->owner,
                                         .source = store->source,
                                         .is_queue = true,
                                         .records = records,
                                         .count = 1,
                                         .is_retry = true};
    struct weir_error why = {0};
    reason_reveal(error.text);
    again.reason = error.text;
    again.version = b->plan->version;
    return end_call(w, (enum status)rejected_keep(w->client, &batch, KEEP_CALL_MS, &why), why.text);
}

/* ---- the order ---- */

/* A key's later changes may be in any shard, or arrive while the batch is on its way. */
static enum ending check_plan(struct work *w, const struct batch *b)
{
    const struct spec *spec = &b->plan->spec;
    const Weir__RejectedStore *store = w->retrying->store;
    if (spec->from_queue != (first_of(b)->message != NULL)) {
        return refuse(w, "the delivery has another kind of source by now", "");
    }
    if (!spec_has_only_keyed_tables(spec) && spec->into[0] == '\0') {
        return ENDING_DONE;
    }
    char time[DATE_ISO_BYTES];
    uint64_t oldest_ms = UINT64_MAX;
    for (size_t i = 0; i < b->count; i++) {
        oldest_ms = min_u64(oldest_ms, b->records[b->ids[i] - b->note.first]->arrival_ms);
    }
    date_write(time, sizeof(time), DATE_ISO_MS, oldest_ms);
    (void)snprintf(w->refusal, sizeof(w->refusal),
                   "%s may have newer changes of these records' keys, which a retry would "
                   "overwrite. Run weirctl delivery rewind %s --from %s, which repeats the later "
                   "changes too",
                   spec->into[0] != '\0' ? "the other cluster" : "the table", store->flow, time);
    return ENDING_REFUSED;
}

/* Before the records are read: a lane closes those that it has delivered before it moves its checkpoint. */
static enum status fetch_leases(const struct work *w, struct batch *b, struct weir_error *error)
{
    const Weir__RejectedStore *store = w->retrying->store;
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%s", store->flow);
    struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = application};
    bool is_due = !b->plan->spec.from_queue && strcmp(b->plan->spec.source, store->source) == 0;
    while (is_due) {
        struct weir_apps *page = NULL;
        enum weir_status status = weir_app(w->client, &request, KEEP_CALL_MS, &page, error);
        if (status != WEIR_OK) {
            return (enum status)status;
        }
        for (size_t i = 0; i < page->lease_count && !b->has_failed; i++) {
            const struct weir_app_lease *lease = &page->leases[i];
            b->has_failed = !ARRAY_ROOM(b->leases, b->lease_count, b->lease_capacity);
            if (!b->has_failed && lease->stream_id == store->source_stream) {
                b->leases[b->lease_count++] = *lease;
            }
            request.after_stream_id = lease->stream_id;
            request.after_shard = lease->shard;
        }
        is_due = request.has_after = page->more && !b->has_failed;
        weir_apps_free(page);
    }
    return STATUS_OK;
}

static bool is_still_to_read(const Weir__RejectedRecord *record, struct weir_app_position from)
{
    if (from.type == WEIR_APP_AT_OFFSET) {
        return record->offset != from.offset ? record->offset > from.offset
                                             : record->sub_sequence >= from.sub_sequence;
    }
    return from.type == WEIR_APP_TRIM_HORIZON ||
           (from.type == WEIR_APP_AT_TIMESTAMP && record->arrival_ms >= from.timestamp_ms);
}

/* A rewind delivers the records of earlier runs that are ahead of it, so a retry would double them. */
static enum ending check_rewind(struct work *w, const struct batch *b, uint32_t run)
{
    for (size_t i = 0; i < b->count && !b->is_noted; i++) {
        const Weir__RejectedRecord *record = b->records[b->ids[i] - b->note.first];
        for (size_t k = 0; k < b->lease_count && record->run < run; k++) {
            if (b->leases[k].shard == record->shard &&
                is_still_to_read(record, b->leases[k].checkpoint)) {
                return refuse(w,
                              "it was rewound, and will read these records again. Once it has "
                              "caught up, retry those that are left",
                              "");
            }
        }
    }
    return ENDING_DONE;
}

/* `begun` is the note of a batch that an earlier worker has left, or NULL. */
static enum ending retry_batch(struct work *w, const struct batch_note *begun, bool *out_is_last)
{
    struct retrying *r = w->retrying;
    struct error error = {0};
    struct weir_error why = {0};
    uint32_t run = 0;
    struct plan *plan =
        plan_fetch(r->worker, r->store->flow, begun != NULL ? begun->version : 0, &run, &error);
    if (plan == NULL) {
        return end_call(w, error.status != STATUS_OK ? error.status : STATUS_UNAVAILABLE,
                        error.text);
    }
    AUTO(batch_free) struct batch *b = calloc(1, sizeof(*b));
    CHECK(b != NULL); /* as in transfer_send() */
    b->plan = plan;
    b->is_noted = begun != NULL;
    b->note = begun != NULL ? *begun : b->note;
    const struct rejected_reading reading = {.store = r->store->id,
                                             .from_id = b->note.first,
                                             .only_ordered = true,
                                             .visit = add_to_batch,
                                             .context = b};
    enum status status = fetch_leases(w, b, &why);
    if (status == STATUS_OK && !b->has_failed) {
        status = (enum status)rejected_read(w->client, &reading, KEEP_CALL_MS, &why);
    }
    enum ending ending = b->has_failed ? ENDING_INTERRUPTED : end_call(w, status, why.text);
    *out_is_last = b->count == 0 && begun == NULL;
    if (ending == ENDING_DONE && b->count > 0) {
        ending = check_plan(w, b);
        ending = ending == ENDING_DONE ? check_rewind(w, b, run) : ending;
        ending = ending != ENDING_DONE   ? ending
                 : plan->spec.from_queue ? deliver_message(w, b)
                                         : deliver_records(w, b, plan, run);
        if (ending == ENDING_DONE && rejected_retry_done(w->client, &r->claim, b->ids, b->count,
                                                         KEEP_CALL_MS, &why) != WEIR_OK) {
            ending = ENDING_INTERRUPTED;
        }
    }
    plan_drop(plan);
    return ending;
}

void retrying_work(struct retrying *r)
{
    struct work w = {
        .retrying = r, .client = r->worker->client, .sink = sink_new(&r->worker->guard, &r->stop)};
    const ProtobufCBinaryData *stored = &r->store->retry->note;
    struct batch_note note;
    bool is_last = false;
    enum ending ending = ENDING_DONE;
    if (w.sink == NULL ||
        (stored->len > 0 && !read_note(bytes_of(stored->data, stored->len), &note))) {
        ending = ENDING_INTERRUPTED; /* a worker of a later release has to go on */
    } else if (stored->len > 0) {
        ending = retry_batch(&w, &note, &is_last);
    }
    while (ending == ENDING_DONE && !is_last && !atomic_load(&r->stop)) {
        ending = retry_batch(&w, NULL, &is_last);
    }
    if (ending != ENDING_INTERRUPTED && !atomic_load(&r->stop)) {
        status_ignore((enum status)rejected_retry_end(w.client, &r->claim, w.refusal, KEEP_CALL_MS,
                                                      &(struct weir_error){0}),
                      "the next claim comes to the same end");
    }
    evaluator_free(w.evaluator);
    sink_free(w.sink);
}
