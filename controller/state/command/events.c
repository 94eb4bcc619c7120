/* What is told of commands that somebody asked for (db_event()): in the words of weirctl, so that
 * who reads it can do the same or the opposite. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/leases.h"
#include "lib/delivery/spec/options.h"
#include "lib/dynamodb/write.h"
#include "lib/setting/stream.h"

/* The values that the stream has now, of the rows that this kind of change sets. Of several rows,
 * those that have their default are left out: "write-bytes is 4MiB, read-calls is none". */
static void tell_settings(struct db *db, const char *name, Weir__StreamControl__KindCase kind)
{
    const struct stream_setting *first = stream_setting_of(kind);
    struct db_stream stream;
    if (first == NULL || !db_stream_find(db, name, &stream)) {
        return;
    }
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream.id);
    bool is_several = kind == WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS;
    char text[300] = "", value[SETTING_TEXT_BYTES];
    for (size_t i = 0; attributes != NULL && i < STREAM_SETTING_COUNT; i++) {
        const struct stream_setting *setting = &stream_settings[i];
        size_t size = strlen(text);
        stream_setting_text(setting, stream.retention_hours, attributes, value);
        if (stream_setting_kind(setting) == kind &&
            (!is_several || strcmp(value, setting->row.fallback) != 0)) {
            (void)snprintf(text + size, sizeof(text) - size, "%s%s is %.200s", size > 0 ? ", " : "",
                           setting->row.name, value);
        }
    }
    db_event(db, is_several || first->is_limit ? DB_TOPIC_LIMITS : DB_TOPIC_STREAM, name, "%s",
             text[0] == '\0' && is_several ? "limits are the defaults" : text);
}

static void tell_encryption(struct db *db, const Weir__StreamControl *in)
{
    struct db_stream stream;
    if (!in->encryption->encrypt) {
        bool is_archived =
            db_stream_find(db, in->name, &stream) && archive_stream_since_ms(db, stream.id) != 0;
        db_event(db, DB_TOPIC_STREAM, in->name, "new records are not encrypted any more%s",
                 is_archived ? ", and are archived in plaintext" : "");
    } else {
        db_event(db, DB_TOPIC_STREAM, in->name, "new records are encrypted with %.100s",
                 in->encryption->key_id[0] != '\0' ? in->encryption->key_id
                                                   : "the cluster's own key");
    }
}

static void tell_policy(struct db *db, const Weir__StreamControl *in)
{
    db_event(db, DB_TOPIC_POLICY, in->name, "resource policy of the %s%.128s was %s",
             in->policy->consumer[0] != '\0' ? "consumer " : "stream", in->policy->consumer,
             in->policy->policy[0] != '\0' ? "set" : "removed");
}

static void tell_kafka(struct db *db, const char *stream, const Weir__KafkaChange *in)
{
    if (in->action != WEIR__KAFKA_CHANGE__ACTION__SETTINGS) {
        db_event(db, DB_TOPIC_STREAM, stream, "is %s Kafka topic",
                 in->action == WEIR__KAFKA_CHANGE__ACTION__ON ? "a" : "not a");
    }
    if (in->starts_compaction) {
        db_event(db, DB_TOPIC_STREAM, stream, "is compacted");
    }
    for (size_t i = 0; i < in->n_set; i++) {
        db_event(db, DB_TOPIC_STREAM, stream, "Kafka setting %.60s is %.60s", in->set[i]->name,
                 in->set[i]->value);
    }
    for (size_t i = 0; i < in->n_remove; i++) {
        db_event(db, DB_TOPIC_STREAM, stream, "Kafka setting %.60s has its default", in->remove[i]);
    }
}

