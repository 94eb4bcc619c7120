/* What streams may take and give, and what is counted of their shards. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "base/shard_metrics.h"

/* ---- stream limits ---- */

enum { LIMITS = 6 };

struct row {
    const char *name, *option, *given, *unit;
    uint64_t *value;
};

static void rows_of(const struct program *p, struct weir_stream_limits *limits,
                    struct row rows[LIMITS])
{
    const struct row all[LIMITS] = {
        {"write_bytes", "--write-bytes", p->limits.write_bytes, "B/s", &limits->write_bytes},
        {"write_records", "--write-records", p->limits.write_records, "records/s",
         &limits->write_records},
        {"read_bytes", "--read-bytes", p->limits.read_bytes, "B/s", &limits->read_bytes},
        {"read_calls", "--read-calls", p->limits.read_calls, "calls/s", &limits->read_calls},
        {"iterator_calls", "--iterator-calls", p->limits.iterator_calls, "calls/s",
         &limits->iterator_calls},
        {"subscription_bytes", "--subscription-bytes", p->limits.subscription_bytes, "B/s",
         &limits->subscription_bytes},
    };
    memcpy(rows, all, sizeof(all));
}

/* "none", "cluster", "4096", "64KiB", "2MiB". False: a sentence was printed. */
static bool take_limit(const struct program *program, const struct row *row)
{
    if (strcmp(row->given, "none") == 0 || strcmp(row->given, "cluster") == 0) {
        *row->value = row->given[0] == 'n' ? WEIR_NO_LIMIT : WEIR_CLUSTER_LIMIT;
        return true;
    }
    struct error bad = {0};
    bool is_size = strcmp(row->unit, "B/s") == 0;
    if ((is_size ? args_bytes : args_number)(row->given, row->option, 1, UINT32_MAX, row->value,
                                             &bad) != STATUS_OK) {
        (void)program_fail(program, WEIR_INVALID, "%s; or none, or cluster", bad.text);
        return false;
    }
    return true;
}

static int print_limits(const struct program *program, const char *stream,
                        const struct row rows[LIMITS])
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "stream", stream);
    for (int i = 0; i < LIMITS; i++) {
        uint64_t value = *rows[i].value;
        const char *word = value == WEIR_CLUSTER_LIMIT ? "cluster"
                           : value == WEIR_NO_LIMIT    ? "none"
                                                       : NULL;
        if (word != NULL) {
            json_string(&json, rows[i].name, word);
        } else {
            json_number(&json, rows[i].name, value);
        }
        if (!program->json && word != NULL) {
            (void)printf("%-20s %s\n", rows[i].name, word);
        } else if (!program->json) {
            (void)printf("%-20s %" PRIu64 " %s\n", rows[i].name, value, rows[i].unit);
        }
    }
    json_object_end(&json);
    if (program->json) {
        return program_print_json(program, &json);
    }
    json_release(&json);
    return EXIT_CODE_OK;
}

int run_stream_limits(struct program *program, const char *const *words)
{
    struct weir_stream_limits limits;
    struct weir_error error;
    struct row rows[LIMITS];
    bool changes = false;
    rows_of(program, &limits, rows);
    if (weir_stream_limits_get(program->client, words[0], program->timeout_ms, &limits, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    for (int i = 0; i < LIMITS; i++) {
        if (rows[i].given != NULL && !take_limit(program, &rows[i])) {
            return EXIT_CODE_USAGE;
        }
        changes = changes || rows[i].given != NULL;
    }
    if (!changes) {
        return print_limits(program, words[0], rows);
    }
    if (weir_stream_limits_set(program->client, words[0], &limits, program->timeout_ms, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    return program->json ? print_limits(program, words[0], rows) : EXIT_CODE_OK;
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
