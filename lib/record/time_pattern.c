#include "lib/record/time_pattern.h"
#include "lib/record/times.h"

#include <string.h>
#include <strings.h>

/* ---- tokens ---- */

static struct bytes cut_off(struct time_pattern *p, size_t size)
{
    const struct bytes first = bytes_of(p->rest.data, size);
    p->rest = bytes_of(p->rest.data + size, p->rest.size - size);
    return first;
}

/* Two quotes stand for one. In SQL that holds only outside of quotes, where a last one does so too. */
static bool is_literal_quote(const struct time_pattern *p)
{
    bool is_doubled = p->rest.size > 1 && p->rest.data[1] == '\'';
    bool is_sql = p->dialect != TIME_DIALECT_JAVA && p->dialect != TIME_DIALECT_JODA;
    return is_sql ? !p->is_quoted && (is_doubled || p->rest.size == 1) : is_doubled;
}

bool time_pattern_next(struct time_pattern *pattern, struct time_token *out)
{
    const struct bytes *rest = &pattern->rest;
    while (rest->size > 0 && rest->data[0] == '\'' && !is_literal_quote(pattern)) {
        pattern->is_quoted = !pattern->is_quoted;
        (void)cut_off(pattern, 1);
    }
    if (rest->size == 0) {
        return false;
    }
    uint8_t first = rest->data[0];
    bool is_run = !pattern->is_quoted && (first | 0x20) >= 'a' && (first | 0x20) <= 'z';
    size_t size = 1;
    while (is_run && size < rest->size && rest->data[size] == first) {
        size++;
    }
    (void)cut_off(pattern, first == '\'' && rest->size > 1);
    *out = (struct time_token){(char)(is_run ? first : 0), cut_off(pattern, size)};
    return true;
}

size_t time_pattern_count(struct time_pattern pattern, const char *letters)
{
    size_t most = 0;
    for (struct time_token token; time_pattern_next(&pattern, &token);) {
        if (token.letter != 0 && strchr(letters, token.letter) && token.text.size > most) {
            most = token.text.size;
        }
    }
    return most;
}

/* ---- what each dialect accepts ---- */

/* How many of a letter there may be; 0: it has no meaning (here). */
static const struct letter {
    char letter;
    unsigned max;
} java_letters[] = {{'y', 15}, {'u', 15}, {'M', 5},  {'L', 5}, {'d', 2}, {'D', 3}, {'E', 5},
                    {'e', 5},  {'a', 1},  {'h', 2},  {'H', 2}, {'K', 2}, {'k', 2}, {'m', 2},
                    {'s', 2},  {'S', 9},  {'n', 15}, {'Q', 5}, {'q', 5}, {'w', 2}, {'W', 1},
                    {'Y', 15}, {'V', 2},  {'z', 3},  {'Z', 5}, {'X', 5}, {'x', 5}, {'O', 4}};

static unsigned letter_max(char letter)
{
    for (size_t i = 0; i < sizeof(java_letters) / sizeof(java_letters[0]); i++) {
        if (java_letters[i].letter == letter) {
            return java_letters[i].max;
        }
    }
    return 0;
}

bool time_token_is_known(struct time_token token, enum time_dialect dialect)
{
    size_t count = token.text.size;
    if (token.letter == 0 || dialect == TIME_DIALECT_JODA) {
        return token.letter == 0 || strchr("yYMdEHhamsSZz", token.letter);
    }
    if (dialect != TIME_DIALECT_JAVA && strchr("yMdEHhamsSZzX", token.letter)) {
        return true;
    }
    if (token.letter == 'V') {
        return dialect == TIME_DIALECT_JAVA && count == 2;
    }
    return (dialect == TIME_DIALECT_JAVA || dialect == TIME_DIALECT_SQL_FULL) &&
           count <= letter_max(token.letter) && (token.letter != 'O' || count == 1 || count == 4);
}

char time_pattern_unknown_letter(struct time_pattern pattern)
{
    for (struct time_token token; time_pattern_next(&pattern, &token);) {
        if (!time_token_is_known(token, pattern.dialect)) {
            return token.letter;
        }
    }
    return 0;
}

enum status time_pattern_check_java(struct bytes text, struct error *error)
{
    struct time_pattern pattern = {.dialect = TIME_DIALECT_JAVA, .rest = text};
    for (struct time_token token; time_pattern_next(&pattern, &token);) {
        if (token.letter != 0 && letter_max(token.letter) == 0) {
            return error_set(error, STATUS_INVALID,
                             "Unknown pattern letter: %c (put literal text in 'quotes')",
                             token.letter);
        }
        if (!time_token_is_known(token, pattern.dialect)) {
            return error_set(error, STATUS_INVALID, "Invalid number (%zu) of pattern letters: %c",
                             token.text.size, token.letter);
        }
        if (!pattern.is_quoted && strchr("#{}[]", token.text.data[0]) != NULL) {
            return error_set(error, STATUS_INVALID, "Pattern includes reserved character: '%c'",
                             token.text.data[0]);
        }
    }
    return pattern.is_quoted
               ? error_set(error, STATUS_INVALID, "Pattern ends with an incomplete string literal")
               : STATUS_OK;
}

const char *time_format_check(const char *format)
{
    struct time_pattern pattern = {.dialect = TIME_DIALECT_JODA,
                                   .rest = bytes_of(format, strcspn(format, "\n"))};
    bool has[UINT8_MAX + 1] = {false};
    if (times_unit_of_format(pattern.rest) != TIME_UNIT_NONE) {
        return NULL;
    }
    for (struct time_token token; time_pattern_next(&pattern, &token);) {
        if (!time_token_is_known(token, pattern.dialect)) {
            return "a pattern may have the letters y, Y, M, d, E, H, h, a, m, s, S, Z and z";
        }
        if (token.text.size == 2 && (token.letter | 0x20) == 'y') {
            return "a year of two digits is ambiguous";
        }
        has[(uint8_t)token.letter] = true;
    }
    return pattern.is_quoted ? "a quote is not closed"
           : !(has['y'] || has['Y']) || !has['M'] || !has['d']
               ? "it needs a year, a month and a day"
           : has['h'] && !has['a'] ? "h is ambiguous without a; the hour of the day is H"
                                   : NULL;
}
