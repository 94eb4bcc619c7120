/* weirctl cluster limits. */
#include "apps/cli/cluster/limits.h"

#include <string.h>

#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "proto/schema/cluster_limits.h"

const struct cluster_limit cluster_limit_options[CLUSTER_LIMIT_COUNT] = {
    {"open_shards", "--open-shards", offsetof(Weir__ClusterLimits, shard_limit)},
    {"on_demand_streams", "--on-demand-streams",
     offsetof(Weir__ClusterLimits, on_demand_stream_limit)},
    {"creating_streams", "--creating-streams",
     offsetof(Weir__ClusterLimits, creating_stream_limit)},
    {"stream_consumers", "--stream-consumers", offsetof(Weir__ClusterLimits, consumer_limit)},
};

uint32_t cluster_limit_read(struct values *values, const char *option)
{
    const char *text = values_text(values, option);
    return text != NULL && strcmp(text, "none") == 0
               ? UINT32_MAX
               : (uint32_t)values_number(values, option, 1, INT32_MAX, 0);
}

struct row {
    const char *name, *option;
    uint32_t *value;
};

struct reading {
    struct broker_calls calls; /* none: only the cached metadata are read */
    Weir__ClusterLimits *out;
};

static enum status on_metadata(struct broker_calls *calls, const struct cluster *cluster,
                               const struct route_stream *stream, struct error *error)
{
    (void)stream;
    (void)error;
    *CONTAINER_OF(calls, struct reading, calls)->out =
        cluster_limits(route_settings(cluster_metadata(cluster)));
    return STATUS_OK;
}

static enum weir_status get(const struct program *program, Weir__ClusterLimits *out,
                            struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct reading reading = {{.prepare = on_metadata, .arena = &arena}, out};
    return broker_calls_run(program->client, &reading.calls, program->timeout_ms, error);
}

/* Sets those that are not 0, and returns all. */
static enum weir_status set(const struct program *program, Weir__ClusterLimits *limits,
                            struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__StreamControl body = WEIR__STREAM_CONTROL__INIT;
    body.kind_case = WEIR__STREAM_CONTROL__KIND_LIMITS;
    body.limits = limits;
    struct admin_read read = {RPC_STREAM_CONTROL, &body.base, &weir__stream_reply__descriptor,
                              &arena, NULL};
    enum weir_status status = admin_read(program->client, &read, program->timeout_ms, error);
    const Weir__StreamReply *reply = read.reply;
    if (status == WEIR_OK && reply->settings != NULL) {
        *limits = cluster_limits(reply->settings);
    }
    return status;
}

static int print_json(const struct program *program, const struct row *rows)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    for (const struct row *row = rows; row->name != NULL; row++) {
        if (*row->value == UINT32_MAX) {
            json_string(&json, row->name, "none");
        } else {
            json_number(&json, row->name, *row->value);
        }
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int print_text(const struct row *rows)
{
    for (const struct row *row = rows; row->name != NULL; row++) {
        if (*row->value == UINT32_MAX) {
            (void)printf("%-20s none\n", row->option + 2);
        } else {
            (void)printf("%-20s %u\n", row->option + 2, *row->value);
        }
    }
    return EXIT_CODE_OK;
}

int run_cluster_limits(struct program *program, const char *const *words)
{
    (void)words;
    Weir__ClusterLimits limits = WEIR__CLUSTER_LIMITS__INIT;
    struct row rows[CLUSTER_LIMIT_COUNT + 1] = {{0}};
    for (size_t i = 0; i < CLUSTER_LIMIT_COUNT; i++) {
        const struct cluster_limit *limit = &cluster_limit_options[i];
        rows[i] = (struct row){limit->name, limit->option, cluster_limit_in(&limits, limit)};
    }
    struct values values = {.program = program};
    bool changes = false;
    for (const struct row *row = rows; row->name != NULL; row++) {
        *row->value = cluster_limit_read(&values, row->option);
        changes = changes || values_text(&values, row->option) != NULL;
    }
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    struct weir_error error;
    if ((changes ? set(program, &limits, &error) : get(program, &limits, &error)) != WEIR_OK) {
        return program_error(program, &error);
    }
    return program->json ? print_json(program, rows) : print_text(rows);
}
