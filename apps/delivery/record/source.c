/* Each entry of bundle.sources is a struct source_head and the partition key. If the head says so, a struct
 * weir_record_details with its key and headers follows, and then the data. It never leaves the process. */
#include "apps/delivery/record/source.h"

#include <string.h>

#define IN_NO_GROUP UINT32_MAX

struct source_head {
    uint64_t index; /* these two: as in struct item */
    uint32_t sub_sequence;
    uint32_t size;
    uint32_t group, data_at; /* where the data is */
    uint32_t key_size;
    bool is_aggregated, has_details;
};

static bool are_details_usual(const struct weir_read_record *record,
                              const struct weir_record_details *details)
{
    return details->header_count == 0 && !details->is_tombstone && details->key != NULL &&
           details->created_ms == (int64_t)record->position.arrival_ms &&
           details->offset == (int64_t)record->position.offset &&
           details->partition == (int32_t)record->position.shard &&
           bytes_equal(bytes_of(details->key, details->key_size),
                       bytes_of(record->key, record->key_size));
}

static bool append(struct buf *out, const void *data, size_t size)
{
    return size == 0 || buf_append(out, data, size) == STATUS_OK;
}

enum status source_note(const struct weir_read_record *record,
                        const struct weir_record_details *details, struct bundle *bundle)
{
    const struct bundle_addition *added = &bundle->added;
    bool is_in_group = added->from.data == record->data && added->from.size == record->data_size &&
                       record->data_size > 0 && added->at <= UINT32_MAX;
    const struct source_head head = {
        .index = item_index(record->position.generation, record->position.offset),
        .sub_sequence = record->sub_sequence,
        .size = (uint32_t)record->data_size,
        .group = is_in_group ? (uint32_t)added->group : IN_NO_GROUP,
        .data_at = (uint32_t)added->at,
        .key_size = (uint32_t)record->key_size,
        .is_aggregated = record->aggregated,
        .has_details = details != NULL && !are_details_usual(record, details)};
    struct buf *out = &bundle->sources;
    size_t before = out->size;
    bool good = append(out, &head, sizeof(head)) && append(out, record->key, record->key_size);
    if (head.has_details) {
        good = good && append(out, details, sizeof(*details)) &&
               append(out, details->key, details->key_size) &&
               append(out, details->headers, details->headers_size);
    }
    good = good && (is_in_group || append(out, record->data, record->data_size));
    bundle->bytes += out->size - before;
    bundle->added = (struct bundle_addition){0}; /* the next record may have the same address */
    return good ? STATUS_OK : STATUS_NO_MEMORY;
}

/* Returns its size. */
static size_t read_entry(struct source_reader *reader, const struct source_head *head)
{
    const uint8_t *begin = reader->bundle->sources.data + reader->at;
    const uint8_t *key = begin + sizeof(*head), *at = key + head->key_size;
    struct weir_record_details *details = &reader->details;
    reader->has_details = head->has_details;
    if (head->has_details) {
        memcpy(details, at, sizeof(*details));
        at += sizeof(*details);
        details->key = details->key == NULL ? NULL : at;
        details->headers = at + details->key_size;
        at += details->key_size + details->headers_size;
    }
    bool follows = head->group == IN_NO_GROUP;
    reader->record = (struct weir_read_record){
        .key = key,
        .key_size = head->key_size,
        .data = follows ? at : reader->bundle->groups[head->group].data.data + head->data_at,
        .data_size = head->size,
        .position = {.generation = index_generation(head->index),
                     .offset = index_offset(head->index)},
        .aggregated = head->is_aggregated,
        .sub_sequence = head->sub_sequence};
    return (size_t)(at - begin) + (follows ? head->size : 0);
}

bool source_seek(struct source_reader *reader, const struct item *item)
{
    while (reader->at < reader->bundle->sources.size) {
        struct source_head head;
        memcpy(&head, reader->bundle->sources.data + reader->at, sizeof(head));
        size_t size = read_entry(reader, &head);
        int order = item_compare(
            &(struct item){.index = head.index, .sub_sequence = head.sub_sequence}, item);
        if (order >= 0) {
            return order == 0;
        }
        reader->at += size;
    }
    return false;
}
