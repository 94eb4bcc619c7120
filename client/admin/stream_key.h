/* For workers that need a stream's key often. */
#pragma once

#include <weir/weir.h>

/* As weir_stream_key(), from the cached metadata, and in a time that does not grow with the stream's
 * shards. Blocks. NOT_FOUND: no such stream. */
WEIR_NODISCARD enum weir_status admin_stream_key_cached(struct weir_client *client,
                                                        const char *name, uint32_t timeout_ms,
                                                        char out[WEIR_RING_KEY_ID_BYTES],
                                                        struct weir_error *error);
