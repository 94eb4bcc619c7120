/* Puts the records of error objects into the delivery's stream again, and then marks each object by
 * another name. One worker does it, the one that weirctl has chosen. When it dies between the two, an
 * object's records are put once more by the next redrive. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/record/failure.h"
#include "apps/delivery/server/worker.h"
#include "base/cleanup.h"
#include "base/trace.h"
#include "lib/delivery/name/pattern.h"

#define DONE_EXTENSION ".redriven"

enum { CALL_MS = 5000, TIME_TEXT_BYTES = 20, KEY_BYTES = 40 };

struct redrive {
    struct list node; /* worker.redrives */
    struct worker *worker;
    pthread_t thread;
    uint64_t definition; /* that asked for it */
    char name[SPEC_NAME_BYTES];
    uint64_t since_ms;               /* Unix; 0: all */
    char since[TIME_TEXT_BYTES + 1]; /* the same as names have it */
    atomic_bool stop;
    atomic_size_t refused; /* puts of the present object */
    bool met_damage;       /* an object was left as it is */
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

static void on_put(const struct weir_ack *ack, void *context)
{
    struct redrive *r = context;
    if (ack->status != WEIR_OK) {
        atomic_fetch_add(&r->refused, 1);
        say(r, ack->text, false);
    }
}

static struct bytes take_line(struct bytes *text)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, '\n', text->size);
    size_t size = end == NULL ? text->size : (size_t)(end - text->data);
    struct bytes line = bytes_of(text->data, size);
    *text = bytes_of(text->data + size + (end != NULL), text->size - size - (end != NULL));
    return line;
}

/* How many lines are records of errors, up to the first that is none: *out_whole says whether all are. */
static uint64_t count_records(struct bytes text, bool *out_whole)
{
    uint64_t count = 0;
    *out_whole = true;
    while (text.size > 0 && *out_whole) {
        AUTO(arena_release) struct arena arena = {0};
        struct bytes data, line = take_line(&text);
        if (line.size > 0) {
            *out_whole = failure_read(line, &arena, &data);
            count += *out_whole;
        }
    }
    return count;
}

/* How many records, once all are stored. False: try again later. */
static bool put_lines(struct redrive *r, struct weir_producer *producer, struct bytes text,
                      uint64_t *out_count)
{
    struct weir_error error = {0};
    enum weir_status status = WEIR_OK;
    atomic_store(&r->refused, 0);
    *out_count = 0;
    while (text.size > 0 && status == WEIR_OK) {
        AUTO(arena_release) struct arena arena = {0};
        struct bytes data, line = take_line(&text);
        char key[KEY_BYTES];
        if (line.size == 0) {
            continue;
        }
        if (!failure_read(line, &arena, &data)) {
            status = WEIR_NO_MEMORY; /* it could be read before */
            break;
        }
        int length = snprintf(key, sizeof(key), "redrive-%llu", (unsigned long long)(*out_count)++);
        const struct weir_record record = {.key = key,
                                           .key_size = (size_t)length,
                                           .data = data.data,
                                           .data_size = data.size,
                                           .context = r};
        status = weir_put(producer, &record, on_put);
    }
    enum weir_status flushed = weir_producer_flush(producer, &error);
    if (status != WEIR_OK || flushed != WEIR_OK) {
        say(r, flushed != WEIR_OK ? error.text : status_text((enum status)status), false);
    }
    return status == WEIR_OK && flushed == WEIR_OK && atomic_load(&r->refused) == 0;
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
    status = sink_put(sink, target, &done, error);
    return status == STATUS_OK ? sink_delete(sink, target, object, error) : status;
}

static bool redrive_object(struct redrive *r, struct sink *sink, const struct place *place,
                           const char *bucket, const char *key, struct weir_producer *producer)
{
    AUTO(buf_release) struct buf body = {0};
    struct object object = {.bucket = bucket, .key = bytes_of_string(key)};
    struct error error = {0};
    uint64_t count = 0;
    enum status status = sink_get(sink, &place->target, &object, &body, &error);
    if (status == STATUS_OK) {
        object.body = buf_bytes(&body);
        bool whole;
        uint64_t records = count_records(object.body, &whole);
        if (records == 0) {
            return true; /* these are no errors */
        }
        if (!whole) { /* before the first is put: the next redrive would put them again */
            char trouble[256];
            (void)snprintf(trouble, sizeof(trouble), "line %llu cannot be read, of %.200s",
                           (unsigned long long)records + 1, key);
            say(r, trouble, false);
            r->met_damage = true;
            return true;
        }
        if (!put_lines(r, producer, object.body, &count)) {
            return false;
        }
        status = mark(sink, &place->target, &object, &error);
    }
    if (status != STATUS_OK) {
        say(r, error.text, false);
        return false;
    }
    (void)pthread_mutex_lock(&r->lock);
    r->report.records += count;
    r->report.objects += count > 0;
    (void)pthread_mutex_unlock(&r->lock);
    return true;
}

