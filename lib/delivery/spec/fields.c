#include "lib/delivery/spec/fields.h"

#include <string.h>

static enum status read_text(struct json_reader *json, const struct field *field, char *out)
{
    struct bytes text;
    enum status status = json_peek(json) == '"' ? json_read_string(json, &text) : STATUS_INVALID;
    if (status != STATUS_OK) {
        return status;
    }
    if (text.size >= field->size || memchr(text.data, '\0', text.size) != NULL) {
        return STATUS_TOO_LARGE;
    }
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return STATUS_OK;
}

static enum status read_choice(struct json_reader *json, const struct field *field, int *out)
{
    struct bytes text;
    enum status status = json_peek(json) == '"' ? json_read_string(json, &text) : STATUS_INVALID;
    for (int i = 0; status == STATUS_OK && field->words[i] != NULL; i++) {
        if (bytes_equal(text, bytes_of_string(field->words[i]))) {
            *out = i;
            return STATUS_OK;
        }
    }
    return status == STATUS_OK ? STATUS_INVALID : status;
}

static enum status read_number(struct json_reader *json, uint64_t *out)
{
    struct json_decimal number;
    enum status status = json_read_number(json, &number);
    if (status == STATUS_OK && (number.negative || number.exponent < 0)) {
        return STATUS_INVALID;
    }
    if (status == STATUS_OK) {
        *out = (uint64_t)json_integer(&number, 0);
    }
    return status;
}

static enum status read_field(struct json_reader *json, const struct field *field, void *out,
                              enum status (*own)(struct json_reader *json, void *out))
{
    void *at = (char *)out + field->offset;
    (void)json_peek(json); /* passes over blanks */
    switch (field->type) {
    case FIELD_TEXT:
        return read_text(json, field, at);
    case FIELD_NUMBER:
        return read_number(json, at);
    case FIELD_CHOICE:
        return read_choice(json, field, at);
    case FIELD_FLAG:
        *(bool *)at = json_take_word(json, "true");
        return *(bool *)at || json_take_word(json, "false") ? STATUS_OK : STATUS_INVALID;
    case FIELD_SKIP:
        *(bool *)at = true;
        return json_skip(json);
    case FIELD_KEYS:
    default:
        return own(json, out);
    }
}

static const struct field *find(const struct field *fields, size_t count, struct bytes name)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes_equal(name, bytes_of_string(fields[i].name))) {
            return &fields[i];
        }
    }
    return NULL;
}

enum status fields_read(struct json_reader *json, const struct field *fields, size_t count,
                        void *out, enum status (*own)(struct json_reader *json, void *out),
                        struct error *error)
{
    if (!json_take(json, '{')) {
        return error_set(error, STATUS_INVALID, "a definition must be a JSON object");
    }
    bool more = !json_take(json, '}');
    while (more) {
        struct bytes name;
        enum status status = json_read_name(json, &name);
        if (status != STATUS_OK) {
            return error_set(error, status, "the definition is not valid JSON");
        }
        int shown = (int)(name.size > 60 ? 60 : name.size);
        const struct field *field = find(fields, count, name);
        if (field == NULL) {
            return error_set(error, STATUS_INVALID, "unknown field \"%.*s\" in the definition",
                             shown, (const char *)name.data);
        }
        status = read_field(json, field, out, own);
        if (status != STATUS_OK) {
            return error_set(error, status == STATUS_NO_MEMORY ? status : STATUS_INVALID,
                             "\"%s\" has an invalid value%s", field->name,
                             status == STATUS_TOO_LARGE ? ": it is too long" : "");
        }
        more = json_take(json, ',');
        if (!more && !json_take(json, '}')) {
            return error_set(error, STATUS_INVALID, "the definition is not valid JSON");
        }
    }
    return STATUS_OK;
}

void fields_write(const struct field *fields, size_t count, const void *from, struct json *json)
{
    for (size_t i = 0; i < count; i++) {
        const struct field *field = &fields[i];
        const void *at = (const char *)from + field->offset;
        if (field->type == FIELD_TEXT && *(const char *)at != '\0') {
            json_string(json, field->name, at);
        } else if (field->type == FIELD_NUMBER && *(const uint64_t *)at != 0) {
            json_number(json, field->name, *(const uint64_t *)at);
        } else if (field->type == FIELD_CHOICE && *(const int *)at != 0) {
            json_string(json, field->name, field->words[*(const int *)at]);
        } else if (field->type == FIELD_FLAG && *(const bool *)at) {
            json_bool(json, field->name, true);
        }
    }
}
