/* Java's time patterns, such as yyyy-MM-dd'T'HH:mm, in the locale en-US: the one implementation for
 * SQL, object names and Firehose's record formats. Pure, any thread. */
#pragma once

#include "lib/record/times.h"

/* Stored SQL must keep its results, so a released dialect never changes. */
enum time_dialect {
    TIME_DIALECT_JAVA, /* DateTimeFormatter, without optional sections; only written */
    TIME_DIALECT_JODA, /* Joda-Time; only read. A text must fit exactly */
    /* The common letters, in any number. A text may be more precise than its pattern. */
    TIME_DIALECT_SQL,
    TIME_DIALECT_KINESIS,  /* the same, but S counts milliseconds, as in SimpleDateFormat */
    TIME_DIALECT_SQL_FULL, /* TIME_DIALECT_SQL with Java's other letters but V; only written */
};

/* Set `dialect` and `rest`, which is borrowed, in a zeroed struct. */
struct time_pattern {
    enum time_dialect dialect;
    struct bytes rest;
    bool is_quoted;
};

/* A run of one letter, or literal text. */
struct time_token {
    char letter; /* 0: literal */
    struct bytes text;
};

/* Cuts the next token off. False at the end. */
bool time_pattern_next(struct time_pattern *pattern, struct time_token *out);
/* The length of the longest run of any of `letters`; 0: there is none. */
size_t time_pattern_count(struct time_pattern pattern, const char *letters);
/* Whether the dialect has this run of letters. */
bool time_token_is_known(struct time_token token, enum time_dialect dialect);
/* The letter of the first run that it has not; 0: there is none. */
char time_pattern_unknown_letter(struct time_pattern pattern);

/* Of TIME_DIALECT_JAVA. INVALID, with Java's message. */
NODISCARD enum status time_pattern_check_java(struct bytes text, struct error *error);
/* Of one of Firehose's TimestampFormats: a unit such as "millis", or TIME_DIALECT_JODA. Returns NULL, or why it is not
 * supported (a static text). */
const char *time_format_check(const char *format);

/* ---- writing ---- */

enum { TIME_PATTERN_GROWTH = 16 };

struct zoned_time {
    int64_t local_ms;         /* since 1970 */
    int32_t offset_s;         /* east of UTC */
    const char *abbreviation; /* up to 16 bytes */
    const char *zone;         /* up to 63 bytes; only for TIME_DIALECT_JAVA */
};

/* `out` has TIME_PATTERN_GROWTH bytes for each of the pattern's; twice as many for TIME_DIALECT_JAVA.
 * False: it has an unknown letter. */
bool time_pattern_write(struct time_pattern pattern, const struct zoned_time *time, uint8_t *out,
                        size_t *out_size);

/* ---- reading ---- */

enum time_match { TIME_MATCHES, TIME_DOES_NOT_MATCH, TIME_DOES_NOT_EXIST };

/* Microseconds since 1970. A text without a zone is in UTC. */
enum time_match time_pattern_read(struct time_pattern pattern, struct bytes text, int64_t *out_us);