static void tell_stream(struct db *db, const Weir__StreamControl *in)
{
    switch ((unsigned)in->kind_case) {
    case WEIR__STREAM_CONTROL__KIND_ENCRYPTION:
        tell_encryption(db, in);
        break;
    case WEIR__STREAM_CONTROL__KIND_TAGS:
        db_event(db, DB_TOPIC_STREAM, in->name, "tags: %zu set, %zu removed", in->tags->n_set,
                 in->tags->n_remove);
        break;
    case WEIR__STREAM_CONTROL__KIND_POLICY:
        tell_policy(db, in);
        break;
    case WEIR__STREAM_CONTROL__KIND_REGISTER_CONSUMER:
        db_event(db, DB_TOPIC_STREAM, in->name, "consumer %.128s was registered",
                 in->register_consumer->consumer);
        break;
    case WEIR__STREAM_CONTROL__KIND_DEREGISTER_CONSUMER:
        db_event(db, DB_TOPIC_STREAM, in->name, "consumer %.128s was deregistered",
                 in->deregister_consumer->consumer);
        break;
    case WEIR__STREAM_CONTROL__KIND_DELETE_STREAM:
        db_event(db, DB_TOPIC_STREAM, in->name, "was deleted");
        break;
    case WEIR__STREAM_CONTROL__KIND_KAFKA:
        tell_kafka(db, in->name, in->kafka);
        break;
    case WEIR__STREAM_CONTROL__KIND_ACCOUNT:
    case WEIR__STREAM_CONTROL__KIND_LIMITS:
        db_event(db, DB_TOPIC_LIMITS, "", "limits of the whole cluster were changed");
        break;
    default:
        tell_settings(db, in->name, in->kind_case);
        break;
    }
}

static void tell_reshard(struct db *db, const Weir__Reshard *in)
{
    if (in->kind_case == WEIR__RESHARD__KIND_SPLIT) {
        db_event(db, DB_TOPIC_STREAM, in->name, "shard %u is split", in->split->shard);
    } else if (in->kind_case == WEIR__RESHARD__KIND_MERGE) {
        db_event(db, DB_TOPIC_STREAM, in->name, "shards %u and %u are merged", in->merge->shard,
                 in->merge->with);
    } else {
        db_event(db, DB_TOPIC_STREAM, in->name, "gets %u shards", in->count->shards);
    }
}

static void tell_scale(struct db *db, const Weir__CmdScale *in)
{
    struct db_stream stream;
    if (db_stream_get(db, in->stream, &stream)) {
        db_event(db, DB_TOPIC_STREAM, stream.name,
                 "follows its load: %zu shards are split, %zu pairs merged", in->n_splits,
                 in->n_merges);
    }
}

static void tell_broker(struct db *db, const Weir__BrokerControl *in)
{
    static const char *const texts[] = {
        [WEIR__BROKER_CONTROL__ACTION__DRAIN] = "is drained",
        [WEIR__BROKER_CONTROL__ACTION__CANCEL] = "is not drained or replaced any more",
        [WEIR__BROKER_CONTROL__ACTION__REPLACE] = "is replaced: its replicas are made elsewhere",
        [WEIR__BROKER_CONTROL__ACTION__REMOVE] = "was removed",
        [WEIR__BROKER_CONTROL__ACTION__LABEL] = "is in zone",
    };
    if (in->action == WEIR__BROKER_CONTROL__ACTION__REBALANCE ||
        in->action == WEIR__BROKER_CONTROL__ACTION__STOP_REBALANCE) {
        db_event(db, DB_TOPIC_MEMBER, "", "rebalancing of replicas was %s",
                 in->action == WEIR__BROKER_CONTROL__ACTION__REBALANCE ? "begun" : "stopped");
    } else if ((size_t)in->action < sizeof(texts) / sizeof(texts[0]) && texts[in->action] != NULL) {
        db_event(db, DB_TOPIC_MEMBER, "", "broker-%u %s%s%.60s", in->broker, texts[in->action],
                 in->zone[0] != '\0' ? " " : "", in->zone);
    }
}

static void tell_balance(struct db *db, const Weir__BalanceControl *in)
{
    for (size_t i = 0; i < in->n_changes; i++) {
        if (in->changes[i]->value == UINT64_MAX) {
            db_event(db, DB_TOPIC_SETTING, "", "balance: %.40s is the default",
                     in->changes[i]->key);
        } else {
            db_event(db, DB_TOPIC_SETTING, "", "balance: %.40s is %" PRIu64, in->changes[i]->key,
                     in->changes[i]->value);
        }
    }
}

