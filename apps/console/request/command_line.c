#include "apps/console/request/command_line.h"

#include <ctype.h>

#include "base/check.h"

enum { WORD_BYTES_MAX = 32 * 1024 };

struct builder {
    const struct params *params;
    struct arena *arena;
    struct command_line *line;
    bool is_used[PARAMS_MAX];
};

void words_add(struct words *words, const char *word)
{
    CHECK(words->count + 1 < COMMAND_WORDS_MAX);
    words->list[words->count++] = word;
}

/* "" if the arena has failed, which is checked once, at the end. */
static const char *text_of(struct bytes bytes)
{
    return bytes.data == NULL ? "" : (const char *)bytes.data;
}

/* Replaces each {name}. NULL: one of them is absent. */
static const char *expand(struct builder *b, struct bytes word)
{
    const char *text = "";
    while (word.size > 0) {
        struct bytes plain = bytes_split(&word, '{'), name = bytes_split(&word, '}');
        const struct param *param = params_find(b->params, text_of(arena_copy(b->arena, name)));
        if (param != NULL) {
            b->is_used[param - b->params->list] = true;
        } else if (name.size > 0) {
            return NULL;
        }
        text = text_of(arena_format(b->arena, "%s%.*s%s", text, (int)plain.size, text_of(plain),
                                    param == NULL ? "" : text_of(param->text)));
    }
    return text;
}

static void show(struct builder *b, const char *text)
{
    const char *before = b->line->shown;
    b->line->shown =
        text_of(arena_format(b->arena, "%s%s%s", before, before[0] == '\0' ? "" : " ", text));
}

static void show_quoted(struct builder *b, const char *text)
{
    char *quoted = arena_take(b->arena, 4 * strlen(text) + 3);
    bool is_plain = text[0] != '\0';
    size_t size = 0;
    if (quoted == NULL) {
        return;
    }
    quoted[size++] = '\'';
    for (const char *at = text; *at != '\0'; at++) {
        is_plain &= isalnum((unsigned char)*at) != 0 || strchr("_-./:=,@+", *at) != NULL;
        quoted[size++] = *at;
        for (const char *escape = *at == '\'' ? "\\''" : ""; *escape != '\0'; escape++) {
            quoted[size++] = *escape;
        }
    }
    quoted[size] = '\'';
    show(b, is_plain ? text : quoted);
}

static void add_word(struct builder *b, struct bytes word)
{
    const char *text = expand(b, word);
    if (text == NULL || b->arena->failed) {
        return;
    }
    if (word.data[0] == '<') {
        b->line->input = bytes_of_string(text);
        (void)bytes_split(&b->line->input, '<');
        show(b, bytes_are(word, "<{sql}") ? "< app.sql" : "< ca.crt");
    } else if (isupper(word.data[0]) != 0) {
        words_add(&b->line->environment, text);
        show(b, text_of(arena_format(b->arena, "%.*s=...", (int)strcspn(text, "="), text)));
    } else {
        bool is_operand = word.data[0] == '{' || bytes_are(word, "-");
        words_add(is_operand ? &b->line->operands : &b->line->options, text);
        if (!bytes_are(word, "--json")) {
            show_quoted(b, text);
        }
    }
}

static void add_option(struct builder *b, const struct param *param)
{
    char *name = arena_take(b->arena, strlen(param->name) + 3);
    if (name == NULL || (param->is_boolean && param->number == 0)) {
        return;
    }
    name[0] = name[1] = '-';
    for (size_t i = 0; param->name[i] != '\0'; i++) {
        name[i + 2] = (char)(param->name[i] == '_' ? '-' : param->name[i]);
    }
    show(b, name);
    if (param->is_boolean) {
        words_add(&b->line->options, name);
    } else {
        words_add(&b->line->options,
                  text_of(arena_format(b->arena, "%s=%s", name, text_of(param->text))));
        show_quoted(b, text_of(param->text));
    }
}

/* Other users of the machine can read a command line. */
static bool has_password(const char *text)
{
    const char *host = strstr(text, "://");
    size_t size = host == NULL ? 0 : strcspn(host + 3, "@/?#");
    return host != NULL && host[3 + size] == '@' && memchr(host + 3, ':', size) != NULL;
}

enum status command_line_build(const char *command, const struct params *params,
                               struct arena *arena, struct command_line *out, struct error *error)
{
    struct builder b = {.params = params, .arena = arena, .line = out};
    *out = (struct command_line){.shown = ""};
    for (size_t i = 0; i < params->count; i++) {
        const struct param *param = &params->list[i];
        if (strcmp(param->name, "sql") != 0 &&
            strnlen(text_of(param->text), WORD_BYTES_MAX) != param->text.size) {
            return error_set(error, STATUS_INVALID, "%s must be text of at most 32 KiB",
                             param->name);
        }
        if (strstr(command, text_of(arena_format(arena, "{%s}=", param->name))) != NULL &&
            strchr(text_of(param->text), '=') != NULL) {
            return error_set(error, STATUS_INVALID, "%s cannot contain '=' here", param->name);
        }
        if (strstr(command, "{password}") != NULL && has_password(text_of(param->text))) {
            return error_set(error, STATUS_INVALID,
                             "give the password in its own field, not in the URL");
        }
    }
    for (struct bytes rest = bytes_of_string(command); rest.size > 0;) {
        add_word(&b, bytes_split(&rest, ' '));
    }
    for (size_t i = 0; i < params->count; i++) {
        if (!b.is_used[i] && strcmp(params->list[i].name, "ask") != 0) {
            add_option(&b, &params->list[i]);
        }
    }
    return arena->failed ? error_set(error, STATUS_NO_MEMORY, "the request is too large")
                         : STATUS_OK;
}
