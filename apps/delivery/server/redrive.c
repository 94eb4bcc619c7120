/* Processes the records of error objects again, under the newest definition and from the step at
 * which they failed, and then marks each object by another name. One worker does it, the one that
 * weirctl has chosen. Names, ids and database marks follow from the error object, so a redrive that
 * is repeated after a crash writes the same once more. It has no lease and no note, so a function's
 * results lie beside the error object until that is marked. */
#include "apps/delivery/server/redrive.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/saved.h"
#include "apps/delivery/server/transfer.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "lib/delivery/name/name.h"

#define UPDATED_TEXT "their redrive was interrupted before an update"

enum {
    RESULTS_KEY_BYTES = NAME_BYTES_MAX + 1,
    LATE_FIRST_MS = 15000,
    LATE_LAST_MS = 15 * 60000, /* S3 rejects a request whose signature is older */
};

void redrive_say(struct redrive *r, const char *trouble, bool done)
{
    (void)pthread_mutex_lock(&r->lock);
    (void)snprintf(r->report.trouble, sizeof(r->report.trouble), "%s", trouble);
    r->report.done = done;
    (void)pthread_mutex_unlock(&r->lock);
}

static struct object object_at(const struct redrive *r, const char *key)
{
    return (struct object){.bucket = r->bucket, .kms_key = r->kms_key, .key = bytes_of_string(key)};
}

/* ---- one object ---- */

static struct bytes take_line(struct bytes *text)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, '\n', text->size);
    size_t size = end == NULL ? text->size : (size_t)(end - text->data);
    struct bytes line = bytes_of(text->data, size);
    *text = bytes_of(text->data + size + (end != NULL), text->size - size - (end != NULL));
    return line;
}

/* The lines of an error object as a group of errors; an item's index is its line's number. */
struct errors {
    struct bundle bundle;
    const char **documents; /* of each: its id at a search service, or NULL */
    size_t count, capacity;
    struct arena arena; /* of the ids */
};

static void errors_release(struct errors *errors)
{
    bundle_release(&errors->bundle);
    free((void *)errors->documents);
    arena_release(&errors->arena);
}

/* INVALID: line out->count + 1 is no record of an error. NO_MEMORY. */
static enum status read_errors(struct bytes text, struct errors *out)
{
    enum status status = STATUS_OK;
    while (text.size > 0 && status == STATUS_OK) {
        AUTO(arena_release) struct arena arena = {0};
        struct bytes line = take_line(&text);
        struct failure failure;
        if (line.size == 0) {
            continue;
        }
        if (!failure_read(line, &arena, &failure)) {
            return STATUS_INVALID;
        }
        const struct item item = {.index = out->count, .arrival_ms = failure.arrival_ms};
        struct group *group = bundle_group(&out->bundle, FAILED_PROCESSING, NULL, 0, 0);
        if (group == NULL || !ARRAY_ROOM(out->documents, out->count, out->capacity)) {
            return STATUS_NO_MEMORY;
        }
        out->documents[out->count++] =
            failure.document == NULL
                ? NULL
                : (const char *)arena_copy(&out->arena, bytes_of_string(failure.document)).data;
        status = bundle_add(&out->bundle, group, line, (struct bytes){0}, &item);
    }
    return status;
}

static uint32_t version_in_name(const struct redrive *r, const char *key)
{
    const char *digits = error_object_time(r->name, r->plan->spec.error_prefix, key) - 1;
    while (digits[-1] != '-') {
        digits--;
    }
    return (uint32_t)strtoul(digits, NULL, 10);
}

/* The version in the object's name says which steps its records have behind them. One that is not
 * kept any more, or cannot be run here, is taken to be like the newest. NULL: try again later. */
static const struct plan *plan_of(struct redrive *r, const char *key)
{
    uint32_t version = version_in_name(r, key), run = 0;
    struct error error = {0};
    if (version != r->plan->version && (r->old_plan == NULL || r->old_plan->version != version)) {
        plan_drop(r->old_plan);
        r->old_plan = plan_fetch(r->worker, r->name, version, &run, &error);
        if (r->old_plan == NULL && status_is_retryable(error.status)) {
            redrive_say(r, error.text, false);
            return NULL;
        }
    }
    return version == r->plan->version || r->old_plan == NULL ? r->plan : r->old_plan;
}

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

