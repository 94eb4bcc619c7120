/* A short list for people to read, such as "a is new; b is gone". Commands of the controllers apply it, so
 * a change of it takes a new version of commands. Pure, any thread. */
#pragma once

#include <stdio.h>
#include <string.h>

#include "base/text.h"

/* Appends `clause` to the text in `list`, which has `size` bytes, unless the list has it already or lacks
 * the room. A first clause that is too long is cut. */
static inline void clauses_add(char *list, size_t size, const char *clause)
{
    size_t used = strlen(list);
    if (used == 0) {
        struct bytes cut = utf8_cut(bytes_of_string(clause), size - 1);
        (void)snprintf(list, size, "%.*s", (int)cut.size, clause);
    } else if (strstr(list, clause) == NULL && used + strlen(clause) + sizeof("; ") <= size) {
        list[used] = ';';
        list[used + 1] = ' ';
        memcpy(list + used + 2, clause, strlen(clause) + 1);
    }
}
