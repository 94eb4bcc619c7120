#include "apps/cli/common/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/date.h"
#include "base/text.h"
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

char *text_printable(struct bytes text)
{
    enum { ESCAPE_BYTES = 6 };
    char *out = malloc(text.size * ESCAPE_BYTES + 1), *to = out;
    for (size_t at = 0, valid_end = 0; out != NULL && at < text.size; at++) {
        const uint8_t *here = text.data + at;
        valid_end = at < valid_end ? valid_end : at + utf8_valid(bytes_of(here, text.size - at));
        bool is_c1 = at < valid_end && here[0] == 0xc2 && here[1] < 0xa0; /* U+0080 to U+009F */
        if (at == valid_end || is_c1 || here[0] < 0x20 || here[0] == 0x7f) {
            unsigned code = at == valid_end ? 0xfffdU : here[is_c1];
            to += snprintf(to, ESCAPE_BYTES + 1, "\\u%04x", code);
            at += is_c1;
        } else {
            *to++ = (char)here[0];
        }
    }
    if (out != NULL) {
        *to = '\0';
    }
    return out;
}
