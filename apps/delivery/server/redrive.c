/* Processes the records of error objects again, under the newest definition and from the step at
 * which they failed, and then marks each object by another name. One worker does it, the one that
 * weirctl has chosen. Names, ids and database marks follow from the error object, so a redrive that
 * is repeated after a crash writes the same once more. It has no lease and no note, so a function's
 * results lie beside the error object until that is marked. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/saved.h"
#include "apps/delivery/server/transfer.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "lib/delivery/name/name.h"
#include "lib/delivery/name/pattern.h"

#define DONE_EXTENSION ".redriven"

enum {
    TIME_TEXT_BYTES = 20,
    RESULTS_KEY_BYTES = NAME_BYTES_MAX + 1,
    REDRIVE_PART = WINDOW_MOVES_MAX + 1, /* name_origin.part, which no window has */
};

struct redrive {
    struct list node; /* worker.redrives */
    struct worker *worker;
    pthread_t thread;
    uint64_t definition; /* that asked for it */
    char name[SPEC_NAME_BYTES];
    uint64_t since_ms;               /* Unix; 0: all */
    char since[TIME_TEXT_BYTES + 1]; /* the same as names have it */
    atomic_bool stop;
    struct plan *plan, *old_plan; /* the newest, and that of the last error object; or NULL */
    struct sink *sink;
    struct evaluator *evaluator;
    struct place *place; /* of the errors */
    const char *bucket, *kms_key;
    bool met_damage;    /* an object was left as it is */
    uint64_t warned_of; /* the main thread's: report.possibly_repeated, as the delivery has it */
    pthread_mutex_t lock;
    struct redrive_report report;
};

