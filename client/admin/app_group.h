/* For weirctl, which resets a KCL application with one call for each shard. */
#pragma once

#include <weir/app.h>

/* As weir_app(). Resets with the same random `group` are undone together. */
WEIR_NODISCARD enum weir_status admin_app_in_group(struct weir_client *client,
                                                   const struct weir_app_request *request,
                                                   uint64_t group, uint32_t timeout_ms,
                                                   struct weir_apps **out,
                                                   struct weir_error *error);
