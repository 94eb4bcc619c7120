/* weirctl export. */
#include <string.h>
#include <yaml.h>

#include "apps/cli/setup/setup.h"
#include "apps/cli/setup/tree.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/json_tree.h"

struct exporter {
    struct setup *setup;
    yaml_emitter_t emitter;
    yaml_event_t event;
    struct buf text;
    bool failed;
};

static int take_output(void *context, unsigned char *data, size_t size)
{
    return buf_append(context, data, size) == STATUS_OK;
}

/* `made` is the result of the call that has initialized e->event. */
static void emit(struct exporter *e, int made)
{
    e->failed |= made == 0 || yaml_emitter_emit(&e->emitter, &e->event) == 0;
}

static void emit_text(struct exporter *e, const char *text, bool needs_quotes)
{
    bool has_lines = strchr(text, '\n') != NULL && text[strspn(text, "\n")] != '\0';
    emit(e,
         yaml_scalar_event_initialize(&e->event, NULL, NULL, (yaml_char_t *)(uintptr_t)text,
                                      (int)strlen(text), !needs_quotes, 1,
                                      has_lines                    ? YAML_LITERAL_SCALAR_STYLE
                                      : strchr(text, '\n') != NULL ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                                                   : YAML_ANY_SCALAR_STYLE));
}

/* So that other programs read it as we do. */
static void emit_string(struct exporter *e, const char *text)
{
    emit_text(e, text, item_needs_quotes(text));
}

static void begin_map(struct exporter *e, bool is_one_line)
{
    emit(e, yaml_mapping_start_event_initialize(&e->event, NULL, NULL, 1,
                                                is_one_line ? YAML_FLOW_MAPPING_STYLE
                                                            : YAML_BLOCK_MAPPING_STYLE));
}

static void end_map(struct exporter *e)
{
    emit(e, yaml_mapping_end_event_initialize(&e->event));
}

static void begin_list(struct exporter *e, bool is_one_line)
{
    emit(e, yaml_sequence_start_event_initialize(&e->event, NULL, NULL, 1,
                                                 is_one_line ? YAML_FLOW_SEQUENCE_STYLE
                                                             : YAML_BLOCK_SEQUENCE_STYLE));
}

static void end_list(struct exporter *e)
{
    emit(e, yaml_sequence_end_event_initialize(&e->event));
}

static void emit_json(struct exporter *e, const struct node *node)
{
    if (node->kind == NODE_STRING || node->kind == NODE_OTHER) {
        const char *text = setup_text(e->setup, node->text);
        emit_text(e, text, node->kind == NODE_STRING && item_needs_quotes(text));
        return;
    }
    bool is_map = node->kind == NODE_OBJECT;
    (is_map ? begin_map : begin_list)(e, !is_map && node->source.size < 60);
    NODE_FOR_EACH(one, node)
    {
        if (is_map) {
            emit_string(e, setup_text(e->setup, one->name));
        }
        emit_json(e, one);
    }
    (is_map ? end_map : end_list)(e);
}

static void emit_value(struct exporter *e, enum setup_shape shape, const char *value)
{
    const struct node *node = NULL;
    if ((shape == SHAPE_JSON || shape == SHAPE_JSON_MAP) &&
        node_parse(&e->setup->arena, bytes_of_string(value), YAML_DEPTH_MAX, &node,
                   &(struct error){0}) == STATUS_OK) {
        emit_json(e, node);
    } else if (shape == SHAPE_SECRET) {
        begin_map(e, true);
        emit_string(e, "env");
        emit_string(e, strchr(value, ':') + 1);
        end_map(e);
    } else {
        bool is_number = value[0] > '0' && value[strspn(value, "0123456789")] == '\0';
        emit_text(e, value,
                  item_needs_quotes(value) && shape != SHAPE_FLAG && shape != SHAPE_SWITCH &&
                      !(shape == SHAPE_TEXT && is_number));
    }
}

static bool is_exported(const struct setup_entry *entry)
{
    return entry->value != NULL && !entry->is_default;
}

static int compare_entries(const void *a, const void *b)
{
    const struct setup_entry *left = a, *right = b;
    return strcmp(left->member, right->member);
}

/* The members of a list or map are sorted, so that it does not matter in which order they were made. */
static void emit_members(struct exporter *e, const struct setup_key *key,
                         const struct setup_entry *first)
{
    size_t count = 0;
    SETUP_EACH(const struct setup_entry, entry, first)
    {
        count++;
    }
    struct setup_entry *all = setup_take(e->setup, count * sizeof(*all));
    count = 0;
    SETUP_EACH(const struct setup_entry, entry, first)
    {
        if (is_exported(entry) && strcmp(entry->key, key->name) == 0) {
            all[count++] = *entry;
        }
    }
    array_sort(all, count, sizeof(*all), compare_entries);
    (key->shape == SHAPE_LIST ? begin_list : begin_map)(e, false);
    for (size_t i = 0; i < count; i++) {
        emit_string(e, all[i].member);
        if (key->shape != SHAPE_LIST) {
            emit_value(e, key->shape, all[i].value);
        }
    }
    (key->shape == SHAPE_LIST ? end_list : end_map)(e);
}

