/* The commands that change a stream: encryption, mode, sizes, metrics, tags, consumers. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "base/limits.h"
#include "base/shard_metrics.h"

static int change_stream(struct program *program, const char *stream, struct weir_change *change)
{
    struct weir_error error;
    change->no_wait = program->no_wait;
    change->timeout_ms = program->timeout_ms;
    if (weir_stream_change(program->client, stream, change, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    return program_changed(program, stream, !program->no_wait);
}

int run_stream_encrypt(struct program *program, const char *const *words)
{
    const char *key = program->key == NULL ? "alias/aws/kinesis" : program->key;
    return change_stream(program, words[0],
                         &(struct weir_change){.type = WEIR_CHANGE_ENCRYPT, .text = key});
}

int run_stream_decrypt(struct program *program, const char *const *words)
{
    const char *key = program->key == NULL ? "alias/aws/kinesis" : program->key;
    return change_stream(program, words[0],
                         &(struct weir_change){.type = WEIR_CHANGE_DECRYPT, .text = key});
}

int run_stream_mode(struct program *program, const char *const *words)
{
    bool on_demand = strcmp(words[1], "on-demand") == 0;
    if (!on_demand && strcmp(words[1], "provisioned") != 0) {
        return program_fail(program, WEIR_INVALID, "the mode must be provisioned or on-demand");
    }
    return change_stream(program, words[0],
                         &(struct weir_change){.type = WEIR_CHANGE_MODE, .on_demand = on_demand});
}

int run_stream_record_size(struct program *program, const char *const *words)
{
    struct error bad;
    uint64_t kib = 0, bytes = 0;
    bool is_bare = words[1][strspn(words[1], "0123456789")] == '\0';
    if ((is_bare ? args_number(words[1], "SIZE", 1024, 10240, &kib, &bad)
                 : args_bytes(words[1], "SIZE", 1024 * 1024, 10 * 1024 * 1024, &bytes, &bad)) !=
        STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s%s", bad.text,
                            is_bare ? " KiB; or a size such as 4MiB" : "");
    }
    kib = is_bare ? kib : (bytes + 1023) / 1024;
    return change_stream(
        program, words[0],
        &(struct weir_change){.type = WEIR_CHANGE_MAX_RECORD, .number = (uint32_t)kib});
}

static bool confirm_retention_size(struct program *program, const char *name, uint32_t mib)
{
    struct weir_stream *stream = NULL;
    if (mib == 0 || !program_asks(program)) {
        return true;
    }
    enum weir_status status =
        weir_stream_describe(program->client, name, false, program->timeout_ms, &stream, NULL);
    uint32_t now = status == WEIR_OK ? weir_stream_retention_mib(stream) : 0;
    weir_stream_free(stream);
    return status == WEIR_NOT_FOUND || (now != 0 && mib >= now) ||
           program_confirm(
               program,
               "Keep only %u MiB in each shard of stream %s, and permanently delete older records?",
               mib, name);
}

int run_stream_retention_size(struct program *program, const char *const *words)
{
    const uint64_t mib = 1024 * 1024;
    struct error bad;
    uint64_t bytes = 0;
    if (strcmp(words[1], "none") != 0 &&
        args_bytes(words[1], "SIZE", mib, UINT32_MAX * mib, &bytes, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    struct weir_change change = {.type = WEIR_CHANGE_RETENTION_SIZE,
                                 .number = (uint32_t)((bytes + mib - 1) / mib)};
    return confirm_retention_size(program, words[0], change.number)
               ? change_stream(program, words[0], &change)
               : EXIT_CODE_FAILED;
}

int run_stream_third_copy(struct program *program, const char *const *words)
{
    struct error bad;
    uint64_t ms = WEIR_CLUSTER_WAIT;
    if (strcmp(words[1], "cluster") != 0 &&
        args_delay(words[1], "WAIT", THIRD_COPY_MS_MAX, &ms, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "WAIT: '%.60s' is not 0ms to %dms, nor cluster",
                            words[1], THIRD_COPY_MS_MAX);
    }
    return change_stream(
        program, words[0],
        &(struct weir_change){.type = WEIR_CHANGE_THIRD_COPY, .number = (uint32_t)ms});
}

/* "IncomingBytes,OutgoingBytes" or "ALL"; 0: a name is unknown. */
static uint32_t metrics_of(const char *list)
{
    uint32_t bits = 0;
    while (*list != '\0') {
        size_t length = strcspn(list, ",");
        uint32_t bit = shard_metric_bits(bytes_of(list, length));
        if (bit == 0) {
            return 0;
        }
        bits |= bit;
        list += length + (list[length] == ',' ? 1 : 0);
    }
    return bits;
}

static int monitor(struct program *program, const char *const *words, enum weir_change_type type)
{
    uint32_t bits = metrics_of(words[1]);
    if (bits == 0) {
        return program_fail(program, WEIR_INVALID,
                            "'%.100s' is not a list of metrics: IncomingBytes, IncomingRecords, "
                            "OutgoingBytes, OutgoingRecords, WriteProvisionedThroughputExceeded, "
                            "ReadProvisionedThroughputExceeded, IteratorAgeMilliseconds, ALL",
                            words[1]);
    }
    return change_stream(program, words[0], &(struct weir_change){.type = type, .number = bits});
}

int run_stream_monitor(struct program *program, const char *const *words)
{
    return monitor(program, words, WEIR_CHANGE_MONITOR);
}

int run_stream_unmonitor(struct program *program, const char *const *words)
{
    return monitor(program, words, WEIR_CHANGE_UNMONITOR);
}

int run_stream_tag(struct program *program, const char *const *words)
{
    char key[512];
    const char *value = strchr(words[1], '=');
    if (value == NULL || (size_t)(value - words[1]) >= sizeof(key)) {
        return program_fail(program, WEIR_INVALID, "a tag must be KEY=VALUE");
    }
    (void)snprintf(key, sizeof(key), "%.*s", (int)(value - words[1]), words[1]);
    return change_stream(
        program, words[0],
        &(struct weir_change){.type = WEIR_CHANGE_TAG, .text = key, .value = value + 1});
}

int run_stream_untag(struct program *program, const char *const *words)
{
    return change_stream(program, words[0],
                         &(struct weir_change){.type = WEIR_CHANGE_UNTAG, .text = words[1]});
}

int run_consumer_register(struct program *program, const char *const *words)
{
    return change_stream(program, words[0],
                         &(struct weir_change){.type = WEIR_CHANGE_REGISTER, .text = words[1]});
}

int run_consumer_deregister(struct program *program, const char *const *words)
{
    return change_stream(program, words[0],
                         &(struct weir_change){.type = WEIR_CHANGE_DEREGISTER, .text = words[1]});
}