/* Query engines skip names that begin with an underscore. `order` 0: what all attempts' begin with. */
static void write_results_key(const char *key, uint64_t order, char out[RESULTS_KEY_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    char end[32];
    const char *slash = strrchr(key, '/');
    sha256_of(bytes_of_string(key), digest);
    (void)snprintf(end, sizeof(end), "%016llx.results", (unsigned long long)order);
    (void)snprintf(out, RESULTS_KEY_BYTES, "%.*s_%016llx-%s",
                   slash == NULL ? 0 : (int)(slash + 1 - key), key,
                   (unsigned long long)get_u64(digest), order == 0 ? "" : end);
}

/* What this redrive keeps beside an error object. Without a function that is an empty marker, whose
 * name has the version and sorts before all results. */
static void write_own_key(const struct redrive *r, const char *key, char out[RESULTS_KEY_BYTES])
{
    bool has_function = r->plan->spec.function[0] != '\0';
    write_results_key(key, has_function ? r->definition : 0, out);
    if (!has_function) {
        size_t size = strlen(out);
        (void)snprintf(out + size, RESULTS_KEY_BYTES - size, "-%u.results", r->plan->version);
    }
}

/* Of objects_list(). NULL stands before the first and after the last. */
static const char *next_key(const struct buf *keys, const char *key)
{
    const char *first = (const char *)keys->data;
    size_t at = key == NULL ? 0 : (size_t)(key - first) + strlen(key) + 1;
    return at < keys->size ? first + at : NULL;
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

/* As transfer_reenter(), with the newest attempt's results if they are for the same lines and version.
 * Each attempt stores them under a name of its own, so a late write of an older one changes nothing. */
static bool reenter_once(struct redrive *r, const struct error_object *source, struct transfer *t,
                         const struct reentry *from)
{
    AUTO(buf_release) struct buf body = {0};
    const char *newest = "";
    for (const char *key = NULL; (key = next_key(&source->results, key)) != NULL;) {
        newest = strcmp(key, newest) > 0 ? key : newest;
    }
    struct object object = object_at(r, newest);
    struct error error = {0};
    uint8_t head[12];
    put_u64(head, source->origin);
    put_u32(head + 8, r->plan->version);
    enum status status = newest[0] == '\0' ? STATUS_OK
                                           : objects_get(sink_objects(r->sink), &r->place->target,
                                                         &object, &body, &error);
    struct reader in = reader_of(buf_bytes(&body));
    if (status == STATUS_OK &&
        bytes_equal(reader_take(&in, sizeof(head)), bytes_of(head, sizeof(head)))) {
        status = load_redriven(&in, from->records[0], t->bundle);
        if (status != STATUS_OK) {
            (void)error_set(&error, status, "cannot load %s; if it is damaged, delete it", newest);
        }
    } else if (status == STATUS_OK) {
        if (newest[0] != '\0' && r->is_beside_data) {
            transfer_warn_of_repeats(t, UPDATED_TEXT);
        }
        if (!transfer_reenter(t, from)) {
            return false;
        }
        body.size = 0;
        bool is_saved = append_saved(&body, bytes_of(head, sizeof(head))) &&
                        bundle_save(t->bundle, append_saved, &body);
        status = is_saved ? STATUS_OK : error_set(&error, STATUS_NO_MEMORY, "out of memory");
    }
    char name[RESULTS_KEY_BYTES];
    write_own_key(r, source->key, name);
    object.key = bytes_of_string(name);
    object.body = buf_bytes(&body);
    status = status == STATUS_OK
                 ? objects_put(sink_objects(r->sink), &r->place->target, &object, &error)
                 : status;
    status = status == STATUS_OK ? check_order(r, &error) : status;
    if (status != STATUS_OK) {
        (void)snprintf(t->trouble, sizeof(t->trouble), "%s", error.text);
    }
    return status == STATUS_OK;
}

/* Without a function, only an attempt under another version writes other objects. */
static void note_attempt(struct redrive *r, const struct error_object *source, struct transfer *t)
{
    char name[RESULTS_KEY_BYTES];
    write_own_key(r, source->key, name);
    for (const char *key = NULL; (key = next_key(&source->results, key)) != NULL;) {
        if (strcmp(key, name) != 0) {
            transfer_warn_of_repeats(t, UPDATED_TEXT);
        }
    }
    if (r->is_beside_data) {
        struct object marker = object_at(r, name);
        marker.body = bytes_of_string("");
        status_ignore(
            objects_put(sink_objects(r->sink), &r->place->target, &marker, &(struct error){0}),
            "a policy for release 1.0 may not allow the name; the search remains");
    }
}

static void delete_results(struct redrive *r, const char *key)
{
    const struct object results = object_at(r, key);
    status_ignore(
        objects_delete(sink_objects(r->sink), &r->place->target, &results, &(struct error){0}),
        "nothing reads it again");
}

/* *out_failed: how many are errors again. False: told. */
static bool deliver(struct redrive *r, struct error_object *source, const struct errors *errors,
                    uint64_t *out_failed)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct plan *old = plan_of(r, source->key);
    if (old == NULL) {
        return false;
    }
    bool has_function = r->plan->spec.function[0] != '\0';
    AUTO(transfer_release)
    struct transfer t = {.worker = r->worker,
                         .stop = &r->stop,
                         .sink = r->sink,
                         .evaluator = &r->evaluator,
                         .parcel = {.delivery = r->name,
                                    .origin = {.shard = source->origin, .part = REDRIVE_PART},
                                    .to_offset = 1,
                                    .is_repeated = has_function_mark(&r->plan->spec),
                                    .documents = errors->documents},
                         .range = "redrive",
                         .plan = r->plan,
                         .bundle = &bundle,
                         .function = has_function ? WINDOW_ANY_RESULTS : WINDOW_NO_FUNCTION,
                         .leftovers = &r->leftovers,
                         .lock = PTHREAD_MUTEX_INITIALIZER};
    const struct reentry from = {
        .spec = &old->spec, .bundle = &errors->bundle, .records = &errors->count, .count = 1};
    if (!has_function) {
        note_attempt(r, source, &t);
    }
    bool is_done =
        (has_function ? reenter_once(r, source, &t, &from) : transfer_reenter(&t, &from)) &&
        transfer_send(&t);
    if (!is_done) {
        redrive_say(r, t.trouble, false);
    }
    redrive_count_repeats(r, source, t.repeat_cause);
    *out_failed = atomic_load(&t.errors);
    return is_done;
}

static enum status mark(struct sink *sink, const struct target *target, const struct object *object,
                        struct error *error)
{
    AUTO(buf_release) struct buf key = {0};
    struct object done = *object;
    enum status status = buf_append(&key, object->key.data, object->key.size);
    status = status == STATUS_OK ? buf_append(&key, REDRIVEN_EXTENSION, strlen(REDRIVEN_EXTENSION))
                                 : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    done.key = buf_bytes(&key);
    status = objects_put(sink_objects(sink), target, &done, error);
    return status == STATUS_OK ? objects_delete(sink_objects(sink), target, object, error) : status;
}

/* Sets its origin. False: told. */
static bool fetch_errors(struct redrive *r, struct error_object *source, struct buf *body)
{
    const struct object object = object_at(r, source->key);
    struct error error = {0};
    if (objects_get(sink_objects(r->sink), &r->place->target, &object, body, &error) != STATUS_OK) {
        redrive_say(r, error.text, false);
        return false;
    }
    uint8_t digest[SHA256_BYTES];
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(source->key, strlen(source->key) + 1));
    sha256_add(&hash, buf_bytes(body));
    sha256_end(&hash, digest);
    source->origin = get_u64(digest);
    return true;
}

