#include "lib/delivery/spec/jq_syntax.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

enum { DEPTH_MAX = 64, NAME_BYTES = 32 };

/* Each with the numbers of arguments that it takes. */
static const char builtins[] =
    " IN/12 INDEX/12 JOIN/234 abs/0 acos/0 acosh/0 add/01 all/012 any/012 arrays/0"
    " ascii_downcase/0 ascii_upcase/0 asin/0 asinh/0 atan/0 atan2/2 atanh/0 booleans/0 bsearch/1"
    " builtins/0 capture/12 cbrt/0 ceil/0 combinations/01 contains/1 copysign/2 cos/0 cosh/0"
    " debug/01 del/1 delpaths/1 drem/2 empty/0 endswith/1 env/0 erf/0 erfc/0 error/01 exp/0"
    " exp10/0 exp2/0 explode/0 expm1/0 fabs/0 false/0 fdim/2 finites/0 first/01 flatten/01"
    " floor/0 fma/3 fmax/2 fmin/2 fmod/2 format/1 frexp/0 from_entries/0 fromdate/0"
    " fromdateiso8601/0 fromjson/0 fromstream/1 gamma/0 get_jq_origin/0 get_prog_origin/0"
    " get_search_list/0 getpath/1 gmtime/0 group_by/1 gsub/23 halt/0 halt_error/01 has/1"
    " have_decnum/0 have_literal_numbers/0 hypot/2 implode/0 in/1 index/1 indices/1 infinite/0"
    " input/0 input_filename/0 input_line_number/0 inputs/0 inside/1 isempty/1 isfinite/0"
    " isinfinite/0 isnan/0 isnormal/0 iterables/0 j0/0 j1/0 jn/2 join/1 keys/0 keys_unsorted/0"
    " last/01 ldexp/2 leaf_paths/0 length/0 lgamma/0 lgamma_r/0 limit/2 localtime/0 log/0"
    " log10/0 log1p/0 log2/0 logb/0 ltrim/0 ltrimstr/1 map/1 map_values/1 match/12 max/0"
    " max_by/1 min/0 min_by/1 mktime/0 modf/0 modulemeta/0 nan/0 nearbyint/0 nextafter/2"
    " nexttoward/2 normals/0 not/0 now/0 nth/12 null/0 nulls/0 numbers/0 objects/0 path/1"
    " paths/01 pick/1 pow/2 pow10/0 range/123 recurse/012 recurse_down/0 remainder/2 repeat/1"
    " reverse/0 rindex/1 rint/0 round/0 rtrim/0 rtrimstr/1 scalars/0 scalars_or_empty/0 scalb/2"
    " scalbln/2 scan/12 select/1 setpath/2 significand/0 sin/0 sinh/0 skip/2 sort/0 sort_by/1"
    " split/12 splits/12 sqrt/0 startswith/1 stderr/0 strflocaltime/1 strftime/1 strings/0"
    " strptime/1 sub/23 tan/0 tanh/0 test/12 tgamma/0 to_entries/0 toboolean/0 todate/0"
    " todateiso8601/0 tojson/0 tonumber/0 tostream/0 tostring/0 transpose/0 trim/0 trimstr/1"
    " true/0 trunc/0 truncate_stream/1 type/0 unique/0 unique_by/1 until/2 utf8bytelength/0"
    " values/0 walk/1 while/2 with_entries/1 y0/0 y1/0 yn/2";

struct parser {
    const char *text, *at;
    const char *undefined; /* the name of a function */
    unsigned arguments;    /* of that call */
    unsigned depth;
    bool is_too_deep, has_variables;
    struct jq_members *members; /* NULL: what is being parsed does not get the program's input */
};

/* ---- tokens ---- */

static char peek(struct parser *p)
{
    for (p->at += strspn(p->at, " \t\r\n"); *p->at == '#'; p->at += strspn(p->at, " \t\r\n")) {
        p->at += strcspn(p->at, "\r\n");
    }
    return *p->at;
}

static bool is_letter(char c)
{
    return isalpha((unsigned char)c) != 0 || c == '_';
}

static size_t name_length(const char *at)
{
    size_t length = 0;
    while (is_letter(at[length]) || (length > 0 && isdigit((unsigned char)at[length]) != 0)) {
        length++;
    }
    return length;
}

/* The first that fits of these tokens, which are separated by spaces. */
static bool take(struct parser *p, const char *tokens)
{
    (void)peek(p);
    for (size_t length; (length = strcspn(tokens, " ")) > 0;
         tokens += length + (tokens[length] == ' ')) {
        if (strncmp(p->at, tokens, length) == 0 &&
            (!is_letter(*tokens) || name_length(p->at) == length)) {
            p->at += length;
            return true;
        }
    }
    return false;
}