/* ---- all of them ---- */

/* Ours, of that time or later, and not done yet: then it has an extension. */
static bool is_wanted(const struct redrive *r, const char *key)
{
    const char *time = name_time(r->name, key);
    return time != NULL && strncmp(time, r->since, strlen(r->since)) >= 0 &&
           strstr(key, "-failed") != NULL; /* every error prefix has the kind of error */
}

static bool redrive_all(struct redrive *r, struct sink *sink, const struct place *place,
                        const char *bucket, const struct spec *spec, struct weir_producer *producer)
{
    AUTO(buf_release) struct buf keys = {0};
    struct error error = {0};
    char prefix[PREFIX_BYTES_MAX + 1];
    (void)snprintf(prefix, sizeof(prefix), "%s", spec->error_prefix);
    char *expression = strstr(prefix, "!{");
    if (expression != NULL) {
        *expression = '\0';
    }
    if (sink_list(sink, &place->target, bucket, prefix, &keys, &error) != STATUS_OK) {
        say(r, error.text, false);
        return false;
    }
    const char *at = (const char *)keys.data, *end = at + keys.size;
    for (; at < end && !atomic_load(&r->stop); at += strlen(at) + 1) {
        if (is_wanted(r, at) && !redrive_object(r, sink, place, bucket, at, producer)) {
            return false;
        }
    }
    return true;
}

static void work(struct redrive *r, const struct spec *spec)
{
    struct worker *worker = r->worker;
    const struct weir_producer_options options = {0};
    struct weir_producer *producer = NULL;
    struct weir_error error = {0};
    struct place *place = place_find(worker, spec->own_target, spec->target);
    bool beside = place != NULL && target_has_objects(place->target.type);
    if (!beside) {
        place_drop(place);
        place = place_find(worker, false, spec->backup);
    }
    struct sink *sink = sink_new(&worker->guard, &r->stop);
    if (place == NULL || sink == NULL) {
        say(r, place == NULL ? "the target of its errors is not there" : "out of memory", true);
    } else if (weir_producer_open(worker->client, spec->source, &options, CALL_MS, &producer,
                                  &error) != WEIR_OK) {
        say(r, error.text, true);
    } else {
        bool good = redrive_all(r, sink, place, beside ? spec->bucket : spec->backup_bucket, spec,
                                producer) &&
                    !r->met_damage;
        (void)pthread_mutex_lock(&r->lock);
        r->report.done = true;
        r->report.trouble[0] = good ? '\0' : r->report.trouble[0];
        (void)pthread_mutex_unlock(&r->lock);
    }
    weir_producer_close(producer);
    sink_free(sink);
    place_drop(place);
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
    struct plan *plan = plan_fetch(r->worker, r->name, 0, &number, &error);
    if (plan == NULL) {
        say(r, error.text, true);
    } else {
        write_since(r, plan->zone);
        work(r, &plan->spec);
        plan_drop(plan);
    }
    return NULL;
}

/* ---- for the keeper ---- */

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
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_REDRIVE_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    if (weir_define(worker->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        trace(TRACE_WARNING, "delivery", "redrives cannot be read: %s", error.text);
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
            strcmp(order.worker, worker->self) == 0 && !is_begun(worker, row->id)) {
            begin(worker, row, &order);
        }
    }
    weir_definitions_free(list);
    return true;
}

uint64_t redrive_report(struct list *node, struct json *out)
{
    struct redrive *r = CONTAINER_OF(node, struct redrive, node);
    (void)pthread_mutex_lock(&r->lock);
    redrive_report_write(&r->report, out);
    (void)pthread_mutex_unlock(&r->lock);
    return r->definition;
}
