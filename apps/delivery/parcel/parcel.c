#include "apps/delivery/parcel/parcel.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include <weir/client.h>

#include "base/crc32c.h"
#include "base/hex.h"
#include "base/sha256.h"

enum { GENERATION_SHIFT = 48 };

void receipt_release(struct receipt *receipt)
{
    buf_release(&receipt->failed);
    *receipt = (struct receipt){0};
}

void receipt_settle(struct receipt *receipt, size_t first, size_t count, enum record_state state)
{
    for (size_t i = first; i < first + count; i++) {
        if (receipt->states[i] == RECORD_PENDING) {
            receipt->states[i] = (uint8_t)state;
            receipt->settled++;
        }
    }
}

bool has_function_mark(const struct spec *spec)
{
    return spec->function[0] != '\0' && (spec->key_count == 0 || spec->routes);
}

bool record_is_blank(struct bytes record)
{
    size_t at = 0;
    while (at < record.size && isspace(record.data[at]) != 0) {
        at++;
    }
    return at == record.size;
}

enum status parcel_check_lease(const struct parcel *parcel, struct error *error)
{
    return parcel->is_leased == NULL || parcel->is_leased(parcel->lease)
               ? STATUS_OK
               : error_set(error, STATUS_UNAVAILABLE, "the shard's lease was not renewed in time");
}

size_t parcel_count(const struct parcel *parcel, size_t records_max, size_t bytes_max)
{
    const struct group *group = parcel->group;
    size_t count = 0, bytes = 0;
    records_max = parcel->most != 0 && parcel->most < records_max ? parcel->most : records_max;
    while (parcel->first + count < group->records && count < records_max &&
           (parcel->states == NULL || parcel->states[parcel->first + count] == RECORD_PENDING) &&
           (count == 0 || bytes + group->items[parcel->first + count].size <= bytes_max)) {
        bytes += group->items[parcel->first + count++].size;
    }
    return count;
}

static void write_id(const char *text, char out[PARCEL_ID_BYTES])
{
    uint8_t hash[SHA256_BYTES];
    sha256_of(bytes_of_string(text), hash);
    uuid_write(hash, out);
}

static uint32_t checksum_of_positions(const struct item *items, size_t count)
{
    uint32_t crc = 0;
    for (size_t i = 0; i < count; i++) {
        uint8_t position[12];
        put_u64(position, items[i].index);
        put_u32(position + 8, items[i].sub_sequence);
        crc = crc32c(crc, position, sizeof(position));
    }
    return crc;
}

/* Whether the window's start and `first` already say which records these are. */
static bool has_consecutive_records(const struct parcel *parcel, size_t count)
{
    for (size_t i = parcel->first; i < parcel->first + count; i++) {
        const struct item *item = &parcel->group->items[i];
        uint64_t offset = item->index & ((UINT64_C(1) << GENERATION_SHIFT) - 1);
        if (offset != parcel->origin.offset + i || item->sub_sequence != 0) {
            return false;
        }
    }
    return true;
}

void parcel_id(const struct parcel *parcel, size_t count, char out[PARCEL_ID_BYTES])
{
    char text[256];
    const struct name_origin *origin = &parcel->origin;
    int length = snprintf(text, sizeof(text), "%llu %u %llu %llu %u %zu %zu %zu",
                          (unsigned long long)origin->delivery, origin->run,
                          (unsigned long long)origin->shard, (unsigned long long)origin->offset,
                          origin->sub_sequence, parcel->number, parcel->first, count);
    if (origin->part > 0) {
        length += snprintf(text + length, sizeof(text) - (size_t)length, " %u", origin->part);
    }
    /* In a repetition the function may accept other records, which must not pass for duplicates.
     * Consecutive records keep the ID that release 1.0 gave them. */
    if (parcel->spec != NULL && parcel->spec->function[0] != '\0' &&
        parcel->group->error_type == NULL && !has_consecutive_records(parcel, count)) {
        (void)snprintf(text + length, sizeof(text) - (size_t)length, " of %u",
                       checksum_of_positions(&parcel->group->items[parcel->first], count));
    }
    write_id(text, out);
}

static bool is_part_of(const struct item *a, const struct item *b)
{
    return a->index == b->index && a->sub_sequence == b->sub_sequence;
}

void document_name(const struct parcel *parcel, size_t at, uint32_t *part,
                   char out[PARCEL_DOCUMENT_BYTES])
{
    const struct item *item = &parcel->group->items[at];
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    if (*part == UINT32_MAX) { /* the first of a request may be in the middle of a record */
        for (*part = 0; *part < at && is_part_of(item - *part - 1, item); (*part)++) {
        }
    } else {
        *part = at > 0 && is_part_of(item - 1, item) ? *part + 1 : 0;
    }
    const struct weir_position position = {
        .shard_created_s = parcel->shard_created_s,
        .shard = parcel->shard,
        .generation = (uint32_t)(item->index >> GENERATION_SHIFT),
        .offset = item->index & ((UINT64_C(1) << GENERATION_SHIFT) - 1),
        .arrival_ms = item->arrival_ms};
    weir_sequence_number(&position, number);
    int length =
        snprintf(out, PARCEL_DOCUMENT_BYTES, "%s.%u", number, (unsigned)item->sub_sequence);
    if (*part > 0) {
        (void)snprintf(out + length, PARCEL_DOCUMENT_BYTES - (size_t)length, ".%u", *part);
    }
}

void parcel_event_record(const struct parcel *parcel, struct parcel_reader *reader,
                         struct event_record *out)
{
    size_t at = reader->records.at;
    const struct item *item = group_next(&reader->records, &out->data);
    out->partition_key = reader_take(&reader->keys, reader_u32(&reader->keys));
    out->arrival_ms = item->arrival_ms;
    out->sub_sequence = item->sub_sequence;
    reader->origin = origin_of(parcel->group->origins, item);
    out->shows_details = parcel->spec->details;
    out->details = origin_read(reader->origin, &reader->values) ? &reader->values.details : NULL;
    out->id = parcel->documents != NULL ? parcel->documents[item->index] : NULL;
    if (out->id == NULL) {
        char name[PARCEL_DOCUMENT_BYTES];
        uint32_t part = 0;
        document_name(parcel, at, &part, name);
        (void)snprintf(reader->id, sizeof(reader->id), "shardId-%012u:%.*s", parcel->shard,
                       (int)strcspn(name, "."), name);
        out->id = reader->id;
    }
}

struct parcel_reader parcel_reader_of(const struct parcel *parcel)
{
    struct parcel_reader reader = {.records = group_reader_at(parcel->group, parcel->first),
                                   .keys = reader_of(buf_bytes(&parcel->group->partition_keys))};
    for (size_t i = 0; i < parcel->first; i++) {
        (void)reader_take(&reader.keys, reader_u32(&reader.keys));
    }
    return reader;
}
