/* A YAML document as a tree. A scalar stays the text that was typed: whoever knows what a key means
 * reads its value, so `no` is not false unless a flag is expected. Pure. */
#pragma once

#include "base/arena.h"
#include "base/json.h"

enum { YAML_DEPTH_MAX = 32, YAML_ITEMS_MAX = 2 * 1000 * 1000 }; /* with aliases expanded */

enum item_type { ITEM_NULL, ITEM_TEXT, ITEM_LIST, ITEM_MAP };

struct item_member {
    const char *key; /* NULL in a list */
    unsigned line;
    const struct item *value;
};

struct item {
    enum item_type type;
    unsigned line;               /* from 1; of a block scalar, its first line of text */
    const char *text;            /* "" unless it is a scalar */
    bool is_plain;               /* it has no quotes, and is no block */
    struct item_member *members; /* in the file's order, then those that `<<` has merged */
    size_t count;
    size_t weight, height; /* for the limits */
};

struct item_error {
    unsigned line;
    struct error why;
};

/* `text` is UTF-8. The tree is in the arena; that of an empty file is ITEM_NULL. NULL: *error says
 * why, such as a key that is given twice, a tag or a second document. */
const struct item *item_parse(struct bytes text, struct arena *arena, struct item_error *error);

const struct item *item_get(const struct item *map, const char *key); /* NULL: there is none */

/* Whether YAML 1.1 or 1.2 would take the text, without quotes, for something else than a string. */
bool item_needs_quotes(const char *text);

/* Without quotes, only JSON's own numbers, true, false and null are no strings. False: a scalar such as
 * 010 or True has several readings. */
bool item_write_json(const struct item *item, struct json *out, struct item_error *error);
