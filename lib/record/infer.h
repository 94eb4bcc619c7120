/* Proposes columns for the records of a stream: the narrowest types that take all values it was
 * shown, as a text for columns_parse(), or as a tree from which SQL takes its own types. Pure; one thread at a time. */
#pragma once

#include "base/arena.h"
#include "lib/record/name_table.h"

/* What kinds of values a member has had. */
enum seen {
    SEEN_BOOLEAN = 1,
    SEEN_INTEGER = 2,
    SEEN_FRACTION = 4,
    SEEN_FLOATING = 8, /* with an exponent, or NaN or Infinity */
    SEEN_DATE = 16,
    SEEN_TIMESTAMP = 32,
    SEEN_STRING = 64,
    SEEN_ARRAY = 128,
    SEEN_OBJECT = 256,
    SEEN_NUMBER = SEEN_INTEGER | SEEN_FRACTION | SEEN_FLOATING,
};

/* The values of one member in all records. */
struct inferred {
    struct bytes name;
    unsigned seen;
    size_t whole_digits, fraction_digits;                        /* the most that a number had */
    bool is_beyond_53_bits, is_beyond_bigint, is_beyond_64_bits; /* an integer was */
    bool has_null;
    bool has_other_text;   /* a string that is no ISO time with seconds */
    bool has_words;        /* such a string that is not empty, nor a short number like "12.5" */
    bool is_beyond_double; /* a number has digits that a double would lose */
    bool is_key;           /* so its integers need no room for fractions */
    bool is_map;           /* its names are data rather than fields */
    struct inferred *element;
    struct inferred *fields, *next;
    size_t field_count;
    struct name_table by_name; /* may lack fields after one was left out */
};

struct infer;

struct infer_counts {
    uint64_t objects;  /* that were looked at */
    uint64_t rejected; /* records, or parts of them, that are not JSON objects */
    uint64_t left_out; /* top-level members whose names cannot be those of columns */
};

/* NULL when out of memory. */
struct infer *infer_new(void);
void infer_free(struct infer *infer); /* NULL is fine */

/* For columns that are found by paths: it lives in the arena, tells names apart by their case, and takes no object for a map. NULL when out of memory. */
struct infer *infer_paths(struct arena *arena);

/* A record with any number of objects. NO_MEMORY. */
NODISCARD enum status infer_add(struct infer *infer, struct bytes record);
/* One member of an object that is nested `depth` deep, to a `parent` of the caller's. `value` is JSON.
 * infer_has_failed() then says whether memory has run out. */
void infer_add_member(struct infer *infer, struct inferred *parent, unsigned depth,
                      struct bytes name, struct bytes value);
bool infer_has_failed(const struct infer *infer);
/* Forgets the top-level member of this name, in any case. */
void infer_leave_out(struct infer *infer, const char *name);
/* Forgets the fields, at any depth, that have only been null or empty, and so have no type yet. A
 * top-level member stays if one of the two lists mentions it, or if no other member would be left. */
void infer_leave_out_untyped(struct infer *infer, const char *keys, const char *partitions);
/* Sets `is_key` in the fields that one of the two lists mentions. */
void infer_mark_keys(struct infer *infer, const char *keys, const char *partitions);
struct infer_counts infer_counts(const struct infer *infer);
const struct inferred *infer_root(const struct infer *infer);

/* A field of CSV. */
void inferred_add_field(struct inferred *values, struct bytes text);
void inferred_add_number(struct inferred *shape, struct bytes text);
/* They were only nulls, empty lists, and objects that have nothing else. */
bool inferred_is_empty(const struct inferred *values);
/* Forgets such fields at any depth, except those of a struct that has no others. */
void inferred_leave_out_untyped(struct inferred *values);
/* What takes them all: SEEN_NUMBER, or one other kind. For values of several kinds, and those that were always null or empty, it is SEEN_STRING. */
enum seen inferred_kind(const struct inferred *values);

/* Appends the columns, in the order in which their members were met; nothing if there were none.
 * Integers give a double, since JavaScript writes the price 10.00 as 10. They give a bigint if they have
 * over 15 digits, or are keys: marked ones, and those with a name such as id, order_id or userId.
 * NO_MEMORY. */
NODISCARD enum status infer_write(const struct infer *infer, struct buf *out);
/* Appends one type. Only with `knows_identifiers` does a name make a key. NO_MEMORY. */
NODISCARD enum status inferred_write_type(const struct inferred *values, bool knows_identifiers,
                                          struct buf *out);
