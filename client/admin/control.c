/* Changes of streams by STREAM_CONTROL. */
#include <weir/control.h>

#include <stdlib.h>

#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"

/* What the message points to. */
struct change {
    Weir__StreamControl body;
    union {
        Weir__StreamControl__Encryption encryption;
        Weir__StreamControl__Mode mode;
        Weir__StreamControl__MaxRecord max_record;
        Weir__StreamControl__Monitoring monitoring;
        Weir__StreamControl__Tags tags;
        Weir__StreamControl__Register enter;
        Weir__StreamControl__Deregister leave;
        Weir__StreamControl__ThirdCopy third_copy;
        Weir__StreamControl__RetentionSize retention_size;
    } part;
    Weir__Tag tag, *tags[1];
    char *text, *value, *texts[1];
};

/* Nothing of it is under way any more: the brokers know. */
static bool is_settled(const Weir__StreamInfo *stream)
{
    bool settled = admin_is_active(stream) &&
                   (stream->attributes == NULL || !stream->attributes->consumers_changing);
    for (size_t i = 0; settled && stream->attributes != NULL && i < stream->attributes->n_consumers;
         i++) {
        settled = stream->attributes->consumers[i]->state == WEIR__CONSUMER_STATE__CONSUMER_ACTIVE;
    }
    return settled;
}

static const struct admin_wait until_known = {
    .every_ms = 20,
    .is_settled = is_settled,
    .late = "the change is committed, but has not reached all brokers yet",
};

/* ---- what is asked for ---- */

static void take_encryption(struct change *change, bool encrypt)
{
    weir__stream_control__encryption__init(&change->part.encryption);
    change->part.encryption.encrypt = encrypt;
    change->part.encryption.key_id = change->text;
    change->body.kind_case = WEIR__STREAM_CONTROL__KIND_ENCRYPTION;
    change->body.encryption = &change->part.encryption;
}

static void take_mode(struct change *change, bool on_demand)
{
    weir__stream_control__mode__init(&change->part.mode);
    change->part.mode.mode =
        on_demand ? WEIR__STREAM_MODE__STREAM_ON_DEMAND : WEIR__STREAM_MODE__STREAM_PROVISIONED;
    change->body.kind_case = WEIR__STREAM_CONTROL__KIND_MODE;
    change->body.mode = &change->part.mode;
}

static void take_monitoring(struct change *change, uint32_t enable, uint32_t disable)
{
    weir__stream_control__monitoring__init(&change->part.monitoring);
    change->part.monitoring.enable = enable;
    change->part.monitoring.disable = disable;
    change->body.kind_case = WEIR__STREAM_CONTROL__KIND_MONITORING;
    change->body.monitoring = &change->part.monitoring;
}

static void take_tag(struct change *change, bool set)
{
    weir__stream_control__tags__init(&change->part.tags);
    weir__tag__init(&change->tag);
    change->tag.key = change->text;
    change->tag.value = change->value;
    change->tags[0] = &change->tag;
    change->texts[0] = change->text;
    change->part.tags.set = change->tags;
    change->part.tags.n_set = set ? 1 : 0;
    change->part.tags.remove = change->texts;
    change->part.tags.n_remove = set ? 0 : 1;
    change->body.kind_case = WEIR__STREAM_CONTROL__KIND_TAGS;
    change->body.tags = &change->part.tags;
}

static void take_consumer(struct change *change, bool enter)
{
    if (enter) {
        weir__stream_control__register__init(&change->part.enter);
        change->part.enter.consumer = change->text;
        change->body.kind_case = WEIR__STREAM_CONTROL__KIND_REGISTER_CONSUMER;
        change->body.register_consumer = &change->part.enter;
    } else {
        weir__stream_control__deregister__init(&change->part.leave);
        change->part.leave.consumer = change->text;
        change->body.kind_case = WEIR__STREAM_CONTROL__KIND_DEREGISTER_CONSUMER;
        change->body.deregister_consumer = &change->part.leave;
    }
}

static enum weir_status take_change(struct change *change, const struct weir_change *from,
                                    struct weir_error *error)
{
    switch (from->type) {
    case WEIR_CHANGE_ENCRYPT:
    case WEIR_CHANGE_DECRYPT:
        take_encryption(change, from->type == WEIR_CHANGE_ENCRYPT);
        return WEIR_OK;
    case WEIR_CHANGE_MODE:
        take_mode(change, from->on_demand);
        return WEIR_OK;
    case WEIR_CHANGE_MAX_RECORD:
        weir__stream_control__max_record__init(&change->part.max_record);
        change->part.max_record.kib = from->number;
        change->body.kind_case = WEIR__STREAM_CONTROL__KIND_MAX_RECORD;
        change->body.max_record = &change->part.max_record;
        return WEIR_OK;
    case WEIR_CHANGE_MONITOR:
        take_monitoring(change, from->number, 0);
        return WEIR_OK;
    case WEIR_CHANGE_UNMONITOR:
        take_monitoring(change, 0, from->number);
        return WEIR_OK;
    case WEIR_CHANGE_TAG:
    case WEIR_CHANGE_UNTAG:
        take_tag(change, from->type == WEIR_CHANGE_TAG);
        return WEIR_OK;
    case WEIR_CHANGE_REGISTER:
    case WEIR_CHANGE_DEREGISTER:
        take_consumer(change, from->type == WEIR_CHANGE_REGISTER);
        return WEIR_OK;
    case WEIR_CHANGE_THIRD_COPY:
        weir__stream_control__third_copy__init(&change->part.third_copy);
        change->part.third_copy.wait_ms = admin_third_copy(from->number);
        change->body.kind_case = WEIR__STREAM_CONTROL__KIND_THIRD_COPY;
        change->body.third_copy = &change->part.third_copy;
        return WEIR_OK;
    case WEIR_CHANGE_RETENTION_SIZE:
        weir__stream_control__retention_size__init(&change->part.retention_size);
        change->part.retention_size.mib = from->number;
        change->body.kind_case = WEIR__STREAM_CONTROL__KIND_RETENTION_SIZE;
        change->body.retention_size = &change->part.retention_size;
        return WEIR_OK;
    default:
        return handle_error(error, STATUS_INVALID, "not a change of a stream");
    }
}

