/* What items consist of: DynamoDB's ten kinds of values, in a tree that lies in an arena.
 *
 * Members of maps are in the order of their names and members of sets in their own, each once, so
 * that equal values are equal byte by byte, and finding one takes a binary search. Pure. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "lib/dynamodb/number.h"

enum attribute_kind {
    ATTRIBUTE_S,
    ATTRIBUTE_N, /* its text, as number_text() has it */
    ATTRIBUTE_B,
    ATTRIBUTE_BOOL,
    ATTRIBUTE_NULL,
    ATTRIBUTE_L,
    ATTRIBUTE_M,
    ATTRIBUTE_SS,
    ATTRIBUTE_NS,
    ATTRIBUTE_BS,
    ATTRIBUTE_KINDS,
};

enum { ATTRIBUTE_DEPTH_MAX = 32 };

/* An item is an ATTRIBUTE_M without a name. */
struct attribute {
    enum attribute_kind kind;
    uint32_t count;    /* of items */
    struct bytes name; /* of a map's member */
    union {
        struct bytes bytes; /* S, N, B: borrowed, or in the arena */
        bool truth;
        struct attribute *items; /* L, M; members of sets are S, N or B */
    };
};

/* "S", "BOOL": as JSON and attribute_type() name it. ATTRIBUTE_KINDS: no kind is called so. */
const char *attribute_kind_name(enum attribute_kind kind);
enum attribute_kind attribute_kind_of(struct bytes name);
bool attribute_is_set(enum attribute_kind kind);
/* Of a set's members. */
enum attribute_kind attribute_member_kind(enum attribute_kind set);

/* The member of a map; NULL: it has none. */
struct attribute *attribute_get(const struct attribute *map, struct bytes name);

/* Same kind and value; names do not count. */
bool attribute_equal(const struct attribute *a, const struct attribute *b);
/* Of two S, N or B of the same kind; others have no order: false. */
bool attribute_compare(const struct attribute *a, const struct attribute *b, int *out);

/* Bytes as AWS counts them: names and values in UTF-8, numbers by their digits, containers with a
 * few bytes more. */
size_t attribute_size(const struct attribute *attribute);
size_t item_size(const struct attribute *item);

/* ---- changing ----
 *
 * In the arena. What runs out of memory does nothing; the arena remembers. */

/* In place of the member of that name, or as a new one. The value's contents are shared. */
void attribute_put(struct arena *arena, struct attribute *map, struct bytes name,
                   const struct attribute *value);
void attribute_remove(struct attribute *map, struct bytes name);
/* Behind the last one of a list. */
void attribute_append(struct arena *arena, struct attribute *list, const struct attribute *value);
/* A copy that shares nothing but bytes. */
void attribute_copy(struct arena *arena, const struct attribute *from, struct attribute *out);
/* Brings a map's or a set's members into their order, in which they must not have been yet. Returns
 * a member that is there twice; NULL: none is. */
const struct attribute *attribute_sort(struct attribute *container);
/* The members that are in either, or in `a` alone. */
void attribute_unite(struct arena *arena, const struct attribute *a, const struct attribute *b,
                     struct attribute *out);
void attribute_subtract(struct arena *arena, const struct attribute *a, const struct attribute *b,
                        struct attribute *out);

/* ---- as bytes: what is stored and sent ---- */

/* Appends it, without its name. NO_MEMORY: *out is as before. */
NODISCARD enum status attribute_encode(const struct attribute *attribute, struct buf *out);
/* Takes one from the front of *in; its bytes are borrowed. INVALID: there is none; NO_MEMORY. */
NODISCARD enum status attribute_decode(struct bytes *in, struct arena *arena,
                                       struct attribute *out);

/* As memcmp(); the shorter of two that begin alike is less. */
int bytes_compare(struct bytes a, struct bytes b);

/* ---- parts of that, for what is encoded beside it ---- */

NODISCARD enum status bytes_encode(struct buf *out, struct bytes bytes); /* length and bytes */
NODISCARD enum status count_encode(struct buf *out, uint64_t count);
/* False: there is none. */
bool bytes_decode(struct bytes *in, struct bytes *out);
bool count_decode(struct bytes *in, uint64_t *out);
