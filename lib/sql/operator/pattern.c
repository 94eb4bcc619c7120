/* LIKE, SIMILAR TO and regular expressions. Patterns meet other people's data: matching counts
 * against the row's budget. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <ctype.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/sql/operator/functions.h"
#include "lib/sql/operator/pattern.h"

enum {
    RUN_BYTES = 4, /* that a pattern passes over in one step */
    /* Backtracking, from one position of the text: */
    TRIES_MIN = 200000,
    TRIES_PER_BYTE = 16,
    HEAP_KIB = 64 * 1024,
    TRIAL_HEAP_KIB = HEAP_KIB / 8,
    RULES_1_DEPTH = 2000,
    RULES_1_HEAP_KIB = 4096,
    /* Counting steps doubles the time, so it is left out where there cannot be many. */
    QUICK_BYTES = 512,
    QUICK_TRIES = 1000,
    GROUPS_MAX = 101,
};

/* ---- LIKE ---- */

/* `escape`: 0 for none. Goes back to the last % only, so time grows with the two lengths at most. */
static bool is_like(struct bytes text, struct bytes pattern, uint8_t escape, struct budget *budget)
{
    size_t t = 0, p = 0, back_p = SIZE_MAX, back_t = 0;
    while (t < text.size) {
        bool is_escaped = p < pattern.size && escape != 0 && pattern.data[p] == escape;
        size_t at = p + is_escaped;
        if (at < pattern.size && !is_escaped && pattern.data[at] == '%') {
            back_p = ++p;
            back_t = t;
        } else if (at < pattern.size && !is_escaped && pattern.data[at] == '_') {
            p++;
            t = text_skip(text, t, 1);
        } else if (at < pattern.size && pattern.data[at] == text.data[t]) {
            p = at + 1;
            t++;
        } else if (back_p != SIZE_MAX && budget_spend(budget, (p - back_p) / RUN_BYTES)) {
            p = back_p;
            t = ++back_t;
        } else {
            return false;
        }
    }
    while (p < pattern.size && pattern.data[p] == '%') {
        p++;
    }
    return p == pattern.size;
}

static uint8_t escape_of(const struct scalar *s, const union cell *a)
{
    return s->e->argument_count > 2 && a[2].text.size == 1 ? a[2].text.data[0] : 0;
}

enum fault scalar_like(struct scalar *s, const union cell *a, union cell *out)
{
    out->integer = is_like(a[0].text, a[1].text, escape_of(s, a), s->budget);
    return FAULT_NONE;
}

/* ---- regular expressions ---- */

/* With MATCH_INVALID_UTF, PCRE2 checks the rest of the text again for each match. */
enum form { FORM_QUICK, FORM_COUNTED, FORM_COUNTED_INVALID_UTF, FORMS };
static const uint32_t form_options[FORMS] = {
    PCRE2_UTF | PCRE2_MATCH_INVALID_UTF, PCRE2_UTF | PCRE2_AUTO_CALLOUT,
    PCRE2_UTF | PCRE2_AUTO_CALLOUT | PCRE2_MATCH_INVALID_UTF};

struct pattern {
    struct bytes regex;
    struct arena *arena;
    bool is_compiled[FORMS];
    pcre2_code *codes[FORMS]; /* NULL: it is invalid, or too large in this form */
};

static void *take_for_pcre(size_t size, void *arena)
{
    return arena_take(arena, size);
}

static void give_back(void *memory, void *arena)
{
    (void)memory; /* goes with the arena */
    (void)arena;
}

static const pcre2_code *code_of(struct pattern *pattern, enum form form)
{
    if (!pattern->is_compiled[form]) {
        int error;
        size_t where, size = pattern->regex.size;
        pcre2_general_context *general =
            pcre2_general_context_create(take_for_pcre, give_back, pattern->arena);
        pcre2_compile_context *context = general ? pcre2_compile_context_create(general) : NULL;
        pattern->codes[form] =
            context ? pcre2_compile(size > 0 ? pattern->regex.data : (const uint8_t *)"", size,
                                    form_options[form], &error, &where, context)
                    : NULL;
        pattern->is_compiled[form] = true;
    }
    return pattern->codes[form];
}

bool pattern_is_valid(struct bytes regex)
{
    AUTO(arena_release) struct arena arena = {0};
    return code_of(&(struct pattern){.regex = regex, .arena = &arena}, FORM_QUICK) != NULL;
}

