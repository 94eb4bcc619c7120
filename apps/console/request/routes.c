#include "apps/console/request/routes.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/text.h"
#include "lib/aws/protocol.h"
#include "lib/delivery/spec/options.def"
#include "lib/setting/stream.def"

enum { DEPTH_MAX = 8, DIGITS_MAX = 18, QUOTED_BYTES = 60 };

#define ACCESS_OF_GET    API_READ
#define ACCESS_OF_POST   API_CHANGE
#define ACCESS_OF_PUT    API_CHANGE
#define ACCESS_OF_DELETE API_CHANGE

/* The rows of settings as parameters. */
#define TEXT_PARAMETER(name, ...)               name "?: string; "
#define TYPED_PARAMETER(name, value, type, ...) name "?: " PARAMETER_OF_##type "; "
#define PARAMETER_OF_FLAG                       "boolean"
#define PARAMETER_OF_NUMBER                     "number"
#define PARAMETER_OF_TEXT                       "string"
#define PARAMETER_OF_CHOICE                     "string"
#define PARAMETER_OF_SIZE                       "string"
#define PARAMETER_OF_DURATION                   "string"

const struct api_route api_routes[] = {
#define SECTION(title)
#define ROUTE(id, method, path, access, parameters, reply, summary) \
    {#method, (path), (parameters), #reply, NULL, API_##access},
#define COMMAND(method, path, command, parameters, reply, summary) \
    {#method, (path), "ask?: 'only'|'first'; " parameters, #reply, (command), ACCESS_OF_##method},
#include "apps/console/api.def"
};
const size_t api_route_count = sizeof(api_routes) / sizeof(api_routes[0]);

bool number_parse(struct bytes text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (i == DIGITS_MAX || isdigit(text.data[i]) == 0) {
            return false;
        }
        *out = *out * 10 + (uint64_t)(text.data[i] - '0');
    }
    return text.size > 0;
}

static bool is_placeholder(struct bytes segment)
{
    return segment.size > 0 && segment.data[0] == ':';
}

static bool path_matches(struct bytes pattern, struct bytes path)
{
    while (pattern.size > 0) {
        struct bytes wanted = bytes_split(&pattern, '/'), given = bytes_split(&path, '/');
        if (is_placeholder(wanted) ? given.size == 0 : !bytes_equal(wanted, given)) {
            return false;
        }
    }
    return path.size == 0;
}

const struct api_route *api_route_find(struct bytes method, struct bytes path)
{
    for (size_t i = 0; i < api_route_count; i++) {
        if (bytes_are(method, api_routes[i].method) &&
            path_matches(bytes_of_string(api_routes[i].path), path)) {
            return &api_routes[i];
        }
    }
    return NULL;
}

/* ---- parameters ---- */

struct declaration {
    struct bytes name, type;
    bool is_optional;
};

struct parser {
    const struct api_route *route;
    struct arena *arena;
    struct params *params;
    struct error *error;
};

static struct declaration next_declaration(struct bytes *rest)
{
    struct bytes head = bytes_split(rest, ' ');
    bool is_optional = head.data[head.size - 2] == '?';
    struct bytes type = bytes_split(rest, ' ');
    return (struct declaration){bytes_of(head.data, head.size - 1 - is_optional),
                                bytes_split(&type, ';'), is_optional};
}

static bool is_choice(struct bytes choices, struct bytes text)
{
    while (choices.size > 0) {
        struct bytes quoted = bytes_split(&choices, '|');
        if (bytes_equal(bytes_of(quoted.data + 1, quoted.size - 2), text)) {
            return true;
        }
    }
    return false;
}

/* A value from a path or a query has no node. */
static bool convert(struct bytes type, struct param *param)
{
    const struct node *node = param->node;
    bool is_text = node == NULL || node->kind == NODE_STRING;
    bool is_literal = node == NULL || node->kind == NODE_OTHER;
    if (bytes_are(type, "number")) {
        return is_literal && number_parse(param->text, &param->number);
    }
    if (bytes_are(type, "boolean")) {
        param->is_boolean = true;
        param->number = bytes_are(param->text, "true");
        return is_literal && (param->number == 1 || bytes_are(param->text, "false"));
    }
    switch (type.data[type.size - 1]) {
    case '\'':
        return is_text && is_choice(type, param->text);
    case ']':
        return node != NULL && node->kind == NODE_LIST;
    case '>':
        NODE_FOR_EACH(member, bytes_are(type, "Map<string>") ? node : NULL)
        {
            if (member->kind != NODE_STRING) {
                return false;
            }
        }
        return node != NULL && node->kind == NODE_OBJECT;
    default:
        return is_text;
    }
}

static bool is_data(struct bytes name)
{
    return is_choice(bytes_of_string("'data'|'body'|'message'|'key'|'partition_key'"), name);
}

static enum status add(struct parser *p, const struct declaration *as, struct bytes text,
                       const struct node *node)
{
    struct param param = {.name = (const char *)arena_copy(p->arena, as->name).data,
                          .text = arena_copy(p->arena, text),
                          .node = node};
    if (p->arena->failed) {
        return STATUS_NO_MEMORY;
    }
    if (params_find(p->params, param.name) != NULL) {
        return error_set(p->error, STATUS_INVALID, "%s is given twice", param.name);
    }
    if (!is_data(as->name) && strlen((const char *)param.text.data) != text.size) {
        return error_set(p->error, STATUS_INVALID, "%s contains a zero byte", param.name);
    }
    if (!convert(as->type, &param)) {
        return error_set(p->error, STATUS_INVALID, "%s must be %s%.*s", param.name,
                         bytes_are(as->type, "number") ? "a non-negative whole " : "of type ",
                         (int)as->type.size, (const char *)as->type.data);
    }
    CHECK(p->params->count < PARAMS_MAX);
    p->params->list[p->params->count++] = param;
    return STATUS_OK;
}

/* The row "time-zone" is the parameter time_zone. */
static bool is_parameter(struct bytes declared, struct bytes name)
{
    bool is_same = declared.size == name.size;
    for (size_t i = 0; is_same && i < name.size; i++) {
        is_same = name.data[i] == (declared.data[i] == '-' ? '_' : declared.data[i]);
    }
    return is_same;
}

static enum status add_named(struct parser *p, struct bytes name, struct bytes text,
                             const struct node *node)
{
    bool is_absent = node == NULL ? text.size == 0 : bytes_are(node->source, "null");
    for (struct bytes rest = bytes_of_string(p->route->parameters); rest.size > 0;) {
        const struct declaration declaration = next_declaration(&rest);
        if (is_parameter(declaration.name, name)) {
            return is_absent ? STATUS_OK : add(p, &declaration, text, node);
        }
    }
    return error_set(p->error, STATUS_INVALID, "unknown parameter '%.*s'",
                     (int)utf8_cut(name, QUOTED_BYTES).size, (const char *)name.data);
}

/* Unlike in a form, '+' stands for itself. */
static enum status add_segment(struct parser *p, struct bytes name, struct bytes encoded)
{
    const struct declaration as = {
        .name = name, .type = bytes_of_string(bytes_are(name, "shard") ? "number" : "string")};
    uint8_t *text = arena_take_bytes(p->arena, encoded.size);
    size_t size = 0;
    for (size_t i = 0; text != NULL && i < encoded.size; i++) {
        const uint8_t *at = encoded.data + i;
        if (*at != '%') {
            text[size++] = *at;
        } else if (i + 2 < encoded.size && hex_read(at + 1, 1, &text[size])) {
            size++;
            i += 2;
        } else {
            return error_set(p->error, STATUS_INVALID, "the path has a malformed escape");
        }
    }
    return text == NULL ? STATUS_NO_MEMORY : add(p, &as, bytes_of(text, size), NULL);
}

static enum status add_query(struct parser *p, struct bytes query)
{
    struct form form;
    if (form_parse(query, p->arena, &form) != STATUS_OK) {
        return error_set(p->error, STATUS_INVALID, "the query is malformed");
    }
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < form.count && status == STATUS_OK; i++) {
        status = add_named(p, form.fields[i].name, form.fields[i].value, NULL);
    }
    return status;
}

