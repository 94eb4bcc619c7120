#include "base/json_tree.h"

struct reading {
    struct json_reader json;
    struct arena *nodes;
    bool has_unique_names;
    const uint8_t *start;
    struct error *error;
};

NODISCARD static enum status read_node(struct reading *reading, unsigned depth, struct node *out);

static enum status no_json(struct reading *reading)
{
    unsigned line = 1;
    for (const uint8_t *at = reading->start; at < reading->json.at; at++) {
        line += *at == '\n';
    }
    return error_set(reading->error, STATUS_INVALID, "this is no valid JSON, in line %u", line);
}

static bool is_there(const struct node *list, struct bytes name)
{
    for (; list != NULL; list = list->next) {
        if (bytes_equal(list->name, name)) {
            return true;
        }
    }
    return false;
}

NODISCARD static enum status read_members(struct reading *reading, unsigned depth, uint8_t end,
                                          struct node *out)
{
    struct json_reader *json = &reading->json;
    const struct node **tail = &out->first;
    json->at++;
    if (json_take(json, end)) {
        return STATUS_OK;
    }
    do {
        struct node *one = arena_take(reading->nodes, sizeof(*one));
        if (one == NULL) {
            return STATUS_NO_MEMORY;
        }
        if (out->kind == NODE_OBJECT) {
            enum status status =
                json_peek(json) == '"' ? json_read_name(json, &one->name) : STATUS_INVALID;
            if (status != STATUS_OK) {
                return status == STATUS_INVALID ? no_json(reading) : status;
            }
            if (reading->has_unique_names && is_there(out->first, one->name)) {
                return error_set(reading->error, STATUS_INVALID, "\"%.*s\" is there twice",
                                 (int)one->name.size, (const char *)one->name.data);
            }
        }
        enum status status = read_node(reading, depth, one);
        if (status != STATUS_OK) {
            return status;
        }
        *tail = one;
        tail = &one->next;
        if (++out->count > NODE_MEMBERS_MAX && out->kind == NODE_OBJECT &&
            reading->has_unique_names) {
            return error_set(reading->error, STATUS_INVALID, "an object has more than %d members",
                             NODE_MEMBERS_MAX);
        }
    } while (json_take(json, ','));
    return json_take(json, end) ? STATUS_OK : no_json(reading);
}

static enum status read_node(struct reading *reading, unsigned depth, struct node *out)
{
    struct json_reader *json = &reading->json;
    enum status status;
    uint8_t first = json_peek(json);
    const uint8_t *from = json->at;
    if (first == '{' || first == '[') {
        out->kind = first == '{' ? NODE_OBJECT : NODE_LIST;
        status = depth == 0 ? error_set(reading->error, STATUS_INVALID, "it is nested too deeply")
                            : read_members(reading, depth - 1, first == '{' ? '}' : ']', out);
    } else {
        out->kind = first == '"' ? NODE_STRING : NODE_OTHER;
        status = first == '"' ? json_read_string(json, &out->text) : json_skip(json);
        status = status == STATUS_INVALID ? no_json(reading) : status;
    }
    out->source = bytes_of(from, (size_t)(json->at - from));
    if (out->kind != NODE_STRING) {
        out->text = out->source;
    }
    return status;
}

enum status node_read(struct json_reader *json, struct arena *nodes, struct node *out)
{
    struct error error;
    struct reading reading = {.json = *json, .nodes = nodes, .start = json->at, .error = &error};
    *out = (struct node){0};
    enum status status = read_node(&reading, json->depth_max - json->depth, out);
    json->at = reading.json.at;
    return status;
}

enum status node_parse(struct arena *arena, struct bytes text, unsigned depth_max,
                       const struct node **out, struct error *error)
{
    struct reading reading = {
        .json = {.at = text.data, .end = text.data + text.size, .arena = arena, .depth_max = 1},
        .nodes = arena,
        .has_unique_names = true,
        .start = text.data,
        .error = error};
    struct node *root = arena_take(arena, sizeof(*root));
    enum status status = root == NULL ? STATUS_NO_MEMORY : read_node(&reading, depth_max, root);
    if (status == STATUS_OK &&
        (json_peek(&reading.json) != 0 || reading.json.at != reading.json.end)) {
        status = no_json(&reading);
    }
    if (status == STATUS_OK) {
        *out = root;
    }
    return status;
}

const struct node *node_get(const struct node *of, const char *name)
{
    if (of == NULL || of->kind != NODE_OBJECT) {
        return NULL;
    }
    NODE_FOR_EACH(one, of)
    {
        if (bytes_equal(one->name, bytes_of_string(name))) {
            return one;
        }
    }
    return NULL;
}
