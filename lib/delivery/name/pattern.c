/* A letter's count chooses its form: M is 7, MM 07, MMM Jul, MMMM July, MMMMM J. */
#include "lib/delivery/name/pattern.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/date.h"

struct moment {
    struct date date;
    int hour, minute, second, milli;
    const struct zone *zone;
    struct zone_at at;
};

static const char *const quarters[] = {"1st", "2nd", "3rd", "4th"};

/* How many of a letter there may be; 0: it has no meaning (here). */
static const struct letter {
    char letter;
    unsigned max;
} letters[] = {{'y', 15}, {'u', 15}, {'M', 5},  {'L', 5}, {'d', 2}, {'D', 3}, {'E', 5},
               {'e', 5},  {'a', 1},  {'h', 2},  {'H', 2}, {'K', 2}, {'k', 2}, {'m', 2},
               {'s', 2},  {'S', 9},  {'n', 15}, {'Q', 5}, {'q', 5}, {'w', 2}, {'W', 1},
               {'Y', 15}, {'V', 2},  {'z', 3},  {'Z', 5}, {'X', 5}, {'x', 5}, {'O', 4}};

static unsigned letter_max(char letter)
{
    for (size_t i = 0; i < sizeof(letters) / sizeof(letters[0]); i++) {
        if (letters[i].letter == letter) {
            return letters[i].max;
        }
    }
    return 0;
}

static bool count_is_good(char letter, unsigned count)
{
    return count <= letter_max(letter) && (letter != 'V' || count == 2) &&
           (letter != 'O' || count == 1 || count == 4);
}

enum { FIELD_BYTES = 64 };

/* Words: three letters, all of them, or one. */
static void write_word(char out[FIELD_BYTES], unsigned count, const char *word)
{
    (void)snprintf(out, FIELD_BYTES, "%.*s", count == 3 ? 3 : count == 4 ? 20 : 1, word);
}

static void write_number(char out[FIELD_BYTES], unsigned width, int64_t value)
{
    (void)snprintf(out, FIELD_BYTES, "%0*lld", (int)width, (long long)value);
}

static void write_year(char out[FIELD_BYTES], unsigned count, int64_t year)
{
    write_number(out, count, count == 2 ? llabs(year) % 100 : year);
}

/* Weeks begin on Sunday, and the first of a year is the one that has its 1 January. */
static int64_t week_year(const struct date *date, int *out_week)
{
    int first = (date->weekday - (date->day_of_year - 1) % 7 + 7) % 7; /* weekday of 1 January */
    int days = date_is_leap(date->year) ? 366 : 365;
    int next_first = (first + days) % 7;
    if (days - date->day_of_year < next_first && date->weekday <= next_first) {
        *out_week = 1;
        return date->year + 1;
    }
    *out_week = (date->day_of_year - 1 + first) / 7 + 1;
    return date->year;
}

/* +02, +0200, +02:00, and of four and five letters with the seconds that some old ones have. */
static void write_offset(char out[FIELD_BYTES], unsigned count, int32_t offset_s, const char *zero)
{
    unsigned all = (unsigned)abs(offset_s), hours = all / 3600, minutes = all / 60 % 60;
    char sign = offset_s < 0 ? '-' : '+';
    const char *colon = count == 3 || count == 5 ? ":" : "";
    if (offset_s == 0 && zero != NULL) {
        (void)snprintf(out, FIELD_BYTES, "%s", zero);
    } else if (count == 1 && minutes == 0) {
        (void)snprintf(out, FIELD_BYTES, "%c%02u", sign, hours);
    } else if (count >= 4 && all % 60 != 0) {
        (void)snprintf(out, FIELD_BYTES, "%c%02u%s%02u%s%02u", sign, hours, colon, minutes, colon,
                       all % 60);
    } else {
        (void)snprintf(out, FIELD_BYTES, "%c%02u%s%02u", sign, hours, colon, minutes);
    }
}

