/* Since which version of commands (FORMAT_COMMAND, base/formats.h) a field of them exists. A kind
 * of command is a field of Command, so it stands here, too. And VERSION_REACHED, which records the version
 * that all controllers know. */
#include <stddef.h>
#include <stdint.h>

#include "base/formats.h"
#include "base/minmax.h"
#include "controller/state/command/queues.h"
#include "lib/archive/row.h"
#include "lib/usage/usage.h"
#include "proto/schema/command.pb-c.h"
#include "proto/schema/command_version.h"

/* All that is not here is of the oldest version. Whoever adds a kind, or a field at any depth, raises
 * FORMAT_COMMAND unless that has been done since the last release, and adds a row: a unit test
 * counts them. What gives an old field, or a new value of it, another effect needs a new field,
 * too: controllers of both versions have to come to the same rows. */
static const struct since {
    const ProtobufCMessageDescriptor *message;
    uint32_t field, version;
} fields_since[] = {
    {&weir__command__descriptor, WEIR__COMMAND__KIND_TABLE_CONTROL, 3},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_TABLE_WRITES, 3},
    {&weir__lease_checkpoint_item__descriptor, 5 /* note */, 3},
    {&weir__lease_checkpoint_item__descriptor, 140 /* memo */, 6},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_DEFINITION, 3},
    {&weir__tag__descriptor, 270 /* colon */, 3},
    {&weir__cmd_create_stream__descriptor, 270 /* spread */, 3},
    {&weir__cmd_create_stream__descriptor, 280 /* for_firehose */, 3},
    {&weir__app_control__descriptor, 11 /* adopted */, 3},
    {&weir__app_control__descriptor, 12 /* leases */, 3},
    {&weir__stream_control__descriptor, WEIR__STREAM_CONTROL__KIND_DISTRIBUTION, 3},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_RIGHTS, 3},
    {&weir__cmd_key_create__descriptor, 160 /* needs_user */, 3},
    {&weir__stream_control__policy__descriptor, 160 /* binds */, 3},
    {&weir__command__descriptor, 3 /* by */, 3},
    {&weir__stream_control__descriptor, 280 /* by */, 3},
    {&weir__reshard__descriptor, 280 /* by */, 3},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_NOTED, 3},
    {&weir__cmd_ring__descriptor, 9 /* change */, 3},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_VERSION_REACHED, 4},
    {&weir__cmd_version_reached__descriptor, 2000 /* brokers_version */, 8},
    {&weir__table_info__descriptor, 12 /* ttl_attribute */, 4},
    {&weir__table_control__descriptor, 6 /* ttl */, 4},
    {&weir__table_control__descriptor, 7 /* index_units */, 4},
    {&weir__table_control__descriptor, 8 /* with_settings */, 4},
    {&weir__app_control__descriptor, 300 /* in_table */, 4},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_TEAM, 7},
    {&weir__app_control__descriptor, 720 /* group */, 7},
    {&weir__app_control__descriptor, 721 /* later_action */, 7},
    {&weir__cmd_app_control__descriptor, 720 /* removes_stream */, 7},
    {&weir__cmd_app_control__descriptor, 721 /* restored */, 7},
    {&weir__cmd_table_writes__descriptor, 720 /* former */, 7},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_KEY_USES, 7},
    {&weir__stream_control__descriptor, WEIR__STREAM_CONTROL__KIND_RETENTION_SIZE, 7},
    {&weir__stream_control__descriptor, WEIR__STREAM_CONTROL__KIND_KAFKA, 7},
    {&weir__cmd_create_stream__descriptor, 1340 /* kafka */, 7},
    {&weir__cmd_expire_shards__descriptor, 1080 /* by_size */, 7},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_QUEUE, 4},
    {&weir__cmd_ring__descriptor, 10 /* managed */, 4},
    {&weir__cmd_register_broker__descriptor, 320 /* disks */, 4},
    {&weir__cmd_register_broker__descriptor, 1300 /* kafka_listeners */, 7},
    {&weir__cmd_broker_down__descriptor, 320 /* disk_gen */, 4},
    {&weir__cmd_shards_dropped__descriptor, 320 /* disk_gen */, 4},
    {&weir__cmd_move_begin__item__descriptor, 320 /* to_disk_gen */, 4},
    {&weir__broker_control__descriptor, 320 /* disk_gen */, 4},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_ARCHIVE, 4},
    {&weir__archive_control__descriptor, 20 /* before */, 5},
    {&weir__cmd_archive__descriptor, 30 /* living_line */, 5},
    {&weir__archive_change__descriptor, 30 /* generation */, 5},
    {&weir__archive_tip__descriptor, 1380 /* ordinal_end */, 7},
    {&weir__archive_tip__descriptor, 1381 /* created_max_ms */, 7},
    {&weir__archive_start__descriptor, 1380 /* ordinal */, 7},
    {&weir__archive_control__descriptor, 30 /* recovery */, 5},
    {&weir__archive_settings__descriptor, 30 /* generation */, 5},
    {&weir__archive_settings__descriptor, 31 /* generation_line */, 5},
    {&weir__archive_settings__descriptor, 32 /* restored_index */, 5},
    {&weir__archive_settings__descriptor, 33 /* longest_lag_ms */, 5},
    {&weir__archive_settings__descriptor, 2060 /* cuts */, 8},
    {&weir__archive_settings__descriptor, 2080 /* covers_all */, 8},
    {&weir__archive_settings__descriptor, 2081 /* allows_clear */, 8},
    {&weir__archive_control__descriptor, 2080 /* ends_all */, 8},
    {&weir__archive_change__descriptor, 2080 /* is_floor */, 8},
    {&weir__archive_change__descriptor, 2290 /* has_siblings */, 8},
    {&weir__cmd_archive__descriptor, 2080 /* covered */, 8},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_LOW_DISKS, 5},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_RESEAL, 5},
    {&weir__cmd_queue__descriptor, 14 /* follow_aliases */, 5},
    {&weir__cmd_queue__descriptor, 520 /* escrow */, 5},
    {&weir__cmd_queue__descriptor, 521 /* avoided_ledgers */, 5},
    {&weir__cmd_queue__descriptor, 522 /* lost_ledger */, 5},
    {&weir__cmd_queue__descriptor, 523 /* losing_queues */, 5},
    {&weir__cmd_ring__change__descriptor, 8 /* sets_policy */, 5},
    {&weir__cmd_ring__change__descriptor, 9 /* policy */, 5},
    {&weir__cmd_ring__change__descriptor, 10 /* traits */, 5},
    {&weir__cmd_ring__change__descriptor, 11 /* grant */, 5},
    {&weir__cmd_ring__change__descriptor, 12 /* revoked_grant */, 5},
    {&weir__cmd_ring__change__descriptor, 13 /* material_id */, 5},
    {&weir__cmd_ring__change__descriptor, 14 /* expires_ms */, 5},
    {&weir__cmd_ring__change__descriptor, 15 /* deletes_material */, 5},
    {&weir__cmd_topic__descriptor, 570 /* free */, 5},
    {&weir__queue_task__descriptor, 11 /* keys_version */, 5},
    {&weir__queue_loads__part__descriptor, 13 /* is_empty */, 5},
    {&weir__queue_loads__part__descriptor, 14 /* is_closed */, 5},
    {&weir__queue_loads__part__descriptor, 15 /* foreign_keys */, 5},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_FLOWS, 6},
    {&weir__command__descriptor, 4 /* history_divisor */, 6},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_ORIGIN, 6},
    {&weir__cmd_stream_control__descriptor, 2 /* warm_shards */, 6},
    {&weir__cmd_stream_control__descriptor, 2020 /* limits_by_user */, 8},
    {&weir__table_request__descriptor, 6 /* token */, 6},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_SKIP_DAMAGE, 6},
    {&weir__cmd_queue__descriptor, 119 /* notes_expiry */, 6},
    {&weir__topic_cursor__descriptor, 134 /* undecided */, 6},
    {&weir__cmd_expire_shards__descriptor, 139 /* misdated_streams */, 6},
    {&weir__cmd_create_stream__descriptor, 161 /* allow_dead_broker */, 6},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_USAGE, 7},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_KAFKA_GROUPS, 7},
    {&weir__cmd_flows__descriptor, 1020 /* usage */, 7},
    {&weir__flow_increment__descriptor, 1020 /* delivered_bytes */, 7},
    {&weir__flow_increment__descriptor, 1021 /* converted_bytes */, 7},
    {&weir__flow_increment__descriptor, 750 /* flaws */, 7},
    {&weir__rights_row__descriptor, 1040 /* provider */, 7},
    {&weir__cmd_move_begin__descriptor, 710 /* by_bytes */, 7},
    {&weir__cmd_topic__descriptor, 1160 /* bulk */, 7},
    {&weir__topic_control__descriptor, 1160 /* bulk */, 7},
    {&weir__topic_cursors__descriptor, 1160 /* progress */, 7},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_SITE, 8},
    {&weir__cmd_register_broker__descriptor, 2040 /* is_first */, 8},
    {&weir__archive_settings__descriptor, 2040 /* max_behind_ms */, 8},
    {&weir__archive_settings__descriptor, 2260 /* is_taken_over */, 8},
    {&weir__cmd_queue__escrow__descriptor, 1160 /* clears */, 7},
    {&weir__table_flaws__descriptor, 2180 /* sibling */, 8},
    {&weir__table_flaws__descriptor, 2181 /* outdated */, 8},
    {&weir__kafka_topic__descriptor, 2100 /* closed */, 8},
    {&weir__kafka_topic__descriptor, 2101 /* hash_order */, 8},
    {&weir__cmd_shards_sealed__shard__descriptor, 2100 /* ordinal_end */, 8},
    {&weir__cmd_archive__resumed__descriptor, 2100 /* ordinal_end */, 8},
    {&weir__cmd_flows__descriptor, 2310 /* fan_out */, 8},
    {&weir__team__descriptor, 7 /* counts_all */, 8},
    {&weir__stream_attributes__descriptor, 2800 /* hides_sizes */, 9},
    {&weir__flow_increment__descriptor, 2310 /* notifications */, 8},
};

