/* Processes the records of error objects again, under the newest definition and from the step at
 * which they failed, and then marks each object by a copy. One worker does it, the one that
 * weirctl has chosen. Names, ids and database marks follow from the error object, so a redrive that
 * is repeated after a crash writes the same once more. */
#include "apps/delivery/redrive/redrive.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/redrive/overlap.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "lib/delivery/name/name.h"

void redrive_say(struct redrive *r, const char *trouble, bool done)
{
    (void)pthread_mutex_lock(&r->lock);
    (void)snprintf(r->report.trouble, sizeof(r->report.trouble), "%s", trouble);
    r->report.done = done;
    (void)pthread_mutex_unlock(&r->lock);
}

struct object redrive_object_at(const struct redrive *r, const char *key)
{
    return (struct object){.bucket = r->bucket, .kms_key = r->kms_key, .key = bytes_of_string(key)};
}

/* ---- one object ---- */

void errors_release(struct errors *errors)
{
    bundle_release(&errors->bundle);
    free((void *)errors->documents);
    arena_release(&errors->arena);
}

enum status errors_read(struct bytes text, struct errors *out)
{
    size_t most = 1;
    for (size_t i = 0; i < text.size; i++) {
        most += text.data[i] == '\n';
    }
    out->places = arena_take(&out->arena, most * sizeof(*out->places));
    out->is_rejected_again = arena_take(&out->arena, most * sizeof(*out->is_rejected_again));
    enum status status = out->arena.failed ? STATUS_NO_MEMORY : STATUS_OK;
    while (text.size > 0 && status == STATUS_OK) {
        AUTO(arena_release) struct arena arena = {0};
        struct bytes line = failure_take_line(&text);
        struct failure failure;
        if (line.size == 0) {
            continue;
        }
        if (!failure_read(line, &arena, &failure)) {
            return STATUS_INVALID;
        }
        const struct item item = {.index = out->count, .arrival_ms = failure.item.arrival_ms};
        struct group *group = bundle_group(&out->bundle, FAILED_PROCESSING, NULL, 0, 0);
        if (group == NULL || !ARRAY_ROOM(out->documents, out->count, out->capacity)) {
            return STATUS_NO_MEMORY;
        }
        struct record_place *place = &out->places[out->count];
        place->sub_sequence = failure.item.sub_sequence;
        place->is_known =
            failure.sequence_number != NULL &&
            weir_sequence_number_parse(failure.sequence_number, &place->position) == WEIR_OK;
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

const struct plan *redrive_plan_of(struct redrive *r, const struct error_object *source)
{
    uint32_t version = source->version, run = 0;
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

const char *next_listed_key(const struct buf *keys, const char *key)
{
    const char *first = (const char *)keys->data;
    size_t at = key == NULL ? 0 : (size_t)(key - first) + strlen(key) + 1;
    return at < keys->size ? first + at : NULL;
}

struct copy_key {
    char text[NAME_BYTES_MAX + sizeof(REDRIVEN_EXTENSION)];
};

static struct copy_key copy_key_of(const char *key)
{
    struct copy_key copy;
    (void)snprintf(copy.text, sizeof(copy.text), "%s" REDRIVEN_EXTENSION, key);
    return copy;
}

/* Its copy says that an object is done, since a policy such as Firehose's allows no deletion. */
static enum status store_copy(struct redrive *r, const char *key, struct bytes body,
                              struct error *error)
{
    const struct copy_key name = copy_key_of(key);
    struct object copy = redrive_object_at(r, name.text);
    copy.body = body;
    return objects_put(sink_objects(r->sink), &r->place->target, &copy, error);
}

static void delete_original(struct redrive *r, const struct error_object *source)
{
    const struct object object = redrive_object_at(r, source->key);
    struct error why = {0};
    if (r->is_delete_denied) {
        return;
    }
    enum status status = objects_delete(sink_objects(r->sink), &r->place->target, &object, &why);
    if (status == STATUS_OK) {
        redrive_delete_markers(r, source);
    } else {
        trace(TRACE_INFO, "delivery", "%s: a redriven object stays beside its copy: %s", r->name,
              why.text);
    }
    r->is_delete_denied = status == STATUS_DENIED;
}

bool redrive_fetch_errors(struct redrive *r, struct error_object *source, struct buf *body)
{
    const struct object object = redrive_object_at(r, source->key);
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

/* Adds it to the search for leftovers. False: told. */
static bool survey_object(struct redrive *r, struct error_object *source)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(errors_release) struct errors errors = {0};
    if (!redrive_fetch_errors(r, source, &body)) {
        return false;
    }
    enum status status = errors_read(buf_bytes(&body), &errors);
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
    struct error error = {0};
    uint64_t failed = 0;
    if (!redrive_fetch_errors(r, source, &body)) {
        return false;
    }
    AUTO(buf_release) struct buf lines = {0};
    enum status status = overlap_filter(r, buf_bytes(&body), &lines);
    status = status == STATUS_OK ? errors_read(buf_bytes(&lines), &errors) : status;
    bool is_retried = status == STATUS_OK && lines.size == 0 && !record_is_blank(buf_bytes(&body));
    if (errors.count == 0 && status != STATUS_NO_MEMORY && !is_retried) {
        return true; /* these are no errors */
    }
    if (status != STATUS_OK) { /* before any is delivered: the next redrive would do it again */
        (void)error_set(&error, status, "cannot read line %zu of %s", errors.count + 1, key);
        redrive_say(r, error.text, false);
        r->met_damage = true;
        return true;
    }
    source->records = errors.count;
    if (!is_retried &&
        (!redrive_deliver(r, source, &errors, &failed) || !overlap_close(r, &errors))) {
        return false;
    }
    redrive_report_leftovers(r, source);
    if (store_copy(r, key, buf_bytes(&body), &error) != STATUS_OK) {
        redrive_say(r, error.text, false);
        return false;
    }
    delete_original(r, source);
    source->is_done = true;
    (void)pthread_mutex_lock(&r->lock);
    r->report.records += errors.count;
    r->report.failed += failed;
    r->report.objects++;
    (void)pthread_mutex_unlock(&r->lock);
    return true;
}

/* ---- all of them ---- */

static int compare_listed_keys(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* What a listing has beside the error objects. */
struct companions {
    struct buf markers;  /* as objects_list() gives them */
    const char **copies; /* in redrive.keys, sorted */
    size_t count, capacity;
};

static void companions_release(struct companions *companions)
{
    buf_release(&companions->markers);
    free((void *)companions->copies);
}

/* False: out of memory. */
static bool find_companions(const struct buf *keys, struct companions *out)
{
    for (const char *key = NULL; (key = next_listed_key(keys, key)) != NULL;) {
        const char *dot = strrchr(key, '.');
        if (dot != NULL && strcmp(dot, MARKER_EXTENSION) == 0 &&
            buf_append(&out->markers, key, strlen(key) + 1) != STATUS_OK) {
            return false;
        }
        if (dot != NULL && strcmp(dot, REDRIVEN_EXTENSION) == 0) {
            if (!ARRAY_ROOM(out->copies, out->count, out->capacity)) {
                return false;
            }
            out->copies[out->count++] = key;
        }
    }
    if (out->count > 0) {
        qsort((void *)out->copies, out->count, sizeof(*out->copies), compare_listed_keys);
    }
    return true;
}

/* The contents count, since a repeated batch can store other errors under the same name. False: told. */
static bool check_copy(struct redrive *r, struct error_object *source,
                       const struct companions *listed)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(buf_release) struct buf copied = {0};
    const struct copy_key name = copy_key_of(source->key);
    struct error_object copy = {.key = name.text};
    if (listed->count == 0 ||
        bsearch((const void *)&copy.key, (const void *)listed->copies, listed->count,
                sizeof(*listed->copies), compare_listed_keys) == NULL) {
        return true;
    }
    if (!redrive_fetch_errors(r, source, &body) || !redrive_fetch_errors(r, &copy, &copied)) {
        return false;
    }
    source->is_done = bytes_equal(buf_bytes(&body), buf_bytes(&copied));
    if (source->is_done) {
        delete_original(r, source);
    }
    return true;
}

/* If it is ours, and not done yet. One that was begun is wanted whatever its time, for the reason in
 * redrive_all(). False: told. */
static bool add_if_wanted(struct redrive *r, const char *key, const char *prefix,
                          const struct companions *listed)
{
    const char *time = error_object_time(r->name, r->plan->spec.error_prefix, key);
    if (time == NULL || strstr(key, "-failed") == NULL) {
        return true; /* every error prefix has the kind of error */
    }
    if (!ARRAY_ROOM(r->objects, r->count, r->capacity)) {
        redrive_say(r, "out of memory", false);
        return false;
    }
    struct error_object *source = &r->objects[r->count++];
    *source = (struct error_object){
        .key = key, .version = version_in_name(r, key), .may_be_old = !name_has_checksum(key)};
    if (!redrive_find_markers(r, source, prefix, &listed->markers)) {
        return false;
    }
    bool is_too_old = source->markers.size == 0 && strncmp(time, r->since, strlen(r->since)) < 0;
    if (!is_too_old && !check_copy(r, source, listed)) {
        return false;
    }
    if (is_too_old || source->is_done) {
        buf_release(&source->markers);
        r->count--;
        return true;
    }
    r->first_version = (uint32_t)min_u64(r->first_version, source->version);
    bool may_differ = r->plan->spec.function[0] != '\0' || source->version != r->plan->version;
    return !may_differ || survey_object(r, source);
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
    AUTO(companions_release) struct companions listed = {0};
    if (!find_companions(&r->keys, &listed)) {
        redrive_say(r, "out of memory", false);
        return false;
    }
    for (const char *key = NULL;
         !atomic_load(&r->stop) && (key = next_listed_key(&r->keys, key)) != NULL;) {
        if (!add_if_wanted(r, key, prefix, &listed)) {
            return false;
        }
    }
    return true;
}

static bool redrive_some(struct redrive *r, bool were_begun)
{
    for (size_t i = 0; i < r->count && !atomic_load(&r->stop); i++) {
        struct error_object *source = &r->objects[i];
        if (!skip_if_leftover(r, source) && (source->markers.size > 0) == were_begun &&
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
    if (!list_errors(r) || !overlap_load(r)) {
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
        r->report.done = true;
        r->report.trouble[0] = good ? '\0' : r->report.trouble[0];
        (void)pthread_mutex_unlock(&r->lock);
    }
    evaluator_free(r->evaluator);
    r->evaluator = NULL;
    for (size_t i = 0; i < r->count; i++) {
        buf_release(&r->objects[i].markers);
    }
    free(r->objects);
    free(r->overlap.list);
    buf_release(&r->keys);
    leftovers_release(&r->leftovers);
    sink_free(r->sink);
    place_drop(r->place);
    plan_drop(r->old_plan);
}