static void emit_section(struct exporter *e, enum setup_kind_id id, const char *parent);

static void emit_resource(struct exporter *e, const struct setup_resource *resource)
{
    begin_map(e, false);
    SETUP_EACH(const struct setup_entry, entry, resource->entries)
    {
        struct setup_key key;
        const struct setup_entry *first = resource->entries;
        while (first != entry && (!is_exported(first) || strcmp(first->key, entry->key) != 0)) {
            first = first->next;
        }
        if (first != entry || !is_exported(entry) ||
            !setup_key_find(resource->kind, entry->key, &key)) {
            continue;
        }
        emit_string(e, key.name);
        if (key.shape < SHAPE_LIST) {
            emit_value(e, entry->reference != NULL ? SHAPE_SECRET : key.shape,
                       entry->reference != NULL ? entry->reference : entry->value);
        } else {
            emit_members(e, &key, entry);
        }
    }
    for (enum setup_kind_id id = resource->kind; id < SETUP_KIND_END; id++) {
        if (setup_kinds[id]->parent == resource->kind) {
            emit_section(e, id, resource->name);
        }
    }
    end_map(e);
}

/* Every cluster has its limits and some groups: they count only if something is set. */
static bool is_worth_exporting(const struct setup_resource *resource)
{
    const struct setup_entry *entry = resource->entries;
    while (entry != NULL && !is_exported(entry)) {
        entry = entry->next;
    }
    return entry != NULL || !resource->is_kept;
}

static void emit_section(struct exporter *e, enum setup_kind_id id, const char *parent)
{
    const struct setup_kind *kind = setup_kinds[id];
    const struct setup_list *list = &e->setup->found[id];
    bool has_begun = false;
    ARRAY_SEARCH(size_t, at, list->count, strcmp(list->all[at]->parent, parent) < 0);
    for (; at < list->count && strcmp(list->all[at]->parent, parent) == 0; at++) {
        const struct setup_resource *resource = list->all[at];
        if (!setup_covers(e->setup, resource) || !is_worth_exporting(resource)) {
            continue;
        }
        if (!has_begun) {
            emit_string(e, kind->section);
        }
        if (!has_begun && !kind->is_single) {
            begin_map(e, false);
        }
        has_begun = true;
        if (!kind->is_single) {
            emit_string(e, resource->name);
        }
        emit_resource(e, resource);
    }
    if (has_begun && !kind->is_single) {
        end_map(e);
    }
}

static void emit_document(struct exporter *e)
{
    yaml_emitter_set_output(&e->emitter, take_output, &e->text);
    yaml_emitter_set_unicode(&e->emitter, 1);
    yaml_emitter_set_width(&e->emitter, -1);
    emit(e, yaml_stream_start_event_initialize(&e->event, YAML_UTF8_ENCODING));
    emit(e, yaml_document_start_event_initialize(&e->event, NULL, NULL, NULL, 1));
    begin_map(e, false);
    if (e->setup->prefix[0] != '\0') {
        emit_string(e, "prefix");
        emit_string(e, e->setup->prefix);
    }
    for (enum setup_kind_id id = SETUP_NONE + 1; id < SETUP_KIND_END; id++) {
        if (setup_kinds[id]->parent == SETUP_NONE) {
            emit_section(e, id, "");
        }
    }
    end_map(e);
    emit(e, yaml_document_end_event_initialize(&e->event, 1));
    emit(e, yaml_stream_end_event_initialize(&e->event));
}

int run_export(struct program *program, const char *const *words)
{
    (void)words;
    const char *prefix = args_given(&program->args, "--prefix", 0);
    AUTO(setup_release)
    struct setup setup = {.program = program, .prefix = prefix == NULL ? "" : prefix};
    for (enum setup_kind_id id = SETUP_NONE + 1; id < SETUP_KIND_END; id++) {
        const struct setup_list *list =
            setup.prefix[0] != '\0' && setup_kinds[id]->is_operators
                ? NULL
                : setup_load(&setup, id, &setup.found[setup_kinds[id]->parent]);
        for (size_t i = 0; list != NULL && i < list->count && setup.failure == EXIT_CODE_OK; i++) {
            if (setup_covers(&setup, list->all[i])) {
                setup_show(&setup, list->all[i]);
            }
        }
        if (setup.failure != EXIT_CODE_OK) {
            return setup.failure;
        }
    }
    struct exporter e = {.setup = &setup};
    e.failed = yaml_emitter_initialize(&e.emitter) == 0;
    if (!e.failed) {
        emit_document(&e);
        yaml_emitter_delete(&e.emitter);
    }
    int code = e.failed ? program_fail(program, WEIR_INTERNAL, "a value cannot be written as YAML")
                        : program_print_text(program, "yaml", buf_bytes(&e.text));
    buf_release(&e.text);
    return code;
}
