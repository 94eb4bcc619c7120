/* Tables for people: columns aligned, a heading, colours where they help. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#include "base/bytes.h"

enum { TABLE_COLUMNS_MAX = 1024 }; /* as many as a SELECT may have */
enum { TABLE_CELL_BYTES = 72 };    /* for callers that wrap or shorten a long text */

enum table_colour { TABLE_PLAIN, TABLE_GOOD, TABLE_BAD, TABLE_FAINT };

struct table_cell {
    char *text; /* owned */
    enum table_colour colour;
};

struct table {
    const char *const *
        headings; /* borrowed; one that begins with '>' aligns to the right, with '<' to the left */
    size_t columns;
    struct table_cell *cells; /* row by row */
    size_t count, capacity;
    bool failed; /* out of memory: rows are missing */
};

void table_init(struct table *table, const char *const *headings, size_t columns);

/* The next cell, printf-like; rows fill from left to right. */
void table_add(struct table *table, enum table_colour colour, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Colours only when `file` is a terminal and NO_COLOR is not set. */
void table_print(const struct table *table, FILE *file);
void table_release(struct table *table);
