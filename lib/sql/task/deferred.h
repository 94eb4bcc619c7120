/* Errors that wait in a snapshot for the end of an update (docs/decisions/0169). Pure. */
#pragma once

#include "lib/sql/task/errors.h"

/* Further errors are only counted by name, and come back without their details. */
enum { DEFERRED_BYTES_MAX = 32 * 1024 * 1024 };

struct deferred_error {
    struct deferred_error *next;
    struct error_row row;
    uint64_t copies;
};

/* Zeroed, it is empty. Release `arena`, whose `failed` says that memory was short. */
struct deferred_errors {
    struct arena arena;
    struct deferred_error *first, *last;
    struct deferred_error *counted; /* the first one without details; NULL: there is none */
    size_t count;
};

/* Copies the row's texts. */
void deferred_add(struct deferred_errors *list, const struct error_row *row, uint64_t copies);
/* Saves the list, or restores an empty one. */
void deferred_persist(struct deferred_errors *list, struct archive *archive);
