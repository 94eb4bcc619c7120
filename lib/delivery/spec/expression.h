/* Expressions of jq in definitions. Paths are followed by path.h; anything else is for libjq, in a
 * process of its own (apps/delivery/evaluate). Pure. */
#pragma once

#include <stddef.h>

#include "base/status.h"

/* Up to the comma behind it, or the end; what is in quotes and brackets is its own. SIZE_MAX: they do
 * not fit. */
size_t expression_length(const char *text);

/* Whether it is one expression, whose value depends on nothing but the record and its arrival, which
 * is what `now` gives. INVALID with a
 * sentence. Whether jq understands it is for the worker to say. */
NODISCARD enum status expression_check(const char *text, struct error *error);

/* INVALID if it has a syntax error, or calls a function that neither it nor jq defines. */
NODISCARD enum status expression_check_program(const char *text, struct error *error);
