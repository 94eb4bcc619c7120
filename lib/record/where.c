#include "lib/record/where.h"

#include <ctype.h>
#include <strings.h>

#include "base/minmax.h"
#include "lib/record/scalar.h"

static bool is_one_of(struct bytes text, size_t at, const char *set)
{
    return at < text.size && text.data[at] != 0 && strchr(set, text.data[at]) != NULL;
}

/* Removes `size` bytes. Neither they nor the rest have blanks around them. */
static struct bytes take(struct bytes *text, size_t size)
{
    struct bytes front = scalar_trimmed(bytes_of(text->data, size));
    *text = scalar_trimmed(bytes_of(text->data + size, text->size - size));
    return front;
}

/* Of the quoted text that begins there, with its quotes; or 0. */
static size_t quoted_size(struct bytes text, size_t at)
{
    const uint8_t *end = is_one_of(text, at, "'\"")
                             ? memchr(text.data + at + 1, text.data[at], text.size - at - 1)
                             : NULL;
    return end == NULL ? 0 : (size_t)(end - text.data) + 1 - at;
}

/* A token of letters counts only as a word of its own. */
static bool has_token(struct bytes text, size_t at, const char *token)
{
    size_t end = at + strlen(token);
    return end <= text.size && strncasecmp((const char *)text.data + at, token, end - at) == 0 &&
           (isalpha((unsigned char)token[0]) == 0 ||
            ((at == 0 || isspace(text.data[at - 1]) != 0) &&
             (end == text.size || isspace(text.data[end]) != 0 || text.data[end] == '(')));
}

static bool take_token(struct bytes *text, const char *token)
{
    return has_token(*text, 0, token) && take(text, strlen(token)).size > 0;
}

/* Never at the start: "state = OR". */
static bool has_joint(struct bytes text, size_t at)
{
    return at > 0 && (has_token(text, at, "and") || has_token(text, at, "&&") ||
                      has_token(text, at, "or") || has_token(text, at, "||"));
}

static struct bytes take_path(struct bytes *text, const char *ends)
{
    size_t at = 0;
    while (at < text->size && !is_one_of(*text, at, ends) && !has_joint(*text, at)) {
        at += at == 0 || is_one_of(*text, at - 1, ".[ ") ? max_u64(quoted_size(*text, at), 1) : 1;
    }
    return take(text, at);
}

static const char *take_operator(struct bytes *text)
{
    static const char *const spellings[][2] = {
        {"=>", NULL}, {"=<", NULL}, {"=~", NULL}, {"===", "="}, {"!==", "!="},
        {"==", "="},  {"<>", "!="}, {"!=", "!="}, {"<=", "<="}, {">=", ">="},
        {"=", "="},   {"<", "<"},   {">", ">"}};
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++) {
        if (take_token(text, spellings[i][0])) {
            return spellings[i][1];
        }
    }
    return NULL;
}

/* Empty if its quote is not closed. Ends early at what looks like another comparison. */
static struct bytes take_value(struct bytes *text)
{
    if (is_one_of(*text, 0, "'\"")) {
        return take(text, quoted_size(*text, 0));
    }
    size_t at = 0;
    for (bool has_gap = false;
         at < text->size && !has_joint(*text, at) && !(has_gap && is_one_of(*text, at, "=<>"));
         at++) {
        has_gap |= is_one_of(*text, at, " ,;");
    }
    return take(text, at);
}

static enum status take_comparison(struct bytes *text, struct arena *arena,
                                   struct json_condition *out, struct error *error)
{
    const struct bytes all = *text;
    struct bytes path = take_path(text, "=<>!(");
    const char *op = take_operator(text);
    struct bytes value = take_value(text);
    if (path.size == 0 || op == NULL || value.size == 0 ||
        (path.size > strlen("not") && has_token(path, 0, "not"))) {
        return error_set(
            error, STATUS_INVALID,
            "the JSON filter needs a comparison such as total > 10 at '%.*s'; if that is part of a value, put the value in quotes",
            (int)min_u64(all.size, 60), (const char *)all.data);
    }
    return json_condition_parse(path, op, value, arena, out, error);
}

enum status where_parse(struct bytes text, struct arena *arena, struct json_condition *out,
                        struct error *error)
{
    *out = (struct json_condition){0};
    text = scalar_trimmed(text);
    if (text.size == 0) {
        return STATUS_OK;
    }
    for (size_t i = 0; i < WHERE_COMPARISONS_MAX; i++, out = out->next) {
        enum status status = take_comparison(&text, arena, out, error);
        if (status != STATUS_OK || text.size == 0) {
            return status;
        }
        if (!take_token(&text, "and") && !take_token(&text, "&&")) {
            return error_set(
                error, STATUS_INVALID,
                "the JSON filter joins comparisons only with 'and'; if '%.*s' is part of a value, put the value in quotes",
                (int)min_u64(text.size, 60), (const char *)text.data);
        }
        out->next = arena_take(arena, sizeof(*out));
        if (out->next == NULL) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
    }
    return error_set(error, STATUS_INVALID, "the JSON filter takes at most %d comparisons",
                     WHERE_COMPARISONS_MAX);
}

struct bytes where_take_field(struct bytes *list)
{
    struct bytes path = take_path(list, ",");
    (void)(take_token(list, ",") || take_token(list, "and"));
    return path;
}
