/* The tokens of a .proto file. Private to this folder. */
#pragma once

#include "base/bytes.h"

enum protobuf_token_kind {
    PROTOBUF_END,  /* also at a string or a comment that never ends */
    PROTOBUF_WORD, /* a name with its dots, or a number */
    PROTOBUF_STRING,
    PROTOBUF_SIGN,
};

struct protobuf_text {
    struct bytes whole, rest;
    enum protobuf_token_kind kind;
    struct bytes token; /* the current one; a string without its quotes, but with its escapes */
};

/* At its first token. */
struct protobuf_text protobuf_text_of(struct bytes text);
void protobuf_next(struct protobuf_text *text);
/* Whether the current token is that word or sign. */
bool protobuf_is(const struct protobuf_text *text, const char *word);
/* The same, and then it goes on to the next token. */
bool protobuf_take(struct protobuf_text *text, const char *word);
/* Decimal, hexadecimal or octal, of 32 bits with a sign. */
bool protobuf_take_number(struct protobuf_text *text, int32_t *out);
/* Of the current token, from 1. */
size_t protobuf_line(const struct protobuf_text *text);

/* What options say, as far as it matters for decoding. */
struct protobuf_options {
    bool is_map_entry;
    bool has_presence;        /* changed by an edition's features.field_presence */
    int32_t precision, scale; /* from the parameters of confluent.field_meta */
};

/* Passes over everything up to the sign `end` outside of brackets, and over that sign. False: the text
 * or the block around it ends first. */
bool protobuf_skip(struct protobuf_text *text, const char *end, struct protobuf_options *options);
