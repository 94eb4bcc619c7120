/* The commands that change a stream: encryption, metrics, tags, consumers. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "lib/setting/stream.h"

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

static int monitor(struct program *program, const char *const *words, enum weir_change_type type)
{
    struct error bad;
    uint64_t bits = 0;
    if (setting_read(&stream_setting_find("metrics")->row, words[1], &bits, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    return bits == 0 ? program_fail(program, WEIR_INVALID, "name a metric, or ALL")
                     : change_stream(program, words[0],
                                     &(struct weir_change){.type = type, .number = (uint32_t)bits});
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
