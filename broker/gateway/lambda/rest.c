/* Lambda's protocol: method and path name the operation, and members stand in path, query and body. */
#include <string.h>

#include "broker/gateway/lambda/private.h"
#include "lib/aws/api.h"

#define MAPPINGS_PATH "/2015-03-31/event-source-mappings"
#define TAGS_PATH     "/2017-03-31/tags"

enum { MEMBERS_MAX = 64 };

static const struct rest_route {
    const char *method, *path, *member;
} routes[] = {
#define OPERATION(name, handler, input, ...) {__VA_ARGS__},
#include "broker/gateway/lambda/api.def"
};

static bool is_route(const struct rest_route *route, const struct http_request *http)
{
    size_t size = strlen(route->path);
    struct bytes path = http->path;
    return bytes_equal(http->method, bytes_of_string(route->method)) && path.size >= size &&
           memcmp(path.data, route->path, size) == 0 &&
           (path.size == size || path.data[size] == '/') &&
           (path.size > size + 1) == (route->member != NULL);
}

bool lambda_on_head(struct gateway_request *r)
{
    r->protocol = AWS_JSON_1_1;
    r->content_type = "application/json";
    for (uint32_t i = 0; i < sizeof(routes) / sizeof(*routes); i++) {
        if (is_route(&routes[i], r->http)) {
            r->operation = i;
            return true;
        }
    }
    gateway_reject_code(
        r, 400, "UnknownOperationException",
        "Of the AWS service 'lambda', Weir serves only event source mappings and their tags.");
    return false;
}

/* False: path or query are malformed. */
static bool add_url_members(struct gateway_request *r, struct value *input)
{
    const struct rest_route *route = &routes[r->operation];
    struct bytes text = r->http->query;
    struct value *keys = NULL;
    struct form form;
    if (route->member != NULL) {
        size_t start = strlen(route->path) + 1;
        struct bytes last = bytes_of(r->http->path.data + start, r->http->path.size - start);
        text = arena_format(&r->arena, "%.*s%s%s=%.*s", PRINT_BYTES(text), text.size > 0 ? "&" : "",
                            route->member, PRINT_BYTES(last));
    }
    if (form_parse(text, &r->arena, &form) != STATUS_OK || form.count > MEMBERS_MAX) {
        return false;
    }
    for (size_t i = 0; i < form.count; i++) {
        const struct value item = {.kind = VALUE_STRING, .bytes = form.fields[i].value};
        if (bytes_equal(form.fields[i].name, bytes_of_string("tagKeys"))) {
            keys = keys != NULL ? keys : value_add_list(&r->arena, input, "TagKeys");
            value_add_copy(&r->arena, keys, NULL, &item);
        } else {
            (void)value_put(input, form.fields[i].name, value_copy(&r->arena, &item));
        }
    }
    return true;
}

/* As clients clear a setting: "", [], {"OnFailure": {}}. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the reader allowed */
static bool is_empty(const struct value *value)
{
    bool empty = value->kind == VALUE_STRUCT || value->kind == VALUE_LIST ||
                 (value->kind == VALUE_STRING && value->bytes.size == 0);
    VALUE_FOR_EACH(item, value)
    {
        empty = empty && is_empty(item);
    }
    return empty;
}

static bool has_member(const struct shape *shape, struct bytes name)
{
    for (size_t i = 0; i < shape->member_count; i++) {
        if (bytes_equal(name, bytes_of_string(shape->members[i].name))) {
            return true;
        }
    }
    return false;
}

enum status lambda_decode(struct gateway_request *r, const struct shape *shape,
                          struct api_error *error)
{
    const struct value *body = NULL;
    bool is_good = r->body.size == 0 || (tree_read(&r->arena, r->body, &body) == STATUS_OK &&
                                         value_count(body) <= MEMBERS_MAX);
    struct value *input = is_good ? lambda_merge(&r->arena, NULL, body) : NULL;
    if (input == NULL || !add_url_members(r, input)) {
        return api_error_set(error, &r->arena, EXCEPTION_SERIALIZATION,
                             "The request's JSON, path or query is malformed.");
    }
    VALUE_FOR_EACH(item, input)
    {
        if (!has_member(shape, item->name) && !is_empty(item)) {
            return api_error_set(error, &r->arena, EXCEPTION_INVALID_ARGUMENT,
                                 "%.*s is not supported.", PRINT_BYTES(item->name));
        }
    }
    return api_parse(shape, API_JSON, tree_text(&r->arena, input), &r->arena, &r->input, error);
}
