/* A stream as a Kafka topic: the switch, and what `stream describe` shows of it. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "apps/cli/stream/settings.h"
#include "base/text.h"
#include "client/admin/stream_details.h"
#include "lib/kafka_topic/settings.h"

enum { SETTING_NAME_BYTES = 128, ID_BYTES = 16, ID_CHARACTERS = 22 };

struct wanted {
    struct weir_kafka_setting settings[ARGS_GIVEN_MAX];
    char names[ARGS_GIVEN_MAX][SETTING_NAME_BYTES];
    size_t count;
};

static bool read_settings(const struct args *args, struct wanted *out)
{
    const char *text;
    for (size_t i = 0; (text = args_given(args, "--set", i)) != NULL; i++) {
        size_t length = strcspn(text, "=");
        if (text[length] != '=') {
            return false;
        }
        (void)snprintf(out->names[i], SETTING_NAME_BYTES, "%.*s", (int)length, text);
        out->settings[out->count++] = (struct weir_kafka_setting){out->names[i], text + length + 1};
    }
    for (size_t i = 0; (text = args_given(args, "--unset", i)) != NULL; i++) {
        out->settings[out->count++] = (struct weir_kafka_setting){.name = text};
    }
    return true;
}

/* What the controllers will make of it, if they accept it. */
static void foresee(const struct weir_stream *stream, const struct wanted *wanted,
                    bool *out_shortens, bool *out_starts)
{
    Weir__KafkaSetting items[ARGS_GIVEN_MAX], *set[ARGS_GIVEN_MAX];
    char *removed[ARGS_GIVEN_MAX];
    Weir__KafkaChange change = WEIR__KAFKA_CHANGE__INIT;
    change.set = set;
    change.remove = removed;
    for (size_t i = 0; i < wanted->count; i++) {
        weir__kafka_setting__init(&items[i]);
        items[i].name = (char *)(uintptr_t)wanted->settings[i].name;
        items[i].value = (char *)(uintptr_t)wanted->settings[i].value;
        if (items[i].value == NULL) {
            removed[change.n_remove++] = items[i].name;
        } else {
            set[change.n_set++] = &items[i];
        }
    }
    const Weir__StreamAttributes *a = admin_stream_attributes(stream);
    *out_shortens =
        (kafka_change_needs(a, stream->retention_hours, &change) & KAFKA_NEEDS_SHORTER) != 0;
    *out_starts = a->kafka != NULL && !a->kafka->compacts &&
                  kafka_effects_of(a, stream->retention_hours, &change).compacts;
}

static bool confirm_compaction(struct program *program, const char *name)
{
    return program_confirm(
        program, "Compact topic %s, and permanently delete each key's replaced records?", name);
}