uint32_t command_field_version(const ProtobufCMessageDescriptor *message, uint32_t field)
{
    for (size_t i = 0; i < sizeof(fields_since) / sizeof(fields_since[0]); i++) {
        if (fields_since[i].message == message && fields_since[i].field == field) {
            return fields_since[i].version;
        }
    }
    return OLDEST_COMMAND;
}

static uint32_t greater(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

/* Whether a value is not what it is when nothing was sent. */
static bool is_set(const uint8_t *value, const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_STRING: {
        const char *text = *(const char *const *)(const void *)value;
        return text != NULL && text[0] != '\0';
    }
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)(const void *)value)->len > 0;
    case PROTOBUF_C_TYPE_MESSAGE:
        return *(const ProtobufCMessage *const *)(const void *)value != NULL;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return *(const uint64_t *)(const void *)value != 0;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
    default:
        return *(const uint32_t *)(const void *)value != 0; /* protobuf_c_boolean is an int */
    }
}

/* 0: it is not set. */
static uint32_t version_of(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const uint8_t *base = (const uint8_t *)message, *value = base + field->offset;
    const void *quantifier = base + field->quantifier_offset;
    uint32_t version = command_field_version(message->descriptor, field->id);
    bool is_message = field->type == PROTOBUF_C_TYPE_MESSAGE;
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        size_t count = *(const size_t *)quantifier;
        ProtobufCMessage *const *items = *(ProtobufCMessage *const *const *)(const void *)value;
        for (size_t i = 0; is_message && i < count; i++) {
            version = greater(version, command_version(items[i]));
        }
        return count > 0 ? version : 0;
    }
    bool is_choice = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
    if (is_choice ? *(const uint32_t *)quantifier != field->id : !is_set(value, field)) {
        return 0;
    }
    const ProtobufCMessage *one =
        is_message ? *(const ProtobufCMessage *const *)(const void *)value : NULL;
    return one == NULL ? version : greater(version, command_version(one));
}

