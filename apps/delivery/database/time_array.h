/* Splits a string that spells an array of times in PostgreSQL's syntax. Times need no escapes. */
#pragma once

#include "base/bytes.h"

struct time_array {
    struct bytes rest;
    bool is_in_quotes;
};

/* The next element, delimiter or space. `rest` is not empty. */
struct bytes time_array_take(struct time_array *array);