struct compared_specs {
    struct spec versions[2];
    char texts[2][SPEC_OPTION_TEXT_BYTES];
};

/* ": interval, prefix", of a delivery that has just got a new version. Whoever reads events may not
 * be allowed to see the values. */
static void name_changed_options(struct db *db, const char *name, char *out, size_t size)
{
    Weir__Definition *row = db_definition_find(db, SPEC_KIND, name);
    struct compared_specs *both = malloc(sizeof(*both));
    bool is_known = row != NULL && both != NULL;
    for (uint32_t i = 0; is_known && i < 2; i++) {
        AUTO(buf_release) struct buf body = {0};
        is_known =
            db_definition_body_get(db, row->id, row->version - i, &body) &&
            spec_parse(buf_bytes(&body), &both->versions[i], &(struct error){0}) == STATUS_OK;
    }
    for (size_t i = 0; is_known && i < SPEC_OPTION_COUNT; i++) {
        const struct spec_option *option = &spec_options[i];
        bool is_set = spec_option_text(option, &both->versions[0], TARGET_TYPES, both->texts[0]),
             was_set = spec_option_text(option, &both->versions[1], TARGET_TYPES, both->texts[1]);
        if ((is_set || was_set) && strcmp(both->texts[0], both->texts[1]) != 0) {
            size_t used = strlen(out);
            (void)snprintf(out + used, size - used, "%s%s", used == 0 ? ": " : ", ",
                           option->row.name);
        }
    }
    free(both);
    weir__definition__free_unpacked(row, NULL);
}

static void tell_definition(struct db *db, const Weir__DefinitionControl *in)
{
    static const char *const texts[] = {
        [WEIR__DEFINITION_CONTROL__ACTION__CREATE] = "created",
        [WEIR__DEFINITION_CONTROL__ACTION__UPDATE] = "changed",
        [WEIR__DEFINITION_CONTROL__ACTION__PAUSE] = "paused or resumed",
        [WEIR__DEFINITION_CONTROL__ACTION__REWIND] = "rewound",
        [WEIR__DEFINITION_CONTROL__ACTION__DELETE] = "deleted",
    };
    char options[120] = "";
    if (in->action == WEIR__DEFINITION_CONTROL__ACTION__UPDATE && in->definition->body.len > 0 &&
        strcmp(in->definition->kind, SPEC_KIND) == 0) {
        name_changed_options(db, in->definition->name, options, sizeof(options));
    }
    if ((size_t)in->action < sizeof(texts) / sizeof(texts[0]) && texts[in->action] != NULL) {
        db_event(db, DB_TOPIC_APPLICATION, "", "%.32s %.128s was %s%s", in->definition->kind,
                 in->definition->name, texts[in->action], options);
    }
}

static void tell_key(struct db *db, const Weir__Command *command)
{
    if (command->kind_case == WEIR__COMMAND__KIND_KEY_CREATE) {
        db_event(db, DB_TOPIC_KEY, "", "access key %.40s of %.64s was created",
                 command->key_create->id, command->key_create->name);
    } else {
        db_event(db, DB_TOPIC_KEY, "", "access key %.40s was deleted", command->key_delete->id);
    }
}

static void tell_ring(struct db *db, const Weir__CmdRing *in)
{
    static const char *const texts[] = {
        [WEIR__RING_CONTROL__ACTION__NONE] = "given other tags, a description or a rotation",
        [WEIR__RING_CONTROL__ACTION__CREATE] = "created",
        [WEIR__RING_CONTROL__ACTION__ENABLE] = "enabled",
        [WEIR__RING_CONTROL__ACTION__DISABLE] = "disabled",
        [WEIR__RING_CONTROL__ACTION__ROTATE] = "rotated",
        [WEIR__RING_CONTROL__ACTION__DELETE] = "marked for deletion",
        [WEIR__RING_CONTROL__ACTION__CANCEL_DELETION] = "kept: its deletion was cancelled",
        [WEIR__RING_CONTROL__ACTION__ALIAS] = "named",
        [WEIR__RING_CONTROL__ACTION__UNALIAS] = "freed of a name",
    };
    if ((size_t)in->action < sizeof(texts) / sizeof(texts[0]) && texts[in->action] != NULL) {
        db_event(db, DB_TOPIC_KEY, "", "encryption key %.100s was %s%s%.100s%s", in->key,
                 in->gone ? "destroyed" : texts[in->action], in->alias[0] != '\0' ? " (" : "",
                 in->alias, in->alias[0] != '\0' ? ")" : "");
    }
}

