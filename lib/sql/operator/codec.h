/* Values as bytes, the same on every machine. Part of the format FORMAT_SQL_STATE. Pure.
 *
 * Values are encoded to be short. Keys are encoded so that their bytes sort as their values do, with
 * NULL last, and so that none is the start of another: several in a row sort by the first, then by
 * the second. Decoded text is borrowed from the input; `failed` of a reader reports malformed input. */
#pragma once

#include "lib/sql/value/value.h"

/* Zeroed, it is empty. Release `buf`. */
struct encoder {
    struct buf buf;
    bool failed; /* out of memory, at any time so far */
};

static inline struct encoder *encoder_reset(struct encoder *out)
{
    out->buf.size = 0;
    return out;
}

static inline struct bytes encoded(const struct encoder *out)
{
    return buf_bytes(&out->buf);
}

void raw_encode(struct encoder *out, struct bytes bytes);

/* ---- values ---- */

void integer_encode(struct encoder *out, int64_t number);
int64_t integer_decode(struct reader *in);
void double_encode(struct encoder *out, double number);
double double_decode(struct reader *in);
void bytes_encode(struct encoder *out, struct bytes bytes); /* with their size */
struct bytes bytes_decode(struct reader *in);

/* A value of TYPE_NULL takes no bytes. */
void cell_encode(struct encoder *out, struct type type, union cell cell, bool is_null);
/* Returns whether it is NULL. */
bool cell_decode(struct reader *in, struct type type, union cell *out);

/* All columns of a row. */
void row_encode(struct encoder *out, const struct type *types, const struct batch *batch,
                size_t row);
void row_decode(struct reader *in, const struct type *types, size_t width, struct column *columns,
                size_t row);

/* ---- keys ---- */

void key_encode(struct encoder *out, struct type type, union cell cell, bool is_null);
void key_encode_integer(struct encoder *out, int64_t number);
int64_t key_decode_integer(struct reader *in);
void key_skip(struct reader *in, struct type type); /* a value of key_encode() */
/* Reads one, and returns whether it is NULL. Text lies in `texts`. */
bool key_decode(struct reader *in, struct type type, struct arena *texts, union cell *out);
/* Sorts after all values but NULL. */
void key_encode_end(struct encoder *out);
/* Reverses the order of what was encoded from byte `from` on. */
void key_reverse(struct encoder *out, size_t from);
