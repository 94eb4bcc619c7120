/* The records of ledgers. The world replicates batches without contents, so these are kept here,
 * under the id of their batch. */
#include <string.h>

#include "tests/sim/queue/sim.h"

static struct sim_record *records_of(const struct sim *sim, const struct batch *batch)
{
    return (batch->core.flags & REPLICA_BATCH_CONTROL) != 0 ? NULL : sim->batches[batch->id];
}

static void push_slot(struct leader *l, struct sim_record *record, bool starts_batch)
{
    l->slots = grow(l->slots, &l->capacity, l->end + 1, sizeof(*l->slots));
    l->slots[l->end++] =
        (struct slot){.record = record,
                      .bytes_before = l->bytes,
                      .cached_us = chance(l->sim->w, l->sim->cache_misses) ? UINT64_MAX : 0,
                      .starts_batch = starts_batch};
    l->bytes += record != NULL ? record->data.size : 0;
}

/* ---- hooks ---- */

static void on_append(void *context, struct bytes data)
{
    struct leader *l = context;
    struct sim_record *record = sim_take(l->sim, sizeof(*record));
    *record = l->next;
    record->data = arena_copy(&l->sim->arena, data);
    record->clock_ms = l->clock_ms;
    l->next = (struct sim_record){.cause = record->cause};
    push_slot(l, record, false);
}

static void on_begin_call(void *context, const uint8_t *token, uint32_t count)
{
    struct leader *l = context;
    l->next.token = get_u64(token);
    l->next.token_records = count;
}

static void on_end_snapshot(void *context, uint64_t begin)
{
    ((struct leader *)context)->next.snapshot_begin = begin;
}

static void on_read_done(struct sim *sim, void *context)
{
    (void)sim;
    struct leader *l = context;
    if (leader_enter(l)) {
        ledger_on_read(l->core);
    }
}

static enum status read_slot(void *context, uint64_t offset, struct bytes *out, uint64_t *next)
{
    struct leader *l = context;
    struct world *w = l->sim->w;
    REQUIRE(l->sim, offset >= l->log_start && offset < l->end,
            "M8: offset %" PRIu64 " of ledger %u is needed, and is not in the log", offset,
            l->shard);
    struct slot *slot = &l->slots[offset];
    if (slot->record == NULL) {
        *next = offset + 1;
        return STATUS_NOT_FOUND;
    }
    if (slot->cached_us == UINT64_MAX) {
        uint64_t delay_us = draw_exponential(w, sim_fault(l->sim, 50) ? 50 * MS : MS);
        slot->cached_us = w->now_us + delay_us;
        sim_after(l->sim, delay_us, l->broker->id, on_read_done, l);
    }
    if (slot->cached_us > w->now_us) {
        return STATUS_MORE;
    }
    *out = slot->record->data;
    return STATUS_OK;
}

/* Each batch is a segment. */
static uint64_t trim_point(const struct leader *l, uint64_t offset)
{
    offset = min_u64(offset, l->end - 1);
    while (!l->slots[offset].starts_batch) {
        offset--;
    }
    return max_u64(offset, l->log_start);
}

static uint64_t bytes_before(void *context, uint64_t offset)
{
    const struct leader *l = context;
    return l->slots[trim_point(l, offset)].bytes_before - l->slots[l->log_start].bytes_before;
}

static void on_trim(void *context, uint64_t offset)
{
    struct leader *l = context;
    REQUIRE(l->sim, offset <= l->sim->snapshot_begin[l->shard],
            "M8: ledger %u is trimmed beyond its last committed snapshot", l->shard);
    l->trim_to = trim_point(l, offset);
}

void storage_set_hooks(struct ledger_hooks *hooks)
{
    hooks->append = on_append;
    hooks->begin_call = on_begin_call;
    hooks->end_snapshot = on_end_snapshot;
    hooks->read = read_slot;
    hooks->bytes_before = bytes_before;
    hooks->trim = on_trim;
}

/* ---- writing ---- */

void storage_find_token(const struct leader *l, uint64_t token, struct ledger_call *call)
{
    for (uint32_t offset = 0; token != 0 && offset < l->end; offset++) {
        const struct sim_record *record = l->slots[offset].record;
        if (record != NULL && record->token == token) {
            call->original_offset = offset;
            call->original_count = record->token_records;
        }
    }
}

