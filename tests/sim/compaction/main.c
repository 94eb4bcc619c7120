/* The simulator of compaction (tests/sim/README.md): a shard's leader, and all that happens to it. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/compaction/mutant.h"
#include "tests/sim/compaction/sim.h"

enum { STEPS = 1500, ENDING_ROUNDS = 4000, SLOT_BYTES = 24 };

int weir_mutant;

/* ---- the leader ---- */

static uint64_t segment_below(const struct world *w, uint64_t limit)
{
    while (limit > w->log.start && !w->begins_segment[limit]) {
        limit--;
    }
    return max_u64(limit, w->log.start);
}

static struct compaction_facts find_facts(const struct world *w)
{
    uint64_t base_end;
    struct compaction_facts facts = {.now_ms = w->now_ms,
                                     .settings = w->settings,
                                     .keeps_tombstones = w->has_grown,
                                     .base = log_base(w, w->log, &base_end),
                                     .log_start = w->log.start,
                                     .readers_end = w->delivered};
    struct base_directory directory;
    if (facts.base.cut != 0 && log_directory(w, log_readable(w), &facts.base, &directory)) {
        facts.summary = directory.summary;
    }
    facts.dirty_records = w->tally.ordinal_end - facts.summary.clean_ordinal;
    for (uint64_t offset = max_u64(w->log.start, facts.base.cut); offset < w->log.end; offset++) {
        const bool is_last = w->batch_at[offset].data != w->batch_at[offset + 1].data;
        facts.log_bytes += is_last ? w->batch_at[offset].size : 0;
    }
    facts.segment_below_cut = segment_below(w, facts.base.cut);
    facts.segment_below_archived =
        segment_below(w, w->is_archived ? min_u64(facts.base.cut, w->archive.end) : facts.base.cut);
    facts.is_replicated = w->replicas[0].end >= base_end && w->replicas[1].end >= base_end;
    return facts;
}

static enum pass_verdict judge_erased(void *context, const struct pass_record *record,
                                      struct bytes *out_key, struct bytes *out_value)
{
    (void)out_key;
    (void)out_value;
    const struct world *w = context;
    const struct written *written = &w->written[record->offset];
    return written->key_count == 1 && key_number(record->key) == w->erased_key ? PASS_REMOVE
                                                                               : PASS_KEEP;
}

static void begin_pass(struct world *w, struct batch_base base)
{
    base.next_cut = w->log.end + 1;
    base.next_cut_s = (uint32_t)(w->now_ms / 1000 + 1);
    log_append_base(w, base);
    log_append_roll(w);
}

static void end_pass(struct world *w)
{
    pass_free(w->pass);
    w->pass = NULL;
}

static void start_pass(struct world *w, const struct compaction_facts *facts, uint64_t erasure)
{
    w->plan = (struct pass_plan){.old = facts->base,
                                 .summary = facts->summary,
                                 .first = facts->base.cut != 0 ? facts->base.first
                                                               : log_readable(w).start,
                                 .cut = facts->base.next_cut,
                                 .cut_ms = (facts->base.next_cut_s - UINT64_C(1)) * 1000,
                                 .range = whole_range,
                                 .compacts = erasure == 0,
                                 .topic_epoch = w->topic_epoch,
                                 .ordinal_end = w->tally.ordinal_end,
                                 .dirty_records = facts->dirty_records,
                                 .map_bytes = w->map_bytes,
                                 .keeps_tombstones = facts->keeps_tombstones,
                                 .drops_aged = compaction_drops_aged(facts),
                                 .erasure = erasure,
                                 .filter = {erasure != 0 ? judge_erased : NULL, w}};
    for (int i = 0; i < 2; i++) {
        w->plan.secrets[i].start = rng_next(&w->rng);
        w->plan.secrets[i].factor = rng_next(&w->rng);
    }
    w->pass = pass_new(&w->plan);
    CHECK(w->pass != NULL);
}

static void publish(struct world *w)
{
    struct buf directory = {0};
    struct batch_base base;
    CHECK(pass_directory(w->pass, w->now_ms, &directory, &base) == STATUS_OK);
    base.directory =
        log_append_part(w, BATCH_DIRECTORY, (struct pass_chunk){.payload = buf_bytes(&directory)});
    log_append_base(w, base);
    buf_release(&directory);
    end_pass(w);
    check_new_base(w);
}

