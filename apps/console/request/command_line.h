/* Fills a command of api.def with the parameters of a request. No shell is involved, and a user's text
 * is always the value of an option or an operand after "--". Pure. */
#pragma once

#include "apps/console/request/routes.h"

enum { COMMAND_WORDS_MAX = PARAMS_MAX + 16 };

struct words {
    size_t count;
    const char *list[COMMAND_WORDS_MAX]; /* ends with NULL */
};
void words_add(struct words *words, const char *word);

struct command_line {
    struct words options; /* the program, its command, then options */
    struct words operands;
    struct words environment; /* NAME=value */
    struct bytes input;
    const char *shown; /* for a shell, without secrets */
};

/* All strings are in the arena. INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status command_line_build(const char *command, const struct params *params,
                                         struct arena *arena, struct command_line *out,
                                         struct error *error);
