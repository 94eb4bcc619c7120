/* Time zones, from the files of the system's tz database (RFC 8536). Pure but for zone_load(); any
 * thread may use a zone that nobody frees. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"

enum { ZONE_NAME_BYTES = 64, ZONE_SHORT_BYTES = 16, ZONE_FILE_MAX = 256 * 1024 };

struct zone;

/* What holds at a moment. */
struct zone_at {
    int32_t offset_s; /* east of UTC */
    char abbreviation[ZONE_SHORT_BYTES];
};

/* A name such as "Europe/Berlin" that may be looked for in the database: nothing that leads out of
 * its folder. */
bool zone_name_is_good(const char *name);

/* `file` is what lies there. INVALID: no such file; NO_MEMORY. */
NODISCARD enum status zone_parse(const char *name, struct bytes file, struct zone **out);
/* Reads the file of a good name. NOT_FOUND: it is not installed; else as zone_parse(). */
NODISCARD enum status zone_load(const char *name, struct zone **out, struct error *error);
/* NULL when out of memory. */
struct zone *zone_utc(void);
void zone_free(struct zone *zone); /* NULL is fine */

const char *zone_name(const struct zone *zone);
void zone_find(const struct zone *zone, int64_t unix_s, struct zone_at *out);
