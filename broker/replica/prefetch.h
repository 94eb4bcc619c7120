/* What the next step of a replica will touch, for broker/stream/shard/prefetch.h. */
#pragma once

struct replica;

/* `depth`: how many pointers lie between the replica and what is fetched, 0 or 1. */
void replica_prefetch(const struct replica *r, bool leads, unsigned depth);
