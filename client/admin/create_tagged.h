/* For workers, whose streams must say whose they are from the start. */
#pragma once

#include <weir/weir.h>

/* As weir_stream_create(), with one tag. Also LIMIT: the tag chooses a team that has too many shards. */
WEIR_NODISCARD enum weir_status admin_stream_create_tagged(
    struct weir_client *client, const char *name, const struct weir_create_options *options,
    const char *key, const char *value, struct weir_error *error);
