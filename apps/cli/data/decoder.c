#include "apps/cli/data/decoder.h"

#include <stdio.h>

#include "apps/registry/registry.h"
#include "base/clock.h"
#include "base/hex.h"
#include "lib/record/details.h"
#include "lib/record/framing.h"

enum { HURRY_MS = 10000 };

struct shown_record shown_as_stored(const struct weir_read_record *record,
                                    const struct weir_record_details *details)
{
    return (struct shown_record){.stored = record, .details = details, .readable = *record};
}

static void find_registry(struct decoder *decoder)
{
    char only[REGISTRY_NAME_BYTES];
    if (decoder->registry_name != NULL) {
        decoder->registry = registry_open(decoder->client, decoder->registry_name);
    } else if (registry_choose(decoder->client, decoder->wait_ms, only)) {
        decoder->registry = registry_open(decoder->client, only);
    }
    decoder->has_looked = true;
}

/* Replaces `out` by the JSON of a framed key or value, which is its `part`. False: it has a problem. */
static bool decode_part(struct decoder *decoder, const char *part, const struct framing *framed,
                        struct buf *out, struct shown_record *shown)
{
    struct error why = {0};
    if (!decoder->has_looked) {
        find_registry(decoder);
    }
    bool hurries = decoder->hurry_until_ms != 0 && clock_steady_ms() < decoder->hurry_until_ms;
    out->size = 0;
    enum status status =
        registry_decode(decoder->registry, framed, hurries ? 0 : decoder->wait_ms, out, NULL, &why);
    if (status == STATUS_BUSY && !hurries) {
        decoder->hurry_until_ms = clock_steady_ms() + HURRY_MS;
    }
    if (status != STATUS_OK && shown->problem == NULL) {
        (void)snprintf(decoder->problem, sizeof(decoder->problem), "the %s is not decoded: %s",
                       part, why.text[0] != '\0' ? why.text : status_text(status));
        shown->problem = decoder->problem;
        shown->may_decode_later = registry_must_wait(status);
    }
    return status == STATUS_OK;
}

struct shown_record decoder_show(struct decoder *decoder, const struct weir_read_record *record,
                                 const struct weir_record_details *details)
{
    struct shown_record shown = shown_as_stored(record, details);
    const struct bytes data = bytes_of(record->data, record->data_size);
    const struct bytes key =
        details != NULL ? details_key(details) : bytes_of(record->key, record->key_size);
    struct framing framing;
    bool is_framed = details_framing(details, data, FRAMING_VALUE, &framing);
    if (is_framed && decode_part(decoder, "value", &framing, &decoder->data, &shown)) {
        shown.is_data_decoded = true;
        shown.readable.data = decoder->data.data;
        shown.readable.data_size = decoder->data.size;
    }
    if (!decoder->decodes_keys || !details_framing(details, key, FRAMING_KEY, &framing)) {
        return shown;
    }
    if (decode_part(decoder, "key", &framing, &decoder->key, &shown)) {
        shown.is_key_decoded = true;
        shown.readable.key = decoder->key.data;
        shown.readable.key_size = decoder->key.size;
    } else if (!is_framed && framing.header == NULL) {
        shown.problem = NULL; /* a large number of Kafka's LongSerializer begins like a header */
        shown.may_decode_later = false;
    }
    return shown;
}

static bool is_hex_of(struct bytes text, struct bytes key)
{
    bool is_same = text.size == 2 + 2 * key.size && memcmp(text.data, "0x", 2) == 0;
    for (size_t i = 0; is_same && i < key.size; i++) {
        uint8_t byte = 0;
        is_same = hex_read(text.data + 2 + 2 * i, 1, &byte) && byte == key.data[i];
    }
    return is_same;
}

bool shown_has_key(const struct shown_record *shown, struct bytes name)
{
    const struct bytes stored = bytes_of(shown->stored->key, shown->stored->key_size);
    const struct bytes sent = shown->details != NULL ? details_key(shown->details) : stored;
    return bytes_equal(name, stored) || bytes_equal(name, sent) ||
           bytes_equal(name, bytes_of(shown->readable.key, shown->readable.key_size)) ||
           (sent.size > 0 && is_hex_of(name, sent));
}

void decoder_release(struct decoder *decoder)
{
    registry_close(decoder->registry);
    buf_release(&decoder->data);
    buf_release(&decoder->key);
    *decoder = (struct decoder){0};
}
