/* Takes the changes of a request to the controllers, one after another: a request for a thousand
 * topics neither floods them nor exceeds the limit of streams that are being created. */
#include <stdlib.h>

#include "base/minmax.h"
#include "base/random.h"
#include "broker/kafka/topics/private.h"

enum {
    /* Clients send a timeout of 0 to mean that they do not wait for leaders. */
    TIMEOUT_MS_MIN = 10 * 1000,
    TIMEOUT_MS_MAX = 5 * 60 * 1000,
    RETRY_MS = 50,
    SHOWN_MS = 5000, /* for the metadata to show a change, and a new topic's leaders */
    ID_BYTES = 16,
};

const struct kafka_part kafka_topics_part = {
    .handlers = {[KAFKA_API_CREATE_TOPICS] = {.handle = serve_create_topics},
                 [KAFKA_API_DELETE_TOPICS] = {.handle = serve_delete_topics},
                 [KAFKA_API_DELETE_RECORDS] = {.handle = serve_delete_records},
                 [KAFKA_API_DESCRIBE_CONFIGS] = {.handle = serve_describe_configs},
                 [KAFKA_API_INCREMENTAL_ALTER_CONFIGS] = {.handle =
                                                              serve_incremental_alter_configs},
                 [KAFKA_API_ALTER_CONFIGS] = {.handle = serve_alter_configs},
                 [KAFKA_API_CREATE_PARTITIONS] = {.handle = serve_create_partitions}},
};

/* ---- preparing them ---- */

struct changes *changes_new(struct kafka_request *r, uint32_t count, int32_t timeout_ms)
{
    struct changes *all = r->state = arena_take(&r->arena, sizeof(*all));
    struct change *each = arena_take(&r->arena, (count + (size_t)1) * sizeof(*each));
    if (all == NULL || r->arena.failed) {
        kafka_respond(r);
        return NULL;
    }
    uint64_t wait_ms = timeout_ms < TIMEOUT_MS_MIN ? TIMEOUT_MS_MIN
                                                   : min_u64((uint64_t)timeout_ms, TIMEOUT_MS_MAX);
    *all = (struct changes){
        .at = each, .count = count, .deadline_ms = kafka_now_ms(r->kafka) + wait_ms};
    return all;
}

bool change_report(struct kafka_request *r, struct change *change, enum kafka_error error,
                   const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    *change->error_code = (int16_t)error;
    *change->error_message = (const char *)arena_format_list(&r->arena, format, arguments).data;
    va_end(arguments);
    change->call.base.descriptor = NULL;
    return false;
}

bool change_is_allowed(struct kafka_request *r, struct change *change, enum kafka_error error)
{
    return error == KAFKA_NONE ||
           change_report(r, change, error, "%s",
                         error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? "There is no such topic."
                                                                   : kafka_refusal(r));
}

Weir__StreamControl *change_control(struct kafka_request *r, struct change *change,
                                    const struct route_stream *stream)
{
    Weir__StreamControl *control = &change->call.control;
    weir__stream_control__init(control);
    control->name = borrowed(change->name);
    control->stream = stream->id;
    control->by = borrowed(kafka_principal(r));
    return control;
}

Weir__KafkaChange *change_new_settings(struct kafka_request *r, uint32_t count)
{
    Weir__KafkaChange *settings = arena_take(&r->arena, sizeof(*settings));
    Weir__KafkaSetting *items = arena_take(&r->arena, (count + (size_t)1) * sizeof(*items));
    Weir__KafkaSetting **set =
        arena_take(&r->arena, (count + (size_t)1) * sizeof(Weir__KafkaSetting *));
    char **removed = arena_take(&r->arena, (count + (size_t)1) * sizeof(char *));
    if (settings == NULL || items == NULL || set == NULL || removed == NULL) {
        return NULL;
    }
    weir__kafka_change__init(settings);
    for (uint32_t i = 0; i < count; i++) {
        weir__kafka_setting__init(set[i] = &items[i]);
    }
    settings->set = set;
    settings->remove = removed;
    return settings;
}

void change_add_setting(Weir__KafkaChange *settings, const char *name, const char *value)
{
    if (value == NULL) {
        settings->remove[settings->n_remove++] = borrowed(name);
    } else {
        settings->set[settings->n_set]->name = borrowed(name);
        settings->set[settings->n_set++]->value = borrowed(value);
    }
}

ProtobufCBinaryData change_new_id(struct kafka_request *r)
{
    uint8_t *id = arena_take(&r->arena, ID_BYTES);
    if (id == NULL) {
        return (ProtobufCBinaryData){0};
    }
    random_fill(id, ID_BYTES);
    return (ProtobufCBinaryData){.data = id, .len = ID_BYTES};
}

static int compare_names(const void *a, const void *b)
{
    const struct change *const *x = a, *const *y = b;
    return strcmp((*x)->name, (*y)->name);
}

static void reject_twins(struct kafka_request *r, const struct changes *all)
{
    struct change **sorted =
        arena_take(&r->arena, (all->count + (size_t)1) * sizeof(struct change *));
    size_t count = 0;
    if (sorted == NULL) {
        return;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->at[i].call.base.descriptor != NULL) {
            sorted[count++] = &all->at[i];
        }
    }
    qsort(sorted, count, sizeof(struct change *), compare_names);
    for (size_t i = 0; i < count; i++) {
        if ((i > 0 && compare_names(&sorted[i - 1], &sorted[i]) == 0) ||
            (i + 1 < count && compare_names(&sorted[i], &sorted[i + 1]) == 0)) {
            (void)change_report(r, sorted[i], KAFKA_INVALID_REQUEST,
                                "The request names this topic twice.");
        }
    }
}

