#include "lib/delivery/spec/expression.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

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

/* Keywords, and the built-in functions of jq 1.6 to 1.8; each between blanks. */
static const char known[] =
    " and as break catch def elif else end false foreach if label null or reduce then true try "
    "IN INDEX JOIN abs acos acosh add all any arrays ascii_downcase ascii_upcase asin asinh "
    "atan atan2 atanh booleans bsearch builtins capture cbrt ceil combinations contains "
    "copysign cos cosh debug del delpaths drem empty endswith env erf erfc error exp exp10 exp2 "
    "explode expm1 fabs fdim finites first flatten floor fma fmax fmin fmod format frexp "
    "from_entries fromdate fromdateiso8601 fromjson fromstream gamma get_jq_origin "
    "get_prog_origin get_search_list getpath gmtime group_by gsub halt halt_error has "
    "have_decnum have_literal_numbers hypot implode in index indices infinite input "
    "input_filename input_line_number inputs inside isempty isfinite isinfinite isnan isnormal "
    "iterables j0 j1 jn join keys keys_unsorted last ldexp leaf_paths length lgamma lgamma_r "
    "limit localtime log log10 log1p log2 logb ltrim ltrimstr map map_values match max max_by "
    "min min_by mktime modf modulemeta nan nearbyint nextafter nexttoward normals not now nth "
    "nulls numbers objects path paths pick pow pow10 range recurse recurse_down remainder "
    "repeat reverse rindex rint round rtrim rtrimstr scalars scalars_or_empty scalb scalbln "
    "scan select setpath significand sin sinh skip sort sort_by split splits sqrt startswith "
    "stderr strflocaltime strftime strings strptime sub tan tanh test tgamma to_entries "
    "toboolean todate todateiso8601 tojson tonumber tostream tostring transpose trim trimstr "
    "trunc truncate_stream type unique unique_by until utf8bytelength values walk while "
    "with_entries y0 y1 yn ";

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
        *at += strcspn(*at, "\n");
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

/* The first keyword, function, variable or number that `matches`; empty if there is none. Names of
 * fields and of @formats are skipped. */
static struct bytes find_word(const char *text,
                              bool (*matches)(const char *text, struct bytes word))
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
        if (!is_name && matches(text, bytes_of(at, length))) {
            return bytes_of(at, length);
        }
        before = '\0';
        at += length;
    }
    return (struct bytes){0};
}

static bool looks_outside(const char *text, struct bytes word)
{
    (void)text;
    bool found = false;
    for (size_t i = 0; i < sizeof(outside) / sizeof(outside[0]); i++) {
        found |= bytes_equal(word, bytes_of_string(outside[i]));
    }
    return found;
}

/* Whether the first `size` bytes of the text have the word, with or without a $ before it. */
static bool has_word(const char *text, size_t size, struct bytes word)
{
    for (size_t at = 1; at + word.size <= size; at++) {
        if (memcmp(text + at, word.data, word.size) == 0 && !is_word(text[at + word.size]) &&
            (text[at - 1] == '$' || !is_word(text[at - 1]))) {
            return true;
        }
    }
    return false;
}

/* Scopes are ignored: the name and the parameters of any `def` count everywhere. */
static bool is_undefined(const char *text, struct bytes word)
{
    bool is_defined = isalpha(word.data[0]) == 0 || has_word(known, sizeof(known) - 1, word);
    for (const char *at = strstr(text, "def"); at != NULL && !is_defined;
         at = strstr(at + 1, "def")) {
        is_defined = isspace((unsigned char)at[3]) != 0 && has_word(at, strcspn(at, ":"), word);
    }
    return !is_defined;
}

enum status expression_check_functions(const char *text, struct error *error)
{
    struct bytes word =
        path_check(text, NULL) == STATUS_OK ? (struct bytes){0} : find_word(text, is_undefined);
    const char *name = (const char *)word.data;
    return word.size == 0 ? STATUS_OK
                          : error_set(error, STATUS_INVALID,
                                      "jq has no function %.*s (a field is written .%.*s), in '%s'",
                                      (int)word.size, name, (int)word.size, name, text);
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
    struct bytes word = find_word(text, looks_outside);
    return word.size == 0
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "'%s' uses %.*s: a partition key may depend only on the record", text,
                           (int)word.size, (const char *)word.data);
}