/* A batch ends anywhere but within a call, so that any prefix may survive its leader. */
static void propose_batch(struct leader *l, const struct replica_slot *place)
{
    struct sim *sim = l->sim;
    struct slot *slots = &l->slots[l->proposed];
    uint32_t count = 0;
    CHECK(place->base_offset == l->proposed);
    do {
        count += (uint32_t)max_u64(slots[count].record->token_records, 1);
    } while (l->proposed + count < l->end && chance(sim->w, 700));
    l->proposed += count;
    CHECK(l->proposed <= l->end);
    slots[0].starts_batch = true;
    for (uint32_t i = 1; i < count; i++) {
        slots[i - 1].record->next = slots[i].record;
    }
    struct batch batch = {.id = ++sim->w->next_id};
    sim->batches = grow(sim->batches, &sim->batches_capacity, (uint32_t)batch.id + 1,
                        sizeof(struct sim_record *));
    sim->batches[batch.id] = slots[0].record;
    enum status status = broker_propose(sim->w, l->broker, l->shard, &batch, count, 0, place);
    CHECK(status == STATUS_OK);
}

void storage_flush(struct leader *l)
{
    struct world *w = l->sim->w;
    struct replica_slot place;
    if (l->proposed < l->end && chance(w, 200)) {
        l->slots[l->end - 1].record->digest = ledger_digest(l->core);
    }
    while (l->proposed < l->end && !l->broker->full &&
           replica_slot(l->broker->replica[l->shard].core, &place) == STATUS_OK) {
        propose_batch(l, &place);
    }
    if (l->trim_to > l->log_start) {
        struct replica_input in = {.type = REPLICA_RETAIN, .offset = l->trim_to};
        cover(COVERED_TRIM, broker_step(w, l->broker, l->shard, &in, NULL) == STATUS_OK);
    }
    l->trim_to = 0;
    if (sim_fault(l->sim, l->sim->cache_misses)) {
        l->slots[draw(w, l->log_start, l->end - 1)].cached_us = UINT64_MAX;
    }
}

/* ---- loading ---- */

uint64_t storage_open(struct leader *l)
{
    const struct log *log = &l->broker->replica[l->shard].live;
    uint64_t begin = 0;
    l->bytes = l->end = 0;
    for (uint32_t i = 0; i < log->count; i++) {
        struct sim_record *first = records_of(l->sim, &log->batch[i]);
        if (first == NULL) {
            push_slot(l, NULL, true);
        }
        for (struct sim_record *record = first; record != NULL; record = record->next) {
            push_slot(l, record, record == first);
            begin = max_u64(begin, record->snapshot_begin);
        }
    }
    CHECK(l->end == log_end(log));
    l->proposed = l->end;
    return begin;
}

static void load_record(struct sim *sim, struct ledger *core, uint64_t offset,
                        const struct sim_record *record)
{
    REQUIRE(sim, ledger_load(core, offset, record->data) == STATUS_OK, "M1: a load fails: %s",
            ledger_failure(core)->text);
}

struct ledger *storage_load(struct sim *sim, const struct log *log, uint64_t from,
                            const struct ledger_options *options, const struct ledger_hooks *hooks)
{
    struct ledger *core = ledger_new(options, hooks, from);
    CHECK(core != NULL);
    uint32_t first = log->count;
    while (first > 0 && log->batch[first - 1].core.base + log->batch[first - 1].core.count > from) {
        first--;
    }
    for (uint32_t i = first; i < log->count; i++) {
        uint64_t offset = log->batch[i].core.base;
        for (const struct sim_record *r = records_of(sim, &log->batch[i]); r != NULL; r = r->next) {
            if (offset >= from) {
                load_record(sim, core, offset, r);
            }
            offset++;
        }
    }
    return core;
}

static void compare_load(struct sim *sim, uint32_t shard, uint64_t digest)
{
    const struct ledger_options options = ledger_default_options();
    struct ledger *core = storage_load(sim, &sim->w->truth[shard].log, sim->snapshot_begin[shard],
                                       &options, &(struct ledger_hooks){0});
    bool is_equal = ledger_digest(core) == digest;
    ledger_free(core);
    REQUIRE(sim, is_equal,
            "M2: a load of ledger %u from its last snapshot differs from the leader's state",
            shard);
    cover(COVERED_LOAD_COMPARED, true);
}

void storage_on_commit(struct world *w, uint32_t shard, const struct batch *batch)
{
    struct sim *sim = w->workload;
    uint64_t offset = batch->core.base;
    for (const struct sim_record *r = records_of(sim, batch); r != NULL; r = r->next, offset++) {
        reference_apply(sim, offset, r);
        load_record(sim, sim->replayed[shard], offset, r);
        sim->snapshot_begin[shard] = max_u64(sim->snapshot_begin[shard], r->snapshot_begin);
        if (r->digest != 0 && r->next == NULL) {
            compare_load(sim, shard, r->digest);
        }
    }
}
