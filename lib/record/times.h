/* Times and dates as records spell them. A spelling with one meaning is read; one with several is
 * rejected, and the reason says so. docs/using/columns.md lists the spellings. A time without a zone is
 * UTC. Pure, any thread.
 *
 * The readers return NULL, or why the text is rejected (a static text). `is_quoted` says that it
 * was a JSON string and not a number. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

enum { SECOND_US = 1000000 };

/* What a number counts. Stores keep these values. */
enum time_unit {
    TIME_UNIT_NONE,
    TIME_UNIT_SECONDS,
    TIME_UNIT_MILLIS,
    TIME_UNIT_MICROS,
    TIME_UNIT_NANOS,
    TIME_UNIT_DIGITS, /* nothing: it spells the time, as 20260201100000 does */
};

/* Microseconds since 1970; finer digits are cut off. A number's unit follows from its size, which is wrong
 * near 1970. So columns are read by time_units.h. */
const char *times_read_timestamp(struct bytes text, bool is_quoted, int64_t *out_us);

/* The same for a number of this unit, up to the year 9999. */
const char *times_read_in(enum time_unit unit, struct bytes text, int64_t *out_us);

/* Tries `formats`: one on each line, which time_format_check() accepts. times_is_unknown() of the result:
 * none of them matches. */
const char *times_read_formatted(const char *formats, struct bytes text, int64_t *out_us);
/* NONE unless the format is "seconds", "millis", "micros" or "nanos". */
enum time_unit times_unit_of_format(struct bytes format);

/* Whether `why` says that the order of day and month is open, as in 01/02/2026. */
bool times_is_ambiguous_order(const char *why);
/* Whether it says only that the text is none of the spellings. */
bool times_is_unknown(const char *why);

/* Whether the text is a time with an offset other than 0. Then *out_us is that time. */
bool times_has_offset(struct bytes text, int64_t *out_us);

/* Days since 1970. A timestamp is a date if it is midnight in the zone that it is written in. */
const char *times_read_date(struct bytes text, int64_t *out_days);

/* The last step of that, for the result of times_read_local(). */
const char *times_local_as_date(int64_t us, int64_t *out_days);

/* As times_read_date(), but with the time of day: microseconds in the zone that it is written in. */
const char *times_read_local(struct bytes text, int64_t *out_us);

/* ---- parts of those readers ---- */

struct iso_time {
    bool has_date, has_clock, has_zone;
    bool is_doubtful; /* such as 10:00.5 or +130: the readers above may reject it */
    int64_t local_us;
    int offset_s; /* east of UTC */
};

/* 2026-02-01 or 2026/2/1, a time of day with or without a zone, or both with a blank or T between: all that SQL's literals and first rules take. */
bool times_read_iso(struct bytes text, struct iso_time *out);

/* Whether the digits of a number spell a date, and perhaps a time of day. */
struct numeral;
bool times_spelled_by_digits(const struct numeral *n, int64_t *out_us);

/* Any spelling of times_read_timestamp() but a number. Sets local_us, offset_s and has_zone. */
const char *times_read_text(struct bytes text, struct iso_time *out);

enum { TIMES_ISO_BYTES = 64 };
/* Writes the parts that it has, as 2026-02-01T10:00:00.25+01:00. Returns `out`. */
const char *times_write_iso(const struct iso_time *time, char out[TIMES_ISO_BYTES]);

/* Seconds, milliseconds, microseconds or nanoseconds since 1970, told apart by having 10, 13, 16 or
 * 19 digits before the point: the years 2001 to 2286. */
bool times_read_epoch_ms(struct bytes text, int64_t *out_ms);

/* Division that rounds down, also before 1970. `unit` is positive. */
static inline int64_t times_floor(int64_t value, int64_t unit)
{
    return value / unit - (value % unit < 0);
}
