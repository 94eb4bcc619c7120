/* What a window gathers: the records of each object, in order, by what tells the objects apart. One
 * thread at a time.
 *
 * Records lie one behind another as an object has them, and beside them where each begins and what
 * it is: so that a window can go to any kind of target, whatever the target was when it began. */
#pragma once

#include <stdbool.h>

#include "base/hash_index.h"
#include "base/sha256.h"
#include "lib/delivery/name/prefix.h"
#include "lib/delivery/spec/spec.h"
#include "lib/serde/table.h"

/* Groups that are neither: all records as they came, for the backup; and those that a function is
 * to see first. */
#define GROUP_SOURCE  "source"
#define GROUP_PASSING "passing"

/* A record of a group. Several may have one place, when a record was taken apart. */
struct item {
    uint64_t index;      /* recovery generation << 48 | offset in its shard */
    uint64_t arrival_ms; /* Unix */
    uint32_t sub_sequence;
    uint32_t origin_at;  /* 1 + where its details are in bundle.origins; 0: it has none */
    uint32_t size : 26;  /* of its data */
    uint32_t behind : 7; /* of the delimiter that follows */
    /* Its number in bundle.writers, if its data is still Avro or Protobuf (decoded.h); otherwise 0. */
    uint32_t writer : 25;
};

enum { ITEM_OFFSET_BITS = 48 };

static inline uint64_t item_index(uint32_t generation, uint64_t offset)
{
    return (uint64_t)generation << ITEM_OFFSET_BITS | offset;
}

static inline uint32_t index_generation(uint64_t index)
{
    return (uint32_t)(index >> ITEM_OFFSET_BITS);
}

static inline uint64_t index_offset(uint64_t index)
{
    return index & ((UINT64_C(1) << ITEM_OFFSET_BITS) - 1);
}

/* By their positions. */
static inline int item_compare(const struct item *a, const struct item *b)
{
    return a->index != b->index
               ? (a->index > b->index) - (a->index < b->index)
               : (a->sub_sequence > b->sub_sequence) - (a->sub_sequence < b->sub_sequence);
}

/* Records that go into one object. */
struct group {
    struct bytes id;        /* the key's values one after another, or the kind of error; ours */
    const char *error_type; /* "processing-failed", GROUP_...; NULL: none */
    struct bytes values[SPEC_KEYS_MAX]; /* in `id` */
    struct buf data;
    size_t touched; /* of `data`, by a bundle before */
    struct item *items;
    size_t records, capacity;
    uint64_t first_ms;
    bool has_function_failures; /* errors that another call of the function may not repeat */
    struct buf partition_keys;  /* for a function: each record's, behind its size as u32 */
    struct bytes schemas;       /* the bundle's, once that is complete */
    struct bytes origins;       /* ditto, and while the group passes through a function */
    const struct serde_writers *writers; /* ditto; NULL: the bundle has none */
    const char *metadata;                /* with them: the definition's */
    bool has_digest;
    uint8_t digest[SHA256_BYTES]; /* of `id` and its records, for the name of its object */
};

/* A zeroed struct is empty. */
struct bundle {
    struct group *groups;
    size_t count, capacity;
    struct hash_index index;      /* of `groups` */
    uint64_t bytes;               /* of memory that it takes; never falls */
    uint64_t data_bytes;          /* of the records in all groups */
    struct buf inherited;         /* for the first group that gets a record */
    struct buf schemas;           /* that the records have stated: debezium_options.schemas */
    struct serde_writers writers; /* of items; their schemas are those of the plan's registry */
    struct buf origins;           /* the records' details, if the definition uses them: origin.h */
    struct buf sources;           /* the records as they were read: source.h */
    uint64_t filtered;            /* records that a filter or the function has left out */
    struct item last;             /* of the data or errors that were added */
    bool has_last;
    bool may_share_positions; /* their positions did not always rise, as after a split */
    struct bundle_addition {  /* the last one */
        struct bytes from;    /* only to be compared */
        size_t group, at;     /* where its copy is */
    } added;
};

/* The group of these values, made when it is not there. NULL: out of memory. */
struct group *bundle_group(struct bundle *bundle, const char *error_type,
                           const struct bytes *values, size_t value_count, uint64_t arrival_ms);
/* `item` says all but the sizes. NO_MEMORY; TOO_LARGE: 64 MiB. */
NODISCARD enum status bundle_add(struct bundle *bundle, struct group *group, struct bytes data,
                                 struct bytes behind, const struct item *item);
/* Notes the partition key of the record that was added to the group last. NO_MEMORY. */
NODISCARD enum status bundle_add_partition_key(struct bundle *bundle, struct group *group,
                                               struct bytes key);
void bundle_release(struct bundle *bundle);
/* An empty bundle, which has taken over the memory of this one's records if they are one large group:
 * fresh pages cost more than what is copied into them. This one is only fit to be released. */
struct bundle bundle_heir(struct bundle *bundle);

/* Sets the digest of a complete group from its records' positions, and with `with_data` their data. */
void group_set_digest(struct group *group, bool with_data);

/* Whether any of the bundle's records has stated its types. */
static inline bool group_has_schemas(const struct group *group)
{
    return group->schemas.size > 0 || group->writers != NULL;
}
/* Once the bundle is complete, lends each group what they share. `spec` is borrowed. */
void bundle_complete(struct bundle *bundle, const struct spec *spec);

/* The records of a group, one after another. */
struct group_reader {
    const struct group *group;
    size_t at, offset;
};
/* From the record `first` on. */
struct group_reader group_reader_at(const struct group *group, size_t first);
/* NULL: there is no further one. */
const struct item *group_next(struct group_reader *reader, struct bytes *out_data);