/* Copies the [:NAME:] at `at` in lower case, and returns its size. 0: there is none. */
static size_t copy_class_name(struct bytes text, size_t at, char *to)
{
    size_t end = at + 2;
    if (end > text.size || memcmp(text.data + at, "[:", 2) != 0) {
        return 0;
    }
    while (end < text.size && isalpha(text.data[end])) {
        end++;
    }
    size_t size = end + 2 <= text.size && memcmp(text.data + end, ":]", 2) == 0 ? end + 2 - at : 0;
    for (size_t i = 0; i < size; i++) {
        to[i] = (char)tolower(text.data[at + i]);
    }
    return size;
}

/* SIMILAR TO: outside of brackets % and _ are .* and ., and only the whole text matches. */
static struct bytes translate(struct arena *arena, struct bytes text, uint8_t escape)
{
    char *out = arena_take(arena, text.size * 2 + 16);
    if (!out) {
        return bytes_of(NULL, 0);
    }
    char *to = stpcpy(out, "^(?s:");
    size_t members = 0; /* where those of the open bracket begin; 0: none is open */
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        size_t name = members > 0 ? copy_class_name(text, i, to) : 0;
        if (name > 0) {
            to += name;
            i += name - 1;
        } else if (c == (escape != 0 ? escape : '\\') && i + 1 < text.size) {
            *to++ = '\\';
            *to++ = (char)text.data[++i];
        } else if (members == 0 && (c == '%' || c == '_')) {
            to = stpcpy(to, c == '%' ? ".*" : ".");
        } else {
            if (c == '\\' || c == '.' || c == '$' || (c == '^' && members == 0)) {
                *to++ = '\\';
            }
            *to++ = (char)c;
            if (members == 0 && c == '[') {
                members = i + 1 + (i + 1 < text.size && text.data[i + 1] == '^');
            } else if (c == ']' && i > members) {
                members = 0;
            }
        }
    }
    return bytes_of(out, (size_t)(stpcpy(to, ")\\z") - out));
}

/* The same by SQL_RULES_1, which know no brackets. */
static struct bytes translate_by_rules_1(struct arena *arena, struct bytes text, uint8_t escape)
{
    char *out = arena_take(arena, text.size * 2 + 16);
    if (!out) {
        return bytes_of(NULL, 0);
    }
    char *to = stpcpy(out, "^(?s:");
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool escapes = escape != 0 && c == escape && i + 1 < text.size;
        if (!escapes && (c == '%' || c == '_')) {
            to = stpcpy(to, c == '%' ? ".*" : ".");
            continue;
        }
        if (escapes || c == '.' || c == '^' || c == '$' || (c == '\\' && escape != 0)) {
            *to++ = '\\';
        }
        i += escapes;
        *to++ = (char)text.data[i];
    }
    return bytes_of(out, (size_t)(stpcpy(to, ")$") - out));
}

static bool is_constant(const struct expression *e)
{
    return e->run && e->argument_count == 0;
}

/* Of the argument with this index. One that may change from row to row lives with the batch. NULL:
 * out of memory. */
static struct pattern *pattern_of(struct scalar *s, const union cell *a, size_t index)
{
    struct pattern *compiled = *s->memory;
    if (compiled != NULL) {
        return compiled;
    }
    const struct expression *e = s->e;
    bool is_sql = e->scalar == scalar_similar;
    bool is_kept = is_constant(e->arguments[index]) &&
                   (!is_sql || is_constant(e->arguments[e->argument_count - 1]));
    struct arena *arena = is_kept ? s->lifetime : s->arena;
    struct bytes regex = a[index].text;
    if (is_sql) {
        regex = (e->rules == SQL_RULES_1 ? translate_by_rules_1 : translate)(arena, regex,
                                                                             escape_of(s, a));
    }
    struct pattern *pattern = arena_take(arena, sizeof(*pattern));
    if (arena->failed) {
        return NULL;
    }
    (void)budget_spend(s->budget, is_kept ? 0 : regex.size);
    *pattern = (struct pattern){.regex = regex, .arena = arena};
    *s->memory = is_kept ? pattern : NULL;
    return pattern;
}

/* Of one pattern in one text. */
struct search {
    struct pattern *pattern;
    struct budget *budget;
    struct bytes text;
    enum form form;
    pcre2_match_context *context;
    pcre2_match_data *data;
    size_t position;    /* at the last step */
    size_t group_count; /* of the last match; 0: there was none */
    enum fault fault;
};

static enum form counted_form(struct bytes text)
{
    return utf8_is_valid(text) ? FORM_COUNTED : FORM_COUNTED_INVALID_UTF;
}

