/* Readers get no record that has passed its retention or was deleted, also while its segment is still
 * there. */
#pragma once

#include "broker/stream/api/internal.h"

/* A reader that begins at the horizon is served for so long after its first record has expired. */
enum { API_EXPIRY_GRACE_MS = 60 * 1000 };

/* Answers a READ with EXPIRED if the whole batches in `pieces`, which it would get, begin with
 * expired records. False: the call is not answered. Either way, it notes the refusal. */
bool api_reject_expired(struct session_call *call, struct shard *shard, const struct bytes *pieces,
                        uint32_t piece_count);

/* Notes that a reader has asked for an offset before the shard's first, if a record was there. */
void api_note_passed(struct shard *shard, uint64_t offset);

/* Answers a READ or RESOLVE from `offset` with EXPIRED if the record there is deleted, or with BUSY if
 * this replica cannot tell yet. With UINT64_MAX it only requires that the floor is known. False: the
 * call is not answered. */
bool api_reject_deleted(struct api *api, struct session_call *call, struct shard *shard,
                        uint64_t offset);
