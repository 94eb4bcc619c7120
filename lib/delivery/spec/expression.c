#include "lib/delivery/spec/expression.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "lib/delivery/spec/jq_syntax.h"
#include "lib/delivery/spec/path.h"

enum { DEPTH_MAX = 64 };

/* They look at the machine, files or the next record, or end the process. */
static const char *const outside[] = {"localtime",
                                      "strflocaltime",
                                      "input",
                                      "inputs",
                                      "env",
                                      "$ENV",
                                      "include",
                                      "import",
                                      "modulemeta",
                                      "input_filename",
                                      "debug",
                                      "stderr",
                                      "halt",
                                      "halt_error",
                                      "$__loc__",
                                      "input_line_number",
                                      "get_search_list",
                                      "$__prog_args"};

/* What is open, the innermost last: the bracket that ends it, '"' for a text, and 'i' for an
 * expression in a text, which ends with a bracket. */
struct nest {
    char open[DEPTH_MAX];
    size_t depth;
};

static bool enter(struct nest *nest, char end)
{
    if (nest->depth == DEPTH_MAX) {
        return false;
    }
    nest->open[nest->depth++] = end;
    return true;
}

static bool leave(struct nest *nest, char end)
{
    char open = nest->depth == 0 ? '\0' : nest->open[nest->depth - 1];
    nest->depth -= nest->depth > 0;
    return open == end || (open == 'i' && end == ')');
}

static bool is_word(char c)
{
    return isalnum((unsigned char)c) != 0 || c == '_' || c == '$';
}

/* One character, or a comment. False: it does not fit. */
static bool step(const char **at, struct nest *nest)
{
    char c = *(*at)++;
    if (nest->depth > 0 && nest->open[nest->depth - 1] == '"') {
        if (c == '\\' && **at != '\0') {
            return *(*at)++ != '(' || enter(nest, 'i');
        }
        return c != '"' || leave(nest, '"');
    }
    if (c == '#') {
        *at += strcspn(*at, "\r\n");
    }
    return c == '"'                           ? enter(nest, '"')
           : c == '('                         ? enter(nest, ')')
           : c == '['                         ? enter(nest, ']')
           : c == '{'                         ? enter(nest, '}')
           : c == ')' || c == ']' || c == '}' ? leave(nest, c)
                                              : true;
}

static bool is_text(const struct nest *nest)
{
    return nest->depth > 0 && nest->open[nest->depth - 1] == '"';
}

size_t expression_length(const char *text)
{
    struct nest nest = {0};
    const char *at = text;
    while (*at != '\0' && (*at != ',' || nest.depth > 0)) {
        if (!step(&at, &nest)) {
            return SIZE_MAX;
        }
    }
    return nest.depth == 0 ? (size_t)(at - text) : SIZE_MAX;
}

static bool looks_outside(struct bytes word)
{
    bool found = false;
    for (size_t i = 0; i < sizeof(outside) / sizeof(outside[0]); i++) {
        found |= bytes_equal(word, bytes_of_string(outside[i]));
    }
    return found;
}

/* The first keyword, function, variable or number that looks outside; empty if there is none. Names of
 * fields and of @formats are skipped. */
static struct bytes find_outside(const char *text)
{
    struct nest nest = {0};
    char before = '\0'; /* the last character that is no blank and in no word */
    for (const char *at = text; *at != '\0';) {
        if (is_text(&nest) || !is_word(*at)) {
            bool is_member = (*at == '.' || *at == '@') && !is_text(&nest);
            before = isspace((unsigned char)*at) != 0 || *at == '#' ? before : *at;
            (void)step(&at, &nest);
            while (is_member && is_word(*at)) {
                at++;
            }
            continue;
        }
        size_t length = 1;
        while (is_word(at[length])) {
            length++;
        }
        bool is_name = nest.depth > 0 && nest.open[nest.depth - 1] == '}' &&
                       (before == '{' || before == ',') && *at != '$'; /* {env: .a}, {env} */
        if (!is_name && looks_outside(bytes_of(at, length))) {
            return bytes_of(at, length);
        }
        before = '\0';
        at += length;
    }
    return (struct bytes){0};
}

enum status expression_check_program(const char *text, struct error *error)
{
    return path_check(text, NULL) == STATUS_OK ? STATUS_OK : jq_syntax_check(text, error);
}

enum status expression_check(const char *text, struct error *error)
{
    if (path_check(text, NULL) == STATUS_OK) {
        return STATUS_OK;
    }
    size_t length = expression_length(text);
    if (text[strspn(text, " \r\n\t")] == '\0' || length == SIZE_MAX || text[length] != '\0') {
        return error_set(error, STATUS_INVALID,
                         "'%s' is not a jq expression, such as .user.id or .ts|strftime(\"%%Y\")",
                         text);
    }
    struct bytes word = find_outside(text);
    return word.size == 0
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "'%s' uses %.*s: a partition key may depend only on the record", text,
                           (int)word.size, (const char *)word.data);
}
