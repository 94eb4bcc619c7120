/* lib/record/spelling.h for the columns that a query reads. Pure; one thread at a time. */
#pragma once

#include "lib/record/spelling.h"
#include "lib/sql/record/record.h"

/* It borrows the reader's names. NULL: the format has no such names, or the arena has failed. */
struct spelling *spelling_new(struct arena *arena, const struct record_reader *reader);

/* For one from spelling_new(). What cannot be read is passed over. */
void spelling_add(struct spelling *spelling, struct bytes record);
