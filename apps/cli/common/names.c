#include "apps/cli/common/names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ASK_MS = 2000 };

void names_open(struct names *names, const struct program *program)
{
    struct weir_error error;
    uint32_t left_ms = program_left_ms(program);
    *names = (struct names){0};
    if (weir_stream_list_all(program->client, left_ms < ASK_MS ? left_ms : ASK_MS, &names->streams,
                             &error) != WEIR_OK) {
        names->streams = NULL;
    }
}

void names_close(struct names *names)
{
    if (names->streams != NULL) {
        weir_stream_list_free(names->streams);
        names->streams = NULL;
    }
}

const char *names_stream(const struct names *names, uint32_t stream)
{
    for (size_t i = 0; names->streams != NULL && i < names->streams->count; i++) {
        if (names->streams->streams[i].id == stream) {
            return names->streams->streams[i].name;
        }
    }
    return "";
}

void names_shard(const struct names *names, uint64_t shard, char out[NAMES_SHARD_BYTES])
{
    const char *name = names_stream(names, (uint32_t)(shard >> 32));
    if (name[0] != '\0') {
        (void)snprintf(out, NAMES_SHARD_BYTES, "%s/%u", name, (unsigned)shard);
    } else {
        (void)snprintf(out, NAMES_SHARD_BYTES, "%u/%u", (unsigned)(shard >> 32), (unsigned)shard);
    }
}

void names_shard_fields(struct json *json, const struct names *names, uint64_t shard)
{
    char id[WEIR_SHARD_ID_BYTES];
    weir_shard_id((uint32_t)shard, id);
    json_string(json, "stream_name", names_stream(names, (uint32_t)(shard >> 32)));
    json_string(json, "shard_id", id);
}

void names_broker_field(struct json *json, const char *key, uint32_t broker)
{
    char name[WEIR_NODE_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "broker-%u", broker);
    json_string(json, key, name);
}

uint32_t names_parse_broker(const char *word)
{
    static const char prefix[] = "broker-";
    const char *digits =
        strncmp(word, prefix, sizeof(prefix) - 1) == 0 ? word + sizeof(prefix) - 1 : word;
    char *end = NULL;
    unsigned long number = strtoul(digits, &end, 10);
    bool good = digits[0] >= '1' && digits[0] <= '9' && *end == '\0' && number <= INT32_MAX;
    return good ? (uint32_t)number : 0;
}