/* In the first argument, for the pattern that is the argument with this index. */
static struct search search_begin(struct scalar *s, const union cell *a, size_t index)
{
    struct search search = {.pattern = pattern_of(s, a, index),
                            .budget = s->budget,
                            .text = a[0].text.data ? a[0].text : bytes_of("", 0),
                            .context = pcre2_match_context_create(NULL),
                            .data = pcre2_match_data_create(GROUPS_MAX, NULL)};
    search.form = search.text.size <= QUICK_BYTES ? FORM_QUICK : counted_form(search.text);
    search.fault = search.pattern && search.context && search.data ? FAULT_NONE : FAULT_MEMORY;
    return search;
}

static void search_release(struct search *search)
{
    pcre2_match_data_free(search->data);
    pcre2_match_context_free(search->context);
}

/* PCRE2's own limit starts anew at each position of the text, and does not count runs of characters. */
static int on_step(pcre2_callout_block *step, void *context)
{
    struct search *search = context;
    size_t at = step->current_position, run = at > search->position ? at - search->position : 0;
    search->position = at;
    return budget_spend(search->budget, 1 + run / RUN_BYTES) ? 0 : PCRE2_ERROR_CALLOUT;
}

/* A row that failed in a release must fail in its replay, too. */
static void set_limits(const struct search *search, size_t tries)
{
    uint32_t heap_kib = search->budget->trial_text > 0 ? TRIAL_HEAP_KIB : HEAP_KIB;
    if (search->budget->has_rules_1) {
        tries = tries < TRIES_MIN ? tries : TRIES_MIN;
        heap_kib = RULES_1_HEAP_KIB;
        (void)pcre2_set_depth_limit(search->context, RULES_1_DEPTH);
    }
    (void)pcre2_set_match_limit(search->context, (uint32_t)tries);
    (void)pcre2_set_heap_limit(search->context, heap_kib);
}

/* As pcre2_match(). */
static int match(struct search *search, size_t from)
{
    struct bytes text = search->text;
    size_t rest = text.size - from;
    if (search->form == FORM_COUNTED && rest > 0 && (text.data[from] & 0xc0) == 0x80) {
        search->form = FORM_COUNTED_INVALID_UTF; /* \C has split a character */
    }
    const pcre2_code *code = code_of(search->pattern, search->form);
    size_t tries = search->form == FORM_QUICK ? QUICK_TRIES : TRIES_MIN + rest * TRIES_PER_BYTE;
    uint64_t steps = search->form == FORM_COUNTED ? 0 : rest / STEP_BYTES;
    if (!code) { /* if it is only too large for counting, the worst is assumed */
        code = code_of(search->pattern, FORM_QUICK);
        tries = budget_row_steps(search->budget) / (rest + 1);
        steps = code ? rest * (rest + search->pattern->regex.size) / STEP_BYTES : 0;
    }
    if (!budget_spend(search->budget, steps)) {
        return PCRE2_ERROR_CALLOUT;
    }
    set_limits(search, tries);
    (void)pcre2_set_callout(search->context, on_step, search);
    return code ? pcre2_match(code, text.data, text.size, from,
                              search->form == FORM_COUNTED ? PCRE2_NO_UTF_CHECK : 0, search->data,
                              search->context)
                : PCRE2_ERROR_NULL;
}

/* False: there is no match from this byte on, or `fault` is set. */
static bool search_next(struct search *search, size_t from)
{
    int result = search->fault == FAULT_NONE ? match(search, from) : PCRE2_ERROR_NOMATCH;
    if (result == PCRE2_ERROR_MATCHLIMIT && search->form == FORM_QUICK) {
        search->form = counted_form(search->text);
        result = match(search, from);
    }
    if (result == PCRE2_ERROR_HEAPLIMIT) { /* a row that runs alone has more */
        search->fault = search->budget->excess = FAULT_BACKTRACKING;
    } else if (result == PCRE2_ERROR_MATCHLIMIT) {
        search->fault = FAULT_BACKTRACKING;
    } else if (result < 0 && result != PCRE2_ERROR_NOMATCH) {
        bool lacks_memory = result == PCRE2_ERROR_NOMEMORY || search->pattern->arena->failed;
        search->fault = lacks_memory ? FAULT_MEMORY : FAULT_INVALID_ARGUMENT;
    }
    search->group_count = result < 0 ? 0 : result == 0 ? GROUPS_MAX : (size_t)result;
    return result >= 0;
}

