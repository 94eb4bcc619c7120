/* Counts of the members of records that had no column, by name. Pure; one thread at a time. */
#pragma once

#include "base/json.h"

enum { UNMATCHED_NAMES_MAX = 32, UNMATCHED_NAME_BYTES = 96 };

/* A zeroed struct is empty. */
struct unmatched {
    struct unmatched_name {
        char name[UNMATCHED_NAME_BYTES]; /* "detail.state"; a longer one is cut */
        uint64_t count;
    } names[UNMATCHED_NAMES_MAX]; /* the first ones that were met */
    size_t count;
    uint64_t others; /* members whose names found no room */
};

/* `path` is that of the struct that has the member; empty at the top level. `name` is UTF-8. */
void unmatched_add(struct unmatched *to, struct bytes path, struct bytes name, uint64_t count);
void unmatched_merge(struct unmatched *to, const struct unmatched *from);
/* Of all members together. */
uint64_t unmatched_total(const struct unmatched *unmatched);
/* The most frequent name first. */
void unmatched_sort(struct unmatched *unmatched);

/* {"members": {"name": 3}, "others": 0} */
void unmatched_write(const struct unmatched *unmatched, const char *key, struct json *json);

/* A worker's report is followed by a second line with the counts, if there are any: weirctl of
 * release 557dabd rejects a report with a member that it does not know, but stops at its end. */
void unmatched_append_to_report(const struct unmatched *unmatched, struct json *report);
/* Adds the counts of such a report to `to`, as far as they can be read. */
void unmatched_add_from_report(struct unmatched *to, struct bytes report);
