/* For Weir's own tools, which also look into the hidden queues of FIFO topics. */
#pragma once

#include <weir/queue.h>

/* As weir_queue_inspect(), but it finds the queue by its ID unless that is 0. */
WEIR_NODISCARD enum weir_status queue_inspect_by_id(struct weir_client *client, const char *queue,
                                                    uint64_t id,
                                                    const struct weir_queue_query *query,
                                                    uint32_t timeout_ms,
                                                    struct weir_queue_view **out,
                                                    struct weir_error *error);
