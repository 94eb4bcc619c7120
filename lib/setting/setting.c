#include "lib/setting/setting.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/quantity.h"
#include "base/shard_metrics.h"
#include "base/split.h"

#define SETTING_DAY_MS ((uint64_t)24 * 60 * 60 * 1000)

enum status setting_duration(const char *text, uint64_t bare_ms, uint64_t *out_ms,
                             struct error *error)
{
    static const char *const years[] = {"y", "yr", "yrs", "year", "years"};
    char number[32];
    size_t digits = strspn(text, "0123456789.");
    const char *unit = text + digits + strspn(text + digits, " ");
    for (size_t i = 0; digits < sizeof(number) && i < sizeof(years) / sizeof(years[0]); i++) {
        (void)snprintf(number, sizeof(number), "%.*s", (int)digits, text);
        if (strcasecmp(unit, years[i]) == 0 &&
            quantity_duration(number, 365 * SETTING_DAY_MS, out_ms, NULL) == STATUS_OK) {
            return STATUS_OK;
        }
    }
    return quantity_duration(text, bare_ms, out_ms, error);
}

static uint64_t unit_of(const struct setting *row)
{
    return row->unit == 0 ? 1 : row->unit;
}

static struct bytes choices_of(const struct setting *row)
{
    return bytes_of_string(row->type == SETTING_FLAG ? "false|true" : row->value);
}

static void append(char *out, size_t size, const char *before, const char *text)
{
    size_t used = strlen(out);
    (void)snprintf(out + used, size - used, "%s%s", used == 0 ? "" : before, text);
}

/* ---- reading ---- */

static bool read_choice(const struct setting *row, const char *text, uint64_t *out)
{
    *out = 0;
    for (struct bytes rest = choices_of(row); rest.size > 0; ++*out) {
        if (bytes_are(bytes_split(&rest, '|'), text)) {
            return true;
        }
    }
    return false;
}

static bool read_metrics(const char *text, uint64_t *out)
{
    *out = 0;
    for (const char *at = text; *at != '\0'; at += strspn(at, ", ")) {
        size_t length = strcspn(at, ", ");
        uint32_t bits = shard_metric_bits(bytes_of(at, length));
        if (bits == 0) {
            return false;
        }
        *out |= bits;
        at += length;
    }
    return *out != 0;
}

/* Without the bounds. A size is in bytes, and a duration in milliseconds. *why may stay empty. */
static bool read_amount(const struct setting *row, const char *text, uint64_t *out,
                        struct error *why)
{
    size_t digits = strspn(text, "0123456789");
    if (row->type == SETTING_DURATION) {
        return setting_duration(text, row->bare == 0 ? 1000 : row->bare, out, why) == STATUS_OK &&
               *out % unit_of(row) == 0;
    }
    if (digits > 0 && digits <= 15 && text[digits] == '\0') {
        *out = strtoull(text, NULL, 10) * (row->bare == 0 ? 1 : row->bare);
        return true;
    }
    return row->type == SETTING_SIZE && quantity_bytes(text, out, why) == STATUS_OK;
}

static uint64_t bound(const struct setting *row, const char *text, uint64_t otherwise)
{
    CHECK(text == NULL || read_amount(row, text, &otherwise, NULL));
    return otherwise;
}

static bool read_quantity(const struct setting *row, const char *text, uint64_t *out,
                          struct error *why)
{
    uint64_t amount = 0, unit = unit_of(row);
    if (!read_amount(row, text, &amount, why)) {
        return false;
    }
    *out = amount == 0 ? row->zero : (amount - 1) / unit + 1;
    return (amount >= bound(row, row->low, 0) && amount <= bound(row, row->high, UINT64_MAX)) ||
           (amount != 0 && *out == row->words[0].value); /* JSON shows "forever" as its hours */
}