int run_stream_compact(struct program *program, const char *const *words)
{
    const struct weir_kafka_change how = {.no_wait = program->no_wait,
                                          .timeout_ms = program->timeout_ms};
    struct weir_error error;
    if (!confirm_compaction(program, words[0])) {
        return EXIT_CODE_FAILED;
    }
    if (admin_stream_compact(program->client, words[0], &how, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    return program_changed(program, words[0], !program->no_wait);
}

int run_stream_kafka(struct program *program, const char *const *words)
{
    struct wanted wanted = {0};
    bool off = strcmp(words[1], "off") == 0;
    if (!off && strcmp(words[1], "on") != 0) {
        return program_fail(program, WEIR_INVALID, "the switch must be on or off");
    }
    if (!read_settings(&program->args, &wanted)) {
        return program_fail(program, WEIR_INVALID, "--set must be NAME=VALUE");
    }
    struct weir_stream *stream = NULL;
    bool shortens = false, starts = false;
    /* Who may change a stream need not be allowed to describe it. */
    if (!off && wanted.count > 0 &&
        weir_stream_describe(program->client, words[0], false, program->timeout_ms, &stream,
                             NULL) == WEIR_OK) {
        foresee(stream, &wanted, &shortens, &starts);
        weir_stream_free(stream);
    }
    if ((off && !program_confirm(
                    program, "Remove topic %s, and the offsets that groups have committed for it?",
                    words[0])) ||
        (starts && !confirm_compaction(program, words[0])) ||
        (shortens && !starts &&
         !program_confirm(
             program, "Shorten the retention of stream %s, and permanently delete older records?",
             words[0]))) {
        return EXIT_CODE_FAILED;
    }
    const struct weir_kafka_change change = {.off = off,
                                             .settings = wanted.settings,
                                             .setting_count = wanted.count,
                                             .no_wait = program->no_wait,
                                             .timeout_ms = program->timeout_ms};
    struct weir_error error;
    if (weir_stream_kafka(program->client, words[0], &change, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    return program_changed(program, words[0], !program->no_wait);
}

/* As Kafka's tools show it: base64 for URLs, without padding. */
static void id_text(const Weir__KafkaTopic *topic, char out[ID_CHARACTERS + 3])
{
    memset(out, 0, ID_CHARACTERS + 3);
    if (topic->id.len == ID_BYTES) {
        base64_encode(bytes_of(topic->id.data, ID_BYTES), (uint8_t *)out);
    }
    out[ID_CHARACTERS] = '\0';
    for (char *at = out; (at = strpbrk(at, "+/")) != NULL;) {
        *at = *at == '+' ? '-' : '_';
    }
}

void stream_kafka_print(const struct weir_stream *stream)
{
    const Weir__StreamAttributes *a = admin_stream_attributes(stream);
    char id[ID_CHARACTERS + 3], number[KAFKA_SETTING_NUMBER_BYTES];
    if (a->kafka == NULL) {
        (void)printf("kafka      off\n");
        return;
    }
    id_text(a->kafka, id);
    (void)printf("kafka      topic %s, whose partitions are the open shards", id);
    for (size_t i = 0; a->kafka->n_closed > 0 && i < a->kafka->n_shards; i++) {
        (void)printf("%s %u", i == 0 ? "" : ",", a->kafka->shards[i]);
    }
    (void)printf("\n");
    for (size_t i = 0; i < kafka_setting_count; i++) {
        const char *value =
            kafka_setting_value(&kafka_settings[i], a, stream->retention_hours, number);
        if (value != NULL) {
            (void)printf("           %s=%s\n", kafka_settings[i].name, value);
        }
    }
    if (kafka_compaction_is_withheld(a->kafka)) {
        (void)printf(
            "           not compacted, as an earlier release promised: see weirctl stream compact\n");
    }
}

void stream_kafka_write(struct json *json, const struct weir_stream *stream)
{
    const Weir__StreamAttributes *a = admin_stream_attributes(stream);
    char id[ID_CHARACTERS + 3], number[KAFKA_SETTING_NUMBER_BYTES];
    if (a->kafka == NULL) {
        json_null(json, "kafka");
        return;
    }
    id_text(a->kafka, id);
    json_object_begin(json, "kafka");
    json_string(json, "topic_id", id);
    json_bool(json, "keeps_every_record", a->kafka->keeps_all && !a->kafka->compacts);
    json_bool(json, "is_compacted", a->kafka->compacts);
    json_array_begin(json, "partition_shards");
    for (size_t i = 0; i < a->kafka->n_shards; i++) {
        json_number(json, NULL, a->kafka->shards[i]);
    }
    json_array_end(json);
    json_array_begin(json, "partition_hash_keys");
    for (size_t i = 0; stream->shards != NULL && i < a->kafka->n_shards; i++) {
        uint32_t shard = a->kafka->shards[i];
        json_string(json, NULL,
                    shard < stream->shard_count ? stream->shards[shard].hash_first : "");
    }
    json_array_end(json);
    json_object_begin(json, "settings");
    for (size_t i = 0; i < kafka_setting_count; i++) {
        const char *value =
            kafka_setting_value(&kafka_settings[i], a, stream->retention_hours, number);
        if (value != NULL) {
            json_string(json, kafka_settings[i].name, value);
        }
    }
    json_object_end(json);
    json_object_end(json);
}
