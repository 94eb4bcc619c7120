/* What an append to a log will touch, for broker/stream/shard/prefetch.h. The home thread. */
#pragma once

struct shard_log;

/* `depth`: how many pointers lie between the log and what is fetched, 0 to 3. */
void shard_log_prefetch(const struct shard_log *log, unsigned depth);
