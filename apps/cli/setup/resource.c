/* Resources and their entries. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "apps/cli/setup/setup.h"
#include "apps/cli/setup/tree.h"
#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/url.h"

const struct setup_kind *const setup_kinds[SETUP_KIND_END] = {
#define X(NAME, name) [SETUP_##NAME] = &setup_##name,
    SETUP_KINDS(X)
#undef X
};

/* ---- texts ---- */

static void require_memory(const struct setup *setup, bool has_memory)
{
    if (!has_memory) {
        _exit(program_fail(setup->program, WEIR_NO_MEMORY, "out of memory"));
    }
}

void *setup_take(struct setup *setup, size_t size)
{
    void *taken = arena_take(&setup->arena, size);
    require_memory(setup, taken != NULL);
    return taken;
}

const char *setup_text(struct setup *setup, struct bytes text)
{
    const uint8_t *copy = arena_copy(&setup->arena, text).data;
    require_memory(setup, copy != NULL);
    return (const char *)copy;
}

const char *setup_format(struct setup *setup, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const uint8_t *text = arena_format_list(&setup->arena, format, arguments).data;
    va_end(arguments);
    require_memory(setup, text != NULL);
    return (const char *)text;
}

struct setup_unit {
    uint64_t size;
    const char *name;
};

static const char *in_largest_unit(struct setup *setup, uint64_t value,
                                   const struct setup_unit *unit)
{
    while (value % unit->size != 0) {
        unit++;
    }
    return setup_format(setup, "%" PRIu64 "%s", value / unit->size, unit->name);
}

const char *setup_duration(struct setup *setup, uint64_t ms)
{
    static const struct setup_unit units[] = {
        {86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    return ms == 0 ? "0s" : in_largest_unit(setup, ms, units);
}

const char *setup_size(struct setup *setup, uint64_t bytes)
{
    static const struct setup_unit units[] = {
        {UINT64_C(1) << 40, "TiB"}, {1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}, {1, ""}};
    return bytes == 0 ? "0" : in_largest_unit(setup, bytes, units);
}

static void write_compact(const struct node *node, struct json *out)
{
    if (node->kind == NODE_STRING || node->kind == NODE_OTHER) {
        (node->kind == NODE_STRING ? json_text : json_raw)(out, NULL, node->text);
        return;
    }
    (node->kind == NODE_OBJECT ? json_object_begin : json_array_begin)(out, NULL);
    NODE_FOR_EACH(one, node)
    {
        if (node->kind == NODE_OBJECT) {
            json_key(out, one->name);
        }
        write_compact(one, out);
    }
    (node->kind == NODE_OBJECT ? json_object_end : json_array_end)(out);
}

const char *setup_json(struct setup *setup, struct bytes text, struct error *why)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(json_release) struct json json = {.compact = true};
    const struct node *root = NULL;
    struct error unused;
    if (node_parse(&arena, text, YAML_DEPTH_MAX, &root, why != NULL ? why : &unused) != STATUS_OK) {
        return NULL;
    }
    write_compact(root, &json);
    require_memory(setup, !json.failed);
    return setup_text(setup, buf_bytes(&json.out));
}

void setup_release(struct setup *setup)
{
    for (int kind = 0; kind < SETUP_KIND_END; kind++) {
        free((void *)setup->wanted[kind].all);
        free((void *)setup->found[kind].all);
    }
    arena_release(&setup->arena);
}

/* ---- keys ---- */

const struct command *setup_command(const char *name)
{
    const struct command *command = commands_of_weirctl.commands;
    while (command->kind != COMMAND_ACTION || strcmp(command->name, name) != 0) {
        command++;
        CHECK(command < commands_of_weirctl.commands + commands_of_weirctl.count);
    }
    return command;
}

/* NULL also for an option that says how the command runs, and nothing about the resource. */
static const struct command_option *option_of_key(const char *command, const char *key)
{
    static const char *const others[] = {"json",  "yes",         "no-wait", "encoding",
                                         "quiet", "accept-loss", "dry-run", "unset"};
    char name[COMMAND_OPTION_BYTES];
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        command = strcmp(key, others[i]) == 0 ? NULL : command;
    }
    return command == NULL || snprintf(name, sizeof(name), "--%s", key) >= (int)sizeof(name) ||
                   command_option(NULL, name) != NULL
               ? NULL
               : command_option(setup_command(command), name);
}

