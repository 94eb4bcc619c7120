#include "apps/registry/units.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/trace.h"

enum { UNITS_NAME_BYTES = 129 };

/* The text has a line for each column: its key in hexadecimal, its unit, and whether it rejects numbers in
 * doubt, such as "00c0ffee00c0ffee 2 0". */
enum { LINE_KEY_BYTES = 16, LINE_UNIT = 17, LINE_REJECTS = 19, LINE_BYTES = 21 };

struct units_link {
    struct units_store store; /* without its names */
    char name[UNITS_NAME_BYTES];
    uint64_t source_key;
    uint64_t asks_again_ms; /* steady: after DENIED */
};

struct units_change {
    uint64_t key;
    struct time_decision proposed, result;
};

static bool merge_line(void *context, struct bytes stored, struct buf *out)
{
    struct units_change *change = context;
    struct time_decision old = {0};
    char line[LINE_BYTES + 1];
    size_t at = 0;
    (void)snprintf(line, sizeof(line), "%016" PRIx64 " 0 0\n", change->key);
    while (at + LINE_BYTES <= stored.size && memcmp(stored.data + at, line, LINE_KEY_BYTES) != 0) {
        at += LINE_BYTES;
    }
    bool is_there = at + LINE_BYTES <= stored.size;
    if (is_there && (unsigned)(stored.data[at + LINE_UNIT] - '0') <= TIME_UNIT_DIGITS) {
        old = (struct time_decision){(enum time_unit)(stored.data[at + LINE_UNIT] - '0'),
                                     stored.data[at + LINE_REJECTS] == '1'};
    }
    change->result = time_decision_merge(old, change->proposed);
    if (change->result.unit == old.unit &&
        change->result.rejects_doubtful == old.rejects_doubtful) {
        return true;
    }
    line[LINE_UNIT] = (char)('0' + change->result.unit);
    line[LINE_REJECTS] = change->result.rejects_doubtful ? '1' : '0';
    size_t behind = is_there ? at + LINE_BYTES : stored.size;
    return buf_append(out, stored.data, at) == STATUS_OK &&
           buf_append(out, line, LINE_BYTES) == STATUS_OK &&
           buf_append(out, stored.data + behind, stored.size - behind) == STATUS_OK;
}

static enum status settle_unit(void *context, uint64_t column, struct time_decision *decision)
{
    struct units_link *link = context;
    struct units_change change = {.key = column ^ link->source_key, .proposed = *decision};
    struct flow_memory memory = link->store.memory;
    struct error why;
    memory.name = link->name;
    if (clock_steady_ms() < link->asks_again_ms) {
        return STATUS_UNSUPPORTED;
    }
    enum status status = memory_change(&memory, merge_line, &change, &why);
    if (status == STATUS_DENIED && link->store.may_precede_upgrade) {
        link->asks_again_ms = clock_steady_ms() + MEMORY_AGAIN_MS;
        return STATUS_UNSUPPORTED;
    }
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "units", "%s cannot look up the unit of a time: %s", link->name,
              why.text);
        return STATUS_UNAVAILABLE;
    }
    *decision = change.result;
    return STATUS_OK;
}

bool units_use_cluster(struct time_units *units, const struct units_store *store)
{
    /* Not 0, or it would cancel the key of a column with the stream's name. */
    struct units_link link = {.store = *store,
                              .source_key = time_column_key(1, bytes_of_string(store->source))};
    (void)snprintf(link.name, sizeof(link.name), "%s", store->memory.name);
    return time_units_use_store(units, settle_unit, &link, sizeof(link));
}
