#include "lib/aws/tree.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json_tree.h"

enum { DIGITS = 48 };

static enum status convert_scalar(struct bytes source, struct value *out)
{
    if (source.data[0] == 't' || source.data[0] == 'f') {
        out->kind = VALUE_BOOL;
        out->truth = source.data[0] == 't';
        return STATUS_OK;
    }
    if (source.data[0] == 'n') {
        return STATUS_OK;
    }
    struct json_reader json = {.at = source.data, .end = source.data + source.size};
    struct json_decimal number;
    enum status status = json_read_number(&json, &number);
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

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the reader allowed */
static enum status convert(struct arena *arena, const struct node *node, struct value **out)
{
    static const enum value_kind kinds[] = {[NODE_OBJECT] = VALUE_STRUCT,
                                            [NODE_LIST] = VALUE_LIST,
                                            [NODE_STRING] = VALUE_STRING,
                                            [NODE_OTHER] = VALUE_NULL};
    struct value *value = *out = value_new(arena, kinds[node->kind]);
    if (value == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (node->kind == NODE_STRING) {
        value->bytes = node->text;
    }
    NODE_FOR_EACH(member, node)
    {
        struct value *item = NULL;
        enum status status = convert(arena, member, &item);
        if (status != STATUS_OK) {
            return status;
        }
        if (item->kind != VALUE_NULL) {
            value_append(value, member->name, item);
        }
    }
    return node->kind == NODE_OTHER ? convert_scalar(node->source, value) : STATUS_OK;
}

enum status tree_read_value(struct json_reader *json, struct value **out)
{
    struct arena nodes = {.limit = 2 * json->arena->limit}; /* a node is larger than a value */
    struct node root;
    enum status status = node_read(json, &nodes, &root);
    status = status == STATUS_OK ? convert(json->arena, &root, out) : status;
    json->arena->failed |= nodes.failed;
    arena_release(&nodes);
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
    if (value->kind == VALUE_STRUCT || value->kind == VALUE_MAP) {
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
