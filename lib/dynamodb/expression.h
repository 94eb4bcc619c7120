/* Clients' expressions, as text, made into what lib/dynamodb/program.h and lib/dynamodb/change.h run. Reserved
 * words are allowed as names: nothing that works at AWS breaks. Pure. */
#pragma once

#include "lib/dynamodb/change.h"

enum { EXPRESSION_BYTES_MAX = 4096, EXPRESSION_DEPTH_MAX = 64, EXPRESSION_OPERANDS_MAX = 100 };

/* What stands for a name ("#n") or for a value (":v"). */
struct placeholder {
    struct bytes token; /* with its first character */
    struct bytes name;
    const struct attribute *value;
    bool used;
};

/* What a request gives, and all of its expressions share. */
struct placeholders {
    struct placeholder *names, *values;
    uint32_t name_count, value_count;
};

struct expression {
    const char *kind; /* "ConditionExpression": how refusals name it */
    struct bytes text;
    struct placeholders *placeholders;
    struct arena *arena;
    struct bytes *why; /* a sentence, after VALIDATION */
};

/* Each appends to *out. VALIDATION; NO_MEMORY. */
NODISCARD enum status expression_condition(const struct expression *expression, struct buf *out);
NODISCARD enum status expression_changes(const struct expression *expression, struct buf *out);
NODISCARD enum status expression_paths(const struct expression *expression, struct buf *out);

/* A hash key and, perhaps, a range. */
struct key_condition {
    struct bytes hash_name, range_name; /* range_name.size 0: of the hash key alone */
    const struct attribute *hash, *low, *high;
    /* EQUAL, LESS, AT_MOST, GREATER, AT_LEAST, BEGINS_WITH: of `low`; BETWEEN: of both. */
    enum program_step range;
};
/* The two conditions in the order in which they stand: which is the hash key's, its table knows. The
 * one of `hash` is an equality. */
NODISCARD enum status expression_key(const struct expression *expression,
                                     struct key_condition *out);

/* VALIDATION: something was given and not used. */
NODISCARD enum status placeholders_check(const struct placeholders *placeholders,
                                         struct arena *arena, struct bytes *why);
