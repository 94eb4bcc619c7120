/* Since which version of commands (FORMAT_COMMAND, base/formats.h) a field of them exists. A kind
 * of command is a field of Command, so it stands here, too. And VERSION_REACHED, which records the version
 * that all controllers know. */
#include <stddef.h>
#include <stdint.h>

#include "base/minmax.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/internal.h"
#include "controller/state/command/queues.h"
#include "proto/schema/command.pb-c.h"
#include "proto/schema/command_version.h"

/* All that is not here is known to every peer. Whoever adds a kind, or a field at any depth, raises
 * FORMAT_COMMAND unless that has been done since the last release, and adds a row: a unit test
 * counts them. What gives an old field, or a new value of it, another effect needs a new field,
 * too: controllers of both versions have to come to the same rows. */
static const struct since {
    const ProtobufCMessageDescriptor *message;
    uint32_t field, version;
} fields_since[] = {
    {&weir__command__descriptor, WEIR__COMMAND__KIND_REJECTED, 9},
    {&weir__command__descriptor, WEIR__COMMAND__KIND_ERASURE, 9},
    {&weir__cluster_settings__descriptor, 4200 /* is_erasing */, 9},
    {&weir__stream_attributes__descriptor, 2400 /* rejected_of_stream */, 9},
    {&weir__stream_attributes__descriptor, 2401 /* rejected_of_queue */, 9},
    {&weir__cmd_queue__descriptor, 3250 /* undo */, 9},
    {&weir__archive_recovery__descriptor, 3250 /* is_stream */, 9},
    {&weir__archive_recovery__descriptor, 3251 /* is_queue */, 9},
    {&weir__archive_settings__descriptor, 3250 /* cuts_all */, 9},
    {&weir__site_start__descriptor, 3250 /* at_ms */, 9},
    {&weir__rights_row__descriptor, 2700 /* certificates_before_ms */, 9},
    {&weir__rights_row__descriptor, 2701 /* certificate_names */, 9},
    {&weir__cmd_rights__descriptor, 2700 /* certificate_names */, 9},
    {&weir__archive_settings__descriptor, 3200 /* keys */, 9},
    {&weir__archive_settings__descriptor, 3201 /* was_clear */, 9},
    {&weir__cmd_archive__descriptor, 3200 /* key */, 9},
    {&weir__cmd_archive__descriptor, 3201 /* lost_keys */, 9},
    {&weir__archive_settings__descriptor, 3450 /* audit_stream */, 9},
    {&weir__cmd_archive__descriptor, 3450 /* caught_up */, 9},
    {&weir__cmd_archive__descriptor, 3451 /* creates_audit_stream */, 9},
    {&weir__stream_attributes__descriptor, 3450 /* archive_is_catching_up */, 9},
    {&weir__archive_key__descriptor, 1 /* id */, 9},
    {&weir__archive_key__descriptor, 2 /* value */, 9},
    {&weir__kafka_topic__descriptor, 4000 /* compacts */, 9},
    {&weir__kafka_change__descriptor, 4000 /* starts_compaction */, 9},
    {&weir__kafka_link__descriptor, 2550 /* shares_epoch */, 9},
    {&weir__archive_settings__descriptor, 3400 /* recovery_key */, 9},
    {&weir__archive_settings__descriptor, 3401 /* recovery_ca */, 9},
    {&weir__archive_settings__descriptor, 3402 /* recovery_ca_id */, 9},
    {&weir__archive_settings__descriptor, 3403 /* drops_recovery_ca */, 9},
    {&weir__rights_row__descriptor, 2750 /* revocation */, 9},
    {&weir__cmd_site__descriptor, 3300 /* services */, 9},
    {&weir__cmd_site__descriptor, 3301 /* aside_expired_ms */, 9},
    {&weir__cmd_site__descriptor, 3302 /* aside_dismissed_ms */, 9},
    {&weir__site__descriptor, 3300 /* services */, 9},
    {&weir__site__descriptor, 3301 /* aside_expired_ms */, 9},
    {&weir__site__descriptor, 3302 /* aside_dismissed_ms */, 9},
    {&weir__site_start__descriptor, 3300 /* loses_nothing */, 9},
    {&weir__stream_attributes__descriptor, 2800 /* hides_sizes */, 9},
};

uint32_t command_field_version(const ProtobufCMessageDescriptor *message, uint32_t field)
{
    for (size_t i = 0; i < sizeof(fields_since) / sizeof(fields_since[0]); i++) {
        if (fields_since[i].message == message && fields_since[i].field == field) {
            return fields_since[i].version;
        }
    }
    return OLDEST_PEER_COMMANDS;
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

/* Ends: the schema of commands nests to a depth of its own, and what is unpacked is a tree. */
uint32_t command_version(const ProtobufCMessage *message) /* NOLINT(misc-no-recursion) */
{
    uint32_t version = OLDEST_PEER_COMMANDS;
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
        bool leaves_1_3 = settings->command_version < COMMAND_VERSION_9 &&
                          command->version_reached->version >= COMMAND_VERSION_9;
        if (leaves_1_3) {
            command_end_implicit_rights(db, settings);
            archive_raise_old_keep(db, settings->archive);
        }
        settings->command_version = command->version_reached->version;
        db_settings_put(db, settings);
        if (leaves_1_0) {
            queues_mark_unread(db);
        }
        if (leaves_1_3) {
            archive_cover_after_upgrade(db, settings);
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
