/* From a request to its operation, and what operations share. */
#include <stdlib.h>

#include "broker/gateway/dynamodb/private.h"

static const struct operation operations[] = {
#define X(name, handler) {#name, "dynamodb:" #name, run_##handler},
    OPERATIONS(X)
#undef X
};

/* ---- answers ---- */

void table_call_refuse(struct call *c, const char *code, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct bytes text = arena_format_list(&c->r->arena, format, arguments);
    va_end(arguments);
    service_refuse(c->r, 400, code, "%.*s", PRINT_BYTES(text));
}

#define VALIDATION "com.amazon.coral.validate#ValidationException"

void call_fail(struct call *c, enum status status, const char *text)
{
    struct bytes why = text != NULL ? bytes_of_string(text) : c->why;
    const char *code = status == STATUS_NOT_FOUND    ? "ResourceNotFoundException"
                       : status == STATUS_IN_USE     ? "ResourceInUseException"
                       : status == STATUS_LIMIT      ? "LimitExceededException"
                       : status == STATUS_THROTTLED  ? "ProvisionedThroughputExceededException"
                       : status == STATUS_INVALID    ? "com.amazon.coral.service#Serialization"
                                                       "Exception"
                       : status == STATUS_VALIDATION ? VALIDATION
                       : status == STATUS_TOO_LARGE  ? VALIDATION
                                                     : NULL;
    if (code != NULL) {
        service_refuse(c->r, 400, code, "%.*s", PRINT_BYTES(why));
    } else if (status == STATUS_UNSUPPORTED) {
        service_refuse(c->r, 503, "ServiceUnavailable", "%.*s", PRINT_BYTES(why));
    } else {
        service_refuse(c->r, 500, "InternalServerError", "%.*s", PRINT_BYTES(why));
    }
}

void table_call_answer(struct call *c, struct json *json)
{
    json_object_end(json);
    if (json->failed || c->r->arena.failed) {
        json_release(json);
        call_fail(c, STATUS_NO_MEMORY, "The broker is out of memory.");
        return;
    }
    service_answer(c->r, 200, &json->out);
}

/* ---- members ---- */

static bool is_wrong(struct call *c, const char *name)
{
    call_fail(c, STATUS_INVALID,
              call_text(c, arena_format(&c->r->arena, "The member %s has a wrong type.", name)));
    return false;
}

char *call_text(struct call *c, struct bytes text)
{
    struct bytes copy = arena_copy(&c->r->arena, text);
    return copy.data == NULL ? (char *)(uintptr_t) "" : (char *)(uintptr_t)copy.data;
}

bool read_text(struct call *c, const struct json_members *in, const char *name, const char **out)
{
    struct bytes json = member_of_json(in, name), text = {0};
    *out = "";
    if (json.size == 0) {
        return true;
    }
    if (text_from_json(json, &c->r->arena, &text) != STATUS_OK ||
        (text.size > 0 && memchr(text.data, 0, text.size) != NULL)) {
        return is_wrong(c, name);
    }
    *out = call_text(c, text);
    return true;
}

bool read_count(struct call *c, const struct json_members *in, const char *name, uint32_t most,
                uint32_t *out)
{
    struct bytes json = member_of_json(in, name);
    struct json_reader reader = {.at = json.data, .end = json.data + json.size, .depth_max = 1};
    struct json_decimal number;
    *out = 0;
    if (json.size == 0) {
        return true;
    }
    if (*json.data == '"' || json_read_number(&reader, &number) != STATUS_OK) {
        return is_wrong(c, name);
    }
    int64_t value = json_integer(&number, 0);
    if (value < 0 || value > most) {
        table_call_refuse(c, VALIDATION,
                          "1 validation error detected: Value '%lld' at '%s' failed to satisfy "
                          "constraint: Member must be between 0 and %u",
                          (long long)value, name, most);
        return false;
    }
    *out = (uint32_t)value;
    return true;
}

bool read_truth(struct call *c, const struct json_members *in, const char *name, bool *out)
{
    struct bytes json = member_of_json(in, name);
    *out = bytes_equal(json, bytes_of_string("true"));
    return json.size == 0 || *out || bytes_equal(json, bytes_of_string("false")) ||
           is_wrong(c, name);
}

bool read_object(struct call *c, struct bytes json, struct json_members *out)
{
    *out = (struct json_members){0};
    return json.size == 0 || members_from_json(json, &c->r->arena, out) == STATUS_OK ||
           is_wrong(c, "of an object");
}

bool read_list(struct call *c, struct bytes json, struct json_members *out)
{
    *out = (struct json_members){0};
    return json.size == 0 || elements_from_json(json, &c->r->arena, out) == STATUS_OK ||
           is_wrong(c, "of a list");
}

bool read_item(struct call *c, const struct json_members *in, const char *name,
               struct attribute *out)
{
    struct bytes json = member_of_json(in, name);
    if (json.size == 0) {
        table_call_refuse(
            c, VALIDATION,
            "1 validation error detected: Value null at '%s' failed to satisfy constraint: "
            "Member must not be null",
            name);
        return false;
    }
    enum status status = item_from_json(json, &c->r->arena, out, &c->why);
    if (status == STATUS_INVALID) {
        return is_wrong(c, name);
    }
    if (status != STATUS_OK) {
        call_fail(c, status, NULL);
    }
    return status == STATUS_OK;
}

static bool is_name(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-");
    return size >= 3 && size <= 255 && name[size] == '\0';
}

