/* Asking the processor for memory that will soon be used. Only a hint: any address will do, also NULL. */
#pragma once

#include <stddef.h>
#include <stdint.h>

static inline void prefetch_bytes(const void *at, size_t size)
{
    enum { LINE = 64 };
#pragma GCC unroll 16
    for (size_t done = 0; done < size; done += LINE) {
        __builtin_prefetch((const char *)at + done);
    }
    __builtin_prefetch((const char *)at + size - 1);
}

/* The members of *object from `first` to `last`. */
#define PREFETCH_MEMBERS(object, first, last)                                                     \
    prefetch_bytes(&(object)->first, offsetof(typeof(*(object)), last) + sizeof((object)->last) - \
                                         offsetof(typeof(*(object)), first))
