#include "lib/usage/prices.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/record/csv.h"
#include "lib/record/file/text.h"

#define DECIMAL_DIGITS "0123456789"
#define PRICE_MAX      1e12

enum { PRICE_FIELD_BYTES = 64, PRICE_FIELDS = 3 };

/* An item, its price, and a note; each trimmed, and cut to fit. */
struct price_line {
    char field[PRICE_FIELDS][PRICE_FIELD_BYTES];
    char delimiter;
    uint64_t number;
};

static bool is_blank_byte(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static struct bytes without_blanks(struct bytes text)
{
    while (text.size > 0 && is_blank_byte(text.data[0])) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && is_blank_byte(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* The first byte that can end an item, which a person may have followed by blanks: "gb_put  0.08". */
static char delimiter_of(struct bytes line)
{
    for (size_t i = 0; i < line.size; i++) {
        if (line.data[i] != '\0' && strchr(",;=:\t", line.data[i]) != NULL) {
            return (char)line.data[i];
        }
        struct bytes rest = without_blanks(bytes_of(line.data + i, line.size - i));
        if (line.data[i] == ' ' && rest.size > 0 && isdigit(rest.data[0])) {
            return ' ';
        }
    }
    return ' ';
}

/* False: a quote is not closed, or text follows it. */
static bool split_price_line(struct bytes text, struct price_line *out)
{
    out->delimiter = delimiter_of(text);
    struct csv csv = {.rest = text, .delimiter = bytes_of(&out->delimiter, 1)};
    bool is_last = false;
    for (size_t i = 0; i < PRICE_FIELDS && !is_last; i++) {
        struct bytes field;
        if (out->delimiter == ' ' || out->delimiter == '\t' ||
            (csv.rest.size > 0 && csv.rest.data[0] == ' ')) {
            csv.rest = without_blanks(csv.rest);
        }
        if (csv_next(&csv, &field, &is_last) != CSV_FIELD) {
            return i == PRICE_FIELDS - 1; /* a note may be anything */
        }
        field = without_blanks(field);
        for (size_t k = 0; k < field.size && k + 1 < PRICE_FIELD_BYTES; k++) {
            out->field[i][k] = (char)(field.data[k] == 0 ? '?' : field.data[k]);
        }
    }
    return true;
}

/* "Shard-Hour" becomes "shard_hour". */
static void normalize_item(const char *item, char out[PRICE_FIELD_BYTES])
{
    size_t i = 0;
    for (; item[i] != '\0'; i++) {
        out[i] = (char)(item[i] == '-' || item[i] == ' ' ? '_' : tolower((uint8_t)item[i]));
    }
    out[i] = '\0';
}

/* "gb_put" or "queue.gb_put". NULL: there is no such item. */
static struct price *find_price(struct prices *prices, const char *item)
{
    for (size_t kind = 0; kind <= USAGE_KINDS; kind++) {
        for (size_t unit = 0; unit < USAGE_UNITS; unit++) {
            char name[PRICE_FIELD_BYTES];
            (void)snprintf(name, sizeof(name), "%s%s%s",
                           kind < USAGE_KINDS ? usage_kind_name((Weir__UsageRow__Kind)kind) : "",
                           kind < USAGE_KINDS ? "." : "", usage_definitions[unit].item);
            if (strcmp(item, name) == 0) {
                return &prices->of[kind][unit];
            }
        }
    }
    return NULL;
}

/* Passes what a cell in a currency format has around its number. */
static const char *after_currency_signs(const char *text)
{
    static const char *const signs[] = {" ", "$", "\u20ac", "\u00a3", "\u00a5", "\u00a0"};
    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]);) {
        bool is_there = strncmp(text, signs[i], strlen(signs[i])) == 0;
        text += is_there ? strlen(signs[i]) : 0;
        i = is_there ? 0 : i + 1;
    }
    return text;
}

/* Whether a note is only a number, so that it may be the price, or the rest of it. */
static bool is_bare_number(const char *note)
{
    const char *text = after_currency_signs(note);
    return isdigit((uint8_t)text[0]) &&
           *after_currency_signs(text + strspn(text, DECIMAL_DIGITS ".,")) == '\0';
}

/* NULL, or what is wrong with it. */
static const char *read_amount(const struct price_line *line, double *out)
{
    char number[PRICE_FIELD_BYTES], *end = NULL;
    const char *text = after_currency_signs(line->field[1]);
    size_t size = strspn(text, DECIMAL_DIGITS ".,eE+-"), whole = strspn(text, DECIMAL_DIGITS);
    const char *rest = after_currency_signs(text + size);
    (void)snprintf(number, sizeof(number), "%.*s", (int)size, text);
    if (size > 0 && is_bare_number(line->field[2])) {
        return line->delimiter == ',' && whole == size
                   ? "is followed by digits: write a decimal point, as in 0.015"
                   : "is followed by another number: keep one, or put # before a note";
    }
    /* Spreadsheets write semicolons where the comma marks decimals, and the point thousands. */
    bool may_have_thousands = whole > 0 && number[0] != '0' && size == whole + 4 &&
                              strspn(number + whole + 1, DECIMAL_DIGITS) == 3;
    if (may_have_thousands && line->delimiter == ';' && number[whole] == '.' && whole <= 3) {
        return "has a point that may mark thousands or decimals: write 1250 or 1.2500";
    }
    if (number[whole] == ',') {
        if (may_have_thousands && line->delimiter != ';') {
            return "has a comma that may mark thousands or decimals: write 1500 or 1.5";
        }
        number[whole] = '.';
    }
    *out = strtod(number, &end);
    bool is_number = size > 0 && *end == '\0' && (*rest == '\0' || *rest == '#');
    return is_number && number[0] != '-' && *out <= PRICE_MAX ? NULL
                                                              : "is not a number such as 0.015";
}