bool read_table(struct call *c, const struct json_members *in, const char *member, char **out)
{
    const char *name;
    if (!read_text(c, in, member, &name)) {
        return false;
    }
    if (strncmp(name, "arn:", 4) == 0) {
        const char *table = strstr(name, ":table/");
        name = table == NULL ? "" : table + strlen(":table/");
    }
    if (!is_name(name)) {
        table_call_refuse(
            c, VALIDATION,
            "Invalid %s: a table's name has 3 to 255 characters of a-z, A-Z, 0-9, '_', '-' "
            "and '.'",
            member);
        return false;
    }
    *out = (char *)(uintptr_t)name;
    return service_allows(c->r, c->action, table_arn(c, name));
}

/* ---- bytes ---- */

ProtobufCBinaryData call_keep(struct call *c, struct buf *bytes)
{
    struct bytes copy = arena_copy(&c->r->arena, buf_bytes(bytes));
    buf_release(bytes);
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)copy.data,
                                 .len = copy.data == NULL ? 0 : copy.size};
}

ProtobufCBinaryData call_encode(struct call *c, const struct attribute *attribute)
{
    struct buf bytes = {0};
    if (attribute_encode(attribute, &bytes) != STATUS_OK) {
        c->r->arena.failed = true;
    }
    return call_keep(c, &bytes);
}

bool call_decode(struct call *c, ProtobufCBinaryData from, struct attribute *out)
{
    struct bytes bytes = bytes_of(from.data, from.len);
    enum status status = attribute_decode(&bytes, &c->r->arena, out);
    if (status != STATUS_OK) {
        call_fail(c, STATUS_INTERNAL, "The controllers' answer cannot be read.");
    }
    return status == STATUS_OK;
}

/* ---- expressions ---- */

bool read_placeholders(struct call *c, const struct json_members *in, struct placeholders *out)
{
    struct json_members names;
    struct attribute values = {.kind = ATTRIBUTE_M};
    *out = (struct placeholders){0};
    if (!read_object(c, member_of_json(in, "ExpressionAttributeNames"), &names) ||
        (member_of_json(in, "ExpressionAttributeValues").size > 0 &&
         !read_item(c, in, "ExpressionAttributeValues", &values))) {
        return false;
    }
    struct placeholder *list =
        arena_take(&c->r->arena, ((size_t)names.count + values.count + 1) * sizeof(*list));
    if (list == NULL) {
        call_fail(c, STATUS_NO_MEMORY, "The broker is out of memory.");
        return false;
    }
    for (uint32_t i = 0; i < names.count; i++) {
        list[i].token = names.member[i].name;
        if (text_from_json(names.member[i].value, &c->r->arena, &list[i].name) != STATUS_OK) {
            return is_wrong(c, "ExpressionAttributeNames");
        }
    }
    for (uint32_t i = 0; i < values.count; i++) {
        list[names.count + i].token = values.items[i].name;
        list[names.count + i].value = &values.items[i];
    }
    *out = (struct placeholders){.names = list,
                                 .name_count = names.count,
                                 .values = list + names.count,
                                 .value_count = values.count};
    return true;
}

bool check_placeholders(struct call *c, const struct placeholders *placeholders)
{
    enum status status = placeholders_check(placeholders, &c->r->arena, &c->why);
    if (status != STATUS_OK) {
        call_fail(c, status, NULL);
    }
    return status == STATUS_OK;
}

bool read_expression(struct call *c, const struct json_members *in, const char *name,
                     struct placeholders *placeholders,
                     enum status (*compile)(const struct expression *expression, struct buf *out),
                     ProtobufCBinaryData *out)
{
    struct buf program = {0};
    struct expression expression = {
        .kind = name, .placeholders = placeholders, .arena = &c->r->arena, .why = &c->why};
    struct bytes json = member_of_json(in, name);
    if (json.size == 0) {
        return true;
    }
    if (text_from_json(json, &c->r->arena, &expression.text) != STATUS_OK) {
        return is_wrong(c, name);
    }
    enum status status = compile(&expression, &program);
    *out = call_keep(c, &program);
    if (status != STATUS_OK) {
        call_fail(c, status, NULL);
    }
    return status == STATUS_OK;
}

/* ---- life ---- */

static void requested(struct service_request *r, void *context)
{
    struct bytes name = service_target(r);
    struct call *c = arena_take(&r->arena, sizeof(*c));
    if (c == NULL) {
        service_refuse_status(r, STATUS_NO_MEMORY);
        return;
    }
    *c = (struct call){.r = r, .tables = context};
    r->state = c;
    for (size_t i = 0; i < sizeof(operations) / sizeof(*operations); i++) {
        if (bytes_equal(name, bytes_of_string(operations[i].name))) {
            c->operation = &operations[i];
            c->action = operations[i].action;
        }
    }
    if (c->operation == NULL) {
        table_call_refuse(
            c, "com.amazon.coral.service#UnknownOperationException",
            "This cluster's tables have no operation '%.*s'. Backups of the controllers "
            "hold the tables.",
            (int)(name.size < 64 ? name.size : 64), (const char *)name.data);
    } else if (members_from_json(r->http->body, &r->arena, &c->in) != STATUS_OK) {
        call_fail(c, STATUS_INVALID, "The body is no JSON object.");
    } else {
        c->operation->run(c);
    }
}

struct tables *tables_new(const struct tables_options *options)
{
    struct tables *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return NULL;
    }
    t->options = *options;
    t->service = (struct service){.name = signing_services[SIGNING_DYNAMODB],
                                  .requested = requested,
                                  .context = t,
                                  .shape_prefix = "com.amazonaws.dynamodb.v20120810#",
                                  .has_checksum = true};
    list_init(&t->waiting);
    list_init(&t->flying);
    services_register(options->services, &t->service);
    return t;
}

void tables_close(struct tables *t)
{
    writer_close(t);
}

void tables_free(struct tables *t)
{
    free(t);
}