static enum setup_shape shape_of_option(const struct command_option *option)
{
    const char *value = command_option_value(option);
    return command_option_repeats(option) ? (strchr(value, '=') != NULL ? SHAPE_MAP : SHAPE_LIST)
           : value[0] == '\0'             ? SHAPE_FLAG
           : strcmp(value, "on|off") == 0 ? SHAPE_SWITCH
           : strcmp(value, "JSON") == 0 || strcmp(value, "POLICY") == 0 ? SHAPE_JSON
                                                                        : SHAPE_TEXT;
}

bool setup_key_find(enum setup_kind_id kind, const char *name, struct setup_key *out)
{
    const struct command_option *option = option_of_key(setup_kinds[kind]->create, name);
    const struct setup_key *key = setup_kinds[kind]->keys;
    while (key != NULL && key->name != NULL && strcmp(key->name, name) != 0) {
        key++;
    }
    if (key != NULL && key->name != NULL) {
        *out = *key;
    } else {
        *out = (struct setup_key){.name = name,
                                  .shape = option == NULL ? SHAPE_HIDDEN : shape_of_option(option)};
    }
    out->is_option = option != NULL && out->shape != SHAPE_HIDDEN;
    return out->shape != SHAPE_HIDDEN;
}

/* ---- lists ---- */

struct setup_resource *setup_add(struct setup *setup, struct setup_list *list,
                                 struct setup_resource resource)
{
    struct setup_resource *added = setup_take(setup, sizeof(*added));
    *added = resource;
    require_memory(setup,
                   array_room((void *)&list->all, sizeof(void *), list->count, &list->capacity));
    return list->all[list->count++] = added;
}

struct setup_resource *setup_add_found(struct setup *setup, enum setup_kind_id kind,
                                       const char *name, const void *row)
{
    name = setup_text(setup, bytes_of_string(name));
    return setup_add(setup, &setup->found[kind],
                     (struct setup_resource){.kind = kind, .name = name, .parent = "", .row = row});
}

static int compare_resources(const void *a, const void *b)
{
    const struct setup_resource *const *left = a, *const *right = b;
    int order = strcmp((*left)->parent, (*right)->parent);
    return order != 0 ? order : strcmp((*left)->name, (*right)->name);
}

void setup_sort(struct setup_list *list)
{
    array_sort((void *)list->all, list->count, sizeof(void *), compare_resources);
}

struct setup_resource *setup_find(const struct setup_list *list, const char *parent,
                                  const char *name)
{
    const struct setup_resource *key = &(struct setup_resource){.parent = parent, .name = name};
    ARRAY_SEARCH(size_t, at, list->count, compare_resources(&list->all[at], &key) < 0);
    return at < list->count && compare_resources(&list->all[at], &key) == 0 ? list->all[at] : NULL;
}

const struct setup_list *setup_found(struct setup *setup, enum setup_kind_id kind)
{
    struct setup_list *list = &setup->found[kind];
    if (!list->is_present) {
        struct weir_error error = {0};
        list->is_present = true;
        if (setup_kinds[kind]->list(setup, NULL, &error) != WEIR_OK) {
            list->error = error;
        }
        setup_sort(list);
    }
    return list;
}

bool setup_covers(const struct setup *setup, const struct setup_resource *resource)
{
    const char *name = resource->parent[0] != '\0' ? resource->parent : resource->name;
    return setup->prefix[0] == '\0' || (!setup_kinds[resource->kind]->is_operators &&
                                        strncmp(name, setup->prefix, strlen(setup->prefix)) == 0);
}

