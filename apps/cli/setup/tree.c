#include "apps/cli/setup/tree.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <yaml.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/minmax.h"

enum { ANCHORS_MAX = 1000 };

struct tree_reader {
    yaml_parser_t parser;
    yaml_event_t event;
    struct bytes text;
    struct arena *arena;
    struct item_error *error;
    struct item_member anchors[ANCHORS_MAX];
    size_t anchor_count;
};

#define TREE_FAIL(error, at, ...) \
    ((error)->line = (at), (void)error_set(&(error)->why, STATUS_INVALID, __VA_ARGS__), false)

static unsigned count_lines(struct bytes text, size_t until)
{
    unsigned line = 1;
    for (size_t i = 0; i < until && i < text.size; i++) {
        line += text.data[i] == '\n';
    }
    return line;
}

static bool is_indented_by_tab(struct bytes text, unsigned line)
{
    size_t at = 0;
    for (unsigned now = 1; now < line && at < text.size; at++) {
        now += text.data[at] == '\n';
    }
    while (at < text.size && text.data[at] == ' ') {
        at++;
    }
    return at < text.size && text.data[at] == '\t';
}

static bool next_event(struct tree_reader *r)
{
    const yaml_parser_t *p = &r->parser;
    yaml_event_delete(&r->event);
    if (yaml_parser_parse(&r->parser, &r->event) != 0) {
        return true;
    }
    unsigned line = p->error == YAML_READER_ERROR ? count_lines(r->text, p->problem_offset)
                                                  : (unsigned)p->problem_mark.line + 1;
    const char *problem = p->problem != NULL ? p->problem : "out of memory";
    if (is_indented_by_tab(r->text, line)) {
        return TREE_FAIL(r->error, line, "the line is indented with a tab, and YAML needs spaces");
    }
    if (p->context != NULL) {
        return TREE_FAIL(r->error, line,
                         "%s %s from line %zu; a value with special characters needs quotes",
                         problem, p->context, p->context_mark.line + 1);
    }
    return TREE_FAIL(r->error, line, "%s; check the indentation, and quote a value with ': '",
                     problem);
}

static const char *copy_event_text(struct tree_reader *r, const yaml_char_t *text)
{
    const uint8_t *copy =
        text == NULL ? NULL : arena_copy(r->arena, bytes_of_string((const char *)text)).data;
    return (const char *)copy;
}

static bool is_any_of(const char *text, const char *const *words)
{
    while (*words != NULL && strcasecmp(text, *words) != 0) {
        words++;
    }
    return *words != NULL;
}

static bool spells_null(const char *text)
{
    return is_any_of(text, (const char *const[]){"", "~", "null", NULL});
}

static bool read_scalar(struct tree_reader *r, struct item *out)
{
    yaml_scalar_style_t style = r->event.data.scalar.style;
    const char *text = copy_event_text(r, r->event.data.scalar.value);
    if (text == NULL || strlen(text) != r->event.data.scalar.length) {
        return TREE_FAIL(r->error, out->line, "%s",
                         text == NULL ? "out of memory" : "a value cannot have a zero byte");
    }
    out->text = text;
    out->is_plain = style == YAML_PLAIN_SCALAR_STYLE;
    out->type = out->is_plain && spells_null(text) ? ITEM_NULL : ITEM_TEXT;
    out->line += style == YAML_LITERAL_SCALAR_STYLE || style == YAML_FOLDED_SCALAR_STYLE;
    return true;
}

/* Sorts pointers into one array, so equal keys keep their order. */
static int compare_members(const void *a, const void *b)
{
    const struct item_member *const *left = a, *const *right = b;
    int order = strcmp((*left)->key, (*right)->key);
    return order != 0 ? order : (*left > *right) - (*left < *right);
}

/* Of equal keys the first stays. The first `own` members are not merged, and must differ. */
static bool drop_repeated_keys(struct tree_reader *r, struct item *map, size_t own)
{
    AUTO(free_pointer) struct item_member **sorted = calloc(map->count + 1, sizeof(void *));
    if (sorted == NULL) {
        return TREE_FAIL(r->error, map->line, "out of memory");
    }
    for (size_t i = 0; i < map->count; i++) {
        sorted[i] = &map->members[i];
    }
    array_sort((void *)sorted, map->count, sizeof(void *), compare_members);
    for (size_t i = 1; i < map->count; i++) {
        if (strcmp(sorted[i]->key, sorted[i - 1]->key) != 0) {
            continue;
        }
        if (sorted[i] < map->members + own) {
            return TREE_FAIL(r->error, sorted[i]->line, "'%.100s' is given twice, first in line %u",
                             sorted[i]->key, sorted[i - 1]->line);
        }
        sorted[i]->value = NULL;
    }
    size_t kept = 0;
    for (size_t i = 0; i < map->count; i++) {
        map->members[kept] = map->members[i];
        kept += map->members[i].value != NULL;
    }
    map->count = kept;
    return true;
}

