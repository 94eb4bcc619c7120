#include "lib/iam/rights/parameters.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/aws/tree.h"

#define HIDDEN "HIDDEN_DUE_TO_SECURITY_REASONS" /* as CloudTrail has it */

enum { LINE_BYTES_MAX = 48 * 1024, TEXT_BYTES_MAX = 24 * 1024 /* more than any policy */ };

static bool names_a_secret(struct bytes name)
{
    static const char *const parts[] = {
        "secret",           "password",      "passphrase", "token",     "credential",
        "accesskey",        "privatekey",    "material",   "plaintext", "ciphertext",
        "commonattributes", "authorization", "environment"};
    char text[128];
    (void)snprintf(text, sizeof(text), "%.*s", (int)name.size,
                   name.size > 0 ? (const char *)name.data : "");
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (strcasestr(text, parts[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Stars replace "ann:pw" and "sig=1" of "https://ann:pw@host/a?sig=1", wherever it is in the text. */
static void write_without_credentials(struct json *out, struct bytes whole)
{
    AUTO(buf_release) struct buf kept = {0};
    const struct bytes text = utf8_cut(whole, TEXT_BYTES_MAX);
    bool is_good = true;
    size_t url_end = 0; /* 0: outside of a URL */
    for (size_t at = 0; at < text.size && is_good; at++) {
        const uint8_t *here = text.data + at;
        if (at >= url_end && at >= 3 && memcmp(here - 3, "://", 3) == 0) {
            for (url_end = at;
                 url_end < text.size && text.data[url_end] > ' ' && text.data[url_end] != '"';) {
                url_end++;
            }
            const uint8_t *sign = memrchr(here, '@', url_end - at);
            is_good = sign == NULL || buf_append(&kept, "***", 3) == STATUS_OK;
            at = sign == NULL ? at : (size_t)(sign - text.data);
        }
        is_good = is_good && buf_append(&kept, text.data + at, 1) == STATUS_OK;
        if (at < url_end && text.data[at] == '?') {
            is_good = is_good && buf_append(&kept, "***", 3) == STATUS_OK;
            at = url_end - 1;
        }
    }
    out->failed |= !is_good || (text.size < whole.size && buf_append(&kept, "...", 3) != STATUS_OK);
    json_text(out, NULL, buf_bytes(&kept));
}

/* Says so, if the rest of a list or an object is left out. */
static bool is_cut_here(struct json *out, bool is_list)
{
    if (out->out.size > LINE_BYTES_MAX) {
        json_string(out, is_list ? NULL : "...", "...");
    }
    return out->out.size > LINE_BYTES_MAX;
}

/* ---- AWS ---- */

static void write_items(const struct value *container, struct json *out);

/* Ends: decoders limit the depth. */
static void write_item(const struct value *value, struct json *out) /* NOLINT(misc-no-recursion) */
{
    if (value->kind == VALUE_BLOB || (value->kind != VALUE_BOOL && names_a_secret(value->name))) {
        json_string(out, NULL, HIDDEN);
    } else if (value->kind == VALUE_STRING) {
        write_without_credentials(out, value->bytes);
    } else if (value->kind == VALUE_LIST) {
        json_array_begin(out, NULL);
        write_items(value, out);
        json_array_end(out);
    } else if (value->kind == VALUE_MAP || value->kind == VALUE_STRUCT) {
        json_object_begin(out, NULL);
        write_items(value, out);
        json_object_end(out);
    } else if (value->kind == VALUE_TIME) {
        json_signed(out, NULL, value->number);
    } else {
        tree_write(out, NULL, value);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void write_items(const struct value *container, struct json *out)
{
    VALUE_FOR_EACH(item, container)
    {
        if (is_cut_here(out, container->kind == VALUE_LIST)) {
            return;
        }
        if (container->kind != VALUE_LIST) {
            json_key(out, utf8_cut(item->name, 256));
        }
        write_item(item, out);
    }
}

void parameters_write_value(const struct value *input, struct json *out)
{
    if (input != NULL && input->kind != VALUE_LIST) {
        write_items(input, out);
    }
}

/* ---- native calls ---- */

static size_t element_bytes(const ProtobufCFieldDescriptor *field)
{
    switch ((unsigned)field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    default:
        return sizeof(uint32_t);
    }
}

static bool has_default(const ProtobufCFieldDescriptor *field, const void *at)
{
    static const uint8_t zeros[sizeof(ProtobufCBinaryData)];
    return memcmp(at, zeros, element_bytes(field)) == 0 ||
           (field->type == PROTOBUF_C_TYPE_STRING && **(const char *const *)at == '\0');
}

static void write_number(const ProtobufCFieldDescriptor *field, const void *at, struct json *out)
{
    const ProtobufCEnumValue *named =
        field->type == PROTOBUF_C_TYPE_ENUM
            ? protobuf_c_enum_descriptor_get_value(field->descriptor, *(const int *)at)
            : NULL;
    bool is_wide = element_bytes(field) == sizeof(uint64_t);
    if (named != NULL) {
        json_string(out, NULL, named->name);
    } else if (field->type == PROTOBUF_C_TYPE_BOOL) {
        json_bool(out, NULL, *(const protobuf_c_boolean *)at);
    } else if (field->type == PROTOBUF_C_TYPE_DOUBLE || field->type == PROTOBUF_C_TYPE_FLOAT) {
        char text[32]; /* as a string, because it may be NaN */
        (void)snprintf(text, sizeof(text), "%g",
                       is_wide ? *(const double *)at : (double)*(const float *)at);
        json_string(out, NULL, text);
    } else if (field->type <= PROTOBUF_C_TYPE_SFIXED64) {
        json_signed(out, NULL, is_wide ? *(const int64_t *)at : *(const int32_t *)at);
    } else {
        json_number(out, NULL, is_wide ? *(const uint64_t *)at : *(const uint32_t *)at);
    }
}

/* Its members are judged by their names too: that of a delivery to Splunk has a token. */
static void write_definition(const ProtobufCBinaryData *body, struct json *out)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct value *tree = NULL;
    if (tree_read(&arena, bytes_of(body->data, body->len), &tree) != STATUS_OK) {
        json_string(out, NULL, HIDDEN);
        return;
    }
    json_object_begin(out, NULL);
    write_items(tree, out);
    json_object_end(out);
}

/* NOLINTNEXTLINE(misc-no-recursion): what is unpacked is a tree */
static void write_element(const ProtobufCFieldDescriptor *field, const void *at, struct json *out)
{
    bool is_binary = field->type == PROTOBUF_C_TYPE_BYTES;
    if (is_binary && strcmp(field->name, "body") == 0) {
        write_definition(at, out);
    } else if (is_binary || names_a_secret(bytes_of_string(field->name))) {
        json_string(out, NULL, HIDDEN);
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        write_without_credentials(out, bytes_of_string(*(const char *const *)at));
    } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        json_object_begin(out, NULL);
        parameters_write_message(*(const ProtobufCMessage *const *)at, out);
        json_object_end(out);
    } else {
        write_number(field, at, out);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion) */
void parameters_write_message(const ProtobufCMessage *message, struct json *out)
{
    for (unsigned i = 0; message != NULL && i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const void *at = (const uint8_t *)message + field->offset;
        const void *quantifier = (const uint8_t *)message + field->quantifier_offset;
        bool is_list = field->label == PROTOBUF_C_LABEL_REPEATED;
        bool is_set = is_list ? *(const size_t *)quantifier > 0
                      : (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0
                          ? *(const uint32_t *)quantifier == field->id
                          : !has_default(field, at);
        if (!is_set || strcmp(field->name, "request") == 0) { /* its id */
            continue;
        }
        if (is_cut_here(out, false)) {
            return;
        }
        json_key(out, bytes_of_string(field->name));
        if (!is_list) {
            write_element(field, at, out);
            continue;
        }
        json_array_begin(out, NULL);
        for (size_t k = 0; k < *(const size_t *)quantifier && !is_cut_here(out, true); k++) {
            write_element(field, *(const uint8_t *const *)at + k * element_bytes(field), out);
        }
        json_array_end(out);
    }
}
