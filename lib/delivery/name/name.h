/* The name of an object follows from where its window begins, and from nothing that happens later:
 * whoever delivers the same window again writes the same object.
 *
 *     PREFIX delivery-VERSION-2026-02-01-00-00-00-UUID EXTENSION
 *
 * Pure but for libcrypto's digest. */
#pragma once

#include "lib/delivery/name/prefix.h"

enum {
    NAME_BYTES_MAX = 1024,
    NAME_PART_BYTES_MAX = 240, /* between slashes: file systems take 255, and a suffix needs room */
};

/* What makes an object this one. */
struct name_origin {
    uint64_t delivery; /* its id, which no other ever has */
    uint32_t run;      /* how often it was told to begin again */
    uint64_t shard;    /* stream id << 32 | number */
    uint64_t offset;   /* where the window begins */
    uint32_t sub_sequence;
    uint32_t part;      /* of several objects of one group: from 0 */
    uint64_t remnant;   /* the records that are left of a window that has lost some; else 0 */
    struct bytes group; /* what tells the objects of one window apart: partition keys, errors */
};

struct name_options {
    const char *delivery, *prefix, *extension;
    uint32_t version;  /* of the definition */
    bool is_key;       /* the prefix has all of it but the UUID: PREFIX-UUID EXTENSION */
    bool has_checksum; /* the UUID ends with a checksum of its start, as none of release 1.0 does */
};

/* `facts->noise` is filled in here. Appends the name. NOT_FOUND: a partition key is missing;
 * TOO_LARGE: no store takes it, or partition keys make it one that no folder takes; NO_MEMORY. */
NODISCARD enum status name_write(const struct name_options *options,
                                 const struct name_origin *origin, const struct prefix_facts *facts,
                                 struct buf *out);

/* Where "yyyy-MM-dd-HH-mm-ss" stands in `name`, when that is one of this delivery's without an
 * extension, as its errors have them. NULL: it is another's. */
const char *name_time(const char *delivery, const char *name);
/* Of a name that name_time() accepts. */
bool name_has_checksum(const char *name);