/* Results are deleted after their error object, so they are listed before it is read. `listed` has
 * those below `prefix`. False: told. */
static bool find_results(struct redrive *r, struct error_object *source, const char *prefix,
                         const struct buf *listed)
{
    struct error error = {.text = "out of memory"};
    char start[RESULTS_KEY_BYTES];
    enum status status = STATUS_OK;
    write_results_key(source->key, 0, start);
    for (const char *key = NULL; status == STATUS_OK && (key = next_key(listed, key)) != NULL;) {
        if (strncmp(key, start, strlen(start)) == 0) {
            status = buf_append(&source->results, key, strlen(key) + 1);
        }
    }
    if (strncmp(start, prefix, strlen(prefix)) != 0) {
        status = objects_list(sink_objects(r->sink), &r->place->target, r->bucket, start,
                              &source->results, &error);
    }
    if (status != STATUS_OK && r->plan->spec.function[0] != '\0') {
        redrive_say(r, error.text, false);
        return false;
    }
    return true;
}

/* Adds it to the search for leftovers. False: told. */
static bool survey_object(struct redrive *r, struct error_object *source)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(errors_release) struct errors errors = {0};
    if (!fetch_errors(r, source, &body)) {
        return false;
    }
    enum status status = read_errors(buf_bytes(&body), &errors);
    if (status == STATUS_OK && errors.count > 0) {
        status = leftovers_expect(&r->leftovers, r->plan, source->key, source->origin,
                                  errors.bundle.groups);
    }
    if (status == STATUS_NO_MEMORY) {
        redrive_say(r, "out of memory", false);
    }
    return status != STATUS_NO_MEMORY;
}

