/* What the files of this folder ask of each other. */
#pragma once

#include "controller/active/duty.h"
#include "controller/active/streams/streams.h"

/* Whether the shard is closed, and its log needs the SEAL again. */
bool resumes_needs_seal(const struct controller *c, const struct db_shard *shard);
/* Proposes the SEALs of such shards. */
void resumes_sealed(struct controller *c, const Weir__ShardsSealed *in);

/* For a command that notes the seal. 0 unless a topic needs it, since version 7 lacks it. */
uint64_t seal_ordinal_end(const struct controller *c, const struct db_shard *shard,
                          const Weir__SealedShard *in);
