/* Reads the file's resources. */
#include <string.h>
#include <strings.h>

#include "apps/analytics/definition/definition.h"
#include "apps/cli/common/input.h"
#include "apps/cli/setup/setup.h"
#include "apps/cli/setup/tree.h"
#include "base/cleanup.h"
#include "base/nearest.h"

enum { SETUP_MEMBERS_MAX = 500 }; /* of one list or map, which is searched from its start */

#define FILE_MISTAKE(setup, line, format, ...)                                         \
    ((void)fprintf(stderr, "%s:%u: " format "\n", (setup)->path, (line), __VA_ARGS__), \
     (void)(setup)->mistakes++)

/* ---- references ---- */

const char *setup_path(struct setup *setup, const char *path)
{
    const char *slash = strrchr(setup->path, '/');
    return path[0] == '/' ? path
           : slash == NULL
               ? (strcmp(path, "-") == 0 ? "./-" : path)
               : setup_format(setup, "%.*s/%s", (int)(slash - setup->path), setup->path, path);
}

/* NULL: *why says why not. */
static const char *read_whole_text(struct setup *setup, const char *path, struct error *why)
{
    AUTO(buf_release) struct buf text = {0};
    if (input_read_text(setup->program, path, (size_t)TABLE_BYTES_MAX + 1, &text, why) !=
        STATUS_OK) {
        return NULL;
    }
    if (text.size > TABLE_BYTES_MAX || (text.size > 0 && memchr(text.data, 0, text.size) != NULL)) {
        (void)error_set(why, STATUS_INVALID, "%s is no text of up to 1 GiB", path);
        return NULL;
    }
    return setup_text(setup, buf_bytes(&text));
}

const char *setup_read_file(struct setup *setup, struct setup_resource *wanted, const char *key,
                            const char *path)
{
    struct error why;
    const char *text = read_whole_text(setup, path, &why);
    if (text == NULL) {
        setup_mistake(setup, wanted, key, "%s", why.text);
    }
    return text;
}

/* "env:NAME" for {env: NAME}, "file:PATH" for {file: PATH}; else NULL. */
static const char *reference_of(struct setup *setup, const struct item *item)
{
    const struct item_member *only =
        item->type == ITEM_MAP && item->count == 1 ? item->members : NULL;
    return only != NULL && only->value->type == ITEM_TEXT &&
                   (strcmp(only->key, "env") == 0 || strcmp(only->key, "file") == 0)
               ? setup_format(setup, "%s:%s", only->key, only->value->text)
               : NULL;
}

/* A value of one line does not include the line end that editors and `echo` add. */
static const char *resolve(struct setup *setup, const char *reference, bool is_line,
                           struct error *why)
{
    const char *name = strchr(reference, ':') + 1;
    const char *text =
        reference[0] == 'e' ? getenv(name) : read_whole_text(setup, setup_path(setup, name), why);
    if (text == NULL && reference[0] != 'e') {
        return NULL;
    }
    size_t size = text == NULL ? 0 : strlen(text);
    while (is_line && size > 0 && (text[size - 1] == '\n' || text[size - 1] == '\r')) {
        size--;
    }
    if (size == 0) {
        (void)error_set(why, STATUS_INVALID, "the %s %s is %s",
                        reference[0] == 'e' ? "variable" : "file", name,
                        text == NULL ? "not set" : "empty");
        return NULL;
    }
    return setup_text(setup, bytes_of(text, size));
}

const char *setup_secret(struct setup *setup, struct setup_resource *wanted, const char *key)
{
    struct error why;
    const char *reference = setup_get(wanted, key);
    if (reference != NULL && strncmp(reference, SETUP_RESOLVED, strlen(SETUP_RESOLVED)) == 0) {
        return reference + strlen(SETUP_RESOLVED);
    }
    const char *secret = reference == NULL ? NULL : resolve(setup, reference, true, &why);
    if (reference != NULL && secret == NULL && setup->is_applied) {
        setup_mistake(setup, wanted, key, "%s: %s", key, why.text);
    } else if (reference != NULL && secret == NULL) {
        wanted->note = setup_format(setup, "apply needs its %s, but %s", key, why.text);
    }
    return secret;
}

