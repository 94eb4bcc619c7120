#include "lib/delivery/spec/columns.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/date.h"
#include "base/json_reader.h"

static const char *const type_names[COLUMN_TYPES] = {
    [COLUMN_BOOLEAN] = "boolean", [COLUMN_TINYINT] = "tinyint",     [COLUMN_SMALLINT] = "smallint",
    [COLUMN_INT] = "int",         [COLUMN_BIGINT] = "bigint",       [COLUMN_FLOAT] = "float",
    [COLUMN_DOUBLE] = "double",   [COLUMN_STRING] = "string",       [COLUMN_BINARY] = "binary",
    [COLUMN_DATE] = "date",       [COLUMN_TIMESTAMP] = "timestamp",
};

/* ---- the definition ---- */

/* The next word; its length is 0 at a comma and at the end. */
static struct bytes take_word(const char **at)
{
    *at += strspn(*at, " \n\t");
    size_t length = strcspn(*at, " \n\t,");
    struct bytes word = bytes_of(*at, length);
    *at += length;
    *at += strspn(*at, " \n\t");
    return word;
}

static enum status parse_column(const char **at, struct column *out, struct error *error)
{
    struct bytes name = take_word(at), type = take_word(at);
    if (name.size == 0 || name.size >= COLUMN_NAME_BYTES || type.size == 0) {
        return error_set(error, STATUS_INVALID,
                         "columns are NAME TYPE, NAME TYPE, such as: ts timestamp, user string");
    }
    for (size_t i = 0; i < name.size; i++) {
        out->name[i] = (char)tolower(name.data[i]);
    }
    out->name[name.size] = '\0';
    for (size_t i = 0; i < COLUMN_TYPES; i++) {
        if (type.size == strlen(type_names[i]) &&
            strncasecmp((const char *)type.data, type_names[i], type.size) == 0) {
            out->type = (enum column_type)i;
            return STATUS_OK;
        }
    }
    return error_set(error, STATUS_INVALID,
                     "column %s cannot be a %.*s: there are boolean, tinyint, smallint, int, "
                     "bigint, float, double, string, binary, date, timestamp",
                     out->name, (int)(type.size > 40 ? 40 : type.size), (const char *)type.data);
}

