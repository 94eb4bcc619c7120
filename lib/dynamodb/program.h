/* Conditions as bytes: what a broker makes of a client's text, and a controller runs on an item.
 *
 * A program is a list of steps on a stack, operands before what is done with them:
 *
 *     leaseCounter = :n AND attribute_not_exists(owner)
 *     PATH leaseCounter, VALUE 7, EQUAL, PATH owner, ABSENT, AND
 *
 * An absent attribute makes every comparison false, and <> true; values of two kinds are never
 * equal, larger or smaller. Pure. */
#pragma once

#include "lib/dynamodb/attribute.h"

enum program_step {
    /* Push an operand. */
    STEP_PATH,  /* followed by a path */
    STEP_VALUE, /* followed by an attribute */
    STEP_SIZE,  /* of the operand on top */
    /* Take two and leave whether it is so. */
    STEP_EQUAL,
    STEP_DIFFERENT,
    STEP_LESS,
    STEP_AT_MOST,
    STEP_GREATER,
    STEP_AT_LEAST,
    STEP_BEGINS_WITH,
    STEP_CONTAINS,
    STEP_IS_KIND, /* the second is the kind's name */
    STEP_BETWEEN, /* three: the first is not less than the second nor greater than the third */
    STEP_IN,      /* followed by a count: of operands behind the first */
    STEP_EXISTS,  /* one */
    STEP_IS_ABSENT,
    /* Of what is so. */
    STEP_AND,
    STEP_OR,
    STEP_NOT,
    /* Take operands and leave one: of changes. */
    STEP_PLUS,
    STEP_MINUS,
    STEP_IF_NOT_EXISTS,
    STEP_LIST_APPEND,
    PROGRAM_STEPS,
};

enum { PROGRAM_STACK_MAX = 512, PATH_ELEMENTS_MAX = 32 };

/* ---- paths: a[3].b ---- */

struct path_element {
    struct bytes name; /* {NULL, 0}: `index` counts */
    uint32_t index;
};
struct path {
    uint32_t count; /* 1 at least; the first is a name */
    struct path_element element[PATH_ELEMENTS_MAX];
};

NODISCARD enum status item_path_encode(struct buf *out, const struct path *path);
/* False: there is none. Names are borrowed. */
bool item_path_decode(struct bytes *in, struct path *out);
/* NULL: nothing is there. */
struct attribute *item_path_find(const struct path *path, const struct attribute *item);

/* ---- running ---- */

/* Whether the condition holds for an item; `item` may be an empty map: then nothing is there.
 * INVALID: this is no program. NO_MEMORY. */
NODISCARD enum status program_holds(struct bytes program, const struct attribute *item,
                                    struct arena *arena, bool *out);
/* The operand that a program leaves. VALIDATION with *why: its operands have kinds that it cannot
 * take, or are not there. */
NODISCARD enum status program_value(struct bytes program, const struct attribute *item,
                                    struct arena *arena, struct attribute *out, struct bytes *why);
