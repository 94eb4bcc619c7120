/* Where an item lies: its key as bytes that are in the order of its values.
 *
 *     slot     4 bytes, a hash of the hash key's value: scans go in this order, so that a segment of
 *              a scan is a range of slots
 *     hash     its value, with its end marked
 *     range    the same of the range key, if there is one
 *
 * Pure. */
#pragma once

#include "lib/dynamodb/attribute.h"

enum { KEY_HASH_MAX = 2048, KEY_RANGE_MAX = 1024, KEY_SLOT_BYTES = 4 };

struct key_schema {
    struct bytes hash, range; /* names; range.size 0: there is none */
    enum attribute_kind hash_kind, range_kind;
};

/* Appends the key of an item, or of a map with nothing but the key. VALIDATION with *why (in the
 * arena): an attribute lacks, is empty, too long, or of another kind. NO_MEMORY. */
NODISCARD enum status key_encode(const struct key_schema *schema, const struct attribute *item,
                                 struct arena *arena, struct buf *out, struct bytes *why);
/* Whether an index with this schema has the item at all. */
bool key_is_there(const struct key_schema *schema, const struct attribute *item);

/* A hash key, and what its range key may be. */
struct key_query {
    struct bytes hash_name, range_name; /* range_name.size 0: any */
    struct attribute hash, low, high;
    uint32_t step; /* of `low`, or of both: as struct key_condition has it */
};
/* Keys that fit are from <= key < to; both are appended to. VALIDATION with *why; NO_MEMORY. */
NODISCARD enum status key_bounds(const struct key_schema *schema, const struct key_query *query,
                                 struct arena *arena, struct buf *from, struct buf *to,
                                 struct bytes *why);

/* The attributes of a key alone, of an item. */
void key_of_item(struct arena *arena, const struct key_schema *schema, const struct attribute *item,
                 struct attribute *out);

/* The first slot of a segment; of `segment` = `total` KEY_SLOTS. */
#define KEY_SLOTS (UINT64_C(1) << 32)
uint64_t key_segment_slot(uint32_t segment, uint32_t total);
/* Where a slot begins; of KEY_SLOTS what is behind all keys. */
NODISCARD enum status key_of_slot(uint64_t slot, struct buf *out);