/* GMT+2, GMT+02:00. */
static void write_gmt(char out[FIELD_BYTES], bool whole, int32_t offset_s)
{
    unsigned all = (unsigned)abs(offset_s);
    int length = snprintf(out, FIELD_BYTES, "GMT");
    if (offset_s != 0) {
        length += snprintf(out + length, FIELD_BYTES - (size_t)length, whole ? "%c%02u" : "%c%u",
                           offset_s < 0 ? '-' : '+', all / 3600);
        if (whole || all / 60 % 60 != 0) {
            (void)snprintf(out + length, FIELD_BYTES - (size_t)length, ":%02u", all / 60 % 60);
        }
    }
}

static void write_zone(char out[FIELD_BYTES], char letter, unsigned count, const struct moment *m)
{
    int32_t offset_s = m->at.offset_s;
    switch (letter) {
    case 'V':
        (void)snprintf(out, FIELD_BYTES, "%s", zone_name(m->zone));
        break;
    case 'z':
        (void)snprintf(out, FIELD_BYTES, "%s", m->at.abbreviation);
        break;
    case 'O':
        write_gmt(out, count == 4, offset_s);
        break;
    case 'X':
        write_offset(out, count, offset_s, "Z");
        break;
    case 'x':
        write_offset(out, count, offset_s, NULL);
        break;
    default: /* Z */
        if (count == 4) {
            write_gmt(out, true, offset_s);
        } else {
            write_offset(out, count == 5 ? 5 : 2, offset_s, count == 5 ? "Z" : "+0000");
        }
    }
}

static void write_quarter(char out[FIELD_BYTES], unsigned count, int quarter)
{
    if (count == 3) {
        (void)snprintf(out, FIELD_BYTES, "Q%d", quarter + 1);
    } else if (count == 4) {
        (void)snprintf(out, FIELD_BYTES, "%s quarter", quarters[quarter]);
    } else {
        write_number(out, count == 5 ? 1 : count, quarter + 1);
    }
}

static void write_week(char out[FIELD_BYTES], char letter, unsigned count, const struct date *date)
{
    int week = 0;
    int64_t year = week_year(date, &week);
    if (letter == 'Y') {
        write_year(out, count, year);
    } else if (letter == 'w') {
        write_number(out, count, week);
    } else { /* W, of the month */
        int first = (date->weekday - (date->day - 1) % 7 + 7) % 7;
        write_number(out, count, (date->day - 1 + first) / 7 + 1);
    }
}

static void write_day(char out[FIELD_BYTES], char letter, unsigned count, const struct date *date)
{
    if (letter == 'D') {
        write_number(out, count, date->day_of_year);
    } else if (letter == 'd') {
        write_number(out, count, date->day);
    } else if (letter == 'e' && count < 3) {
        write_number(out, count, date->weekday + 1);
    } else {
        write_word(out, count < 3 ? 3 : count, date_weekday_names[date->weekday]);
    }
}

static void write_fraction(char out[FIELD_BYTES], unsigned count, int milli)
{
    char nanos[16];
    (void)snprintf(nanos, sizeof(nanos), "%03d000000", milli);
    (void)snprintf(out, FIELD_BYTES, "%.*s", (int)count, nanos);
}

static void write_field(char out[FIELD_BYTES], char letter, unsigned count, const struct moment *m)
{
    const struct date *date = &m->date;
    switch (letter) {
    case 'y':
    case 'u':
        write_year(out, count, date->year);
        break;
    case 'M':
    case 'L':
        if (count < 3) {
            write_number(out, count, date->month);
        } else {
            write_word(out, count, date_month_names[date->month - 1]);
        }
        break;
    case 'd':
    case 'D':
    case 'e':
    case 'E':
        write_day(out, letter, count, date);
        break;
    case 'w':
    case 'W':
    case 'Y':
        write_week(out, letter, count, date);
        break;
    case 'Q':
    case 'q':
        write_quarter(out, count, (date->month - 1) / 3);
        break;
    case 'a':
        (void)snprintf(out, FIELD_BYTES, m->hour < 12 ? "AM" : "PM");
        break;
    case 'H':
        write_number(out, count, m->hour);
        break;
    case 'k':
        write_number(out, count, m->hour == 0 ? 24 : m->hour);
        break;
    case 'K':
        write_number(out, count, m->hour % 12);
        break;
    case 'h':
        write_number(out, count, m->hour % 12 == 0 ? 12 : m->hour % 12);
        break;
    case 'm':
        write_number(out, count, m->minute);
        break;
    case 's':
        write_number(out, count, m->second);
        break;
    case 'S':
        write_fraction(out, count, m->milli);
        break;
    case 'n':
        write_number(out, count, m->milli * 1000000LL);
        break;
    default:
        write_zone(out, letter, count, m);
    }
}

