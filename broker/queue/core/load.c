/* Loading: one pass over the log from any offset at or before a complete snapshot (M2).
 *
 * A part's records are skipped until its OPEN or its STATE is met, and applied from then on. So a
 * snapshot without an END does no harm, and after a BEGIN and its END every part is known. */
#include "base/formats.h"
#include "broker/queue/core/leader.h"

void drop_incomplete_part(struct ledger *ledger)
{
    if (ledger->load.part != NULL) {
        part_destroy(ledger->load.part);
        ledger->load.part = NULL;
    }
}

static void load_begin(struct ledger *ledger, uint64_t offset)
{
    ledger->load.begin = offset;
    if (MUTANT(HALF_SNAPSHOT)) {
        LIST_FOR_EACH_SAFE (node, &ledger->part_list) {
            part_destroy(CONTAINER_OF(node, struct part, ledger_node));
        }
        ledger->load.knows_all = false;
    }
}

static void load_end(struct ledger *ledger, uint64_t offset, struct bytes body)
{
    apply_end(ledger, offset, body);
    ledger->load.knows_all |= ledger->snapshot.begin == ledger->load.begin;
    ledger->bytes_since_snapshot = 1; /* parts may have changed after their STATE */
}

static void load_part_record(struct ledger *ledger, uint64_t offset, enum kind kind, uint64_t id,
                             struct reader *from)
{
    size_t head_bytes;
    if (!kind_head_bytes(kind, &head_bytes)) {
        (void)error_set(&ledger->failure, STATUS_UNSUPPORTED,
                        "the record at offset %llu is of kind %u, which this version does not know",
                        (unsigned long long)offset, (unsigned)kind);
        return;
    }
    ledger->bytes_since_snapshot += RECORD_OVERHEAD_BYTES + from->rest.size;
    struct bytes head = take_bytes(from, head_bytes);
    struct part *part = part_find(ledger, id);
    if (part == NULL && kind == KIND_OPEN && id != 0) {
        part = part_create(ledger, id);
    }
    if (from->failed || (part == NULL && ledger->load.knows_all)) {
        fail_corrupt(ledger, offset);
    } else if (part != NULL) {
        apply_entries(part, kind, offset, head.data, from->rest);
    }
}

static void load_record(struct ledger *ledger, uint64_t offset, struct bytes record)
{
    struct reader from = reader_of(record);
    uint64_t version = take(&from, U8);
    if (version > FORMAT_LEDGER) {
        ledger->failure.status = format_refuse(&ledger->failure, "a record of the ledger", version,
                                               FORMAT_LEDGER, OLDEST_LEDGER);
        return;
    }
    enum kind kind = (enum kind)take(&from, U8);
    uint64_t id = take(&from, U64);
    if (from.failed || version < OLDEST_LEDGER) {
        fail_corrupt(ledger, offset);
        return;
    }
    if (kind != KIND_STATE || part_find(ledger, id) != ledger->load.part) {
        drop_incomplete_part(ledger);
    }
    if (kind == KIND_BEGIN) {
        load_begin(ledger, offset);
    } else if (kind == KIND_END) {
        load_end(ledger, offset, from.rest);
    } else if (kind != KIND_STATE) {
        load_part_record(ledger, offset, kind, id, &from);
    } else if (id == 0 || !state_decode_part(ledger, id, from.rest)) {
        fail_corrupt(ledger, offset);
    }
}

enum status ledger_load(struct ledger *ledger, uint64_t offset, struct bytes record)
{
    check_ledger_home(ledger);
    CHECK(!ledger->is_started);
    CHECK(offset >= ledger->end);
    if (!has_failed(ledger)) {
        load_record(ledger, offset, record);
    }
    ledger->end = offset + 1;
    return ledger->failure.status;
}

bool ledger_is_whole(const struct ledger *ledger)
{
    return ledger->load.knows_all;
}

enum status ledger_start(struct ledger *ledger, uint64_t now_ms, uint64_t end)
{
    check_ledger_home(ledger);
    if (!MUTANT(STATE_OUTLIVES_EPOCH)) {
        CHECK(!ledger->is_started);
        CHECK(end >= ledger->end);
    }
    CHECK(end > 0);
    if (has_failed(ledger)) {
        return ledger->failure.status;
    }
    if (!ledger->load.knows_all && !MUTANT(HALF_SNAPSHOT)) {
        return error_set(&ledger->failure, STATUS_CORRUPT,
                         "the log has been trimmed, and holds no complete snapshot");
    }
    drop_incomplete_part(ledger);
    ledger->is_started = true;
    ledger->end = ledger->commit = end;
    ledger->now_ms = ledger->snapshot_ms = now_ms;
    LIST_FOR_EACH_SAFE (node, &ledger->part_list) {
        struct part *part = CONTAINER_OF(node, struct part, ledger_node);
        if (part_is_blank(part) && list_empty(&part->waits)) {
            part_destroy(part); /* a load from a later snapshot would not know it */
        } else {
            ledger->has_new_runs |= part->extras->runs.count > 0;
            part->used_ms = now_ms;
            space_include(part);
            part_mark_dirty(part);
        }
    }
    return STATUS_OK;
}
