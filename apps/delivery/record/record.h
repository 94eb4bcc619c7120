/* From a record to the objects that it goes into: unpacked, taken apart, sorted by its partition
 * keys, with its delimiter. What cannot be is kept beside an error's reason, as Firehose does. The
 * same record always gives the same bytes. */
#pragma once

#include <weir/details.h>

#include "apps/delivery/record/bundle.h"
#include "lib/record/key.h"

struct columns;

/* Partition keys that a function has given to a record, or expressions have made of it. */
struct record_keys {
    struct prefix_key keys[SPEC_KEYS_MAX];
    size_t count;
};

/* A record of the source. Everything is borrowed. */
struct source_record {
    struct bytes data;
    struct bytes partition_key; /* as it was put, for a function's event */
    struct record_key key;      /* for tombstones and metadata columns */
    /* NULL: the item has an origin (origin.h) already. */
    const struct weir_record_details *details;
    /* Zeroed, unless context/decode.h has found a registry's header. */
    struct record_decoded {
        struct bytes value;                /* JSON that stands for `data`; or empty */
        const struct serde_stated *stated; /* of that value; may be NULL */
        const char *failure;               /* why the record is rejected; or NULL */
        /* If it is set, the record may be decoded when its columns are known. `value` then only serves
         * the steps before that, and is an empty object if none of them reads it. */
        const struct serde_schema *schema;
        struct framing framing;
    } decoded;
};

/* `details` may be NULL. */
struct source_record source_record_of(const struct weir_read_record *record,
                                      const struct weir_record_details *details);

/* A record as it comes. When the definition has a function or expressions, it waits for them among
 * GROUP_PASSING. `place` says where it comes from. `columns` are those of spec_columns(); only CSV input reads them.
 * NO_MEMORY: part of it may be in. */
NODISCARD enum status record_add(const struct spec *spec, const struct columns *columns,
                                 const struct source_record *record, const struct item *place,
                                 struct bundle *bundle);

/* What the function has made of a record, and the keys that it gave to it. Ditto. */
NODISCARD enum status record_add_passed(const struct spec *spec, struct bytes data,
                                        const struct item *item, const struct record_keys *keys,
                                        struct bundle *bundle);

/* Takes the first JSON object or array from *rest, with the blanks around it, so that no byte is lost.
 * False: *out is the broken text before the next one. */
bool record_take_value(struct bytes *rest, struct bytes *out);

/* Keeps it among the errors of this type (failure.h); `function` may be NULL. NO_MEMORY. */
NODISCARD enum status record_fail(struct bytes data, const struct item *item, const char *code,
                                  const char *text, const char *function, struct bundle *bundle);

/* A row that an earlier version has routed to `table`. It fails if `spec` has no such table, or if `table` is empty: unknown. NO_MEMORY. */
NODISCARD enum status record_add_to_table(const struct spec *spec, struct bytes table,
                                          struct bytes data, const struct item *item,
                                          struct bundle *bundle);
