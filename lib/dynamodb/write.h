/* What becomes of one item by one write: the same answer on every controller. Pure. */
#pragma once

#include "lib/dynamodb/change.h"
#include "lib/dynamodb/key.h"

enum { ITEM_BYTES_MAX = 64 * 1024 }; /* as item_size() counts */

/* The numbers are those of proto/schema/table.proto. */
enum write_kind { WRITE_PUT, WRITE_UPDATE, WRITE_DELETE, WRITE_CHECK, WRITE_KINDS };

struct item_write {
    enum write_kind kind;
    const struct attribute *item; /* PUT: all of it; else the key alone */
    struct bytes condition;       /* a program; empty: none */
    struct bytes changes;         /* of UPDATE */
};

/* The numbers are those of proto/schema/table.proto. */
enum write_code {
    WRITE_DONE,
    WRITE_CONDITION_FAILED,
    WRITE_REFUSED, /* `why` has the sentence: ValidationException */
    WRITE_NO_TABLE,
    WRITE_FULL, /* of a limit: `why` has it */
    WRITE_THROTTLED,
};

struct write_outcome {
    enum write_code code;
    struct bytes why;
    bool was_there, is_there; /* before and after; a write that is not DONE changes nothing */
    struct attribute old, now;
};

/* `stored`: the item as attribute_encode() had it; {NULL, 0}: there is none. Everything in *out
 * lives in the arena, or in what was given. NO_MEMORY; INVALID: the write is malformed; CORRUPT: the
 * item is. */
NODISCARD enum status write_judge(const struct key_schema *schema, const struct item_write *write,
                                  struct bytes stored, struct arena *arena,
                                  struct write_outcome *out);