static bool is_there(const struct columns *columns, const char *name)
{
    for (size_t i = 0; i < columns->count; i++) {
        if (strcmp(columns->column[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

enum status columns_parse(const char *text, struct columns *out, struct error *error)
{
    struct columns columns = {.column = calloc(COLUMNS_MAX, sizeof(*columns.column))};
    enum status status =
        columns.column == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory") : STATUS_OK;
    bool more = true;
    while (status == STATUS_OK && more) {
        struct column column = {0};
        status = parse_column(&text, &column, error);
        if (status == STATUS_OK && is_there(&columns, column.name)) {
            status = error_set(error, STATUS_INVALID, "column %s stands there twice", column.name);
        }
        if (status == STATUS_OK) {
            columns.column[columns.count++] = column;
        }
        more = *text == ',' && columns.count < COLUMNS_MAX;
        text += more;
    }
    if (status == STATUS_OK && *text != '\0') {
        status =
            error_set(error, STATUS_INVALID, "the columns are not understood at '%.40s'", text);
    }
    if (status == STATUS_OK && out != NULL) {
        *out = columns;
    } else {
        columns_release(&columns);
    }
    return status;
}

void columns_release(struct columns *columns)
{
    free(columns->column);
    *columns = (struct columns){0};
}

/* ---- times ---- */

/* Up to `max` digits. False: there is none. */
static bool take_digits(const char **at, int max, int *out)
{
    int digits = 0;
    for (*out = 0; digits < max && isdigit((unsigned char)**at) != 0; digits++, (*at)++) {
        *out = *out * 10 + (**at - '0');
    }
    return digits > 0;
}

/* Also of one digit: 2026-3-1. */
static bool take_date(const char **at, int64_t *out_days)
{
    int year = 0, month = 0, day = 0;
    bool good = take_digits(at, 4, &year) && *(*at)++ == '-' && take_digits(at, 2, &month) &&
                *(*at)++ == '-' && take_digits(at, 2, &day) && month >= 1 && month <= 12 &&
                day >= 1 && day <= 31;
    *out_days = good ? date_days(year, month, day) : 0;
    return good && date_of_days(*out_days).day == day;
}

/* Milliseconds of ".123456". */
static int take_fraction(const char **at)
{
    int ms = 0, weight = 100;
    if (**at == '.') {
        for ((*at)++; isdigit((unsigned char)**at) != 0; (*at)++) {
            ms += weight * (**at - '0');
            weight /= 10;
        }
    }
    return ms;
}

/* "", "Z", "+02:00", "+0200" as minutes east. */
static bool take_zone(const char *at, int *out_minutes)
{
    int sign = *at == '-' ? -1 : 1, hours = 0, minutes = 0;
    *out_minutes = 0;
    if (*at == '\0' || strcmp(at, "Z") == 0) {
        return true;
    }
    if (*at != '+' && *at != '-') {
        return false;
    }
    at++;
    if (!take_digits(&at, 2, &hours)) {
        return false;
    }
    at += *at == ':';
    if (*at != '\0' && !take_digits(&at, 2, &minutes)) {
        return false;
    }
    *out_minutes = sign * (hours * 60 + minutes);
    return *at == '\0';
}

static bool read_time(const char *text, int64_t *out_ms)
{
    int hour = 0, minute = 0, second = 0, zone = 0;
    int64_t days = 0;
    if (!take_date(&text, &days) || (*text != 'T' && *text != ' ')) {
        return false;
    }
    text++;
    if (!take_digits(&text, 2, &hour) || *text++ != ':' || !take_digits(&text, 2, &minute) ||
        *text++ != ':' || !take_digits(&text, 2, &second) || hour > 23 || minute > 59 ||
        second > 60) {
        return false;
    }
    int ms = take_fraction(&text);
    if (!take_zone(text, &zone)) {
        return false;
    }
    *out_ms = ((days * DAY_S + hour * 3600 + (minute - zone) * 60 + second) * 1000) + ms;
    return true;
}

/* ---- values ---- */

enum { TEXT_BYTES = 64 };
static const double SECONDS_BELOW = 1e11; /* beyond, a number is milliseconds: from 1973 on */
static const double YEAR_10000_MS = 253402300800000;
static const double EXACT_BELOW = 0x1p53; /* a double has every whole number */

static bool fits(enum column_type type, int64_t number)
{
    static const int64_t most[COLUMN_TYPES] = {
        [COLUMN_TINYINT] = INT8_MAX, [COLUMN_SMALLINT] = INT16_MAX, [COLUMN_INT] = INT32_MAX};
    return most[type] == 0 || (number <= most[type] && number >= -most[type] - 1);
}

static bool read_whole(const char *text, enum column_type type, int64_t *out)
{
    char *end = NULL;
    errno = 0;
    long long whole = strtoll(text, &end, 10);
    if (errno == ERANGE) {
        return false;
    }
    if (*end != '\0') { /* 1e3 and 1.0 are whole, too */
        double real = strtod(text, &end);
        if (*end != '\0' || real != floor(real) || fabs(real) >= EXACT_BELOW) {
            return false;
        }
        whole = (long long)real;
    }
    *out = whole;
    return end != text && fits(type, whole);
}

/* What is too large does not become infinite: only "Infinity" does. */
static bool read_real(const char *text, bool is_float, double *out)
{
    char *end = NULL;
    errno = 0;
    *out = strtod(text, &end);
    bool is_too_large = isinf(*out) ? errno == ERANGE : is_float && isinf((float)*out);
    return end != text && *end == '\0' && !is_too_large;
}

static bool read_text(const char *text, enum column_type type, struct cell *out)
{
    char *end = NULL;
    double real = 0;
    switch (type) {
    case COLUMN_BOOLEAN:
        out->number = strcasecmp(text, "true") == 0;
        return out->number != 0 || strcasecmp(text, "false") == 0;
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
        return read_real(text, type == COLUMN_FLOAT, &out->real);
    case COLUMN_DATE:
        return take_date(&text, &out->number) && *text == '\0';
    case COLUMN_TIMESTAMP:
        real = strtod(text, &end);
        if (end == text || *end != '\0') {
            return read_time(text, &out->number);
        }
        out->number = llround(fabs(real) < SECONDS_BELOW ? real * 1000 : real);
        return fabs(real) < YEAR_10000_MS;
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
        return read_whole(text, type, &out->number);
    case COLUMN_STRING:
    case COLUMN_BINARY:
    case COLUMN_TYPES:
    default:
        return false;
    }
}

/* The value at the reader, whatever it is; of a string what is in it. */
static enum status take_value(struct json_reader *json, struct bytes *out, bool *out_is_null)
{
    uint8_t first = json_peek(json);
    const uint8_t *from = json->at;
    *out_is_null = first == 'n';
    if (first == '"') {
        return json_read_string(json, out);
    }
    enum status status = json_skip(json);
    *out = bytes_of(from, (size_t)(json->at - from));
    return status;
}

static enum status fill(const struct column *column, struct bytes value, struct cell *out,
                        struct error *error)
{
    char text[TEXT_BYTES];
    *out = (struct cell){.is_set = true};
    if (column->type == COLUMN_STRING || column->type == COLUMN_BINARY) {
        out->bytes = value;
        return STATUS_OK;
    }
    bool good = value.size > 0 && value.size < sizeof(text);
    if (good) {
        memcpy(text, value.data, value.size);
        text[value.size] = '\0';
        good = strlen(text) == value.size && read_text(text, column->type, out);
    }
    return good
               ? STATUS_OK
               : error_set(error, STATUS_VALIDATION,
                           "Data does not match the schema. Column %s is a %s, and '%.*s' is none.",
                           column->name, type_names[column->type],
                           (int)(value.size > 40 ? 40 : value.size), (const char *)value.data);
}

static const struct column *find(const struct columns *columns, struct bytes name, size_t guess)
{
    for (size_t i = 0; i < columns->count; i++) { /* members mostly come in one order */
        const struct column *column = &columns->column[(guess + i) % columns->count];
        if (strlen(column->name) == name.size &&
            strncasecmp(column->name, (const char *)name.data, name.size) == 0) {
            return column;
        }
    }
    return NULL;
}

enum status columns_read(const struct columns *columns, struct bytes record, struct arena *arena,
                         struct cell *cells, struct error *error)
{
    struct json_reader json = {.at = record.data,
                               .end = record.data + record.size,
                               .arena = arena,
                               .depth_max = JSON_DEPTH_MAX};
    memset(cells, 0, columns->count * sizeof(*cells));
    bool more = json_take(&json, '{');
    if (!more) {
        return error_set(error, STATUS_INVALID, "The record is no JSON object.");
    }
    more = !json_take(&json, '}');
    for (size_t guess = 0; more;) {
        struct bytes name, value;
        bool is_null = false;
        enum status status = json_read_name(&json, &name);
        status = status == STATUS_OK ? take_value(&json, &value, &is_null) : status;
        if (status != STATUS_OK) {
            return error_set(error, status, "The record is no valid JSON.");
        }
        const struct column *column = find(columns, name, guess);
        if (column != NULL && !is_null) {
            status = fill(column, value, &cells[column - columns->column], error);
            if (status != STATUS_OK) {
                return status;
            }
        }
        guess = column != NULL ? (size_t)(column - columns->column) + 1 : guess;
        more = json_take(&json, ',');
        if (!more && !json_take(&json, '}')) {
            return error_set(error, STATUS_INVALID, "The record is no valid JSON.");
        }
    }
    return STATUS_OK;
}
