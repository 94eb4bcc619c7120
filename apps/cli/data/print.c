/* A record as a JSON object. */
#include "apps/cli/common/text.h"
#include "apps/cli/data/worker.h"
#include "base/text.h"

void print_text_or_base64(struct json *json, const char *name, struct bytes value)
{
    char other[32];
    if (utf8_is_valid(value)) {
        json_text(json, name, value);
    } else {
        (void)snprintf(other, sizeof(other), "%s_base64", name);
        json_base64(json, other, value);
    }
}

void print_record_members(struct json *json, const char *stream, const char *shard,
                          const struct weir_read_record *record)
{
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    struct bytes data = bytes_of(record->data, record->data_size);
    weir_sequence_number(&record->position, sequence);
    if (stream != NULL) {
        json_string(json, "stream", stream);
    }
    json_string(json, "shard", shard);
    json_string(json, "sequence_number", sequence);
    if (record->aggregated) {
        json_number(json, "sub_sequence", record->sub_sequence);
    }
    struct bytes key = bytes_of(record->key, record->key_size);
    json_text(json, "partition_key", key);
    if (!utf8_is_valid(key)) {
        json_base64(json, "partition_key_base64", key);
    }
    json_number(json, "arrival_ms", record->position.arrival_ms);
    print_text_or_base64(json, "data", data);
}
