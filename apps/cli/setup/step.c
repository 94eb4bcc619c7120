/* Steps: the commands that a plan runs, in this process and on its connection. */
#include <string.h>

#include "apps/cli/setup/setup.h"

/* Arrays double whenever they are full, which includes their last, zeroed item. */
static void *with_room(struct setup *setup, void *items, size_t count, size_t item_bytes)
{
    if ((count & (count + 1)) != 0) {
        return items;
    }
    void *grown = setup_take(setup, 2 * (count + 1) * item_bytes);
    return count == 0 ? grown : memcpy(grown, items, count * item_bytes);
}

void setup_word(struct setup *setup, struct setup_step *step, const char *word)
{
    step->words =
        (const char **)with_room(setup, (void *)step->words, step->word_count, sizeof(word));
    step->words[step->word_count++] = word;
}

void setup_option(struct setup *setup, struct setup_step *step, const char *key, const char *value)
{
    step->options =
        (const char **)with_room(setup, (void *)step->options, step->option_count, sizeof(key));
    step->options[step->option_count++] =
        setup_format(setup, "--%s%s%s", key, value == NULL ? "" : "=", value == NULL ? "" : value);
}

void setup_give(struct setup *setup, struct setup_step *step, const char *name, const char *text)
{
    step->texts = with_room(setup, step->texts, step->text_count, sizeof(*step->texts));
    step->texts[step->text_count++] = (struct program_text){name, text};
}

struct setup_step *setup_step(struct setup *setup, struct setup_resource *resource,
                              const char *command, ...)
{
    struct setup_step **at = &resource->steps;
    while (*at != NULL) {
        at = &(*at)->next;
    }
    *at = setup_take(setup, sizeof(**at));
    (*at)->command = command;
    va_list words;
    va_start(words, command);
    for (const char *word; (word = va_arg(words, const char *)) != NULL;) {
        setup_word(setup, *at, word);
    }
    va_end(words);
    return *at;
}

static void add_entry_option(struct setup *setup, struct setup_step *step,
                             const struct setup_key *key, const char *member, const char *value)
{
    setup_option(setup, step, key->name,
                 key->shape == SHAPE_FLAG   ? NULL
                 : key->shape == SHAPE_LIST ? member
                 : key->shape == SHAPE_MAP  ? setup_format(setup, "%s=%s", member, value)
                                            : value);
}

void setup_add_options(struct setup *setup, struct setup_step *step,
                       const struct setup_resource *wanted, bool only_changes)
{
    struct setup_key key;
    const char *unset = NULL;
    SETUP_EACH(const struct setup_entry, entry, only_changes ? NULL : wanted->entries)
    {
        if (entry->value != NULL && !entry->is_default &&
            setup_key_find(wanted->kind, entry->key, &key) && key.is_option) {
            add_entry_option(setup, step, &key, entry->member, entry->value);
        }
    }
    SETUP_EACH(const struct setup_change, change, only_changes ? wanted->changes : NULL)
    {
        if (!setup_key_find(wanted->kind, change->key, &key) || !key.is_option) {
            continue;
        }
        if (change->after != NULL) {
            add_entry_option(setup, step, &key, change->member, change->after);
        } else {
            unset = unset == NULL ? key.name : setup_format(setup, "%s,%s", unset, key.name);
        }
    }
    if (unset != NULL) {
        setup_option(setup, step, "unset", unset);
    }
}

static void add_names(struct setup *setup, struct setup_step *step,
                      const struct setup_resource *resource)
{
    if (resource->parent[0] != '\0') {
        setup_word(setup, step, resource->parent);
    }
    if (resource->name[0] != '\0') {
        setup_word(setup, step, resource->name);
    }
}

struct setup_step *setup_add_command(struct setup *setup, struct setup_resource *wanted)
{
    const struct setup_kind *kind = setup_kinds[wanted->kind];
    struct setup_step draft = {.command = wanted->found == NULL ? kind->create : kind->update};
    add_names(setup, &draft, wanted);
    setup_add_options(setup, &draft, wanted, wanted->found != NULL);
    if (wanted->found != NULL && draft.option_count == 0) {
        return NULL;
    }
    struct setup_step *step = setup_step(setup, wanted, NULL, NULL);
    *step = draft;
    return step;
}

static bool parse_step(struct setup *setup, const struct setup_step *step, struct program *out,
                       struct error *why)
{
    const struct command_set set = {setup->program->name, setup_command(step->command), 1};
    const char **argv = (const char **)setup_take(
        setup, (ARGS_WORDS_MAX + step->option_count + step->word_count) * sizeof(*argv));
    int argc = 1;
    for (const char *at = step->command; *at != '\0'; at += *at == ' ') {
        argv[argc] = setup_text(setup, bytes_of(at, strcspn(at, " ")));
        at += strlen(argv[argc++]);
    }
    for (size_t i = 0; i < step->option_count; i++) {
        argv[argc++] = step->options[i];
    }
    if (command_option(set.commands, "--yes") != NULL) { /* the plan as a whole is confirmed */
        argv[argc++] = "--yes";
    }
    argv[argc++] = "--";
    for (size_t i = 0; i < step->word_count; i++) {
        argv[argc++] = step->words[i];
    }
    return program_parse(out, &set, argc, (char **)(uintptr_t)argv, why) == STATUS_OK;
}

bool setup_parse(struct setup *setup, struct setup_resource *resource,
                 const struct setup_step *step, struct program *out)
{
    struct error why;
    *out = (struct program){0};
    if (step->command != NULL && !parse_step(setup, step, out, &why)) {
        setup_mistake(setup, resource, NULL, "%s", why.text);
        return false;
    }
    const char *label = setup_label(setup, resource);
    out->name = resource->line == 0
                    ? setup_format(setup, "%s: %s", setup->program->name, label)
                    : setup_format(setup, "%s:%u: %s", setup->path, resource->line, label);
    out->client = setup->program->client;
    out->connection = setup->program->connection;
    out->timeout_ms = setup->program->timeout_ms;
    out->texts = step->texts;
    return true;
}

bool setup_parse_creation(struct setup *setup, struct setup_resource *wanted,
                          struct setup_step *step, struct program *out)
{
    step->command = setup_kinds[wanted->kind]->create;
    add_names(setup, step, wanted);
    setup_add_options(setup, step, wanted, false);
    return setup_parse(setup, wanted, step, out);
}

int setup_run(struct setup *setup, struct setup_resource *resource, const struct setup_step *step)
{
    struct program program;
    if (!setup_parse(setup, resource, step, &program)) {
        return EXIT_CODE_USAGE;
    }
    return step->call != NULL ? step->call(&program, step)
                              : setup_command(step->command)->run(&program, step->words);
}