static enum status refuse(const struct setting *row, const char *text, struct error *error)
{
    char takes[256] = "";
    if (row->type == SETTING_METRICS) {
        for (int i = 0; i < SHARD_METRICS; i++) {
            append(takes, sizeof(takes), ", ", shard_metric_names[i]);
        }
        append(takes, sizeof(takes), ", ", "ALL");
    } else if (row->type == SETTING_CHOICE || row->type == SETTING_FLAG) {
        append(takes, sizeof(takes), "", (const char *)choices_of(row).data);
    } else {
        (void)snprintf(takes, sizeof(takes), "from %s%s%s%s", row->low == NULL ? "0" : row->low,
                       row->high == NULL ? "" : " to ", row->high == NULL ? "" : row->high,
                       row->type == SETTING_DURATION && row->unit > 1 ? " in whole hours" : "");
    }
    for (size_t i = 0; i < SETTING_WORDS_MAX && row->words[i].word != NULL; i++) {
        append(takes, sizeof(takes), " or ", row->words[i].word);
    }
    return error_set(error, STATUS_INVALID, "--%s must be %s, not '%.60s'", row->name, takes, text);
}

enum status setting_read(const struct setting *row, const char *text, uint64_t *out,
                         struct error *error)
{
    CHECK(row->type != SETTING_TEXT);
    for (size_t i = 0; i < SETTING_WORDS_MAX && row->words[i].word != NULL; i++) {
        if (strcasecmp(text, row->words[i].word) == 0) {
            *out = row->words[i].value;
            return STATUS_OK;
        }
    }
    struct error why = {0};
    bool is_word = row->type == SETTING_CHOICE || row->type == SETTING_FLAG;
    if (is_word                        ? read_choice(row, text, out)
        : row->type == SETTING_METRICS ? read_metrics(text, out)
                                       : read_quantity(row, text, out, &why)) {
        return STATUS_OK;
    }
    /* "10M" is told its two readings, and "nothing" what the setting takes. */
    return why.text[0] != '\0' && text[0] >= '0' && text[0] <= '9'
               ? error_set(error, STATUS_INVALID, "--%s: %s", row->name, why.text)
               : refuse(row, text, error);
}

/* ---- writing ---- */

static void write_quantity(const struct setting *row, uint64_t amount, char out[SETTING_TEXT_BYTES])
{
    static const struct setting_word
        sizes[] = {{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"MB", 1000000}, {"KiB", 1 << 10}, {"", 1}},
        times[] = {{"d", SETTING_DAY_MS}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}},
        plain = {"", 1};
    const struct setting_word *unit = row->type == SETTING_SIZE       ? sizes
                                      : row->type == SETTING_DURATION ? times
                                                                      : &plain;
    while (unit->value > 1 && (amount == 0 || amount % unit->value != 0 ||
                               (unit == times && amount == SETTING_DAY_MS))) {
        unit++;
    }
    (void)snprintf(out, SETTING_TEXT_BYTES, "%" PRIu64 "%s", amount / unit->value, unit->word);
}

void setting_write(const struct setting *row, uint64_t value, char out[SETTING_TEXT_BYTES])
{
    CHECK(row->type != SETTING_TEXT);
    out[0] = '\0';
    for (size_t i = 0; i < SETTING_WORDS_MAX && row->words[i].word != NULL; i++) {
        if (value == row->words[i].value) {
            append(out, SETTING_TEXT_BYTES, "", row->words[i].word);
            return;
        }
    }
    if (row->type == SETTING_METRICS) {
        for (int i = 0; i < SHARD_METRICS; i++) {
            if ((value >> i & 1) != 0) {
                append(out, SETTING_TEXT_BYTES, ",", shard_metric_names[i]);
            }
        }
    } else if (row->type == SETTING_CHOICE || row->type == SETTING_FLAG) {
        struct bytes rest = choices_of(row), word = bytes_split(&rest, '|');
        for (; value > 0 && word.size > 0; value--) {
            word = bytes_split(&rest, '|');
        }
        (void)snprintf(out, SETTING_TEXT_BYTES, "%.*s", (int)word.size,
                       word.size == 0 ? "" : (const char *)word.data);
    } else {
        write_quantity(row, value == row->zero ? 0 : value * unit_of(row), out);
    }
}

enum status setting_check(const struct setting *row, uint64_t value, struct error *error)
{
    char text[SETTING_TEXT_BYTES];
    uint64_t again = 0;
    setting_write(row, value, text);
    return setting_read(row, text, &again, NULL) == STATUS_OK && again == value
               ? STATUS_OK
               : refuse(row, text, error);
}
