/* The fields of CSV as JSON values. A column gets a type only if all its values have one spelling of
 * that type. Otherwise it stays text, which loses nothing. Numbers keep their digits. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/text.h"
#include "lib/record/file/internal.h"
#include "lib/record/scalar.h"
#include "lib/record/times.h"

enum { VALUE_BYTES_MAX = 80, VALUE_ROOM = VALUE_BYTES_MAX + 16, EXAMPLE_BYTES = 40 };

#define TEXT_ARGUMENTS(text) (int)(text).size, (const char *)(text).data

static bool equals_word(struct bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

bool file_means_null(struct bytes text)
{
    static const char *const words[] = {"NA",  "N/A", "#N/A", "n.a.", "NULL", "None",
                                        "nil", "NaN", "\\N",  "-",    "--",   "–",
                                        "—",   "?",   ".",    "..",   "***"};
    bool is_word = text.size > 0 && text.size <= 4 && isdigit(text.data[0]) == 0;
    for (size_t i = 0; is_word && i < sizeof(words) / sizeof(words[0]); i++) {
        if (equals_word(text, words[i])) {
            return true;
        }
    }
    return text.size == 0;
}

/* ---- numbers ---- */

static size_t copy_digits(const char **from, char **to)
{
    size_t count = 0;
    for (; **from >= '0' && **from <= '9'; count++) {
        *(*to)++ = *(*from)++;
    }
    return count;
}

static bool pass_prefix(const char **at, const char *prefix)
{
    bool is_there = **at == *prefix && strncmp(*at, prefix, strlen(prefix)) == 0;
    *at += is_there ? strlen(prefix) : 0;
    return is_there;
}

static bool pass_thousands_separator(const char **at, char point)
{
    return pass_prefix(at, point == '.' ? "," : ".") || pass_prefix(at, "'") ||
           pass_prefix(at, "\u2019") || pass_prefix(at, "\u00a0") || pass_prefix(at, "\u202f");
}

/* As JSON. 007 is a code, whose zeros must stay, and +49301234 a telephone number. */
static bool respell_number(const char *at, char point, char out[VALUE_ROOM])
{
    enum { PHONE_DIGITS = 7, EXPONENT_DIGITS_MAX = 3 };
    bool has_plus = pass_prefix(&at, "+");
    if (!has_plus && (pass_prefix(&at, "-") || pass_prefix(&at, "\u2212"))) {
        *out++ = '-';
    }
    bool has_zero = *at == '0';
    size_t digits = copy_digits(&at, &out);
    if ((has_zero && digits > 1) || (has_plus && digits >= PHONE_DIGITS && *at == '\0')) {
        return false;
    }
    while (digits >= 1 && digits <= 3 && !has_zero && pass_thousands_separator(&at, point)) {
        if (copy_digits(&at, &out) != 3) {
            return false;
        }
    }
    if (*at == point) {
        at++;
        out = stpcpy(out, digits == 0 ? "0." : ".");
        digits += copy_digits(&at, &out);
        out = stpcpy(out, out[-1] == '.' ? "0" : "");
    }
    if (*at == 'e' || *at == 'E') {
        *out++ = *at++;
        if (*at == '+' || *at == '-') {
            *out++ = *at++;
        }
        size_t count = copy_digits(&at, &out);
        digits = count >= 1 && count <= EXPONENT_DIGITS_MAX ? digits : 0;
    }
    *out = '\0';
    return digits > 0 && *at == '\0';
}

/* ---- times ---- */

/* 31/12/2026 10:00 becomes 2026-12-31 10:00. With points, the day always comes first. */
static bool put_year_first(const char *text, bool is_day_first, char out[VALUE_ROOM])
{
    char first[3], second[3], year[5], mark[2], again[2];
    int size = 0;
    if (isdigit((uint8_t)*text) == 0 ||
        sscanf(text, "%2[0-9]%1[./-]%2[0-9]%1[./-]%4[0-9]%n", first, mark, second, again, year,
               &size) != 5 ||
        *mark != *again || strlen(year) != 4 || (*mark == '.' && !is_day_first) ||
        strchr(" ,T", text[size]) == NULL) {
        return false;
    }
    return snprintf(out, VALUE_ROOM, "%s-%s-%s%s", year, is_day_first ? second : first,
                    is_day_first ? first : second, text + size + (text[size] == ',')) < VALUE_ROOM;
}

static bool read_spelled_time(const char *text, enum spelling spelling, struct iso_time *out)
{
    char turned[VALUE_ROOM];
    if (spelling != SPELLING_TIME) {
        text = put_year_first(text, spelling == SPELLING_DAY_FIRST, turned) ? turned : "";
    }
    return text[strspn(text, "0123456789")] != '\0' &&
           times_read_text(bytes_of_string(text), out) == NULL;
}