/* Whether it only has copies from another error object, whose redrive reports it. */
static bool skip_if_leftover(struct redrive *r, const struct error_object *source)
{
    struct leftover *own = leftovers_find(&r->leftovers, bytes_of_string(source->key));
    for (size_t i = 0; own != NULL && i < r->leftovers.count; i++) {
        if (r->leftovers.found[i].origin == source->origin) {
            r->leftovers.found[i].origin = own->origin;
        }
    }
    return own != NULL;
}

static bool redrive_object(struct redrive *r, struct error_object *source)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(errors_release) struct errors errors = {0};
    const char *key = source->key;
    struct object object = object_at(r, key);
    struct error error = {0};
    uint64_t failed = 0;
    if (!fetch_errors(r, source, &body)) {
        return false;
    }
    object.body = buf_bytes(&body);
    enum status status = read_errors(object.body, &errors);
    if (errors.count == 0 && status != STATUS_NO_MEMORY) {
        return true; /* these are no errors */
    }
    if (status != STATUS_OK) { /* before any is delivered: the next redrive would do it again */
        (void)error_set(&error, status, "cannot read line %zu of %s", errors.count + 1, key);
        redrive_say(r, error.text, false);
        r->met_damage = true;
        return true;
    }
    source->records = errors.count;
    if (!deliver(r, source, &errors, &failed)) {
        return false;
    }
    redrive_report_leftovers(r, source);
    if (mark(r->sink, &r->place->target, &object, &error) != STATUS_OK) {
        redrive_say(r, error.text, false);
        return false;
    }
    if (r->plan->spec.function[0] != '\0' || r->is_beside_data) {
        char name[RESULTS_KEY_BYTES];
        write_own_key(r, key, name);
        delete_results(r, name);
    }
    for (const char *earlier = NULL; (earlier = next_key(&source->results, earlier)) != NULL;) {
        delete_results(r, earlier);
    }
    source->is_done = true;
    (void)pthread_mutex_lock(&r->lock);
    r->report.records += errors.count;
    r->report.failed += failed;
    r->report.objects++;
    (void)pthread_mutex_unlock(&r->lock);
    return true;
}

/* ---- all of them ---- */

/* Ours, of that time or later, and not done yet: then it has an extension. */
static bool is_wanted(const struct redrive *r, const char *key)
{
    const char *time = error_object_time(r->name, r->plan->spec.error_prefix, key);
    return time != NULL && strncmp(time, r->since, strlen(r->since)) >= 0 &&
           strstr(key, "-failed") != NULL; /* every error prefix has the kind of error */
}