/* 0 is all that matched. {NULL, 0}: it took no part. */
static struct bytes search_group(const struct search *search, size_t number)
{
    const size_t *places =
        number < search->group_count ? pcre2_get_ovector_pointer(search->data) + 2 * number : NULL;
    return places && places[0] != PCRE2_UNSET
               ? bytes_of(search->text.data + places[0], places[1] - places[0])
               : bytes_of(NULL, 0);
}

enum fault scalar_regexp_like(struct scalar *s, const union cell *a, union cell *out)
{
    AUTO(search_release) struct search search = search_begin(s, a, 1);
    out->integer = search_next(&search, 0);
    return search.fault;
}

enum fault scalar_similar(struct scalar *s, const union cell *a, union cell *out)
{
    return scalar_regexp_like(s, a, out);
}

/* SUBSTRING(text FROM pattern): the first match, or its first group; NULL without one. */
enum fault scalar_regex_substring(struct scalar *s, const union cell *a, union cell *out)
{
    AUTO(search_release) struct search search = search_begin(s, a, 1);
    s->is_null = !search_next(&search, 0);
    out->text = search_group(&search, search.group_count > 1);
    return search.fault;
}

/* A group of the first match; NULL without one. */
static enum fault group_of(struct scalar *s, const union cell *a, size_t index, size_t wanted,
                           union cell *out)
{
    AUTO(search_release) struct search search = search_begin(s, a, index);
    (void)search_next(&search, 0);
    out->text = search_group(&search, wanted);
    s->is_null = !out->text.data;
    return search.fault;
}

/* REGEX GROUP(text, n, pattern) */
enum fault scalar_regex_group(struct scalar *s, const union cell *a, union cell *out)
{
    return group_of(s, a, 2, (size_t)a[1].integer, out);
}

enum fault scalar_regexp_extract(struct scalar *s, const union cell *a, union cell *out)
{
    return group_of(s, a, 1, s->e->argument_count > 2 ? (size_t)a[2].integer : 0, out);
}

enum fault scalar_similar_substring(struct scalar *s, const union cell *a, union cell *out)
{
    return scalar_regex_substring(s, a, out);
}

/* $1 and \1 stand for a group; a backslash before anything else for that character. */
static void add_replacement(struct builder *made, struct bytes text, const struct search *search)
{
    (void)budget_spend(search->budget, text.size / RUN_BYTES);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i], next = i + 1 < text.size ? text.data[i + 1] : 0;
        if ((c == '$' || c == '\\') && next >= '0' && next <= '9') {
            size_t number = (size_t)(text.data[++i] - '0');
            builder_add(made, search_group(search, number));
        } else {
            i += c == '\\' && next != 0;
            builder_add(made, bytes_of(text.data + i, 1));
        }
    }
}

/* (text, pattern, replacement, start, occurrence): occurrence 0 is all of them. */
static enum fault replace(struct scalar *s, const union cell *a, bool has_groups, union cell *out)
{
    int64_t start = s->e->argument_count > 3 ? a[3].integer : 1;
    int64_t wanted = s->e->argument_count > 4 ? a[4].integer : 0;
    if (start < 1 || wanted < 0) {
        return FAULT_INVALID_ARGUMENT;
    }
    AUTO(search_release) struct search search = search_begin(s, a, 1);
    struct bytes text = search.text;
    struct builder made = {0};
    size_t from = text_skip(text, 0, start - 1), copied = 0;
    for (int64_t found = 1;
         made.fault == FAULT_NONE && from <= text.size && search_next(&search, from); found++) {
        struct bytes whole = search_group(&search, 0);
        size_t at = (size_t)(whole.data - text.data), size = whole.size;
        if (wanted == 0 || found == wanted) {
            builder_add(&made, bytes_of(text.data + copied, at - copied));
            if (has_groups) {
                add_replacement(&made, a[2].text, &search);
            } else {
                builder_add(&made, a[2].text);
            }
            copied = at + size;
        }
        from = size > 0 ? at + size : text_skip(text, at, 1) + (at == text.size);
    }
    builder_add(&made, bytes_of(text.data + copied, text.size - copied));
    enum fault fault = builder_end(&made, s, out);
    return search.fault != FAULT_NONE ? search.fault : fault;
}

enum fault scalar_regex_replace(struct scalar *s, const union cell *a, union cell *out)
{
    return replace(s, a, false, out);
}

enum fault scalar_regexp_replace(struct scalar *s, const union cell *a, union cell *out)
{
    return replace(s, a, true, out);
}
