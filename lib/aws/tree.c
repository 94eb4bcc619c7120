#include "lib/aws/tree.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json_reader.h"

enum { DIGITS = 48 };

static enum status read_items(struct json_reader *json, struct value *into, uint8_t end)
{
    json->at++;
    if (json_take(json, end)) {
        return STATUS_OK;
    }
    do {
        struct bytes name = {0};
        struct value *item = NULL;
        enum status status = end == '}' ? json_read_name(json, &name) : STATUS_OK;
        status = status == STATUS_OK ? tree_read_value(json, &item) : status;
        if (status != STATUS_OK) {
            return status;
        }
        if (item->kind != VALUE_NULL) {
            value_append(into, name, item);
        }
    } while (json_take(json, ','));
    return json_take(json, end) ? STATUS_OK : STATUS_INVALID;
}

static enum status read_scalar(struct json_reader *json, uint8_t first, struct value *out)
{
    if (first == '"') {
        out->kind = VALUE_STRING;
        return json_read_string(json, &out->bytes);
    }
    if (first == 't' || first == 'f') {
        out->kind = VALUE_BOOL;
        out->truth = first == 't';
        return json_take_word(json, first == 't' ? "true" : "false") ? STATUS_OK : STATUS_INVALID;
    }
    if (first == 'n') {
        return json_take_word(json, "null") ? STATUS_OK : STATUS_INVALID;
    }
    if (first != '-' && (first < '0' || first > '9')) { /* also at the end of the text */
        return STATUS_INVALID;
    }
    struct json_decimal number;
    enum status status = json_read_number(json, &number);
    out->kind = VALUE_INT;
    out->number = status == STATUS_OK ? json_integer(&number, 0) : 0;
    if (status == STATUS_OK && number.exponent < 0) {
        char text[DIGITS];
        (void)snprintf(text, sizeof(text), "%s%" PRIu64 "e%d", number.negative ? "-" : "",
                       number.digits, number.exponent);
        double real = strtod(text, NULL);
        if (real != (double)out->number) { /* 1.0 is an integer */
            out->kind = VALUE_REAL;
            out->real = real;
        }
    }
    return status;
}

enum status tree_read_value(struct json_reader *json, struct value **out)
{
    uint8_t first = json_peek(json);
    struct value *value = value_new(json->arena, first == '{'   ? VALUE_STRUCT
                                                 : first == '[' ? VALUE_LIST
                                                                : VALUE_NULL);
    if (value == NULL) {
        return STATUS_NO_MEMORY;
    }
    *out = value;
    if (first != '{' && first != '[') {
        return read_scalar(json, first, value);
    }
    if (json->depth == json->depth_max) {
        return STATUS_INVALID;
    }
    json->depth++;
    enum status status = read_items(json, value, first == '{' ? '}' : ']');
    json->depth--;
    return status;
}

enum status tree_read(struct arena *arena, struct bytes text, const struct value **out)
{
    text = text.size == 0 ? bytes_of_string("") : text; /* no arithmetic on NULL */
    struct json_reader json = {
        .at = text.data, .end = text.data + text.size, .arena = arena, .depth_max = 16};
    struct value *value = NULL;
    enum status status = tree_read_value(&json, &value);
    if (status == STATUS_OK && (value->kind != VALUE_STRUCT || json_peek(&json) != 0)) {
        status = STATUS_INVALID;
    }
    *out = value;
    return status;
}

/* As short as it may be: 0.05, and not 0.050000000000000003. */
static void write_real(struct json *json, const char *name, double real)
{
    char text[DIGITS];
    (void)snprintf(text, sizeof(text), "%.15g", real);
    if (strtod(text, NULL) != real) {
        (void)snprintf(text, sizeof(text), "%.17g", real);
    }
    json_raw(json, name, bytes_of_string(text));
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as tree_read() allows */
void tree_write(struct json *json, const char *name, const struct value *value)
{
    if (value == NULL) {
        return;
    }
    if (value->kind == VALUE_STRUCT) {
        json_object_begin(json, name);
        VALUE_FOR_EACH(item, value)
        {
            json_key(json, item->name);
            tree_write(json, NULL, item);
        }
        json_object_end(json);
    } else if (value->kind == VALUE_LIST) {
        json_array_begin(json, name);
        VALUE_FOR_EACH(item, value)
        {
            tree_write(json, NULL, item);
        }
        json_array_end(json);
    } else if (value->kind == VALUE_INT) {
        json_signed(json, name, value->number);
    } else if (value->kind == VALUE_REAL) {
        write_real(json, name, value->real);
    } else if (value->kind == VALUE_BOOL) {
        json_bool(json, name, value->truth);
    } else {
        json_text(json, name, value->bytes);
    }
}

struct bytes tree_text(struct arena *arena, const struct value *value)
{
    struct json json = {.compact = true};
    tree_write(&json, NULL, value);
    struct bytes text = arena_copy(arena, buf_bytes(&json.out));
    arena->failed |= json.failed;
    json_release(&json);
    return text;
}
