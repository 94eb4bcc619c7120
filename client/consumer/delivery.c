/* The records of one callback, and how far they are behind. */
#include <stdlib.h>
#include <string.h>

#include "client/consumer/consumer.h"

uint64_t bytes_of_records(const struct weir_read_record *records, size_t count)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += records[i].key_size + records[i].data_size;
    }
    return bytes;
}

bool lease_fill_delivery(struct weir_lease *lease, const struct core_effect *effect)
{
    const struct weir_read_record *records = effect->batch->records + effect->first;
    if (effect->count > effect->batch->given) {
        records = lease->gathered = calloc(effect->count, sizeof(*records));
        if (records == NULL) {
            return false;
        }
    }
    if (lease->consumer->wants_details) {
        lease->details = calloc(effect->count, sizeof(const struct weir_record_details *));
        if (lease->details == NULL) {
            free(lease->gathered);
            lease->gathered = NULL;
            return false;
        }
    }
    size_t copied = 0;
    uint64_t bytes_ahead = 0;
    lease->delivery_bytes = 0;
    LIST_FOR_EACH (node, &lease->core.batches) {
        struct fetched *fetched = CONTAINER_OF(node, struct fetched, core.node);
        uint32_t given = fetched->core.given;
        const struct weir_read_record *part = fetched->core.records + fetched->core.taken - given;
        if (lease->gathered != NULL) {
            memcpy(lease->gathered + copied, part, given * sizeof(*part));
        }
        for (uint32_t i = 0; lease->details != NULL && i < given; i++) {
            lease->details[copied + i] =
                weir_records_details(fetched->records, fetched->core.taken - given + i);
        }
        copied += given;
        fetched->given = bytes_of_records(part, given);
        lease->delivery_bytes += fetched->given;
        bytes_ahead += fetched->left - fetched->given;
    }
    uint64_t arrival_ms = records[effect->count - 1].position.arrival_ms;
    uint64_t ahead = lease->core.queued_records; /* read, and behind these */
    struct weir_delivery *delivery = &lease->delivery;
    *delivery = (struct weir_delivery){
        .count = effect->count,
        .records = records,
        .behind_records = lease->tip_records + ahead,
        .behind_bytes = lease->tip_bytes + bytes_ahead,
        .behind_ms = lease->tip_ms,
        .skipped = (effect->batch->gaps & GAP_EXPIRED) != 0,
        .lost = (effect->batch->gaps & GAP_LOST) != 0,
        .behind_is_upper_bound = lease->tip_records > 0 && lease->tip_is_upper_bound,
    };
    if (ahead > 0) {
        delivery->behind_ms += lease->newest_ms > arrival_ms ? lease->newest_ms - arrival_ms : 1;
    }
    return true;
}

const struct weir_record_details *weir_lease_details(const struct weir_lease *lease, size_t index)
{
    return lease->details != NULL && index < lease->delivery.count ? lease->details[index] : NULL;
}

void lease_end_delivery(struct weir_lease *lease)
{
    free((void *)lease->details);
    lease->details = NULL;
    free(lease->gathered);
    lease->gathered = NULL;
    LIST_FOR_EACH (node, &lease->core.batches) {
        struct fetched *fetched = CONTAINER_OF(node, struct fetched, core.node);
        fetched->left -= lease->is_declined ? 0 : fetched->given;
        fetched->given = 0;
    }
}
