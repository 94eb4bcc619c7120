/* ordinals.c and floors.c. Included by world.h. */
#pragma once

#include "tests/sim/world.h"

/* Fills in the tally of a batch that a leader is about to propose. */
void ordinals_assign(struct world *w, const struct broker *b, uint32_t shard, struct batch *batch);
/* I19, of the batch that was just committed for the first time. */
void ordinals_check(struct world *w, uint32_t shard);
/* A leader that is about to be fenced drops all that it may: the next one has little to count from. */
void ordinals_trim_all(struct world *w, struct broker *b, uint32_t shard);

/* floors.c */
/* An open leader of a topic may append a FLOOR. */
void floors_propose(struct world *w, struct broker *b, uint32_t shard);
/* I20, of a replica whose log or commit has changed. */
void floors_check(struct world *w, struct broker *b, uint32_t shard);