static bool take_name(struct parser *p)
{
    bool is_name = is_letter(peek(p));
    p->at += name_length(p->at);
    return is_name;
}

static bool take_number(struct parser *p)
{
    static const char digits[] = "0123456789.";
    bool has_point = peek(p) == '.';
    if (isdigit((unsigned char)p->at[has_point]) == 0) {
        return false;
    }
    p->at += strspn(p->at, digits);
    if (*p->at == 'e' || *p->at == 'E') {
        size_t sign = p->at[1] == '+' || p->at[1] == '-';
        size_t exponent = strspn(p->at + 1 + sign, digits);
        p->at += exponent > 0 ? 1 + sign + exponent : 0;
    }
    return true;
}

/* ---- functions ---- */

static bool is_builtin(const char *name, unsigned arguments)
{
    char entry[NAME_BYTES];
    (void)snprintf(entry, sizeof(entry), " %.*s/", (int)name_length(name), name);
    const char *found = strstr(builtins, entry),
               *counts = found == NULL ? "" : found + strlen(entry);
    return *name == '_' || memchr(counts, '0' + (int)arguments, strcspn(counts, " ")) != NULL;
}

/* The name and the parameters of any `def` count everywhere. */
static bool is_defined(const char *text, const char *name)
{
    size_t length = name_length(name);
    bool is_in_head = false;
    for (size_t word = 0; *text != '\0'; text += word > 0 ? word : 1) {
        word = name_length(text);
        if (is_in_head && word == length && strncmp(text, name, length) == 0) {
            return true;
        }
        is_in_head = is_in_head ? *text != ':' : word == 3 && strncmp(text, "def", word) == 0;
    }
    return false;
}

/* ---- what the program sees of its input ---- */

static void see_all(const struct parser *p)
{
    if (p->members != NULL) {
        p->members->is_all = true;
    }
}

/* The one whose name begins at `name`. */
static void see_member(const struct parser *p, const char *name)
{
    if (p->members == NULL || jq_members_have(p->members, bytes_of(name, name_length(name)))) {
        return;
    }
    if (p->members->count == JQ_MEMBERS_MAX) {
        see_all(p);
    } else {
        p->members->names[p->members->count++] = bytes_of(name, name_length(name));
    }
}

/* take(), for tokens that may pass on the whole input, or let what follows a pipe see it. */
static bool take_seeing_all(struct parser *p, const char *tokens)
{
    bool is_there = take(p, tokens);
    if (is_there) {
        see_all(p);
    }
    return is_there;
}

/* A keyword after which there may be variables. */
static bool take_binding(struct parser *p, const char *keyword)
{
    bool is_there = take_seeing_all(p, keyword);
    p->has_variables |= is_there;
    return is_there;
}

/* ---- grammar: each function returns false at an error ---- */

/* NOLINTBEGIN(misc-no-recursion): at most DEPTH_MAX deep */
static bool parse_expression(struct parser *p, bool with_commas);

static bool parse_until(struct parser *p, const char *end)
{
    return parse_expression(p, true) && take(p, end);
}

/* After its opening quote. */
static bool parse_string(struct parser *p)
{
    for (;;) {
        p->at += strcspn(p->at, "\\\"");
        if (*p->at != '\\') {
            return take(p, "\"");
        }
        if (strspn(p->at + 1, "\"\\/bfnrtu(") == 0) {
            return false;
        }
        p->at += 2;
        if (p->at[-1] == '(' && !parse_until(p, ")")) {
            return false;
        }
    }
}

static bool parse_format(struct parser *p)
{
    see_all(p);
    return take_name(p) && (!take(p, "\"") || parse_string(p));
}

static bool parse_object(struct parser *p)
{
    while (!take(p, "}")) {
        (void)take(p, "$");
        const char *name = is_letter(peek(p)) ? p->at : NULL;
        bool has_key = take(p, "\"")  ? parse_string(p)
                       : take(p, "(") ? parse_until(p, ")")
                       : take(p, "@") ? parse_format(p)
                                      : take_name(p);
        if (peek(p) != ':' && name != NULL) {
            see_member(p, name);
        } else if (peek(p) != ':') {
            see_all(p);
        }
        if (!has_key || (take(p, ":") && !parse_expression(p, false)) ||
            (!take(p, ",") && peek(p) != '}')) {
            return false;
        }
    }
    return true;
}

/* Returns their number; 0 at an error. */
static unsigned parse_arguments(struct parser *p)
{
    unsigned count = 0;
    do {
        if (!parse_expression(p, true)) {
            return 0;
        }
        count++;
    } while (take(p, ";"));
    return take(p, ")") ? count : 0;
}