struct member_list {
    struct item_member *all;
    size_t count, capacity;
};

static void member_list_release(struct member_list *list)
{
    free(list->all);
}

static bool add_member(struct tree_reader *r, struct member_list *list, struct item_member member)
{
    if (!ARRAY_ROOM(list->all, list->count, list->capacity)) {
        return TREE_FAIL(r->error, member.line, "out of memory");
    }
    list->all[list->count++] = member;
    return true;
}

/* `<<: *a` or `<<: [*a, *b]`. */
static bool merge_members(struct tree_reader *r, struct member_list *list, struct item_member merge)
{
    bool is_list = merge.value->type == ITEM_LIST, good = true;
    for (size_t i = 0; good && i < (is_list ? merge.value->count : 1); i++) {
        const struct item *map = is_list ? merge.value->members[i].value : merge.value;
        good = map->type == ITEM_MAP || TREE_FAIL(r->error, merge.line, "<< needs a mapping");
        for (size_t k = 0; good && k < map->count; k++) {
            good = add_member(r, list, map->members[k]);
        }
    }
    return good;
}

static const struct item *read_item(struct tree_reader *r, size_t depth);

static bool read_members(struct tree_reader *r, size_t depth, struct item *out)
{
    AUTO(member_list_release) struct member_list list = {0};
    struct item_member merge = {0};
    bool is_map = out->type == ITEM_MAP, good;
    while ((good = next_event(r)) && r->event.type != YAML_MAPPING_END_EVENT &&
           r->event.type != YAML_SEQUENCE_END_EVENT) {
        const struct item *key = read_item(r, depth + 1);
        const struct item *value = !is_map                        ? key
                                   : key != NULL && next_event(r) ? read_item(r, depth + 1)
                                                                  : NULL;
        if (value == NULL) {
            return false;
        }
        out->weight += value->weight;
        out->height = max_u64(out->height, value->height + 1);
        if (out->weight > YAML_ITEMS_MAX || depth + out->height > YAML_DEPTH_MAX) {
            return TREE_FAIL(r->error, key->line, "there are more than %d values or %d levels",
                             YAML_ITEMS_MAX, YAML_DEPTH_MAX);
        }
        if (is_map && key->text[0] == '\0') {
            return TREE_FAIL(r->error, key->line,
                             "a key must be text; a value that begins with { needs quotes");
        }
        const struct item_member member = {is_map ? key->text : NULL, key->line, value};
        bool is_merge = is_map && key->is_plain && strcmp(key->text, "<<") == 0;
        if (is_merge && merge.value != NULL) {
            return TREE_FAIL(r->error, key->line, "<< is given twice: write <<: [*a, *b]");
        }
        merge = is_merge ? member : merge;
        if (!is_merge && !add_member(r, &list, member)) {
            return false;
        }
    }
    size_t own = list.count;
    if (!good || (merge.value != NULL && !merge_members(r, &list, merge))) {
        return false;
    }
    out->members = arena_take(r->arena, (list.count + 1) * sizeof(*out->members));
    if (out->members == NULL) {
        return TREE_FAIL(r->error, out->line, "out of memory");
    }
    for (; out->count < list.count; out->count++) {
        out->members[out->count] = list.all[out->count];
    }
    return !is_map || drop_repeated_keys(r, out, own);
}

static const struct item *read_alias(struct tree_reader *r, unsigned line)
{
    const char *name = (const char *)r->event.data.alias.anchor;
    for (size_t i = r->anchor_count; i-- > 0;) {
        if (strcmp(r->anchors[i].key, name) == 0) {
            return r->anchors[i].value;
        }
    }
    (void)TREE_FAIL(r->error, line,
                    "no anchor &%.100s comes before this; a value that begins with * needs quotes",
                    name);
    return NULL;
}