const struct setup_list *setup_load(struct setup *setup, enum setup_kind_id id,
                                    const struct setup_list *parents)
{
    const struct setup_kind *kind = setup_kinds[id];
    struct setup_list *list = &setup->found[id];
    if (kind->parent == SETUP_NONE && setup_found(setup, id)->error.status != WEIR_OK &&
        setup->failure == EXIT_CODE_OK) {
        setup->failure = program_fail(setup->program, list->error.status,
                                      "cannot read the %s: %s%s", kind->section, list->error.text,
                                      list->error.status == WEIR_DENIED && setup->path == NULL &&
                                              kind->is_operators
                                          ? "; --prefix exports only a team's resources"
                                          : "");
    }
    for (size_t i = 0; kind->parent != SETUP_NONE && i < parents->count; i++) {
        const struct setup_resource *parent =
            setup_find(&setup->found[kind->parent], "", parents->all[i]->name);
        struct weir_error error = {0};
        size_t first = list->count;
        if (parent != NULL && setup->failure == EXIT_CODE_OK && setup_covers(setup, parent) &&
            kind->list(setup, parent, &error) != WEIR_OK) {
            setup_fail(setup, parent, &error);
        }
        while (first < list->count) {
            list->all[first++]->parent = parents->all[i]->name;
        }
    }
    setup_sort(list);
    return setup->failure == EXIT_CODE_OK ? list : NULL;
}

void setup_show(struct setup *setup, struct setup_resource *found)
{
    if (!found->is_shown && setup_kinds[found->kind]->show != NULL) {
        found->is_shown = true;
        setup_kinds[found->kind]->show(setup, found);
    }
}

enum weir_status setup_list_definitions(struct setup *setup, enum setup_kind_id kind,
                                        const char *stored_kind,
                                        bool (*is_own)(struct setup *setup,
                                                       const struct weir_definition *row),
                                        struct weir_error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = stored_kind}, .bodies = true};
    struct weir_definitions *list = NULL;
    enum weir_status status =
        weir_define(setup->program->client, &options, setup->program->timeout_ms, &list, error);
    for (size_t i = 0; status == WEIR_OK && i < list->count; i++) {
        const struct weir_definition *from = &list->definitions[i];
        if (is_own != NULL && !is_own(setup, from)) {
            continue;
        }
        struct weir_definition *row = setup_take(setup, sizeof(*row));
        struct weir_secret *secrets =
            setup_take(setup, (from->secret_count + 1) * sizeof(*secrets));
        for (size_t k = 0; k < from->secret_count; k++) {
            secrets[k].name = setup_text(setup, bytes_of_string(from->secrets[k].name));
        }
        *row = (struct weir_definition){
            .body = setup_text(setup, bytes_of(from->body, from->body_size)),
            .body_size = from->body_size,
            .secrets = secrets,
            .secret_count = from->secret_count};
        (void)setup_add_found(setup, kind, from->name, row);
    }
    weir_definitions_free(list);
    return status;
}

/* ---- entries ---- */

struct setup_entry *setup_entry(const struct setup_resource *resource, const char *key,
                                const char *member)
{
    SETUP_EACH(struct setup_entry, entry, resource == NULL ? NULL : resource->entries)
    {
        if (strcmp(entry->key, key) == 0 &&
            (member == NULL || strcmp(entry->member, member) == 0)) {
            return entry;
        }
    }
    return NULL;
}

const char *setup_get(const struct setup_resource *resource, const char *key)
{
    const struct setup_entry *entry = setup_entry(resource, key, "");
    return entry == NULL ? NULL : entry->value;
}

struct setup_entry *setup_put_member(struct setup *setup, struct setup_resource *resource,
                                     const char *key, const char *member, const char *value)
{
    struct setup_entry **at = &resource->entries;
    while (*at != NULL && (strcmp((*at)->key, key) != 0 || strcmp((*at)->member, member) != 0)) {
        at = &(*at)->next;
    }
    if (*at == NULL) {
        *at = setup_take(setup, sizeof(**at));
        (*at)->key = key;
        (*at)->member = member[0] == '\0' ? "" : setup_text(setup, bytes_of_string(member));
    }
    (*at)->value = value == NULL ? NULL : setup_text(setup, bytes_of_string(value));
    return *at;
}

void setup_put(struct setup *setup, struct setup_resource *resource, const char *key,
               const char *value, const char *fallback)
{
    if (value != NULL || setup_entry(resource, key, "") != NULL) {
        setup_put_member(setup, resource, key, "", value)->is_default =
            value != NULL && fallback != NULL && strcmp(value, fallback) == 0;
    }
}

const struct setup_change *setup_changed(const struct setup_resource *wanted, const char *key)
{
    const struct setup_change *change = wanted->changes;
    while (change != NULL && strcmp(change->key, key) != 0) {
        change = change->next;
    }
    return change;
}