static bool parse_call(struct parser *p)
{
    struct parser ahead = *p;
    unsigned arguments = 0;
    if (take(&ahead, "then elif else end and or as catch") || !take_name(p) ||
        (take(p, "(") && (arguments = parse_arguments(p)) == 0)) {
        return false;
    }
    if (!take(&(struct parser){.at = ahead.at}, "true false null now empty")) {
        see_all(p);
    }
    if (!is_builtin(ahead.at, arguments) && !is_defined(p->text, ahead.at)) {
        p->undefined = ahead.at;
        p->arguments = arguments;
    }
    return p->undefined == NULL;
}

static bool parse_if(struct parser *p)
{
    do {
        if (!parse_until(p, "then") || !parse_expression(p, true)) {
            return false;
        }
    } while (take(p, "elif"));
    return take(p, "else") ? parse_until(p, "end") : take_seeing_all(p, "end");
}

/* After a dot, which may stand alone. */
static bool parse_field(struct parser *p)
{
    return is_letter(*p->at) ? take_name(p) : !take(p, "\"") || parse_string(p);
}

static bool parse_compound(struct parser *p)
{
    if (take_seeing_all(p, "reduce foreach")) {
        return parse_until(p, "(") && parse_arguments(p) > 1;
    }
    return take(p, "(")    ? parse_until(p, ")")
           : take(p, "[")  ? take(p, "]") || parse_until(p, "]")
           : take(p, "{")  ? parse_object(p)
           : take(p, "if") ? parse_if(p)
                           : parse_call(p);
}

static bool parse_operand(struct parser *p)
{
    if (take_number(p) || take_seeing_all(p, "..")) {
        return true;
    }
    if (*p->at == '.' && is_letter(p->at[1])) {
        see_member(p, p->at + 1);
    } else if (*p->at == '.') {
        see_all(p);
    }
    if (take(p, "$")) {
        return take(p, "ENV __loc__") || (p->has_variables && take_name(p));
    }
    return take(p, ".")    ? parse_field(p)
           : take(p, "\"") ? parse_string(p)
           : take(p, "@")  ? parse_format(p)
                           : parse_compound(p);
}

/* [], [A], [A:], [:B] or [A:B], after the bracket. */
static bool parse_index(struct parser *p)
{
    return (peek(p) == ']' || peek(p) == ':' || parse_expression(p, true)) &&
           (!take(p, ":") || peek(p) == ']' || parse_expression(p, true)) && take(p, "]");
}

static bool parse_term(struct parser *p)
{
    bool is_good = true;
    for (bool is_definition;
         is_good && ((is_definition = take_binding(p, "def")) || take_binding(p, "label") ||
                     take(p, "-") || take_seeing_all(p, "try break"));) {
        is_good = !is_definition || (parse_call(p) && take(p, ":") && parse_until(p, ";"));
    }
    is_good = is_good && parse_operand(p);
    while (is_good && take(p, ". [ ?")) {
        is_good = p->at[-1] == '[' ? parse_index(p)
                                   : p->at[-1] == '?' ||
                                         ((is_letter(*p->at) || peek(p) == '"' || peek(p) == '[') &&
                                          parse_field(p));
    }
    return is_good;
}

static bool take_operator(struct parser *p)
{
    if (take(p, "== != <= >=") || take_seeing_all(p, "//= |= += -= *= /= %= = catch")) {
        return true;
    }
    if (take(p, "|")) {
        p->members = NULL; /* it binds least, so the rest of the expression gets the left side */
        return true;
    }
    return take(p, "// + - * / % < > and or") || take_binding(p, "as");
}

static bool parse_expression(struct parser *p, bool with_commas)
{
    struct jq_members *members = p->members;
    p->is_too_deep |= ++p->depth > DEPTH_MAX;
    bool is_good = !p->is_too_deep && parse_term(p);
    while (is_good && (take_operator(p) || (with_commas && take(p, ",")))) {
        is_good = parse_term(p);
    }
    p->members = members;
    p->depth--;
    return is_good;
}
/* NOLINTEND(misc-no-recursion) */

enum status jq_syntax_check(const char *text, struct error *error)
{
    struct parser p = {.text = text, .at = text};
    bool is_good = peek(&p) == '\0' || (parse_expression(&p, true) && peek(&p) == '\0');
    if (p.undefined != NULL) {
        int length = (int)name_length(p.undefined);
        return error_set(
            error, STATUS_INVALID,
            "jq has no function %.*s with %u arguments (a field is written .%.*s), in '%s'", length,
            p.undefined, p.arguments, length, p.undefined, text);
    }
    return is_good || p.is_too_deep
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "jq cannot compile character %zu of '%s'",
                           (size_t)(p.at - text) + 1, text);
}

void jq_syntax_find_members(const char *text, struct jq_members *members)
{
    struct parser p = {.text = text, .at = text, .members = members};
    /* The versions of jq disagree on where a comment ends. */
    if (strchr(text, '#') != NULL || !parse_expression(&p, true) || peek(&p) != '\0') {
        members->is_all = true;
    }
}
