/* checks.c. Included by world.h. */
#pragma once

#include "tests/sim/world.h"

void check_init(struct world *w);
void check_release(struct world *w);
void check_write(struct world *w, struct broker *b, uint32_t shard, const struct batch *batch);
/* Where the committed SEAL of the shard ends; 0: there is none. */
uint64_t committed_seal(const struct world *w, uint32_t shard);
void check_sealed(struct world *w, struct broker *b, uint32_t shard, uint64_t end);
void check_lead(struct world *w, struct broker *b, uint32_t shard, uint32_t epoch);
void check_commit(struct world *w, struct broker *b, uint32_t shard, uint64_t end);
void check_answer(struct world *w, struct broker *b, uint32_t shard,
                  const struct replica_answer *answer);
void check_report(struct world *w, struct broker *b, uint32_t shard, uint32_t epoch,
                  const struct replica_report *report);
void check_view(struct world *w, struct broker *b, uint32_t shard);
/* Whoever leads with holes, although not all voters have replied, has others to ask. */
void check_choice(struct world *w, const struct election_effect *active);
void check_recovered(struct world *w, struct broker *b, uint32_t shard);
/* epoch 0: a retry's, whose original may be of any. */
void check_acked(struct world *w, uint32_t shard, uint64_t attempt, uint64_t offset,
                 uint32_t epoch);
/* The id of something that may be stored once at most. */
void check_operation(struct world *w, uint64_t id);
void check_row(struct world *w, uint32_t shard, const struct election_row *row);
void check_drop(struct world *w, struct broker *b, uint32_t shard);
void check_trim(struct world *w, struct broker *b, uint32_t shard, uint64_t end);
void check_granted(struct world *w, const struct election_row *row);
void ghost_add(struct world *w, struct replica_id id, uint32_t shard, const struct log *log);
