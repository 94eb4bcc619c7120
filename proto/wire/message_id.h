/* The IDs of messages in queues, which say where each was stored. Their form never changes. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { MESSAGE_ID_BYTES = 37 }; /* with the terminating zero */

/* A UUID in the form of version 4. `id` is an offset, so it has 48 bits. */
void message_id_write(uint64_t part, uint64_t id, char out[MESSAGE_ID_BYTES]);
bool message_id_read(const char *text, uint64_t *out_part, uint64_t *out_id);

/* The RecordId in queues over streams. `shard` is the stream's id << 32 | the shard's number. */
void record_id_write(uint64_t shard, uint64_t offset, char out[MESSAGE_ID_BYTES]);
bool record_id_read(const char *text, uint64_t *out_shard, uint64_t *out_offset);
