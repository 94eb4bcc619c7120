#include "lib/setting/stream.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "lib/archive/row.h"

enum { HOUR_MS = 60 * 60 * 1000 };

const struct stream_setting stream_settings[STREAM_SETTING_COUNT] = {
#define X(name, value, type, fallback, label, help, ...) \
    {SETTING_ROW(name, value, type, fallback, label, help), __VA_ARGS__},
    STREAM_SETTINGS(X)
#undef X
};

/* ---- fields of messages, by their names ---- */

/* The first part of "limits.read_calls". */
static const ProtobufCFieldDescriptor *first_field(const ProtobufCMessageDescriptor *type,
                                                   const char *path)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(path, "."), path);
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(type, name);
    CHECK(field != NULL);
    return field;
}

/* Where the field is. NULL: the message that would have it is absent. */
static void *field_at(const ProtobufCMessage *message, const char *path, bool *out_is_wide)
{
    for (; message != NULL; path = strchr(path, '.') + 1) {
        const ProtobufCFieldDescriptor *field = first_field(message->descriptor, path);
        void *at = (char *)(uintptr_t)message + field->offset;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
            *out_is_wide = field->type == PROTOBUF_C_TYPE_UINT64;
            return at;
        }
        message = *(const ProtobufCMessage **)at;
    }
    return NULL;
}

/* Booleans and enums have 32 bits too. */
static uint64_t field_number(const ProtobufCMessage *message, const char *path)
{
    bool is_wide = false;
    const void *at = field_at(message, path, &is_wide);
    return at == NULL ? 0 : is_wide ? *(const uint64_t *)at : *(const uint32_t *)at;
}

static void field_set(ProtobufCMessage *message, const char *path, uint64_t value)
{
    bool is_wide = false;
    void *at = field_at(message, path, &is_wide);
    CHECK(at != NULL && (is_wide || value <= UINT32_MAX));
    if (is_wide) {
        *(uint64_t *)at = value;
    } else {
        *(uint32_t *)at = (uint32_t)value;
    }
}

/* ---- rows ---- */

const struct stream_setting *stream_setting_find(const char *name)
{
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        if (strcmp(stream_settings[i].row.name, name) == 0) {
            return &stream_settings[i];
        }
    }
    return NULL;
}

Weir__StreamControl__KindCase stream_setting_kind(const struct stream_setting *setting)
{
    uint32_t id = first_field(&weir__stream_control__descriptor, setting->sent)->id;
    return (Weir__StreamControl__KindCase)id;
}

const struct stream_setting *stream_setting_of(Weir__StreamControl__KindCase kind)
{
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        if (stream_setting_kind(&stream_settings[i]) == kind) {
            return &stream_settings[i];
        }
    }
    return NULL;
}

/* ---- values ---- */

static uint64_t value_of_valid(const struct stream_setting *setting, const char *text)
{
    uint64_t value = 0;
    CHECK(setting_read(&setting->row, text, &value, NULL) == STATUS_OK);
    return value;
}

uint64_t stream_setting_value(const struct stream_setting *setting, uint32_t retention_hours,
                              const Weir__StreamAttributes *stream)
{
    uint64_t value =
        setting->stored == NULL ? retention_hours : field_number(&stream->base, setting->stored);
    return value != 0 ? value : value_of_valid(setting, setting->row.fallback);
}

uint64_t stream_setting_sent(const struct stream_setting *setting,
                             const Weir__StreamControl *change)
{
    CHECK(change->kind_case == stream_setting_kind(setting));
    return field_number(&change->base, setting->sent);
}

void stream_setting_store(const struct stream_setting *setting, uint64_t value,
                          Weir__StreamAttributes *stream)
{
    field_set(&stream->base, setting->stored, value);
}

