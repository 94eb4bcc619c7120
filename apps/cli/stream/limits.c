/* What streams may take and give, and what is counted of their shards. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "apps/cli/stream/settings.h"
#include "apps/cli/stream/update.h"
#include "base/shard_metrics.h"

/* ---- stream limits ---- */

int run_stream_limits(struct program *program, const char *const *words)
{
    struct stream_update update;
    struct weir_stream *stream = NULL;
    struct weir_error error;
    int code = stream_update_read(program, &update);
    update.sends_all = true;
    if (code == EXIT_CODE_OK && update.count > 0) {
        code = stream_update_run(program, words[0], &update);
    }
    if (code != EXIT_CODE_OK || (update.count > 0 && !program->json)) {
        return code;
    }
    if (weir_stream_describe(program->client, words[0], false, program->timeout_ms, &stream,
                             &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "stream", words[0]);
        stream_limits_show(stream, &json);
        json_object_end(&json);
        code = program_print_json(program, &json);
    } else {
        stream_limits_show(stream, NULL);
    }
    weir_stream_free(stream);
    return code;
}

/* ---- shard metrics ---- */

static_assert((int)WEIR_METRICS == SHARD_METRICS, "each counter has a name");

static bool is_enabled(const struct weir_shard *shard, int metric)
{
    return (shard->metrics_enabled >> metric & 1) != 0;
}

static int metrics_as_json(const struct program *program, const struct weir_stream *stream)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "stream", stream->name);
    json_array_begin(&json, "shards");
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        if (!shard->status_known) {
            continue;
        }
        json_object_begin(&json, NULL);
        json_string(&json, "shard", shard->id);
        json_string(&json, "leader", shard->leader);
        json_object_begin(&json, "metrics");
        for (int m = 0; m < WEIR_METRICS; m++) {
            if (is_enabled(shard, m)) {
                json_number(&json, shard_metric_names[m], shard->metrics[m]);
            }
        }
        json_object_end(&json);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int metrics_as_table(const struct program *program, const struct weir_stream *stream)
{
    static const char *const headings[] = {"SHARD",          "LEADER",        ">IN BYTES",
                                           ">IN RECORDS",    ">OUT BYTES",    ">OUT RECORDS",
                                           ">WRITE REFUSED", ">READ REFUSED", ">AGE MS"};
    uint32_t shown = 0;
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        if (!shard->status_known || shard->metrics_enabled == 0) {
            continue;
        }
        table_add(&table, TABLE_PLAIN, "%s", shard->id);
        table_add(&table, TABLE_PLAIN, "%s", shard->leader);
        for (int m = 0; m < WEIR_METRICS; m++) {
            if (is_enabled(shard, m)) {
                table_add(&table, TABLE_PLAIN, "%" PRIu64, shard->metrics[m]);
            } else {
                table_add(&table, TABLE_FAINT, "-");
            }
        }
        shown++;
    }
    if (shown == 0) {
        table_release(&table);
        (void)printf(
            "No metrics are enabled for the shards of %s (EnableEnhancedMonitoring), or no leader responds.\n",
            stream->name);
        return EXIT_CODE_OK;
    }
    return program_print_table(program, &table);
}

int run_shard_metrics(struct program *program, const char *const *words)
{
    struct weir_error error;
    struct weir_stream *stream;
    if (weir_stream_describe(program->client, words[0], true, program->timeout_ms, &stream,
                             &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = program->json ? metrics_as_json(program, stream) : metrics_as_table(program, stream);
    weir_stream_free(stream);
    return code;
}
