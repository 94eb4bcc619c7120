/* Moments as people write them: one reader for all programs. */
#pragma once

#include <stdint.h>

#include "base/status.h"

/* Unix milliseconds of `text`, read at `now_ms`:
 *
 *     2026-12-23T14:00:00Z     2026-12-23 14:00     2026-12-23     14:00
 *     2026-12-23T14:00:00.250+01:00                 now   today   yesterday   yesterday 14:00
 *     1h   -1h   1h30m ago   "2 days ago"           before now
 *     1766498400   1766498400.5   1766498400250     since 1970, by their magnitude seconds or less
 *
 * and the other spellings of times.h. Without a zone it is the local one (TZ). INVALID with a sentence:
 * no such day, or two readings.
 * Reads the zone's rules: any thread, but none while another one changes the environment. */
NODISCARD enum status moment_read(const char *text, uint64_t now_ms, uint64_t *out_ms,
                                  struct error *error);
/* The same for a schedule: it also reads "tomorrow", "tomorrow 14:00", and a time later today. The
 * result may still be in the past. */
NODISCARD enum status moment_read_future(const char *text, uint64_t now_ms, uint64_t *out_ms,
                                         struct error *error);
