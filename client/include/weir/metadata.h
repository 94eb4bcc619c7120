/* The metadata that a handle has cached: the streams on which its user has a permission.
 *
 * These calls ask no controller, so they work while all are down, and may lag behind a change by a
 * moment. Those of a new handle wait for its first metadata, up to `timeout_ms` (0: 30 s):
 * UNAVAILABLE, or DENIED if its credentials are rejected. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/admin.h>

#ifdef __cplusplus
extern "C" {
#endif

/* As weir_stream_list(). */
WEIR_NODISCARD enum weir_status weir_stream_list_cached(struct weir_client *client,
                                                        uint32_t timeout_ms,
                                                        struct weir_stream_list **out,
                                                        struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_stream_list_cached_async(struct weir_client *client,
                                                              uint32_t timeout_ms,
                                                              weir_stream_list_fn *got,
                                                              void *context);

/* As weir_stream_describe(). */
WEIR_NODISCARD enum weir_status weir_stream_describe_cached(struct weir_client *client,
                                                            const char *name, bool ask_leaders,
                                                            uint32_t timeout_ms,
                                                            struct weir_stream **out,
                                                            struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_stream_describe_cached_async(
    struct weir_client *client, const char *name, bool ask_leaders, uint32_t timeout_ms,
    weir_stream_fn *got, void *context);

/* error->status is OK: the cache has this version now. DENIED: the cluster rejects the handle's
 * credentials. CLOSING: the handle is being closed, and this is the last call. */
typedef void weir_watch_fn(uint64_t version, const struct weir_error *error, void *context);

/* Calls `on_change` when the handle has metadata, and after each change of them or of its user's
 * permissions, until the handle is closed. NO_MEMORY. */
WEIR_NODISCARD enum weir_status weir_watch(struct weir_client *client, weir_watch_fn *on_change,
                                           void *context);

#ifdef __cplusplus
}
#endif
