/* What people call what the cluster numbers. */
#pragma once

#include "apps/cli/common/program.h"

enum { NAMES_SHARD_BYTES = WEIR_STREAM_NAME_BYTES + 16 };

struct names {
    struct weir_stream_list *streams; /* NULL: not known, so numbers are shown */
};

/* Asks for them; without an answer there are none. */
void names_open(struct names *names, const struct program *program);
void names_close(struct names *names);

/* The stream's name, or "" when it is not known. */
const char *names_stream(const struct names *names, uint32_t stream);
/* "clicks/3"; "5/3" when the name is not known. `shard` is stream << 32 | number. */
void names_shard(const struct names *names, uint64_t shard, char out[NAMES_SHARD_BYTES]);

/* Members "stream_name" and "shard_id" beside the numbers. */
void names_shard_fields(struct json *json, const struct names *names, uint64_t shard);
/* A member with "broker-3" beside one with 3. */
void names_broker_field(struct json *json, const char *key, uint32_t broker);

/* The id in "broker-4" or "4"; 0: neither. */
uint32_t names_parse_broker(const char *word);