/* From the current event on. An anchor counts once its value has ended, so there is no cycle. */
static const struct item *read_item(struct tree_reader *r, size_t depth)
{
    const yaml_event_t *e = &r->event;
    unsigned line = (unsigned)e->start_mark.line + 1;
    if (e->type == YAML_ALIAS_EVENT) {
        return read_alias(r, line);
    }
    bool is_scalar = e->type == YAML_SCALAR_EVENT, is_map = e->type == YAML_MAPPING_START_EVENT;
    const char *anchor = copy_event_text(r, is_scalar ? e->data.scalar.anchor
                                            : is_map  ? e->data.mapping_start.anchor
                                                      : e->data.sequence_start.anchor);
    const yaml_char_t *tag = is_scalar ? e->data.scalar.tag
                             : is_map  ? e->data.mapping_start.tag
                                       : e->data.sequence_start.tag;
    struct item *item = arena_take(r->arena, sizeof(*item));
    const char *wrong = item == NULL ? "out of memory"
                        : tag != NULL
                            ? "tags are not supported; a value that begins with ! needs quotes"
                        : depth > YAML_DEPTH_MAX ? "it is nested too deeply"
                        : anchor != NULL && r->anchor_count == ANCHORS_MAX ? "too many anchors"
                                                                           : NULL;
    if (wrong != NULL) {
        (void)TREE_FAIL(r->error, line, "%s", wrong);
        return NULL;
    }
    *item =
        (struct item){.type = is_map ? ITEM_MAP : ITEM_LIST, .line = line, .text = "", .weight = 1};
    if (!(is_scalar ? read_scalar(r, item) : read_members(r, depth, item))) {
        return NULL;
    }
    if (anchor != NULL && r->anchor_count < ANCHORS_MAX) {
        r->anchors[r->anchor_count++] = (struct item_member){anchor, line, item};
    }
    return item;
}

const struct item *item_parse(struct bytes text, struct arena *arena, struct item_error *error)
{
    static const struct item empty = {.line = 1, .text = ""};
    struct tree_reader r = {.text = text, .arena = arena, .error = error};
    const struct item *root = &empty;
    bool good = yaml_parser_initialize(&r.parser) != 0 || TREE_FAIL(error, 1, "out of memory");
    if (good) {
        yaml_parser_set_input_string(&r.parser, text.size > 0 ? text.data : (const uint8_t *)"",
                                     text.size);
    }
    while (good && (good = next_event(&r)) && r.event.type != YAML_STREAM_END_EVENT) {
        if (r.event.type != YAML_DOCUMENT_START_EVENT) {
            continue;
        }
        const struct item *document = next_event(&r) ? read_item(&r, 0) : NULL;
        good = document != NULL &&
               (root->type == ITEM_NULL || document->type == ITEM_NULL ||
                TREE_FAIL(error, document->line, "a second document begins: remove the ---"));
        root = good && document->type != ITEM_NULL ? document : root;
    }
    yaml_event_delete(&r.event);
    yaml_parser_delete(&r.parser);
    return good ? root : NULL;
}

const struct item *item_get(const struct item *map, const char *key)
{
    for (size_t i = 0; map->type == ITEM_MAP && i < map->count; i++) {
        if (strcmp(map->members[i].key, key) == 0) {
            return map->members[i].value;
        }
    }
    return NULL;
}

/* 010, 0x10, 0o10, +1, .5, 1_000, True, .inf */
static bool may_be_no_string(const char *text)
{
    char *end = NULL;
    (void)strtod(text, &end);
    return (*end == '\0' && strpbrk(text, "0123456789") != NULL) ||
           text[strspn(text, "0123456789_")] == '\0' || strncmp(text, "0o", 2) == 0 ||
           is_any_of(text, (const char *const[]){"true", "false", ".inf", "-.inf", ".nan", NULL});
}

bool item_needs_quotes(const char *text)
{
    return spells_null(text) || may_be_no_string(text) ||
           (text[0] >= '0' && text[0] <= '9' && text[strspn(text, "0123456789-:.TZ")] == '\0') ||
           is_any_of(text, (const char *const[]){"yes", "no", "on", "off", "<<", "=", NULL});
}

static bool is_json_literal(const char *text)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *node = NULL;
    return node_parse(&arena, bytes_of_string(text), 1, &node, &(struct error){0}) == STATUS_OK &&
           node->kind == NODE_OTHER;
}

bool item_write_json(const struct item *item, struct json *out, struct item_error *error)
{
    bool good = true;
    if (item->type == ITEM_NULL) {
        json_null(out, NULL);
    } else if (item->type == ITEM_TEXT && (!item->is_plain || !may_be_no_string(item->text))) {
        json_string(out, NULL, item->text);
    } else if (item->type == ITEM_TEXT) {
        json_raw(out, NULL, bytes_of_string(item->text));
        good = is_json_literal(item->text) ||
               TREE_FAIL(error, item->line,
                         "%.60s has several readings: put text in quotes, and write a number, true "
                         "or false as in JSON",
                         item->text);
    } else {
        (item->type == ITEM_MAP ? json_object_begin : json_array_begin)(out, NULL);
        for (size_t i = 0; good && i < item->count; i++) {
            if (item->type == ITEM_MAP) {
                json_key(out, bytes_of_string(item->members[i].key));
            }
            good = item_write_json(item->members[i].value, out, error);
        }
        (item->type == ITEM_MAP ? json_object_end : json_array_end)(out);
    }
    return good;
}
