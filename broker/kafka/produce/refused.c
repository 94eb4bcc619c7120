/* A partition takes an unknown producer only at sequence 0. If the topic refuses that batch, the next
 * one must get through, as in Kafka. But some clients split a batch that is too large and send it again,
 * and the next one must not overtake the parts.
 *
 * Example: sequences 0 to 9 are too large, and 10 is already under way. It gets an error that clients
 * retry. A client that splits then sends 0 first. Any other sends 10 again, which is taken. */
#include "base/minmax.h"
#include "broker/kafka/produce/private.h"

enum { DEFERRALS = 8 }; /* more than the five batches that a client has under way */

static struct refused_first *find_refused(struct refused_firsts *all, uint64_t first_shard,
                                          uint64_t producer_id, uint16_t epoch)
{
    for (uint32_t i = 0; i < min_u64(all->count, REFUSED_FIRSTS_MAX); i++) {
        struct refused_first *one = &all->of[i];
        if (one->first_shard == first_shard && one->producer_id == producer_id &&
            one->epoch == epoch) {
            return one;
        }
    }
    return NULL;
}

void refused_note(struct refused_firsts *all, uint64_t first_shard, struct bytes batch,
                  enum kafka_error code)
{
    struct kafka_batch claims;
    if (code == KAFKA_CORRUPT_MESSAGE || !kafka_batch_peek(batch, &claims) ||
        claims.producer_id <= 0) {
        return;
    }
    struct refused_first note = {.first_shard = first_shard,
                                 .producer_id = (uint64_t)claims.producer_id,
                                 .next_sequence = (uint32_t)claims.sequence + claims.count,
                                 .epoch = (uint16_t)claims.producer_epoch,
                                 .deferrals = DEFERRALS,
                                 .may_go_on = code != KAFKA_MESSAGE_TOO_LARGE || claims.count == 1};
    struct refused_first *one = find_refused(all, first_shard, note.producer_id, note.epoch);
    if (claims.sequence == 0) {
        *(one != NULL ? one : &all->of[all->count++ % REFUSED_FIRSTS_MAX]) = note;
    } else if (one != NULL && one->next_sequence == (uint32_t)claims.sequence) {
        note.may_go_on = note.may_go_on && one->may_go_on;
        *one = note;
    }
}

bool refused_lets_begin(struct refused_firsts *all, uint64_t first_shard,
                        const struct batch_header *h)
{
    struct refused_first *one = find_refused(all, first_shard, h->producer_id, h->producer_epoch);
    if (one != NULL && h->producer_seq < one->next_sequence) {
        one->producer_id = UINT64_MAX; /* it has begun again */
        return false;
    }
    return one != NULL && one->may_go_on && h->producer_seq == one->next_sequence;
}

bool refused_defers(struct refused_firsts *all, uint64_t first_shard, const struct batch_header *h)
{
    struct refused_first *one = find_refused(all, first_shard, h->producer_id, h->producer_epoch);
    if (one == NULL || one->deferrals == 0) {
        return false;
    }
    one->deferrals--;
    one->may_go_on = one->may_go_on || h->producer_seq == one->next_sequence;
    return true;
}
