/* One column's values within a stripe, and the streams that they become. Private to this folder. */
#pragma once

#include "apps/delivery/orc/layout.pb-c.h"
#include "apps/delivery/orc/orc.h"
#include "apps/delivery/parquet/words.h"
#include "base/arena.h"

/* A zeroed struct with its type is empty. */
struct gathered {
    enum column_type type;
    uint64_t rows, values;
    struct buf present; /* a byte for each row: 0 null, 1 there */
    struct buf numbers; /* int64_t, or double, of each value; of texts their sizes */
    struct buf text;    /* of texts, one behind another */
    struct words words; /* of strings, while they repeat */
    struct buf codes;   /* int64_t for each value */
    bool no_dictionary;
};

NODISCARD enum status gathered_add(struct gathered *g, const struct cell *cell,
                                   const struct orc_options *options);
uint64_t gathered_bytes(const struct gathered *g);
void gathered_release(struct gathered *g);

/* Streams of a stripe, one behind another. A failure is kept until the end. */
struct streams {
    struct arena arena; /* of the descriptions */
    struct buf index, data;
    Orc__Stream **index_list, **data_list; /* room for STREAMS_A_COLUMN of each column */
    size_t index_count, data_count;
    enum status status;
};
enum { STREAMS_A_COLUMN = 4 };

/* The column's data and its index. How they are written; it is the arena's, NULL when that is out of
 * memory. */
Orc__Encoding *streams_add(struct streams *streams, const struct gathered *column, uint32_t number,
                           const struct orc_options *options);
/* Of the struct that has all columns: it has no data. */
Orc__Encoding *streams_add_root(struct streams *streams, uint64_t rows,
                                const struct orc_options *options);

/* ---- what is known of values ---- */

/* Of `count` values from `first` on, whose texts begin at `text_at`. NULL when out of memory. */
Orc__Facts *facts_of(const struct gathered *column, uint64_t first, uint64_t text_at,
                     uint64_t count, bool has_null, struct arena *arena);
/* Nothing but how many they are. */
Orc__Facts *facts_counted(uint64_t values, bool has_null, struct arena *arena);

/* ---- packing ---- */

enum { PACK_BLOCK = 256 * 1024 };

/* Blocks, each behind its size. To *starts, unless it is NULL: where each begins (u64), behind where
 * `out` ends now, and the end. NO_MEMORY. */
NODISCARD enum status pack_blocks(enum orc_codec codec, struct bytes in, struct buf *out,
                                  struct buf *starts);
/* A message, packed. */
NODISCARD enum status pack_message(enum orc_codec codec, const ProtobufCMessage *message,
                                   struct buf *out);
