/* SQL for tests that include lib/record/columns.h, whose names clash with those of lib/sql. */
#pragma once

#include "base/arena.h"

/* As replayed() of tests/unit/lib/sql/task. */
const char *in_sql(const char *sql, const char *record);

/* The declaration that weir sql discover prints for the input E. */
const char *discovered(const char *record, struct arena *arena);