/* The newest base that a pass has read, up to `end`. */
static struct batch_base adopted(const struct world *w, uint64_t end)
{
    struct batch_base base = {0};
    for (; end > w->log.start; end -= end > 0) {
        const struct batch_base found = log_base(w, (struct extent){w->log.start, end}, &end);
        base = found.directory > base.directory ? found : base;
    }
    base.next_cut = base.next_cut_s = 0;
    return base;
}

static void step_pass(struct world *w)
{
    struct pass_chunk chunk;
    if (pass_peek_chunk(w->pass, &chunk)) {
        pass_note_stored(w->pass, log_append_part(w, BATCH_CHUNK, chunk));
        return;
    }
    if (pass_phase(w->pass) == PASS_DONE) {
        publish(w);
        return;
    }
    struct buf batches = {0};
    uint64_t offset = pass_offset(w->pass);
    for (uint64_t reads = 1 + rng_below(&w->rng, 30); reads > 0 && offset < w->log.end; reads--) {
        expect(w, log_read(w, log_readable(w), &offset, &batches),
               "C4: a pass cannot read an offset");
    }
    const struct bytes piece = buf_bytes(&batches);
    const enum status status = pass_take(w->pass, &piece, 1, offset);
    buf_release(&batches);
    expect(w, status == STATUS_OK || status == STATUS_STALE, "a pass fails");
    if (status == STATUS_STALE) {
        log_append_base(w, adopted(w, offset));
        end_pass(w);
    }
}

static void step_leader(struct world *w)
{
    const struct compaction_facts facts = find_facts(w);
    const uint64_t erasure = w->erasure > facts.summary.erasure ? w->erasure : 0;
    const enum compaction_step step = compaction_next_step(&facts);
    w->log.start = compaction_log_start(&facts);
    expect(w, !w->is_archived || w->log.start <= w->archive.end, "C3: the archive has a gap");
    if (w->pass != NULL) {
        step_pass(w);
    } else if (erasure != 0) {
        begin_pass(w, facts.base);
        const struct compaction_facts begun = find_facts(w);
        start_pass(w, &begun, erasure);
    } else if (step == COMPACTION_BEGIN) {
        begin_pass(w, facts.base);
    } else if (step == COMPACTION_RUN) {
        start_pass(w, &facts, 0);
    }
}

/* ---- the others ---- */

static uint64_t further(struct world *w, uint64_t end, bool is_whole)
{
    end = is_whole ? w->log.end : min_u64(end + rng_below(&w->rng, 40), w->log.end);
    while (end > 0 && end < w->log.end && w->batch_at[end].data == w->batch_at[end - 1].data) {
        end++;
    }
    return end;
}

static void step_replica(struct world *w, struct extent *replica, bool is_whole)
{
    const bool is_installed = replica->end < w->log.start;
    replica->end = is_installed ? w->log.start : further(w, replica->end, is_whole);
    replica->start = w->log.start;
}

/* A51: its first offset follows the cut once it has the BASE. */
static void step_archive(struct world *w, bool is_whole)
{
    uint64_t end;
    w->archive.end = further(w, w->archive.end, is_whole);
    if (find_facts(w).is_replicated) {
        w->archive.start = max_u64(w->archive.start, log_base(w, w->archive, &end).cut);
    }
}

static void step_fault(struct world *w)
{
    const uint64_t kind = rng_below(&w->rng, 12);
    if (kind < 3) {
        end_pass(w);
        w->epoch++;
        log_append_roll(w);
    } else if (kind < 5) {
        w->key_id = (uint32_t)rng_below(&w->rng, 3);
    } else if (kind == 5 && w->erasure == 0 && w->forgotten_at == 0) {
        end_pass(w);
        w->erased_key = (uint32_t)rng_below(&w->rng, KEYS);
        w->was_erased[w->erased_key] = true;
        w->erasure++;
    } else if (kind == 6 && !w->is_archived && w->erasure == 0 && !is_forgotten(w, w->log)) {
        end_pass(w);
        w->forgotten_at = w->forgotten_at != 0 ? w->forgotten_at : w->log.end;
        begin_pass(w, (struct batch_base){0});
    } else if (w->is_archived) {
        check_extent(w, w->archive, "C3: a restore has a wrong table");
    } else {
        check_extent(w, w->replicas[kind % REPLICAS], "C2: a forced recovery has a wrong table");
    }
}

