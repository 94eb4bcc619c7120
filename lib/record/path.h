/* Paths to the values of a JSON record. The spellings of JSONPath and jq mean the same:
 *
 *     user.id   .user.id   $.user.id   items[0].sku   items[-1]   $['first name']   ."first name"
 *
 * Names are case-sensitive, and indexes count from 0. Pure, any thread. */
#pragma once

#include "lib/record/scan.h"

enum path_kind {
    PATH_END,
    PATH_MEMBER,
    PATH_INDEX,
    PATH_EVERY,     /* [*], [0:] or [] */
    PATH_BARE_NAME, /* [name], which only a search takes for a member */
    PATH_INVALID,
};

/* Borrows from the path. */
struct path_step {
    enum path_kind kind;
    struct bytes text; /* as it was written, with its dot or brackets */
    struct bytes name; /* without quotes; of an index its digits */
    bool is_quoted;
    int64_t index; /* a negative one counts from the end */
};

struct path_steps {
    struct bytes rest;
    bool has_root; /* the path begins with $ */
    bool needs_dot;
};

struct path_steps path_steps_of(struct bytes path);
/* After PATH_INVALID the path is at its end. */
struct path_step path_next(struct path_steps *steps);

/* Whether it names one value within a record. */
bool path_is_valid(struct bytes path);

/* Moves from a value to its member or element; of two members with one name, to the first.
 * `is_strict` is as for scan_skip(). NOT_FOUND; INVALID: the text is no JSON; NO_MEMORY. */
NODISCARD enum status path_enter(struct json_reader *json, const struct path_step *step,
                                 bool is_strict);

/* The value as text: the content of a string, or a number or boolean as it is written. Borrowed from
 * the record or the arena.
 *
 * INVALID    the record is no JSON
 * NOT_FOUND  there is no such value, or it is null, empty, an object or an array
 * NO_MEMORY */
NODISCARD enum status path_text(struct bytes path, struct bytes record, struct arena *arena,
                                struct bytes *out);