static enum weir_status change(struct weir_client *client, const char *name,
                               const struct weir_change *from, const struct admin_way *way)
{
    struct change to = {.text = admin_text(from->text), .value = admin_text(from->value)};
    weir__stream_control__init(&to.body);
    to.body.name = admin_text(name);
    enum weir_status status = take_change(&to, from, way->error);
    const struct admin_question question = {.method = RPC_STREAM_CONTROL,
                                            .body = &to.body.base,
                                            .changes = true,
                                            .stream = name,
                                            .then = from->no_wait ? NULL : admin_wait,
                                            .wait = &until_known};
    return status == WEIR_OK ? admin_ask(client, &question, way) : status;
}

enum weir_status weir_stream_change_async(struct weir_client *client, const char *name,
                                          const struct weir_change *from, weir_done_fn *done,
                                          void *context)
{
    return change(client, name, from, ADMIN_CALL(from->timeout_ms, done, context));
}

enum weir_status weir_stream_change(struct weir_client *client, const char *name,
                                    const struct weir_change *from, struct weir_error *error)
{
    return change(client, name, from, ADMIN_WAIT(from->timeout_ms, NULL, error));
}

enum weir_status admin_stream_set(struct weir_client *client, const char *name,
                                  Weir__StreamControl *body, bool no_wait, uint32_t timeout_ms,
                                  struct weir_error *error)
{
    if (body->kind_case == WEIR__STREAM_CONTROL__KIND_RETENTION) { /* without Kinesis's bounds */
        return weir_stream_retention(client, name, body->retention->hours, timeout_ms, error);
    }
    body->name = admin_text(name);
    const struct admin_question question = {.method = RPC_STREAM_CONTROL,
                                            .body = &body->base,
                                            .changes = true,
                                            .stream = name,
                                            .then = no_wait ? NULL : admin_wait,
                                            .wait = &until_known};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

static enum weir_status change_topic(struct weir_client *client, const char *name,
                                     Weir__KafkaChange *kafka, const struct weir_kafka_change *from,
                                     struct weir_error *error)
{
    Weir__StreamControl body = WEIR__STREAM_CONTROL__INIT;
    body.kind_case = WEIR__STREAM_CONTROL__KIND_KAFKA;
    body.kafka = kafka;
    return admin_stream_set(client, name, &body, from->no_wait, from->timeout_ms, error);
}

enum weir_status admin_stream_compact(struct weir_client *client, const char *name,
                                      const struct weir_kafka_change *how, struct weir_error *error)
{
    Weir__KafkaChange kafka = WEIR__KAFKA_CHANGE__INIT;
    kafka.action = WEIR__KAFKA_CHANGE__ACTION__SETTINGS;
    kafka.starts_compaction = true;
    return change_topic(client, name, &kafka, how, error);
}

enum weir_status weir_stream_kafka(struct weir_client *client, const char *name,
                                   const struct weir_kafka_change *from, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__KafkaChange kafka = WEIR__KAFKA_CHANGE__INIT;
    Weir__KafkaSetting *set = arena_take(&arena, (from->setting_count + 1) * sizeof(*set));
    kafka.set = arena_take(&arena, (from->setting_count + 1) * sizeof(Weir__KafkaSetting *));
    kafka.remove = arena_take(&arena, (from->setting_count + 1) * sizeof(char *));
    if (set == NULL || kafka.set == NULL || kafka.remove == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    kafka.action = from->off ? WEIR__KAFKA_CHANGE__ACTION__OFF : WEIR__KAFKA_CHANGE__ACTION__ON;
    for (size_t i = 0; i < from->setting_count; i++) {
        weir__kafka_setting__init(&set[i]);
        set[i].name = admin_text(from->settings[i].name);
        set[i].value = admin_text(from->settings[i].value);
        if (from->settings[i].value == NULL) {
            kafka.remove[kafka.n_remove++] = set[i].name;
        } else {
            kafka.set[kafka.n_set++] = &set[i];
        }
    }
    return change_topic(client, name, &kafka, from, error);
}