/* ---- the pattern itself ---- */

struct piece {
    char letter; /* 0: the text */
    unsigned count;
    struct bytes text;
};

/* The next piece; INVALID with what is wrong. */
static enum status next_piece(struct bytes *rest, bool *quoted, struct piece *out,
                              struct error *error)
{
    const char first = (char)rest->data[0];
    size_t count = 1;
    *out = (struct piece){.text = bytes_of(rest->data, 1)};
    if (first == '\'') {
        bool doubled = rest->size > 1 && rest->data[1] == '\'';
        *quoted = doubled ? *quoted : !*quoted;
        out->text.size = doubled;
        count = doubled ? 2 : 1;
    } else if (!*quoted && isalpha((unsigned char)first) != 0) {
        while (count < rest->size && rest->data[count] == (uint8_t)first) {
            count++;
        }
        out->letter = first;
        out->count = (unsigned)count;
        if (letter_max(first) == 0) {
            return error_set(error, STATUS_INVALID,
                             "Unknown pattern letter: %c (put literal text in 'quotes')", first);
        }
        if (!count_is_good(first, out->count)) {
            return error_set(error, STATUS_INVALID, "Invalid number (%zu) of pattern letters: %c",
                             count, first);
        }
    } else if (!*quoted && strchr("#{}[]", first) != NULL) {
        return error_set(error, STATUS_INVALID, "Pattern includes reserved character: '%c'", first);
    }
    *rest = bytes_of(rest->data + count, rest->size - count);
    return STATUS_OK;
}

static enum status walk(struct bytes pattern, const struct moment *moment, struct buf *out,
                        struct error *error)
{
    bool quoted = false;
    while (pattern.size > 0) {
        struct piece piece;
        enum status status = next_piece(&pattern, &quoted, &piece, error);
        if (status == STATUS_OK && out != NULL) {
            char field[FIELD_BYTES];
            if (piece.letter != '\0') {
                write_field(field, piece.letter, piece.count, moment);
                piece.text = bytes_of_string(field);
            }
            status = buf_append(out, piece.text.data, piece.text.size);
        }
        if (status != STATUS_OK) {
            return status;
        }
    }
    return quoted
               ? error_set(error, STATUS_INVALID, "Pattern ends with an incomplete string literal")
               : STATUS_OK;
}

enum status pattern_check(struct bytes pattern, struct error *error)
{
    return walk(pattern, NULL, NULL, error);
}

enum status pattern_write(struct bytes pattern, const struct zone *zone, uint64_t unix_ms,
                          struct buf *out)
{
    int64_t unix_s = (int64_t)(unix_ms / 1000);
    struct moment moment = {.zone = zone, .milli = (int)(unix_ms % 1000)};
    zone_find(zone, unix_s, &moment.at);
    int64_t local = unix_s + moment.at.offset_s;
    int64_t days = (local - (local < 0 ? DAY_S - 1 : 0)) / DAY_S, rest = local - days * DAY_S;
    moment.date = date_of_days(days);
    moment.hour = (int)(rest / 3600);
    moment.minute = (int)(rest / 60 % 60);
    moment.second = (int)(rest % 60);
    return walk(pattern, &moment, out, NULL);
}