/* ---- values: NULL means that *error says why ---- */

static const char *refuse_value(struct item_error *error, const char *why)
{
    (void)error_set(&error->why, STATUS_INVALID, "%s", why);
    return NULL;
}

static const char *read_text_value(struct setup *setup, const struct item *item, bool is_line,
                                   struct item_error *error)
{
    const char *reference = reference_of(setup, item);
    if (reference != NULL) {
        return resolve(setup, reference, is_line, &error->why);
    }
    if (item->type == ITEM_LIST && is_line) { /* where the option has a list between commas */
        const char *all = "";
        for (size_t i = 0; all != NULL && i < item->count; i++) {
            const char *one = item->count > SETUP_MEMBERS_MAX * 4
                                  ? refuse_value(error, "the list is too long")
                                  : read_text_value(setup, item->members[i].value, true, error);
            all = one == NULL ? NULL : setup_format(setup, "%s%s%s", all, i > 0 ? "," : "", one);
        }
        return all;
    }
    return item->type == ITEM_TEXT ? item->text
           : item->type == ITEM_NULL
               ? refuse_value(error, "it has no value; one that begins with # or & needs quotes")
               : refuse_value(error, "it must be text, {env: NAME} or {file: PATH}; a value with "
                                     "': ' or braces needs quotes");
}

static const char *read_boolean(const char *text, struct item_error *error)
{
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on"};
    for (size_t i = 0; text != NULL && i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcasecmp(text, words[i]) == 0) {
            return words[i % 2];
        }
    }
    return text == NULL ? NULL : refuse_value(error, "it must be true or false");
}

static const char *read_json_value(struct setup *setup, const struct item *item,
                                   struct item_error *error)
{
    AUTO(json_release) struct json json = {.compact = true};
    if (item->type == ITEM_MAP && reference_of(setup, item) == NULL) {
        return item_write_json(item, &json, error)
                   ? setup_json(setup, buf_bytes(&json.out), &error->why)
                   : NULL;
    }
    const char *text = item->type == ITEM_LIST ? refuse_value(error, "it must be a mapping")
                                               : read_text_value(setup, item, false, error);
    return text == NULL ? NULL : setup_json(setup, bytes_of_string(text), &error->why);
}

static const char *read_value(struct setup *setup, enum setup_shape shape, const struct item *item,
                              struct item_error *error)
{
    if (shape == SHAPE_JSON || shape == SHAPE_JSON_MAP) {
        return read_json_value(setup, item, error);
    }
    if (shape == SHAPE_SECRET) {
        const char *reference = reference_of(setup, item);
        return reference != NULL ? reference
                                 : refuse_value(error, "a secret does not belong in this file: "
                                                       "write {env: NAME} or {file: PATH}");
    }
    const char *text =
        read_text_value(setup, item, shape != SHAPE_CONTENT && shape != SHAPE_CONTENT_MAP, error);
    text = shape == SHAPE_FLAG || shape == SHAPE_SWITCH ? read_boolean(text, error) : text;
    return text == NULL || shape != SHAPE_SWITCH ? text : text[0] == 't' ? "on" : "off";
}

/* ---- resources ---- */

static void refuse_entry(struct setup *setup, struct setup_resource *wanted, const char *key,
                         const struct item_error *error)
{
    FILE_MISTAKE(setup, error->line, "%s: %s: %s", setup_label(setup, wanted), key,
                 error->why.text);
    wanted->has_mistake = true;
}

