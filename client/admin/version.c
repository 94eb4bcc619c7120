/* Which formats the cluster may write, by the client's cached metadata. */
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "proto/schema/command_version.h"

struct version_reading {
    struct broker_calls calls; /* none: only the cached metadata are read */
    uint32_t command_version;
};

static enum status read_command_version(struct broker_calls *calls, const struct cluster *cluster,
                                        const struct route_stream *stream, struct error *error)
{
    (void)stream;
    (void)error;
    CONTAINER_OF(calls, struct version_reading, calls)->command_version =
        route_settings(cluster_metadata(cluster))->command_version;
    return STATUS_OK;
}

enum weir_status admin_has_version_8(struct weir_client *client, uint32_t timeout_ms, bool *out,
                                     struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct version_reading reading = {.calls = {.prepare = read_command_version, .arena = &arena}};
    enum weir_status status = broker_calls_run(client, &reading.calls, timeout_ms, error);
    *out = reading.command_version >= COMMAND_VERSION_8;
    return status;
}