/* Whether a text that is a date or a time has a time of day. */
static bool shows_clock(struct bytes text)
{
    int64_t days = 0;
    return memchr(text.data, ':', text.size) != NULL ||
           (text.size > strlen("31/12/2026") && times_read_date(text, &days) != NULL);
}

/* ---- types ---- */

/* As a C string. False: it can only be text. */
static bool copy_value(struct bytes value, char out[VALUE_ROOM])
{
    if (value.size > VALUE_BYTES_MAX) {
        return false;
    }
    memcpy(out, value.data, value.size);
    out[value.size] = '\0';
    return strlen(out) == value.size;
}

unsigned value_spellings(struct bytes field, unsigned wanted)
{
    struct bytes value = scalar_trimmed(field);
    char text[VALUE_ROOM], number[VALUE_ROOM];
    struct iso_time time;
    unsigned found = 0;
    if (file_means_null(value)) {
        return SPELLINGS_ALL;
    }
    wanted = copy_value(value, text) ? wanted : 0;
    for (unsigned one = 1; one <= wanted; one *= 2) {
        bool fits = (wanted & one) != 0 &&
                    (one == SPELLING_POINT   ? respell_number(text, '.', number)
                     : one == SPELLING_COMMA ? respell_number(text, ',', number)
                     : one == SPELLING_BOOLEAN
                         ? equals_word(value, "true") || equals_word(value, "false")
                         : (found & SPELLINGS_NUMBER) == 0 && read_spelled_time(text, one, &time));
        found |= fits ? one : 0;
    }
    return found;
}

/* Notes a column that would have a type but for one of its first values, such as a row of units. */
static void observe_text(const struct file_reader *reader, struct csv_column *column,
                         struct bytes field)
{
    enum { CONVINCING_VALUES = 5 };
    unsigned found = value_spellings(field, SPELLINGS_ALL);
    column->values += found != SPELLINGS_ALL;
    if (found != SPELLING_TEXT && column->values == CONVINCING_VALUES) {
        file_note(reader, "column \"%.*s\" is text, because of line %" PRIu64,
                  TEXT_ARGUMENTS(column->name), column->odd_line);
    }
    if (found == SPELLING_TEXT || column->values == CONVINCING_VALUES) {
        column->odd_line = 0;
    }
}

void value_observe(struct file_reader *reader, struct csv_column *column, struct bytes field,
                   uint64_t line)
{
    if (column->odd_line > 0) {
        observe_text(reader, column, field);
    }
    unsigned found = column->spellings == SPELLING_TEXT ? SPELLINGS_ALL
                                                        : value_spellings(field, column->spellings);
    if (found == SPELLINGS_ALL) {
        return;
    }
    if (found == SPELLING_TEXT && column->values > 1) {
        file_note(reader, "column \"%.*s\" is text, because line %" PRIu64 " has \"%.*s\"",
                  TEXT_ARGUMENTS(column->name), line,
                  TEXT_ARGUMENTS(utf8_cut(field, EXAMPLE_BYTES)));
    } else if (found == SPELLING_TEXT) {
        column->odd_line = line;
    }
    column->spellings = found;
    column->values++;
    column->plus_signs += scalar_trimmed(field).data[0] == '+';
    column->has_clock |= found >= SPELLING_TIME && shows_clock(scalar_trimmed(field));
    for (size_t i = 0; i < field.size; i++) {
        uint8_t c = field.data[i];
        column->has_point |= c == '.';
        column->has_comma |= c == ',';
        column->has_exponent |= c == 'e' || c == 'E';
    }
}

/* `proven` has the spellings of the columns that leave no doubt. */
static enum spelling decide_number(const struct file_reader *reader,
                                   const struct csv_column *column, unsigned proven)
{
    uint8_t delimiter = reader->options.delimiter;
    if (reader->options.note == NULL) {
        return column->has_comma ? SPELLING_TEXT : column->spellings & SPELLING_POINT;
    }
    if (column->plus_signs == column->values && !column->has_point && !column->has_comma) {
        file_note(reader, "column \"%.*s\" is text, because all its values begin with +",
                  TEXT_ARGUMENTS(column->name));
        return SPELLING_TEXT;
    }
    if (column->spellings == SPELLING_POINT || (!column->has_point && !column->has_comma)) {
        return SPELLING_POINT;
    }
    if (proven == SPELLING_COMMA && delimiter != ',') {
        file_note(reader, "column \"%.*s\" is read with a decimal comma",
                  TEXT_ARGUMENTS(column->name));
        return SPELLING_COMMA;
    }
    if (column->spellings == SPELLINGS_NUMBER && !column->has_comma) {
        if (delimiter == ';' && proven != SPELLING_POINT) {
            file_note(reader, "column \"%.*s\" is read with a decimal point",
                      TEXT_ARGUMENTS(column->name));
        }
        return SPELLING_POINT;
    }
    if (column->spellings == SPELLINGS_NUMBER &&
        (proven == SPELLING_POINT || (proven == 0 && delimiter == ','))) {
        file_note(reader, "column \"%.*s\" is read with commas between thousands",
                  TEXT_ARGUMENTS(column->name));
        return SPELLING_POINT;
    }
    file_note(reader, "column \"%.*s\" is text, because its commas or points are ambiguous",
              TEXT_ARGUMENTS(column->name));
    return SPELLING_TEXT;
}