const char *setup_reference(struct setup *setup, const struct setup_resource *found,
                            const char *key)
{
    bool has_parent = found->parent[0] != '\0';
    const struct setup_kind *kind =
        setup_kinds[has_parent ? setup_kinds[found->kind]->parent : found->kind];
    const struct setup_list *list =
        &setup->found[has_parent ? setup_kinds[found->kind]->parent : found->kind];
    const char *own = has_parent ? found->parent : found->name;
    char *name = (char *)(uintptr_t)setup_format(setup, "env:WEIR_%s_%s_%s", kind->noun, own, key);
    for (char *at = name + strlen("env:"); *at != '\0'; at++) {
        *at = (char)(isalnum((unsigned char)*at) ? toupper((unsigned char)*at) : '_');
    }
    unsigned twins = 0; /* a-b and a.b must not get each other's secret */
    for (size_t i = 0; i < list->count && strcmp(list->all[i]->name, own) < 0; i++) {
        const char *a = list->all[i]->name, *b = own;
        for (;
             *a != '\0' && *b != '\0' &&
             (isalnum((unsigned char)*a) ? tolower((unsigned char)*a) == tolower((unsigned char)*b)
                                         : !isalnum((unsigned char)*b));
             a++, b++) {
        }
        twins += *a == '\0' && *b == '\0';
    }
    return twins == 0 ? name : setup_format(setup, "%s__%u", name, twins + 1);
}

/* ---- messages ---- */

void setup_check_name(struct setup *setup, struct setup_resource *wanted)
{
    const char *at = wanted->name;
    while (isalnum((unsigned char)*at) || *at == '_' || *at == '.' || *at == '-' ||
           (*at == '/' && wanted->kind == SETUP_QUEUES)) {
        at++;
    }
    if (*at != '\0') {
        setup_mistake(setup, wanted, NULL, "a name has only letters, digits, '_', '.' and '-'");
    }
}

void setup_lose(struct setup *setup, struct setup_resource *wanted, const char *what)
{
    wanted->loss =
        wanted->loss == NULL ? what : setup_format(setup, "%s, and %s", wanted->loss, what);
}

const char *setup_label(struct setup *setup, const struct setup_resource *resource)
{
    const struct setup_kind *kind = setup_kinds[resource->kind];
    return kind->is_single ? kind->noun
           : kind->parent == SETUP_NONE
               ? setup_format(setup, "%s %s", kind->noun, resource->name)
               : setup_format(setup, "%s %s of %s %s", kind->noun, url_shown(resource->name).text,
                              setup_kinds[kind->parent]->noun, resource->parent);
}

/* The commands' messages name options: "--visibility must be ..." is about the key visibility. */
static const struct setup_entry *drop_dashes(const struct setup_resource *wanted, char *text)
{
    const struct setup_entry *named = NULL;
    for (char *at = text; (at = strstr(at, "--")) != NULL; at++) {
        char name[COMMAND_OPTION_BYTES];
        struct setup_key key;
        (void)snprintf(name, sizeof(name), "%.*s",
                       (int)strspn(at + 2, "abcdefghijklmnopqrstuvwxyz0123456789-"), at + 2);
        if (setup_key_find(wanted->kind, name, &key)) {
            const struct setup_entry *entry = setup_entry(wanted, name, NULL);
            named = named == NULL && entry != NULL && entry->line != 0 ? entry : named;
            memmove(at, at + 2, strlen(at + 2) + 1);
        }
    }
    return named;
}

void setup_mistake(struct setup *setup, struct setup_resource *wanted, const char *key,
                   const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    const struct setup_entry *entry = drop_dashes(wanted, text);
    entry = key != NULL ? setup_entry(wanted, key, NULL) : entry;
    (void)fprintf(stderr, "%s:%u: %s: %s\n", setup->path,
                  entry != NULL && entry->line != 0 ? entry->line : wanted->line,
                  setup_label(setup, wanted), text);
    wanted->has_mistake = true;
    setup->mistakes++;
}

void setup_fail(struct setup *setup, const struct setup_resource *resource,
                const struct weir_error *error)
{
    if (setup->failure == EXIT_CODE_OK) {
        setup->failure = program_fail(setup->program, error->status, "cannot read %s: %s",
                                      setup_label(setup, resource), error->text);
    }
}
