#include "broker/stream/compaction/input.h"

enum status pass_records_open(struct record_coders *coders, const struct batch_header *h,
                              struct bytes payload, struct pass_records *out)
{
    *out = (struct pass_records){.header = h};
    return h->codec == CODEC_KAFKA ? kafka_records_open(&coders->kafka, h, payload, &out->kafka)
                                   : codec_open(&coders->own, h, payload, &out->rest);
}

enum status pass_records_next(struct pass_records *r)
{
    if (r->index == r->header->count) {
        return STATUS_MORE;
    }
    const uint64_t offset = r->header->base_offset + r->index++;
    if (r->header->codec == CODEC_KAFKA) {
        bool is_sound = kafka_records_next(&r->kafka, &r->of_kafka);
        r->record = (struct pass_record){offset, r->of_kafka.key, r->of_kafka.value, true};
        return is_sound ? STATUS_OK : STATUS_CORRUPT;
    }
    if (record_next(&r->rest, &r->of_weir) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    const struct record *own = &r->of_weir;
    r->record = (struct pass_record){offset, record_has_key(own) ? own->key : (struct bytes){0},
                                     own->data.data != NULL ? own->data : bytes_of("", 0), false};
    return STATUS_OK;
}

enum status pass_keys_open(const struct pass_record *record, struct pass_keys *out)
{
    *out = (struct pass_keys){.record = record};
    struct kpl_view view;
    enum status status = record->is_kafkas ? STATUS_INVALID : kpl_open(record->value, &view);
    if (status == STATUS_OK) {
        *out = (struct pass_keys){.aggregate = view};
    }
    return status == STATUS_INVALID ? STATUS_OK : status;
}

bool pass_keys_next(struct pass_keys *keys, struct hash_range range, struct bytes *out)
{
    if (keys->record != NULL) {
        *out = keys->record->key;
        keys->record = NULL;
        return true;
    }
    for (struct kpl_record user; keys->aggregate.count != 0 && kpl_next(&keys->aggregate, &user);) {
        if (kpl_in_range(&user, range)) {
            *out = user.key.data != NULL ? user.key : bytes_of("", 0);
            return true;
        }
    }
    if (keys->aggregate.count != 0) {
        kpl_release(&keys->aggregate);
    }
    return false;
}

enum status pass_pieces_next(struct pass_pieces *p, struct batch_header *h, struct bytes *payload)
{
    for (; p->rest.size == 0 && p->more_count > 0; p->more_count--) {
        p->rest = *p->more++;
    }
    if (p->rest.size == 0) {
        return STATUS_MORE;
    }
    if (batch_header_decode(p->rest, h) != STATUS_OK || batch_bytes(h) > p->rest.size ||
        (h->flags & BATCH_ENCRYPTED) != 0) {
        return STATUS_CORRUPT;
    }
    *payload = bytes_of(p->rest.data + BATCH_HEADER_BYTES, h->payload_bytes);
    p->rest = bytes_of(p->rest.data + batch_bytes(h), p->rest.size - batch_bytes(h));
    return STATUS_OK;
}