static void read_entry(struct setup *setup, struct setup_resource *wanted,
                       const struct setup_key *key, struct item_member member)
{
    struct item_error error = {.line = member.line};
    const char *value = read_value(setup, key->shape, member.value, &error);
    if (value == NULL) {
        refuse_entry(setup, wanted, key->name, &error);
        return;
    }
    bool is_off = key->shape == SHAPE_FLAG && value[0] == 'f';
    struct setup_entry *entry =
        key->shape == SHAPE_LIST
            ? setup_put_member(setup, wanted, key->name, value, "")
            : setup_put_member(setup, wanted, key->name, member.key, is_off ? NULL : value);
    entry->reference = reference_of(setup, member.value);
    entry->line = key->shape == SHAPE_CONTENT ? member.value->line : member.line;
}

static void read_key(struct setup *setup, struct setup_resource *wanted,
                     const struct setup_key *key, const struct item_member *member)
{
    const struct item *item = member->value;
    struct item_error error = {.line = member->line};
    bool is_map = key->shape > SHAPE_LIST;
    if (key->shape < SHAPE_LIST ||
        (!is_map && item->type != ITEM_LIST && item->type != ITEM_NULL)) {
        read_entry(setup, wanted, key, (struct item_member){"", member->line, item});
    } else if (item->count > SETUP_MEMBERS_MAX ||
               (is_map && item->type != ITEM_MAP && item->type != ITEM_NULL)) {
        (void)refuse_value(&error, item->count > SETUP_MEMBERS_MAX
                                       ? "it has more than 500 members"
                                       : "it must be a mapping, such as {team: shop}");
        refuse_entry(setup, wanted, key->name, &error);
    } else {
        for (size_t i = 0; i < item->count; i++) {
            read_entry(setup, wanted, key, item->members[i]);
        }
    }
}

/* The kind whose section has this name, in a resource of the kind `parent` or at the top. */
static enum setup_kind_id section_named(enum setup_kind_id parent, const char *name,
                                        struct nearest *near)
{
    for (enum setup_kind_id id = SETUP_NONE + 1; id < SETUP_KIND_END; id++) {
        if (setup_kinds[id]->parent == parent) {
            nearest_offer(near, setup_kinds[id]->section);
            if (strcmp(setup_kinds[id]->section, name) == 0) {
                return id;
            }
        }
    }
    return SETUP_NONE;
}

static const char *suggest_key(struct setup *setup, enum setup_kind_id id, struct nearest *near)
{
    const struct setup_kind *kind = setup_kinds[id];
    struct setup_key known;
    for (const struct setup_key *key = kind->keys; key != NULL && key->name != NULL; key++) {
        if (key->shape != SHAPE_HIDDEN) {
            nearest_offer(near, key->name);
        }
    }
    const struct command_option *option =
        kind->create == NULL ? NULL : setup_command(kind->create)->options;
    for (; option != NULL && option->form != NULL; option++) {
        const char *name =
            setup_text(setup, bytes_of(option->form + 2, strcspn(option->form + 2, ", ")));
        if (setup_key_find(id, name, &known)) {
            nearest_offer(near, name);
        }
    }
    return nearest_is_likely(near) ? setup_format(setup, "; did you mean %s?", near->word) : "";
}

static void read_section(struct setup *setup, enum setup_kind_id id, const char *parent,
                         const struct item_member *section);

static void read_resource(struct setup *setup, struct setup_resource resource,
                          const struct item *item, bool must_be_covered)
{
    if (!setup_covers(setup, &resource)) {
        if (must_be_covered) {
            setup_mistake(setup, &resource, NULL, "it is outside the file's prefix %s",
                          setup->prefix);
        }
        return;
    }
    struct setup_resource *wanted = setup_add(setup, &setup->wanted[resource.kind], resource);
    if (item->type != ITEM_MAP && item->type != ITEM_NULL) {
        setup_mistake(setup, wanted, NULL, "its settings must be a mapping, with 'key: value'");
        return;
    }
    for (const struct item_member *m = item->members; m != NULL && m < item->members + item->count;
         m++) {
        struct nearest near = nearest_to(m->key, strlen(m->key));
        enum setup_kind_id child = section_named(wanted->kind, m->key, &near);
        struct setup_key key;
        if (child != SETUP_NONE) {
            read_section(setup, child, wanted->name, m);
        } else if (setup_key_find(wanted->kind, m->key, &key)) {
            read_key(setup, wanted, &key, m);
        } else {
            FILE_MISTAKE(setup, m->line, "%s: unknown key '%.100s'%s", setup_label(setup, wanted),
                         m->key, suggest_key(setup, wanted->kind, &near));
            wanted->has_mistake = true;
        }
    }
}