static enum status add_body(struct parser *p, struct bytes body)
{
    const struct node *root = NULL;
    enum status status = node_parse(p->arena, body, DEPTH_MAX, &root, p->error);
    if (status != STATUS_OK) {
        return status;
    }
    if (root->kind != NODE_OBJECT) {
        return error_set(p->error, STATUS_INVALID, "the body must be a JSON object");
    }
    for (const struct node *one = root->first; one != NULL && status == STATUS_OK;
         one = one->next) {
        status = add_named(p, one->name, one->text, one);
    }
    return status;
}

static const struct param *find(const struct params *params, struct bytes name)
{
    for (size_t i = 0; i < params->count; i++) {
        if (bytes_are(name, params->list[i].name)) {
            return &params->list[i];
        }
    }
    return NULL;
}

enum status params_parse(const struct api_route *route, struct bytes path, struct bytes input,
                         struct arena *arena, struct params *out, struct error *error)
{
    struct parser p = {route, arena, out, error};
    enum status status = STATUS_OK;
    out->count = 0;
    for (struct bytes rest = bytes_of_string(route->path); rest.size > 0 && status == STATUS_OK;) {
        struct bytes wanted = bytes_split(&rest, '/'), given = bytes_split(&path, '/');
        if (is_placeholder(wanted)) {
            status = add_segment(&p, bytes_of(wanted.data + 1, wanted.size - 1), given);
        }
    }
    if (status == STATUS_OK && input.size > 0) {
        status = strcmp(route->method, "GET") == 0 ? add_query(&p, input) : add_body(&p, input);
    }
    for (struct bytes rest = bytes_of_string(route->parameters);
         rest.size > 0 && status == STATUS_OK;) {
        const struct declaration one = next_declaration(&rest);
        if (!one.is_optional && find(out, one.name) == NULL) {
            status = error_set(error, STATUS_INVALID, "%.*s is required", (int)one.name.size,
                               (const char *)one.name.data);
        }
    }
    return status == STATUS_NO_MEMORY ? error_set(error, status, "the request is too large")
                                      : status;
}

const struct param *params_find(const struct params *params, const char *name)
{
    return find(params, bytes_of_string(name));
}

const char *params_text(const struct params *params, const char *name)
{
    const struct param *param = params_find(params, name);
    return param == NULL ? NULL : (const char *)param->text.data;
}

const struct node *params_node(const struct params *params, const char *name)
{
    const struct param *param = params_find(params, name);
    return param == NULL ? NULL : param->node;
}

struct bytes params_bytes(const struct params *params, const char *name)
{
    const struct param *param = params_find(params, name);
    return param == NULL ? bytes_of_string("") : param->text;
}

uint64_t params_number(const struct params *params, const char *name, uint64_t fallback)
{
    const struct param *param = params_find(params, name);
    return param == NULL ? fallback : param->number;
}
