/* What workers say about records that make their callbacks fail (LeaseFailure).
 *
 * It is only a hint, so it lives in a small table in which two leases may share a slot: the later
 * report replaces the earlier one, and workers repeat theirs with every sync. */
#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "controller/active/consumers/leases.h"

static struct lease_failure *failure_slot(const struct controller *c, uint64_t application,
                                          uint64_t shard)
{
    /* The shards of one stream get neighbouring slots, and so do not displace each other. */
    uint64_t start = (application * 31 + (shard >> 32)) * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    return &lease_duty(c)->failures[(start + (uint32_t)shard) % LEASE_FAILURE_SLOTS];
}

static Weir__LeasePosition offset_position(const Weir__LeasePosition *from)
{
    Weir__LeasePosition position = WEIR__LEASE_POSITION__INIT;
    position.type = WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
    position.offset = from->offset;
    position.sub_sequence = from->sub_sequence;
    return position;
}

void lease_failures_note(const struct controller *c, uint64_t application,
                         const Weir__LeaseSync *in)
{
    for (size_t i = 0; i < in->n_shards; i++) { /* the worker has got past those that it omits */
        struct lease_failure *slot = failure_slot(c, application, in->shards[i]);
        if (slot->application == application && slot->message.shard == in->shards[i]) {
            slot->message.records = 0;
        }
    }
    for (size_t i = 0; i < in->n_failures && i < LEASE_FAILURE_SLOTS; i++) {
        const Weir__LeaseFailure *from = in->failures[i];
        if (from->first == NULL || from->end == NULL || from->records == 0) {
            continue;
        }
        struct lease_failure *to = failure_slot(c, application, from->shard);
        *to = (struct lease_failure){.application = application,
                                     .message = WEIR__LEASE_FAILURE__INIT,
                                     .first = offset_position(from->first),
                                     .end = offset_position(from->end)};
        struct bytes text = bytes_of_string(from->error);
        text.size = utf8_valid(text);
        text = utf8_cut(text, sizeof(to->error) - 1);
        memcpy(to->error, text.data, text.size);
        to->message.shard = from->shard;
        to->message.first = &to->first;
        to->message.end = &to->end;
        to->message.records = from->records;
        to->message.attempts = from->attempts;
        to->message.error = to->error;
    }
}

Weir__LeaseFailure *lease_failure_of(const struct controller *c, const struct db_lease *lease)
{
    struct lease_failure *slot = failure_slot(c, lease->application, lease->shard);
    if (slot->message.records == 0 || slot->application != lease->application ||
        slot->message.shard != lease->shard) {
        return NULL;
    }
    const struct db_position *at = &lease->checkpoint;
    bool is_passed =
        at->type == DB_SHARD_END ||
        (at->type == DB_AT_OFFSET &&
         (at->offset > slot->end.offset ||
          (at->offset == slot->end.offset && at->sub_sequence >= slot->end.sub_sequence)));
    if (is_passed) {
        slot->message.records = 0;
        return NULL;
    }
    return &slot->message;
}

void lease_failure_text(const Weir__LeaseFailure *failure, char out[LEASE_FAILURE_TEXT_BYTES])
{
    out[0] = '\0';
    if (failure == NULL) {
        return;
    }
    char which[40] = "at", part[32] = "";
    if (failure->records > 1) {
        (void)snprintf(which, sizeof(which), "for one of %u records from", failure->records);
    }
    if (failure->first->sub_sequence > 0 ||
        (failure->records == 1 && failure->end->sub_sequence > 0)) {
        (void)snprintf(part, sizeof(part), ", user record %u", failure->first->sub_sequence);
    }
    (void)snprintf(out, LEASE_FAILURE_TEXT_BYTES, " %s offset %" PRIu64 "%s%s%.159s", which,
                   failure->first->offset, part, failure->error[0] != '\0' ? ": " : "",
                   failure->error);
}