static enum status refuse_item(const struct price_line *line, struct error *error)
{
    char items[256] = "";
    for (size_t unit = 0, at = 0; unit < USAGE_FIRST_UNITS; unit++) {
        at += (size_t)snprintf(items + at, sizeof(items) - at, "%s%s", unit > 0 ? ", " : "",
                               usage_definitions[unit].item);
    }
    return error_set(error, STATUS_INVALID,
                     "line %llu: \"%.40s\" is not one of %s, or another item in the manual",
                     (unsigned long long)line->number, line->field[0], items);
}

/* `is_first`: it may be the header. */
static enum status take_price_line(struct prices *prices, const struct price_line *line,
                                   bool is_first, struct error *error)
{
    const unsigned long long number = line->number;
    char item[PRICE_FIELD_BYTES];
    normalize_item(line->field[0], item);
    if (strcmp(item, "currency") == 0) {
        size_t size = strlen(line->field[1]);
        if (size == 0 || size >= sizeof(prices->currency)) {
            return error_set(error, STATUS_INVALID, "line %llu: name a currency, such as EUR",
                             number);
        }
        memcpy(prices->currency, line->field[1], size + 1);
        return STATUS_OK;
    }
    struct price *price = find_price(prices, item);
    if (price == NULL) {
        bool is_header = is_first && strpbrk(line->field[1], DECIMAL_DIGITS) == NULL;
        return is_header ? STATUS_OK : refuse_item(line, error);
    }
    if (price->line != 0) {
        return error_set(error, STATUS_INVALID, "line %llu: %s has a price in line %llu already",
                         number, item, (unsigned long long)price->line);
    }
    const char *fault = read_amount(line, &price->amount);
    if (fault != NULL) {
        return error_set(error, STATUS_INVALID, "line %llu: the price of %s, \"%s\", %s", number,
                         item, line->field[1], fault);
    }
    price->line = line->number;
    return STATUS_OK;
}

static enum status read_price_lines(struct bytes text, struct prices *out, struct error *error)
{
    enum status status = STATUS_OK;
    bool is_first = true;
    for (uint64_t number = 1; text.size > 0 && status == STATUS_OK; number++) {
        size_t size = first_line_size(text);
        struct bytes content = without_blanks(bytes_of(text.data, size));
        struct price_line line = {.number = number};
        text = bytes_of(text.data + size, text.size - size);
        if (content.size == 0 || content.data[0] == '#') {
            continue;
        }
        if (!split_price_line(content, &line)) {
            return error_set(error, STATUS_INVALID, "line %llu: its quotes do not enclose a field",
                             (unsigned long long)number);
        }
        bool is_empty = line.field[0][0] == '\0' && line.field[1][0] == '\0';
        if (!is_empty && line.field[0][0] != '#' && strcmp(line.field[0], "sep") != 0) {
            status = take_price_line(out, &line, is_first, error);
            is_first = false;
        }
    }
    return status;
}

static bool has_any_price(const struct prices *prices)
{
    for (size_t i = 0; i < (size_t)(USAGE_KINDS + 1) * USAGE_UNITS; i++) {
        if (prices->of[i / USAGE_UNITS][i % USAGE_UNITS].line != 0) {
            return true;
        }
    }
    return false;
}

enum status prices_read(struct bytes file, const char *encoding, struct prices *out,
                        struct error *error)
{
    AUTO(file_text_release) struct file_text text = {.encoding.name = encoding};
    *out = (struct prices){0};
    if (file.size >= 4 && memcmp(file.data, "PK\3\4", 4) == 0) {
        return error_set(error, STATUS_INVALID, "it is a workbook or an archive: save it as CSV");
    }
    while (!text.is_over && text.failure.status == STATUS_OK &&
           text.rest.size <= PRICES_BYTES_MAX) {
        if (!file_text_extend(&text) && text.failure.status == STATUS_OK) {
            file_text_feed(&text, file);
            file.size = 0;
        }
    }
    if (text.is_undecodable) {
        return error_set(error, STATUS_INVALID, "line %d: %s", (int)count_line_ends(text.rest) + 1,
                         text.failure.text);
    }
    if (text.failure.status != STATUS_OK) {
        return error_set(error, text.failure.status, "%s", text.failure.text);
    }
    if (text.rest.size > PRICES_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "a price list has at most %d KiB",
                         PRICES_BYTES_MAX / 1024);
    }
    (void)file_text_consume(&text, utf8_mark(text.rest));
    enum status status = read_price_lines(text.rest, out, error);
    return status != STATUS_OK || has_any_price(out)
               ? status
               : error_set(error, STATUS_INVALID, "it has no line such as shard_hour,0.015");
}

double prices_cost(const struct prices *prices, const Weir__UsageRow *row, unsigned *unpriced)
{
    double cost = 0;
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        const struct price *price = &prices->of[USAGE_KINDS][unit];
        if ((size_t)row->kind < USAGE_KINDS && prices->of[row->kind][unit].line != 0) {
            price = &prices->of[row->kind][unit];
        }
        uint64_t amount = usage_amount(row, unit);
        *unpriced |= amount > 0 && price->line == 0 ? 1U << unit : 0;
        cost += price->amount * (double)amount / usage_definitions[unit].per_item;
    }
    return cost;
}
