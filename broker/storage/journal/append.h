/* Blocks and files, for journal.c. */
#pragma once

#include "broker/storage/journal/private.h"

/* Finishes the open block and queues it. */
void journal_block_close(struct journal *j);

/* Begins a file: the state of all shards goes first. */
NODISCARD enum status journal_file_roll(struct journal *j);

/* 0 as long as half of the reserve is free; then how often what is left of it fits into that half.
 */
uint64_t journal_scarcity(const struct journal *j);

/* Rolls if the current file is stale, the next one is not, and a further one stays free. */
void journal_leave_stale_file(struct journal *j);
