/* Chooses records by a regular expression and by a condition on their JSON. It looks into gzip, and
 * behind JSON's \u escapes. Pure; one thread at a time. */
#pragma once

#include "lib/record/condition.h"

enum { UNPACKED_BYTES_MAX = 10 * 1024 * 1024 };

/* A zeroed struct accepts every record. */
struct record_search {
    struct search_pattern *pattern;
    struct json_condition condition;
    struct buf plain;
    struct arena scratch;
};

enum search_effort {
    SEARCH_BOUNDED,  /* in a server: each record has a budget of steps */
    SEARCH_THOROUGH, /* in a command: a POSIX expression is decided, whatever that takes */
};

/* Sets the pattern, once; an empty one matches all. The syntax is that of posix_pattern.h. INVALID
 * with a sentence, or NO_MEMORY: then the search is released. */
NODISCARD enum status record_search_compile(struct record_search *search, struct bytes pattern,
                                            enum search_effort effort, struct error *error);
void record_search_release(struct record_search *search);
bool record_search_is_empty(const struct record_search *search);

/* OK: it matches. NOT_FOUND: it does not. LIMIT: the expression is too expensive. */
NODISCARD enum status record_search_test(struct record_search *search, struct bytes data);
