/* A partition key for any of Kafka's keys. */
#include "base/hex.h"
#include "base/sha256.h"
#include "base/text.h"
#include "lib/kafka_batch/internal.h"

enum { PREFIX_BYTES = 7 };

static bool is_partition_key(struct bytes key)
{
    return key.size <= PARTITION_KEY_BYTES_MAX && utf8_is_valid(key) &&
           (key.size <= PARTITION_KEY_MAX || utf8_length(key) <= PARTITION_KEY_MAX);
}

/* {"id":7} of {"schema":{...},"payload":{"id":7}}, as Kafka Connect writes a key. Otherwise empty. */
static struct bytes connect_payload(struct bytes key)
{
    static const char start[] = "{\"schema\":{", middle[] = "},\"payload\":{";
    if (key.size < sizeof(start) || memcmp(key.data, start, strlen(start)) != 0 ||
        key.data[key.size - 1] != '}') {
        return (struct bytes){0};
    }
    const uint8_t *found = memmem(key.data, key.size, middle, strlen(middle));
    if (found == NULL) {
        return (struct bytes){0};
    }
    const uint8_t *payload = found + strlen(middle) - 1;
    return bytes_of(payload, (size_t)(key.data + key.size - 1 - payload));
}

static struct bytes key_of(struct bytes key, struct kafka_key_text *text)
{
    if (key.size == 0) {
        return record_no_key;
    }
    if (is_partition_key(key)) {
        return key;
    }
    /* A tombstone names its row only by the key, so a hash of it would delete nothing. */
    const struct bytes payload = connect_payload(key);
    if (payload.size > 0 && is_partition_key(payload)) {
        return payload;
    }
    const size_t size = PREFIX_BYTES + base64_encoded_size(key.size);
    if (size <= PARTITION_KEY_MAX) {
        memcpy(text->bytes, "base64:", PREFIX_BYTES);
        base64_encode(key, text->bytes + PREFIX_BYTES);
        return bytes_of(text->bytes, size);
    }
    uint8_t hash[SHA256_BYTES];
    sha256_of(key, hash);
    memcpy(text->bytes, "sha256:", PREFIX_BYTES);
    hex_write(hash, sizeof(hash), (char *)text->bytes + PREFIX_BYTES);
    return bytes_of(text->bytes, PREFIX_BYTES + 2 * sizeof(hash));
}

struct record kafka_record_convert(const struct kafka_record *record, struct kafka_key_text *text)
{
    return (struct record){.key = key_of(record->key, text), .data = record->value};
}

size_t kafka_converted_key_bytes(const struct kafka_record *record)
{
    struct kafka_key_text text;
    return key_of(record->key, &text).size;
}