/* ---- waiting for the outcome ---- */

static bool is_growth(const struct change *change)
{
    return change->call.base.descriptor == &weir__reshard__descriptor;
}

static bool is_shown(const struct route *route, const struct changes *all)
{
    bool is = route_version(route) >= all->version;
    for (uint32_t i = 0; is && i < all->count; i++) {
        const struct route_stream *stream =
            all->at[i].after == NULL ? NULL : route_stream(route, all->at[i].after->id);
        is = stream == NULL ||
             stream->state != (is_growth(&all->at[i]) ? WEIR__STREAM_STATE__STREAM_UPDATING
                                                      : WEIR__STREAM_STATE__STREAM_CREATING);
    }
    return is;
}

/* What the controllers have committed is a success, however long this takes. */
static void await_metadata(struct kafka_request *r)
{
    const struct changes *all = r->state;
    const struct route *route = r->kafka->broker->route;
    uint64_t now_ms = kafka_now_ms(r->kafka);
    if (is_shown(route, all) || now_ms >= all->deadline_ms || r->kafka->phase != KAFKA_SERVING) {
        all->finish(r);
    } else {
        kafka_wait(r, route_version(route) + 1, all->deadline_ms - now_ms, await_metadata);
    }
}

/* ---- asking ---- */

static bool is_creation(const struct change *change)
{
    return change->call.base.descriptor == &weir__create_stream__descriptor;
}

static enum kafka_error error_of(const struct kafka_request *r, const struct change *change,
                                 enum status status)
{
    switch ((unsigned)status) {
    case STATUS_EXISTS:
        return KAFKA_TOPIC_ALREADY_EXISTS;
    case STATUS_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case STATUS_INVALID:
        return KAFKA_INVALID_CONFIG;
    case STATUS_VALIDATION: /* of a growth: another has overtaken it */
        return is_growth(change) ? KAFKA_INVALID_PARTITIONS : KAFKA_POLICY_VIOLATION;
    case STATUS_PLACEMENT:
        return KAFKA_INVALID_REPLICATION_FACTOR;
    case STATUS_UNAVAILABLE:
        return KAFKA_REQUEST_TIMED_OUT;
    case STATUS_NO_MEMORY:
    case STATUS_INTERNAL:
        return KAFKA_UNKNOWN_SERVER_ERROR;
    case STATUS_IN_USE:
        if (is_creation(change) || is_growth(change)) {
            return KAFKA_REQUEST_TIMED_OUT;
        }
        return route_stream_alive(r->kafka->broker->route, change->call.control.stream) == NULL
                   ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                   : KAFKA_POLICY_VIOLATION;
    default:
        return KAFKA_POLICY_VIOLATION; /* a limit, a quota, a full disk, an older server */
    }
}

static void ask_next(struct kafka_request *r);

static void on_reply(struct kafka_request *r, void *context, enum status status, const char *text,
                     const void *body)
{
    struct changes *all = r->state;
    struct change *change = context;
    const Weir__StreamReply *reply = body;
    /* Its name is still being deleted, too many streams are being created, or the topic is still being
     * changed. */
    if (status == STATUS_IN_USE && (is_creation(change) || is_growth(change)) &&
        r->kafka->phase == KAFKA_SERVING &&
        kafka_now_ms(r->kafka) + 2 * (uint64_t)RETRY_MS < all->deadline_ms) {
        kafka_wait(r, KAFKA_NO_VERSION, RETRY_MS, ask_next);
        return;
    }
    if (status == STATUS_OK) {
        change->after = reply->stream;
        all->grows |= is_growth(change);
        all->version = max_u64(all->version, reply->version);
    } else {
        (void)change_report(r, change, error_of(r, change, status), "%s", text);
    }
    all->next++;
    if (all->is_asking) {
        all->is_asking = false; /* it has failed at once, and ask_next() goes on */
    } else {
        ask_next(r);
    }
}

/* Gives the call a new ID, and returns its method. */
static enum rpc_method begin_attempt(struct kafka_request *r, struct change *change)
{
    if (is_creation(change)) {
        change->call.create.request = change_new_id(r);
        return RPC_CREATE_STREAM;
    }
    if (is_growth(change)) {
        change->call.growth.reshard.request = change_new_id(r);
        return RPC_RESHARD;
    }
    change->call.control.request = change_new_id(r);
    return RPC_STREAM_CONTROL;
}

static void ask_next(struct kafka_request *r)
{
    struct changes *all = r->state;
    while (all->next < all->count) {
        struct change *change = &all->at[all->next];
        if (change->call.base.descriptor != NULL && kafka_now_ms(r->kafka) >= all->deadline_ms) {
            (void)change_report(r, change, KAFKA_REQUEST_TIMED_OUT,
                                "The request's time was over before this topic's turn.");
        }
        if (change->call.base.descriptor == NULL) {
            all->next++;
            continue;
        }
        all->is_asking = true;
        kafka_ask_controller(r, begin_attempt(r, change), &change->call.base,
                             &weir__stream_reply__descriptor, all->deadline_ms, on_reply, change);
        if (all->is_asking) {
            all->is_asking = false;
            return;
        }
    }
    all->deadline_ms =
        max_u64(kafka_now_ms(r->kafka) + SHOWN_MS, all->grows ? all->deadline_ms : 0);
    await_metadata(r);
}

void changes_run(struct kafka_request *r, bool is_dry, kafka_step *finish)
{
    struct changes *all = r->state;
    reject_twins(r, all);
    all->finish = finish;
    all->next = is_dry ? all->count : 0;
    ask_next(r);
}
