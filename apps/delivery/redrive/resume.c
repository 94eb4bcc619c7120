/* Delivers an error object as the last attempt at it did. A redrive has no lease and no note, so each
 * attempt first stores a marker beside the error object. It has the origin u64, the version u32 and,
 * with a function, a saved bundle (docs/decisions/0161-stored-results.md). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/saved.h"
#include "apps/delivery/redrive/redrive.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "base/trace.h"
#include "lib/delivery/name/name.h"

enum {
    MARKER_KEY_BYTES = NAME_BYTES_MAX + 1,
    MARKER_HEAD_BYTES = 12,
};

/* What an error object's markers say. */
struct attempts {
    char key[MARKER_KEY_BYTES]; /* of the newest; "": there is none */
    struct buf body;
    uint32_t version; /* 0: it is not known, or the error object had other contents then */
    bool is_mixed;    /* an older one has another version */
};

static void attempts_release(struct attempts *attempts)
{
    buf_release(&attempts->body);
}

/* ---- markers ---- */

/* What all of its markers begin with. Query engines skip names that begin with an underscore. */
static void write_marker_start(const struct error_object *source, char out[MARKER_KEY_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    const char *key = source->key, *slash = strrchr(key, '/');
    sha256_of(bytes_of_string(key), digest);
    (void)snprintf(out, MARKER_KEY_BYTES, "%.*s_%016llx-",
                   slash == NULL ? 0 : (int)(slash + 1 - key), key,
                   (unsigned long long)get_u64(digest));
}

/* Each attempt has its own, which sorts after the earlier ones. So a late write changes nothing. */
static void write_marker_key(const struct redrive *r, const struct error_object *source,
                             uint32_t version, char out[MARKER_KEY_BYTES])
{
    write_marker_start(source, out);
    size_t size = strlen(out);
    (void)snprintf(out + size, MARKER_KEY_BYTES - size, "%016llx-%08x" MARKER_EXTENSION,
                   (unsigned long long)r->definition, version);
}

static uint32_t version_of_marker(const struct error_object *source, const char *key,
                                  struct bytes body)
{
    const char *dash = strrchr(key, '-');
    if (dash[-1] == '-') { /* an empty one, as commit 836e2ef4 stores without a function */
        return (uint32_t)strtoul(dash + 1, NULL, 10);
    }
    return body.size >= MARKER_HEAD_BYTES && get_u64(body.data) == source->origin
               ? get_u32(body.data + 8)
               : 0;
}

/* A policy for release 1.0 may not allow the name. Without a function, only an update can then repeat
 * records, and repeats.c reports that. */
static enum status excuse_denial(const struct plan *plan, struct error_object *source,
                                 enum status status)
{
    if (status != STATUS_DENIED || plan->spec.function[0] != '\0') {
        return status;
    }
    if (!source->is_marker_denied) {
        trace(
            TRACE_WARNING, "delivery",
            "the store denies a marker for %s: if its redrive is interrupted, run it again before any update",
            source->key);
    }
    source->is_marker_denied = true;
    return STATUS_OK;
}

bool redrive_find_markers(struct redrive *r, struct error_object *source, const char *prefix,
                          const struct buf *listed)
{
    struct error error = {.text = "out of memory"};
    char start[MARKER_KEY_BYTES];
    enum status status = STATUS_OK;
    write_marker_start(source, start);
    for (const char *key = NULL;
         status == STATUS_OK && (key = next_listed_key(listed, key)) != NULL;) {
        if (strncmp(key, start, strlen(start)) == 0) {
            status = buf_append(&source->markers, key, strlen(key) + 1);
        }
    }
    if (strncmp(start, prefix, strlen(prefix)) != 0) {
        status = objects_list(sink_objects(r->sink), &r->place->target, r->bucket, start,
                              &source->markers, &error);
    }
    if (excuse_denial(r->plan, source, status) != STATUS_OK) {
        redrive_say(r, error.text, false);
        return false;
    }
    return true;
}

/* False: told. */
static bool read_markers(struct redrive *r, struct error_object *source, struct attempts *out)
{
    for (const char *key = NULL; (key = next_listed_key(&source->markers, key)) != NULL;) {
        AUTO(buf_release) struct buf body = {0};
        const struct object marker = redrive_object_at(r, key);
        struct error error = {0};
        enum status status =
            objects_get(sink_objects(r->sink), &r->place->target, &marker, &body, &error);
        if (excuse_denial(r->plan, source, status) != STATUS_OK) {
            redrive_say(r, error.text, false);
            return false;
        }
        uint32_t version = version_of_marker(source, key, buf_bytes(&body));
        if (status == STATUS_OK && body.size == 0 && version == 0) {
            continue; /* withdraw_marker() */
        }
        out->is_mixed |= out->key[0] != '\0' && version != out->version;
        if (strcmp(key, out->key) > 0) {
            (void)snprintf(out->key, sizeof(out->key), "%s", key);
            out->version = version;
            buf_release(&out->body);
            out->body = body;
            body = (struct buf){0};
        }
    }
    return true;
}

static enum status delete_marker(struct redrive *r, const char *key)
{
    const struct object marker = redrive_object_at(r, key);
    return objects_delete(sink_objects(r->sink), &r->place->target, &marker, &(struct error){0});
}

/* It is emptied where it may not be deleted. */
static void withdraw_marker(struct redrive *r, const char *key)
{
    const struct object empty = redrive_object_at(r, key);
    if (delete_marker(r, key) == STATUS_DENIED) {
        status_ignore(
            objects_put(sink_objects(r->sink), &r->place->target, &empty, &(struct error){0}),
            "a marker that stays repeats nothing");
    }
}

void redrive_delete_markers(struct redrive *r, const struct error_object *source)
{
    for (const char *key = NULL; (key = next_listed_key(&source->markers, key)) != NULL;) {
        status_ignore(delete_marker(r, key), "a marker that stays repeats nothing");
    }
}

/* ---- one attempt ---- */

static bool append_saved(void *buf, struct bytes bytes)
{
    return bytes.size == 0 || buf_append(buf, bytes.data, bytes.size) == STATUS_OK;
}

static bool take_saved(void *reader, void *out, size_t size)
{
    struct bytes bytes = reader_take(reader, size);
    if (bytes.size == size) {
        memcpy(out, bytes.data, size);
    }
    return bytes.size == size;
}

/* A delivery has one order at a time, so any later redrive lists what was stored before this call. */
static enum status check_order(const struct redrive *r, struct error *error)
{
    /* A deposed controller may still list definitions, but it describes no stream. */
    struct weir_stream *stream = NULL;
    enum weir_status status =
        weir_stream_describe(r->worker->client, r->plan->spec.source, false, WORKER_CALL_MS,
                             &stream, &(struct weir_error){0});
    weir_stream_free(stream);
    struct weir_definitions *list = status_is_retryable((enum status)status)
                                        ? NULL
                                        : worker_list(r->worker->client, SPEC_REDRIVE_KIND, false);
    bool is_current = list != NULL && definitions_have(list, r->definition);
    weir_definitions_free(list);
    return is_current ? STATUS_OK
                      : error_set(error, STATUS_UNAVAILABLE,
                                  "the controllers do not confirm that this is the only redrive");
}

/* As bundle_load(), for an error object of so many lines. */
static enum status load_redriven(struct reader *in, size_t lines, struct bundle *out)
{
    enum status status = bundle_load(take_saved, in, out);
    for (size_t g = 0; g < out->count; g++) {
        for (size_t i = 0; i < out->groups[g].records; i++) {
            status = out->groups[g].items[i].index < lines ? status : STATUS_CORRUPT;
        }
    }
    return status;
}

/* As transfer_reenter(), with the newest marker's results if they are of the same version. `body` gets
 * this attempt's marker. */
static enum status reenter_once(const struct attempts *earlier, struct transfer *t,
                                const struct reentry *from, struct buf *body, struct error *error)
{
    bool has_function = t->plan->spec.function[0] != '\0';
    if (has_function && earlier->version == t->plan->version) {
        struct reader in = reader_of(buf_bytes(&earlier->body));
        (void)reader_take(&in, MARKER_HEAD_BYTES);
        enum status status = load_redriven(&in, from->records[0], t->bundle);
        if (status != STATUS_OK) {
            return error_set(error, status, "cannot load %s; if it is damaged, delete it",
                             earlier->key);
        }
        return append_saved(body, buf_bytes(&earlier->body))
                   ? STATUS_OK
                   : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (!transfer_reenter(t, from)) {
        return error_set(error, STATUS_UNAVAILABLE, "%s", t->trouble);
    }
    uint8_t head[MARKER_HEAD_BYTES];
    put_u64(head, t->parcel.origin.shard);
    put_u32(head + 8, t->plan->version);
    bool is_saved = append_saved(body, bytes_of(head, sizeof(head))) &&
                    (!has_function || bundle_save(t->bundle, append_saved, body));
    return is_saved ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* Fills the transfer's bundle, and stores the marker `key`. False: told, and nothing may be sent. */
static bool begin_attempt(struct redrive *r, struct error_object *source,
                          const struct errors *errors, const struct attempts *earlier,
                          struct transfer *t, const char *key)
{
    AUTO(buf_release) struct buf body = {0};
    struct error error = {.text = "out of memory"};
    const struct plan *old = redrive_plan_of(r, source);
    if (old == NULL) {
        return false;
    }
    const struct reentry from = {
        .spec = &old->spec, .bundle = &errors->bundle, .records = &errors->count, .count = 1};
    enum status status = reenter_once(earlier, t, &from, &body, &error);
    if (status == STATUS_OK &&
        (t->plan->spec.function[0] != '\0' || plan_is_exact(r->worker, t->plan))) {
        struct object marker = redrive_object_at(r, key);
        marker.body = buf_bytes(&body);
        status = objects_put(sink_objects(r->sink), &r->place->target, &marker, &error);
        status = excuse_denial(t->plan, source, status);
        status = status == STATUS_OK ? check_order(r, &error) : status;
        status = status == STATUS_OK ? buf_append(&source->markers, key, strlen(key) + 1) : status;
    }
    if (status != STATUS_OK) {
        redrive_say(r, error.text, false);
    }
    return status == STATUS_OK;
}

/* After transfer_send() has stopped at a store or a table. */
static bool may_have_stored(struct transfer *t)
{
    return t->part == WINDOW_ERRORS || atomic_load(&t->may_have_objects) ||
           atomic_load(&t->has_written) || atomic_load(&t->is_uncertain);
}

/* INTERRUPTED: told. HOPELESS: an earlier version's target refuses, or fails and has been replaced. */
enum ending { ENDING_DONE, ENDING_INTERRUPTED, ENDING_HOPELESS };

static enum ending end_failed_attempt(struct redrive *r, struct transfer *t)
{
    const struct spec *spec = &t->plan->spec, *newest = &r->plan->spec;
    bool is_replaced =
        strcmp(spec->target, newest->target) != 0 || strcmp(spec->table, newest->table) != 0;
    struct error why;
    (void)error_set(&why, STATUS_UNAVAILABLE, "cannot finish the redrive that version %u began: %s",
                    t->plan->version, t->trouble);
    if (t->plan != r->plan && !atomic_load(&r->stop) &&
        (is_replaced || atomic_load(&t->is_refused))) {
        trace(TRACE_WARNING, "delivery", "%s: %s", r->name, why.text);
        return ENDING_HOPELESS;
    }
    redrive_say(r, t->plan == r->plan ? t->trouble : why.text, false);
    return ENDING_INTERRUPTED;
}

static enum ending deliver_under(struct redrive *r, struct plan *plan, struct error_object *source,
                                 const struct errors *errors, const struct attempts *earlier,
                                 uint64_t *out_failed)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    bool has_function = plan->spec.function[0] != '\0';
    AUTO(transfer_release)
    struct transfer t = {.worker = r->worker,
                         .stop = &r->stop,
                         .sink = r->sink,
                         .evaluator = &r->evaluator,
                         .parcel = {.delivery = r->name,
                                    .origin = {.shard = source->origin, .part = REDRIVE_PART},
                                    .to_offset = 1,
                                    .is_repeated = has_function_mark(&plan->spec),
                                    .documents = errors->documents,
                                    .places = errors->places},
                         .is_rejected_again = errors->is_rejected_again,
                         .range = "redrive",
                         .plan = plan,
                         .bundle = &bundle,
                         .function = has_function ? WINDOW_ANY_RESULTS : WINDOW_NO_FUNCTION,
                         .lock = PTHREAD_MUTEX_INITIALIZER};
    char key[MARKER_KEY_BYTES];
    write_marker_key(r, source, plan->version, key);
    /* A deposed controller's list can start an order a second time. */
    bool is_new = strcmp(key, earlier->key) > 0;
    bool is_exact = plan_is_exact(r->worker, plan);
    bool follows_other =
        earlier->is_mixed || (earlier->key[0] != '\0' && earlier->version != plan->version);
    bool is_begun = begin_attempt(r, source, errors, earlier, &t, key);
    bool is_done = is_begun && transfer_send(&t);
    bool is_untouched = !is_begun || (!is_done && is_exact && !may_have_stored(&t));
    if (is_untouched && is_new) {
        withdraw_marker(r, key); /* so that a correction applies to these records */
    } else if (!is_untouched && is_exact && follows_other) {
        transfer_warn_of_repeats(&t, "an interrupted redrive could not be finished as it began");
    }
    redrive_count_repeats(r, source, t.repeat_cause);
    if (is_done) {
        *out_failed = atomic_load(&t.errors);
        source->rewritten_version = has_function ? 0 : plan->version;
        return ENDING_DONE;
    }
    return is_begun ? end_failed_attempt(r, &t) : ENDING_INTERRUPTED;
}

/* Anyone who can write to the bucket can store a marker, so it must name a version that can have begun
 * this redrive. Only a store or a table gains from being finished. */
static bool may_resume_under(const struct redrive *r, const struct plan *plan,
                             const struct error_object *source)
{
    return plan->version >= source->version && plan->spec.unique_keys[0] == '\0' &&
           !spec_has_several_tables(&plan->spec) && plan_is_exact(r->worker, plan);
}

bool redrive_deliver(struct redrive *r, struct error_object *source, const struct errors *errors,
                     uint64_t *out_failed)
{
    AUTO(attempts_release) struct attempts earlier = {0};
    if (!read_markers(r, source, &earlier)) {
        return false;
    }
    uint32_t version = earlier.version;
    if (version != 0 && version != r->plan->version && plan_is_exact(r->worker, r->plan)) {
        struct error error = {0};
        struct plan *begun = plan_fetch(r->worker, r->name, version, &(uint32_t){0}, &error);
        if (begun == NULL && status_is_retryable(error.status)) {
            redrive_say(r, error.text, false);
            return false;
        }
        enum ending ending = begun == NULL || !may_resume_under(r, begun, source)
                                 ? ENDING_HOPELESS
                                 : deliver_under(r, begun, source, errors, &earlier, out_failed);
        plan_drop(begun);
        if (ending != ENDING_HOPELESS) {
            return ending == ENDING_DONE;
        }
    }
    return deliver_under(r, r->plan, source, errors, &earlier, out_failed) == ENDING_DONE;
}