static void say(struct redrive *r, const char *trouble, bool done)
{
    (void)pthread_mutex_lock(&r->lock);
    (void)snprintf(r->report.trouble, sizeof(r->report.trouble), "%s", trouble);
    r->report.done = done;
    (void)pthread_mutex_unlock(&r->lock);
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

/* The version in the object's name says which steps its records have behind them. One that is not
 * kept any more, or cannot be run here, is taken to be like the newest. NULL: try again later. */
static const struct plan *plan_of(struct redrive *r, const char *key)
{
    const char *digits = error_object_time(r->name, r->plan->spec.error_prefix, key) - 1;
    while (digits[-1] != '-') {
        digits--;
    }
    uint32_t version = (uint32_t)strtoul(digits, NULL, 10), run = 0;
    struct error error = {0};
    if (version != r->plan->version && (r->old_plan == NULL || r->old_plan->version != version)) {
        plan_drop(r->old_plan);
        r->old_plan = plan_fetch(r->worker, r->name, version, &run, &error);
        if (r->old_plan == NULL && status_is_retryable(error.status)) {
            say(r, error.text, false);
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

/* Query engines skip names that begin with an underscore. */
static struct object results_object(const struct redrive *r, const char *key,
                                    char room[RESULTS_KEY_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    const char *slash = strrchr(key, '/');
    sha256_of(bytes_of_string(key), digest);
    (void)snprintf(room, RESULTS_KEY_BYTES, "%.*s_%016llx.results",
                   slash == NULL ? 0 : (int)(slash + 1 - key), key,
                   (unsigned long long)get_u64(digest));
    return (struct object){
        .bucket = r->bucket, .kms_key = r->kms_key, .key = bytes_of_string(room)};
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

/* As transfer_reenter(), with an earlier attempt's results for the same lines and version. */
static bool reenter_once(struct redrive *r, const char *key, struct transfer *t,
                         const struct reentry *from)
{
    AUTO(buf_release) struct buf body = {0};
    char name[RESULTS_KEY_BYTES];
    struct object object = results_object(r, key, name);
    struct error error = {0};
    uint8_t head[12];
    put_u64(head, t->parcel.origin.shard);
    put_u32(head + 8, r->plan->version);
    enum status status = read_earlier_object(r->sink, &r->place->target, &object, &body, &error);
    struct reader in = reader_of(buf_bytes(&body));
    if (status == STATUS_OK &&
        bytes_equal(reader_take(&in, sizeof(head)), bytes_of(head, sizeof(head)))) {
        status = load_redriven(&in, from->records[0], t->bundle);
        if (status != STATUS_OK) {
            (void)error_set(&error, status, "cannot load %s; if it is damaged, delete it", name);
        }
    } else if (status == STATUS_OK || status == STATUS_NOT_FOUND ||
               status ==
                   STATUS_DENIED) { /* S3's response for a missing object, with limited listing */
        if (!transfer_reenter(t, from)) {
            return false;
        }
        body.size = 0;
        bool is_saved = append_saved(&body, bytes_of(head, sizeof(head))) &&
                        bundle_save(t->bundle, append_saved, &body);
        object.body = buf_bytes(&body);
        status = is_saved ? objects_put(sink_objects(r->sink), &r->place->target, &object, &error)
                          : error_set(&error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status != STATUS_OK) {
        (void)snprintf(t->trouble, sizeof(t->trouble), "%s", error.text);
    }
    return status == STATUS_OK;
}

/* An interrupted redrive of release 1.0 leaves no trace, so any of its error objects may have had one.
 * Their names differ from ours only under a version with a function. */
static enum window_function earlier_results(const struct plan *plan, const struct plan *old,
                                            const char *key)
{
    if (plan->spec.function[0] == '\0') {
        return WINDOW_NO_FUNCTION;
    }
    return old->spec.function[0] != '\0' && !name_has_checksum(key) ? WINDOW_OLD_RESULTS
                                                                    : WINDOW_ANY_RESULTS;
}

/* *out_failed: how many are errors again. False: told. */
static bool deliver(struct redrive *r, const char *key, struct bytes body,
                    const struct errors *errors, uint64_t *out_failed)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct plan *old = plan_of(r, key);
    if (old == NULL) {
        return false;
    }
    uint8_t digest[SHA256_BYTES];
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(key, strlen(key) + 1));
    sha256_add(&hash, body);
    sha256_end(&hash, digest);
    AUTO(transfer_release)
    struct transfer t = {.worker = r->worker,
                         .stop = &r->stop,
                         .sink = r->sink,
                         .evaluator = &r->evaluator,
                         .parcel = {.delivery = r->name,
                                    .origin = {.shard = get_u64(digest), .part = REDRIVE_PART},
                                    .to_offset = 1,
                                    .documents = errors->documents},
                         .range = "redrive",
                         .plan = r->plan,
                         .bundle = &bundle,
                         .function = earlier_results(r->plan, old, key),
                         .lock = PTHREAD_MUTEX_INITIALIZER};
    const struct reentry from = {
        .spec = &old->spec, .bundle = &errors->bundle, .records = &errors->count, .count = 1};
    bool is_done = (r->plan->spec.function[0] != '\0' ? reenter_once(r, key, &t, &from)
                                                      : transfer_reenter(&t, &from)) &&
                   transfer_send(&t);
    if (!is_done) {
        say(r, t.trouble, false);
    }
    (void)pthread_mutex_lock(&r->lock);
    r->report.possibly_repeated += atomic_load(&t.may_have_repeated) ? errors->count : 0;
    (void)pthread_mutex_unlock(&r->lock);
    *out_failed = atomic_load(&t.errors);
    return is_done;
}

static enum status mark(struct sink *sink, const struct target *target, const struct object *object,
                        struct error *error)
{
    AUTO(buf_release) struct buf key = {0};
    struct object done = *object;
    enum status status = buf_append(&key, object->key.data, object->key.size);
    status =
        status == STATUS_OK ? buf_append(&key, DONE_EXTENSION, strlen(DONE_EXTENSION)) : status;
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    done.key = buf_bytes(&key);
    status = objects_put(sink_objects(sink), target, &done, error);
    return status == STATUS_OK ? objects_delete(sink_objects(sink), target, object, error) : status;
}

static bool redrive_object(struct redrive *r, const char *key)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(errors_release) struct errors errors = {0};
    struct object object = {
        .bucket = r->bucket, .kms_key = r->kms_key, .key = bytes_of_string(key)};
    struct error error = {0};
    uint64_t failed = 0;
    if (objects_get(sink_objects(r->sink), &r->place->target, &object, &body, &error) !=
        STATUS_OK) {
        say(r, error.text, false);
        return false;
    }
    object.body = buf_bytes(&body);
    enum status status = read_errors(object.body, &errors);
    if (errors.count == 0 && status != STATUS_NO_MEMORY) {
        return true; /* these are no errors */
    }
    if (status != STATUS_OK) { /* before any is delivered: the next redrive would do it again */
        (void)error_set(&error, status, "cannot read line %zu of %s", errors.count + 1, key);
        say(r, error.text, false);
        r->met_damage = true;
        return true;
    }
    if (!deliver(r, key, object.body, &errors, &failed)) {
        return false;
    }
    if (mark(r->sink, &r->place->target, &object, &error) != STATUS_OK) {
        say(r, error.text, false);
        return false;
    }
    if (r->plan->spec.function[0] != '\0') {
        char name[RESULTS_KEY_BYTES];
        const struct object results = results_object(r, key, name);
        status_ignore(objects_delete(sink_objects(r->sink), &r->place->target, &results, &error),
                      "nothing reads it again");
    }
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

static bool redrive_all(struct redrive *r)
{
    AUTO(buf_release) struct buf keys = {0};
    struct error error = {0};
    char prefix[PREFIX_BYTES_MAX + 1];
    (void)snprintf(prefix, sizeof(prefix), "%s", r->plan->spec.error_prefix);
    char *expression = strstr(prefix, "!{");
    if (expression != NULL) {
        *expression = '\0';
    }
    if (objects_list(sink_objects(r->sink), &r->place->target, r->bucket, prefix, &keys, &error) !=
        STATUS_OK) {
        say(r, error.text, false);
        return false;
    }
    const char *at = (const char *)keys.data, *end = at + keys.size;
    for (; at < end && !atomic_load(&r->stop); at += strlen(at) + 1) {
        if (is_wanted(r, at) && !redrive_object(r, at)) {
            return false;
        }
    }
    return true;
}

static void work(struct redrive *r)
{
    const struct spec *spec = &r->plan->spec;
    r->place = place_find(r->worker, spec->own_target, spec->target);
    bool beside = r->place != NULL && target_has_objects(r->place->target.type);
    if (!beside) {
        place_drop(r->place);
        r->place = place_find(r->worker, false, spec->backup);
    }
    r->bucket = beside ? spec->bucket : spec->backup_bucket;
    r->kms_key = beside ? spec->kms_key : spec->backup_kms_key;
    r->sink = sink_new(&r->worker->guard, &r->stop);
    if (r->place == NULL || r->sink == NULL) {
        say(r,
            r->place == NULL ? "the target of its error objects does not exist" : "out of memory",
            true);
    } else {
        bool good = redrive_all(r) && !r->met_damage;
        (void)pthread_mutex_lock(&r->lock);
        r->report.done = true;
        r->report.trouble[0] = good ? '\0' : r->report.trouble[0];
        (void)pthread_mutex_unlock(&r->lock);
    }
    evaluator_free(r->evaluator);
    sink_free(r->sink);
    place_drop(r->place);
    plan_drop(r->old_plan);
}

static void write_since(struct redrive *r, const struct zone *zone)
{
    AUTO(buf_release) struct buf text = {0};
    if (r->since_ms != 0 && pattern_write(bytes_of_string("yyyy-MM-dd-HH-mm-ss"), zone, r->since_ms,
                                          &text) == STATUS_OK) {
        (void)snprintf(r->since, sizeof(r->since), "%.*s", (int)text.size, (const char *)text.data);
    }
}

static void *run(void *context)
{
    struct redrive *r = context;
    struct error error = {0};
    uint32_t number = 0;
    r->plan = plan_fetch(r->worker, r->name, 0, &number, &error);
    if (r->plan == NULL) {
        say(r, error.text, true);
    } else if (r->plan->spec.unique_keys[0] != '\0') {
        say(r,
            "with unique keys, a redrive would overwrite rows with older changes: use weirctl delivery rewind, which repeats the later changes too",
            true);
    } else {
        write_since(r, r->plan->zone);
        work(r);
    }
    plan_drop(r->plan);
    return NULL;
}

/* ---- for reconcile.c ---- */

static void end(struct redrive *r)
{
    list_remove(&r->node);
    atomic_store(&r->stop, true);
    (void)pthread_join(r->thread, NULL);
    (void)pthread_mutex_destroy(&r->lock);
    free(r);
}

void redrives_end(struct worker *worker)
{
    LIST_FOR_EACH_SAFE (node, &worker->redrives) {
        end(CONTAINER_OF(node, struct redrive, node));
    }
}

static void begin(struct worker *worker, const struct weir_definition *row,
                  const struct redrive_order *order)
{
    struct redrive *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        return; /* weirctl says that nobody does it */
    }
    r->worker = worker;
    r->definition = row->id;
    (void)snprintf(r->name, sizeof(r->name), "%s", row->name);
    r->since_ms = order->since_ms;
    (void)pthread_mutex_init(&r->lock, NULL);
    if (pthread_create(&r->thread, NULL, run, r) != 0) {
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
        return;
    }
    list_push(&worker->redrives, &r->node);
}

static bool is_begun(const struct worker *worker, uint64_t definition)
{
    LIST_FOR_EACH (node, &worker->redrives) {
        if (CONTAINER_OF(node, struct redrive, node)->definition == definition) {
            return true;
        }
    }
    return false;
}

bool redrives_look(struct worker *worker)
{
    struct weir_definitions *list = worker_list(worker->client, SPEC_REDRIVE_KIND, true);
    if (list == NULL) {
        return false;
    }
    LIST_FOR_EACH_SAFE (node, &worker->redrives) {
        struct redrive *r = CONTAINER_OF(node, struct redrive, node);
        if (!definitions_have(list, r->definition)) {
            end(r);
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct redrive_order order;
        if (redrive_order_parse(bytes_of(row->body, row->body_size), &order) == STATUS_OK &&
            strcmp(order.worker, worker->process->id) == 0 && !is_begun(worker, row->id)) {
            begin(worker, row, &order);
        }
    }
    weir_definitions_free(list);
    return true;
}

/* The redrive's own report ends with its command, and health does not read it. */
static void warn_of_repeats(struct redrive *r, uint64_t count)
{
    LIST_FOR_EACH (node, &r->worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (count > r->warned_of && strcmp(delivery->name, r->name) == 0) {
            char text[TROUBLE_BYTES];
            (void)snprintf(text, sizeof(text), REDRIVE_REPEATS_FORMAT, (unsigned long long)count);
            delivery_warn(delivery, REPEATS_SHOWN_MS, text);
            r->warned_of = count;
        }
    }
}

uint64_t redrive_report(struct list *node, struct json *out)
{
    struct redrive *r = CONTAINER_OF(node, struct redrive, node);
    (void)pthread_mutex_lock(&r->lock);
    const struct redrive_report report = r->report;
    (void)pthread_mutex_unlock(&r->lock);
    redrive_report_write(&report, out);
    warn_of_repeats(r, report.possibly_repeated);
    return r->definition;
}
