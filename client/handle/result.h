/* A result for the library's caller that owns an arena, with the unpacked reply that it points into. */
#pragma once

#include <stdlib.h>

#include "base/arena.h"
#include "base/list.h"
#include "client/handle/handle.h"

struct result {
    struct arena arena;
    max_align_t value[];
};

/* A zeroed value of `size` bytes; NULL if memory ran out. */
static inline void *result_new(size_t size)
{
    struct result *result = calloc(1, sizeof(*result) + size);
    if (result == NULL) {
        return NULL;
    }
    result->arena.limit = ARENA_REQUEST_LIMIT;
    return result->value;
}

static inline struct arena *result_arena(void *value)
{
    return &CONTAINER_OF(value, struct result, value)->arena;
}

/* Accepts NULL. */
static inline void result_free(void *value)
{
    if (value != NULL) {
        arena_release(result_arena(value));
        free(CONTAINER_OF(value, struct result, value));
    }
}

/* The end of a call that has built `value`: stores it at `out`, the address of a pointer, or frees it
 * if the call or its arena has failed. */
static inline enum weir_status result_give(void *value, enum weir_status status, void *out,
                                           struct weir_error *error)
{
    if (status == WEIR_OK && result_arena(value)->failed) {
        status = handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status == WEIR_OK) {
        memcpy(out, (const void *)&value, sizeof(value));
    } else {
        result_free(value);
    }
    return status;
}
