#include "broker/stream/shard/producer_chain.h"

#include "broker/stream/shard/producer_rows.h"
#include "proto/route/mutant.h"

enum producer_verdict producer_verdict_of(struct producer_table *table,
                                          const struct batch_header *h)
{
    if (producers_find(table, h->producer_id, true) == NULL) {
        return h->producer_id <= table->forgotten_id ? VERDICT_FORGOTTEN : VERDICT_UNKNOWN;
    }
    uint64_t original;
    enum status status = producer_table_check(table, h, UINT64_MAX, &original);
    return status == STATUS_EXISTS            ? VERDICT_STORED
           : status == STATUS_OUT_OF_ORDER    ? VERDICT_OUT_OF_ORDER
           : status == STATUS_PRODUCER_FENCED ? VERDICT_FENCED
                                              : VERDICT_NEXT;
}

bool producer_verdict_is_final(enum producer_verdict verdict)
{
    return verdict == VERDICT_NEXT || verdict == VERDICT_STORED || verdict == VERDICT_FENCED ||
           (verdict == VERDICT_OUT_OF_ORDER && CHAIN_MUTANT(KNOWN_PRODUCER_UNASKED)) ||
           (verdict == VERDICT_UNKNOWN && CHAIN_MUTANT(PARENT_UNASKED));
}

enum producer_verdict producer_verdict_join(enum producer_verdict newer,
                                            enum producer_verdict older)
{
    if (producer_verdict_is_final(newer)) {
        return newer;
    }
    if (older == VERDICT_OUT_OF_ORDER && CHAIN_MUTANT(GAP_FORGIVEN)) {
        older = VERDICT_FORGOTTEN;
    }
    bool older_decides = newer == VERDICT_UNKNOWN || older == VERDICT_STORED ||
                         (newer == VERDICT_FORGOTTEN && older == VERDICT_FENCED);
    return older_decides ? older : newer;
}