static bool has_own_prefix(const struct setup *setup)
{
    return setup->prefix[0] != '\0' && args_given(&setup->program->args, "--prefix", 0) == NULL;
}

/* Names with their settings, or a list of names. */
static void read_section(struct setup *setup, enum setup_kind_id id, const char *parent,
                         const struct item_member *section)
{
    static const struct item nothing = {.text = ""};
    const struct item *item = section->value;
    struct setup_resource resource = {
        .kind = id, .name = "", .parent = parent, .line = section->line};
    setup->wanted[id].is_present = setup->prefix[0] == '\0' || !setup_kinds[id]->is_operators;
    if (setup_kinds[id]->is_single) {
        read_resource(setup, resource, item, has_own_prefix(setup));
        return;
    }
    bool is_good = item->type != ITEM_TEXT;
    for (size_t i = 0; is_good && i < item->count; i++) {
        const struct item_member *one = &item->members[i];
        is_good =
            one->key != NULL || (one->value->type == ITEM_TEXT && one->value->text[0] != '\0');
        resource.name = one->key != NULL ? one->key : one->value->text;
        resource.line = one->line;
        if (is_good) {
            read_resource(setup, resource, one->key != NULL ? one->value : &nothing,
                          has_own_prefix(setup));
        }
    }
    if (!is_good) {
        FILE_MISTAKE(setup, resource.line,
                     "%s must have 'NAME:' lines with settings below them, or be a list of names",
                     section->key);
    }
}

static void read_prefix(struct setup *setup, const struct item *item)
{
    const char *given = args_given(&setup->program->args, "--prefix", 0);
    if (item != NULL && (item->type != ITEM_TEXT || item->text[0] == '\0')) {
        FILE_MISTAKE(setup, item->line, "%s", "prefix must be the beginning of names");
    } else if (item != NULL && given != NULL &&
               strncmp(given, item->text, strlen(item->text)) != 0) {
        FILE_MISTAKE(setup, item->line, "--prefix must begin with the file's prefix %s",
                     item->text);
    }
    setup->prefix = given != NULL ? given : item != NULL ? item->text : "";
}

int setup_read(struct setup *setup)
{
    struct item_error error = {.line = 1};
    const char *text = read_whole_text(setup, setup->path, &error.why);
    if (text == NULL) {
        return program_fail(setup->program, (enum weir_status)error.why.status, "%s",
                            error.why.text);
    }
    const struct item *root = item_parse(bytes_of_string(text), &setup->arena, &error);
    if (root == NULL || root->type != ITEM_MAP) { /* an empty file is what a failed export leaves */
        FILE_MISTAKE(setup, root == NULL ? error.line : root->line, "%s",
                     root == NULL ? error.why.text : "expected a section, such as 'streams:'");
        return EXIT_CODE_USAGE;
    }
    read_prefix(setup, item_get(root, "prefix"));
    for (size_t i = 0; i < root->count; i++) {
        const struct item_member *section = &root->members[i];
        struct nearest near = nearest_to(section->key, strlen(section->key));
        enum setup_kind_id id = section_named(SETUP_NONE, section->key, &near);
        if (id != SETUP_NONE) {
            read_section(setup, id, "", section);
        } else if (strcmp(section->key, "prefix") != 0 && strncmp(section->key, "x-", 2) != 0) {
            FILE_MISTAKE(setup, section->line, "unknown section '%.100s'%s", section->key,
                         nearest_is_likely(&near)
                             ? setup_format(setup, "; did you mean %s?", near.word)
                             : "; check the indentation");
        }
    }
    return EXIT_CODE_OK;
}