/* The other actions tell their former positions (lease_former.c). */
static void tell_application(struct db *db, const Weir__AppControl *in)
{
    bool is_deleted = in->action == WEIR__APP_CONTROL__ACTION__DELETE;
    if (is_deleted || in->action == WEIR__APP_CONTROL__ACTION__ADOPT) {
        db_event(db, DB_TOPIC_APPLICATION, in->stream, "application %.128s was %s", in->application,
                 is_deleted ? "deleted, with its checkpoints"
                            : "made from one of Amazon's client library");
    }
}

/* Of an application whose leases are items. Its writes are all updates, or all deletions. */
static void tell_table_leases(struct db *db, const Weir__CmdTableWrites *in)
{
    const Weir__TableRequest *request =
        in->writes != NULL && in->writes->n_requests > 0 ? in->writes->requests[0] : NULL;
    bool deletes =
        request != NULL && request->n_writes > 0 && request->writes[0]->kind == WRITE_DELETE;
    lease_tell_former(db, deletes ? "lost checkpoints to a deletion" : "was reset", in->former);
}

void command_tell(struct db *db, const Weir__Command *command)
{
    switch ((unsigned)command->kind_case) {
    case WEIR__COMMAND__KIND_CREATE_STREAM:
        db_event(db, DB_TOPIC_STREAM, command->create_stream->name, "was created with %u shard%s",
                 command->create_stream->shards, command->create_stream->shards == 1 ? "" : "s");
        break;
    case WEIR__COMMAND__KIND_DELETE_STREAM:
        db_event(db, DB_TOPIC_STREAM, command->delete_stream->name, "was deleted");
        break;
    case WEIR__COMMAND__KIND_CHANGE_RETENTION:
        tell_settings(db, command->change_retention->name, WEIR__STREAM_CONTROL__KIND_RETENTION);
        break;
    case WEIR__COMMAND__KIND_STREAM_CONTROL:
        tell_stream(db, command->stream_control->control);
        break;
    case WEIR__COMMAND__KIND_RESHARD:
        tell_reshard(db, command->reshard->reshard);
        break;
    case WEIR__COMMAND__KIND_SCALE:
        tell_scale(db, command->scale);
        break;
    case WEIR__COMMAND__KIND_KEY_CREATE:
    case WEIR__COMMAND__KIND_KEY_DELETE:
        tell_key(db, command);
        break;
    case WEIR__COMMAND__KIND_RING:
        tell_ring(db, command->ring);
        break;
    case WEIR__COMMAND__KIND_BROKER_CONTROL:
        tell_broker(db, command->broker_control->control);
        break;
    case WEIR__COMMAND__KIND_BALANCE:
        tell_balance(db, command->balance->control);
        break;
    case WEIR__COMMAND__KIND_DEFINITION:
        tell_definition(db, command->definition->control);
        break;
    case WEIR__COMMAND__KIND_APP_CONTROL:
        tell_application(db, command->app_control->control);
        break;
    case WEIR__COMMAND__KIND_TABLE_WRITES:
        if (command->table_writes->former != NULL) {
            tell_table_leases(db, command->table_writes);
        }
        break;
    default: /* not asked for, or told where it happens */
        break;
    }
}

void command_noted(struct db *db, const Weir__Command *command, struct db_result *result)
{
    (void)result;
    db_event(db, DB_TOPIC_MEMBER, "", "%s", command->noted->text);
}