static bool list_errors(struct redrive *r)
{
    struct error error = {0};
    char prefix[PREFIX_BYTES_MAX + 1];
    (void)snprintf(prefix, sizeof(prefix), "%s", r->plan->spec.error_prefix);
    char *expression = strstr(prefix, "!{");
    if (expression != NULL) {
        *expression = '\0';
    }
    if (objects_list(sink_objects(r->sink), &r->place->target, r->bucket, prefix, &r->keys,
                     &error) != STATUS_OK) {
        redrive_say(r, error.text, false);
        return false;
    }
    AUTO(buf_release) struct buf results = {0};
    for (const char *key = NULL; (key = next_key(&r->keys, key)) != NULL;) {
        const char *dot = strrchr(key, '.');
        if (dot != NULL && strcmp(dot, ".results") == 0 &&
            buf_append(&results, key, strlen(key) + 1) != STATUS_OK) {
            redrive_say(r, "out of memory", false);
            return false;
        }
    }
    for (const char *key = NULL;
         !atomic_load(&r->stop) && (key = next_key(&r->keys, key)) != NULL;) {
        if (!is_wanted(r, key)) {
            continue;
        }
        if (!ARRAY_ROOM(r->objects, r->count, r->capacity)) {
            redrive_say(r, "out of memory", false);
            return false;
        }
        struct error_object *source = &r->objects[r->count++];
        *source = (struct error_object){.key = key, .may_be_old = !name_has_checksum(key)};
        uint32_t version = version_in_name(r, key);
        r->first_version = (uint32_t)min_u64(r->first_version, version);
        bool may_differ = r->plan->spec.function[0] != '\0' || version != r->plan->version;
        if (may_differ &&
            !(find_results(r, source, prefix, &results) && survey_object(r, source))) {
            return false;
        }
    }
    return true;
}

static bool redrive_some(struct redrive *r, bool were_begun)
{
    for (size_t i = 0; i < r->count && !atomic_load(&r->stop); i++) {
        struct error_object *source = &r->objects[i];
        if (!skip_if_leftover(r, source) && (source->results.size > 0) == were_begun &&
            !redrive_object(r, source)) {
            return false;
        }
    }
    return true;
}

static bool redrive_all(struct redrive *r)
{
    r->leftovers = (struct leftovers){.delivery = r->name, .stop = &r->stop};
    r->first_version = r->plan->version;
    if (!list_errors(r)) {
        return false;
    }
    redrive_search_leftovers(r);
    /* One that was begun stores its new errors again, so those must not be redriven before it. */
    return redrive_some(r, true) && redrive_some(r, false);
}

void redrive_work(struct redrive *r)
{
    const struct spec *spec = &r->plan->spec;
    r->place = place_find(r->worker, spec->own_target, spec->target);
    bool beside = r->place != NULL && target_has_objects(r->place->target.type);
    if (!beside) {
        place_drop(r->place);
        r->place = place_find(r->worker, false, spec->backup);
    }
    r->is_beside_data = beside;
    r->bucket = beside ? spec->bucket : spec->backup_bucket;
    r->kms_key = beside ? spec->kms_key : spec->backup_kms_key;
    r->sink = sink_new(&r->worker->guard, &r->stop);
    if (r->place == NULL || r->sink == NULL) {
        redrive_say(r,
                    r->place == NULL ? "the target of its error objects does not exist"
                                     : "out of memory",
                    true);
    } else {
        bool good = redrive_all(r) && !r->met_damage;
        (void)pthread_mutex_lock(&r->lock);
        atomic_store(&r->is_watching, beside && r->report.objects > 0 && r->may_follow_1_0);
        r->report.done = true;
        r->report.trouble[0] = good ? '\0' : r->report.trouble[0];
        (void)pthread_mutex_unlock(&r->lock);
    }
    evaluator_free(r->evaluator);
    if (atomic_load(&r->is_watching)) {
        redrive_report_late_leftovers(r, LATE_FIRST_MS);
        redrive_report_late_leftovers(r, LATE_LAST_MS);
        atomic_store(&r->is_watching, false);
    }
    for (size_t i = 0; i < r->count; i++) {
        buf_release(&r->objects[i].results);
    }
    free(r->objects);
    buf_release(&r->keys);
    leftovers_release(&r->leftovers);
    sink_free(r->sink);
    place_drop(r->place);
    plan_drop(r->old_plan);
}