void values_decide(struct file_reader *reader)
{
    struct csv_column *end = reader->count == 0 ? reader->columns : reader->columns + reader->count;
    unsigned proven = 0;
    for (const struct csv_column *c = reader->columns; c < end; c++) {
        bool is_one = (c->spellings & (c->spellings - 1)) == 0;
        proven |= is_one && (c->spellings != SPELLING_COMMA || c->has_comma) ? c->spellings : 0;
    }
    for (struct csv_column *c = reader->columns; c < end; c++) {
        if (c->values == 0) {
            /* In a declared column of another type than text, NA is null. */
            c->spellings &= reader->options.columns != NULL ? SPELLING_POINT : SPELLING_TEXT;
        } else if ((c->spellings & SPELLINGS_NUMBER) != 0) {
            c->spellings = decide_number(reader, c, proven & SPELLINGS_NUMBER);
        } else if ((c->spellings & SPELLING_TIME) != 0) {
            c->spellings = SPELLING_TIME;
        } else if (c->spellings == SPELLINGS_EITHER_ORDER) {
            c->spellings = SPELLING_TEXT;
            file_note(reader,
                      "column \"%.*s\" is text, because its dates do not show whether the day or "
                      "the month comes first",
                      TEXT_ARGUMENTS(c->name));
        }
    }
}

/* ---- JSON ---- */

/* Among fractions, 3 becomes 3.0, so that any sample of the records gives the column's type. */
static bool write_spelled_number(const struct csv_column *column, const char *text,
                                 struct json *out)
{
    char number[VALUE_ROOM];
    bool is_point = column->spellings == SPELLING_POINT;
    if (!respell_number(text, is_point ? '.' : ',', number)) {
        return false;
    }
    size_t size = strcspn(number, ".eE");
    if (number[size] == '\0' &&
        (column->has_exponent || (is_point ? column->has_point : column->has_comma))) {
        memcpy(number + size, ".0", sizeof(".0"));
    }
    json_raw(out, NULL, bytes_of_string(number));
    return true;
}

/* ISO 8601 with seconds stays as it is, and other spellings become that. */
static bool write_spelled_time(const struct csv_column *column, const char *text, struct json *out)
{
    struct iso_time time;
    char iso[TIMES_ISO_BYTES];
    if (!read_spelled_time(text, column->spellings, &time)) {
        return false;
    }
    time.has_date = true;
    time.has_clock = column->has_clock || shows_clock(bytes_of_string(text));
    bool is_iso = strlen(text) >= strlen("2026-02-01 10:00:00") && text[4] == '-' &&
                  text[16] == ':' && times_read_iso(bytes_of_string(text), &(struct iso_time){0});
    json_string(out, NULL, is_iso ? text : times_write_iso(&time, iso));
    return true;
}

static bool write_typed(const struct csv_column *column, struct bytes value, struct json *out)
{
    char text[VALUE_ROOM];
    if (file_means_null(value)) {
        json_null(out, NULL);
        return true;
    }
    if (column->spellings == SPELLING_BOOLEAN) {
        bool fits = value_spellings(value, SPELLING_BOOLEAN) != 0;
        if (fits) {
            json_bool(out, NULL, equals_word(value, "true"));
        }
        return fits;
    }
    return copy_value(value, text) &&
           ((column->spellings & SPELLINGS_NUMBER) != 0 ? write_spelled_number(column, text, out)
                                                        : write_spelled_time(column, text, out));
}

void value_write(struct file_reader *reader, struct csv_column *column, struct bytes field,
                 uint64_t line)
{
    if (field.size == 0) {
        json_null(&reader->row, NULL);
    } else if (column->spellings == SPELLING_TEXT) {
        json_text(&reader->row, NULL, field);
    } else if (!write_typed(column, scalar_trimmed(field), &reader->row)) {
        json_text(&reader->row, NULL, field);
        if (!column->has_misfit) {
            column->has_misfit = true;
            file_note(reader,
                      "line %" PRIu64 ": \"%.*s\" is not of the type of column \"%.*s\": such "
                      "values stay text",
                      line, TEXT_ARGUMENTS(utf8_cut(field, EXAMPLE_BYTES)),
                      TEXT_ARGUMENTS(column->name));
        }
    }
}