/* An older controller would store a row of a newer kind, and then fail to load its rights. */
static uint32_t version_of_kind(const ProtobufCMessage *message)
{
    if (message->descriptor == &weir__archive_change__descriptor &&
        ((const Weir__ArchiveChange *)message)->kind == ARCHIVE_TRIM) {
        return COMMAND_VERSION_8;
    }
    if (message->descriptor == &weir__usage_row__descriptor &&
        ((const Weir__UsageRow *)message)->n_amounts > USAGE_FIRST_UNITS) {
        return COMMAND_VERSION_8;
    }
    if (message->descriptor != &weir__rights_row__descriptor) {
        return OLDEST_COMMAND;
    }
    Weir__RightsRow__Kind kind = ((const Weir__RightsRow *)message)->kind;
    return kind == WEIR__RIGHTS_ROW__KIND__PROVIDER  ? (uint32_t)COMMAND_VERSION_7
           : kind == WEIR__RIGHTS_ROW__KIND__SETTING ? (uint32_t)COMMAND_VERSION_6
           : kind == WEIR__RIGHTS_ROW__KIND__PROFILE ? (uint32_t)COMMAND_VERSION_5
                                                     : OLDEST_COMMAND;
}

/* Ends: the schema of commands nests to a depth of its own, and what is unpacked is a tree. */
uint32_t command_version(const ProtobufCMessage *message) /* NOLINT(misc-no-recursion) */
{
    uint32_t version = version_of_kind(message);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        version = greater(version, version_of(message, &message->descriptor->fields[i]));
    }
    return version;
}

void command_version_reached(struct db *db, const Weir__Command *command, struct db_result *result)
{
    Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    if (command->version_reached->version > settings->command_version) {
        bool leaves_1_0 = settings->command_version < COMMAND_VERSION_6 &&
                          command->version_reached->version >= COMMAND_VERSION_6;
        /* What command_renew_rights() had to leave out for a backup of an earlier release. */
        if (leaves_1_0 && db_restored_about_ms(db) != 0) {
            settings->keys_version = max_u64(db_meta(db)->time_ms, settings->keys_version + 1);
        }
        settings->command_version = command->version_reached->version;
        db_settings_put(db, settings);
        if (leaves_1_0) {
            queues_mark_unread(db);
        }
    }
    uint32_t brokers_version = command->version_reached->brokers_version;
    if (brokers_version != 0 && brokers_version != settings->brokers_version) {
        settings->brokers_version = brokers_version;
        db_settings_put(db, settings);
    }
    weir__cluster_settings__free_unpacked(settings, NULL);
}

bool command_has_reached(struct db *db, uint32_t version)
{
    Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return false;
    }
    bool has_reached = settings->command_version >= version;
    weir__cluster_settings__free_unpacked(settings, NULL);
    return has_reached;
}