/* ---- a run ---- */

static void choose(struct world *w)
{
    struct rng *rng = &w->rng;
    w->now_ms = 1000000;
    w->settings = (struct kafka_compaction){.is_on = true, .segment_bytes = 4096};
    w->settings.dirty_ratio = (double)rng_below(rng, 6) / 10;
    w->settings.min_lag_ms = rng_below(rng, 2) * 5000;
    w->settings.max_lag_ms = 30000;
    w->settings.segment_ms = 1 + rng_below(rng, 10000);
    w->settings.delete_retention_ms = rng_below(rng, 4) * 10000;
    w->is_archived = rng_below(rng, 3) == 0;
    w->has_grown = rng_below(rng, 5) == 0;
    w->has_aggregates = rng_below(rng, 4) == 0;
    w->map_bytes = rng_below(rng, 3) == 0 ? 16 * SLOT_BYTES : PASS_MAP_BYTES;
    w->epoch = 1;
    if (rng_below(rng, 6) == 0) { /* a stream that becomes a topic */
        log_append_roll(w);
        log_produce(w);
        w->epoch++;
    }
    w->topic_epoch = w->epoch;
    w->tally = batch_tally_begin(0);
    log_append_roll(w);
}

static const char *run(uint64_t seed)
{
    struct world *w = calloc(1, sizeof(*w));
    CHECK(w != NULL);
    rng_init(&w->rng, seed);
    choose(w);
    for (int i = 0; i < STEPS && w->fault == NULL; i++) {
        const uint64_t kind = rng_below(&w->rng, 40);
        w->now_ms += rng_below(&w->rng, 300);
        if (kind < 4) {
            log_produce(w);
        } else if (kind < 26) {
            step_leader(w);
        } else if (kind < 31) { /* one of them is often away */
            step_replica(w, &w->replicas[i / 200 % 3 == 0 ? 0 : kind % REPLICAS], false);
        } else if (kind < 33) {
            step_archive(w, false);
        } else if (kind < 35) {
            step_delivery(w);
        } else if (kind < 38) {
            step_reader(w);
        } else {
            step_fault(w);
        }
    }
    for (int i = 0; i < ENDING_ROUNDS && w->fault == NULL; i++) {
        w->now_ms += 1000;
        w->delivered = w->log.end;
        step_replica(w, &w->replicas[0], true);
        step_replica(w, &w->replicas[1], true);
        step_archive(w, true);
        step_leader(w);
    }
    check_all_compacted(w);
    const char *fault = w->fault;
    end_pass(w);
    log_release(w);
    coder_release(&w->coders.own);
    kafka_coder_release(&w->coders.kafka);
    free(w);
    return fault;
}

/* False: a seed has failed. */
static bool run_seeds(uint64_t first, uint64_t count)
{
    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *fault = run(seed);
        if (fault != NULL) {
            printf("mutant %d, seed %llu: %s\n", weir_mutant, (unsigned long long)seed, fault);
            return false;
        }
    }
    printf("mutant %d: %llu seeds have passed\n", weir_mutant, (unsigned long long)count);
    return true;
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"from", required_argument, NULL, 'f'},
                                          {"count", required_argument, NULL, 'c'},
                                          {"mutant", required_argument, NULL, 'm'},
                                          {"mutants", no_argument, NULL, 'a'},
                                          {NULL, 0, NULL, 0}};
    uint64_t first = 1, count = 1;
    bool has_mutants = false, has_passed = true;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (c == '?') {
            (void)fprintf(stderr, "usage: weir-compaction-sim [--from SEED] [--count N] "
                                  "[--mutant N | --mutants]\n");
            return 2;
        }
        const uint64_t value = optarg == NULL ? 0 : strtoull(optarg, NULL, 10);
        first = c == 'f' ? value : first;
        count = c == 'c' ? value : count;
        weir_mutant = c == 'm' ? (int)value : weir_mutant;
        has_mutants |= c == 'a';
    }
    if (!has_mutants) {
        return run_seeds(first, count) ? 0 : 1;
    }
    for (weir_mutant = 1; weir_mutant < COMPACTION_MUTANT_END; weir_mutant++) {
        has_passed = !run_seeds(first, count) && has_passed;
    }
    return has_passed ? 0 : 1;
}