void stream_setting_text(const struct stream_setting *setting, uint32_t retention_hours,
                         const Weir__StreamAttributes *stream, char out[SETTING_TEXT_BYTES])
{
    if (setting->row.type != SETTING_TEXT) {
        setting_write(&setting->row, stream_setting_value(setting, retention_hours, stream), out);
        return;
    }
    char *const *text = field_at(&stream->base, setting->stored, &(bool){false});
    (void)snprintf(out, SETTING_TEXT_BYTES, "%s",
                   text != NULL && (*text)[0] != '\0' ? *text : setting->row.fallback);
}

enum status stream_setting_canonical(const struct stream_setting *setting, const char *text,
                                     char out[SETTING_TEXT_BYTES], struct error *error)
{
    const struct setting *row = &setting->row;
    uint64_t value = 0;
    if (row->type == SETTING_TEXT) {
        size_t size = (size_t)snprintf(out, SETTING_TEXT_BYTES, "%s", text);
        return size > 0 && size < SETTING_TEXT_BYTES
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID, "--%s must be %s, of 1 to %d bytes",
                               row->name, row->value, SETTING_TEXT_BYTES - 1);
    }
    enum status status = setting_read(row, text, &value, error);
    if (status == STATUS_OK) {
        setting_write(row, value, out);
    }
    return status;
}

bool stream_setting_deletes(const struct stream_setting *setting, const char *now,
                            const char *wanted)
{
    uint64_t before = 0;
    return setting->deletes && (setting_read(&setting->row, now, &before, NULL) != STATUS_OK ||
                                value_of_valid(setting, wanted) - 1 < before - 1);
}

/* ---- changes ---- */

bool stream_setting_needs_stream(const struct stream_setting *setting)
{
    Weir__StreamControl__KindCase kind = stream_setting_kind(setting);
    return kind == WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS ||
           kind == WEIR__STREAM_CONTROL__KIND_MONITORING ||
           kind == WEIR__STREAM_CONTROL__KIND_ENCRYPTION;
}

static enum status begin_change(const struct stream_setting *setting,
                                const Weir__StreamAttributes *now, struct arena *arena,
                                Weir__StreamControl *change)
{
    const ProtobufCFieldDescriptor *kind = first_field(change->base.descriptor, setting->sent);
    const ProtobufCMessageDescriptor *type = kind->descriptor;
    void *part = arena_take(arena, type->sizeof_message);
    if (part == NULL) {
        return STATUS_NO_MEMORY;
    }
    protobuf_c_message_init(type, part);
    memcpy((char *)change + kind->offset, (const void *)&part, sizeof(part));
    change->kind_case = stream_setting_kind(setting);
    if (change->kind_case == WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS && now->limits != NULL) {
        *change->stream_limits = *now->limits; /* the change replaces all of them */
    }
    return STATUS_OK;
}

enum status stream_setting_put(const struct stream_setting *setting, const char *text,
                               const Weir__StreamAttributes *now, struct arena *arena,
                               Weir__StreamControl *change)
{
    CHECK(now != NULL || !stream_setting_needs_stream(setting));
    if (change->kind_case == WEIR__STREAM_CONTROL__KIND__NOT_SET &&
        begin_change(setting, now, arena, change) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    CHECK(change->kind_case == stream_setting_kind(setting));
    if (change->kind_case == WEIR__STREAM_CONTROL__KIND_ENCRYPTION) {
        change->encryption->encrypt = strcmp(text, setting->row.fallback) != 0;
        change->encryption->key_id =
            change->encryption->encrypt ? (char *)(uintptr_t)text : now->key_id;
    } else if (change->kind_case == WEIR__STREAM_CONTROL__KIND_MONITORING) {
        uint32_t wanted = (uint32_t)value_of_valid(setting, text);
        change->monitoring->enable = wanted & ~now->monitoring;
        change->monitoring->disable = now->monitoring & ~wanted;
    } else {
        field_set(&change->base, setting->sent, value_of_valid(setting, text));
    }
    return STATUS_OK;
}
