#include "apps/cli/common/text.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/date.h"
#include "lib/archive/row.h"

void text_time(uint64_t unix_ms, char out[TEXT_TIME_BYTES])
{
    date_write(out, TEXT_TIME_BYTES, DATE_ISO_MS, unix_ms);
}

void text_duration(uint64_t ms, char out[TEXT_DURATION_BYTES])
{
    static const struct {
        unsigned ms;
        char name[3];
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    if (ms < 1000) {
        (void)snprintf(out, TEXT_DURATION_BYTES, "%u%s", (unsigned)ms, ms == 0 ? "s" : "ms");
        return;
    }
    size_t i = 0;
    while (i < 3 && ms < units[i].ms) {
        i++;
    }
    unsigned whole = (unsigned)(ms / units[i].ms),
             rest = (unsigned)(ms % units[i].ms / units[i + 1].ms);
    (void)snprintf(out, TEXT_DURATION_BYTES, "%u%.2s%.0u%.2s", whole, units[i].name, rest,
                   rest > 0 ? units[i + 1].name : "");
}

void text_retention(uint32_t hours, char out[TEXT_DURATION_BYTES])
{
    if (hours == ARCHIVE_RETENTION_FOREVER) {
        (void)snprintf(out, TEXT_DURATION_BYTES, "forever");
    } else {
        (void)snprintf(out, TEXT_DURATION_BYTES, "%u h", hours);
    }
}
