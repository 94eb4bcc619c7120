/* Delivers a lane's window. When that fails and the definition has been corrected meanwhile, what is
 * left of the window moves to the new version, provided that the old targets have none of it, or
 * that somebody has released it. The window is always gathered under its first version; the moves in
 * its note say what became of it, and every worker repeats them alike (window.h, W9). */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/running/running.h"
#include "apps/delivery/transfer/keep.h"
#include "apps/delivery/transfer/results.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/trace.h"

struct course {
    struct lane *lane;
    struct transfer transfer;
    struct window_note note;
    struct plan *plans[WINDOW_MOVES_MAX]; /* of the moves; NULL: not fetched yet */
    size_t *gathered, gathered_count;     /* records of each group before the function has run */
    size_t passed;                        /* of the records that wait for the function */
    struct bundle moved;  /* what the moves have made of lane->sent, or stored results */
    bool was_unstored;    /* an earlier lease sent results that it did not store */
    bool is_ready;        /* the transfer has the last move's bundle */
    bool is_at_last_move; /* else it has stopped on the way there */
};

static void set_moved(struct course *c, struct bundle bundle)
{
    memory_take(c->lane->delivery, bundle.bytes);
    memory_return(c->lane->delivery, c->moved.bytes);
    bundle_release(&c->moved);
    c->moved = bundle;
}

static void course_release(struct course *c)
{
    transfer_release(&c->transfer);
    set_moved(c, (struct bundle){0});
    free(c->gathered);
    for (size_t i = 0; i < WINDOW_MOVES_MAX; i++) {
        plan_drop(c->plans[i]);
    }
}

/* ---- from the gathered window to what is sent ---- */

static size_t *new_counts(const struct bundle *bundle)
{
    size_t *counts = calloc(bundle->count + 1, sizeof(*counts));
    CHECK(counts != NULL); /* as in transfer_send() */
    return counts;
}

static bool pass_gathered(struct course *c)
{
    struct lane *lane = c->lane;
    uint64_t before = lane->sent.bytes;
    bool is_done = transfer_pass(&c->transfer, &lane->sent_plan->spec, &c->passed);
    memory_take(lane->delivery, lane->sent.bytes - before);
    return is_done;
}

/* For what the first `moves` moves make of the window. */
static void begin_after_moves(struct course *c, uint32_t moves, struct bundle *bundle)
{
    struct transfer *t = &c->transfer;
    bool has_source = moves == 0 || c->note.moves[moves - 1].first == WINDOW_SOURCE;
    transfer_reset(t, has_source ? WINDOW_SOURCE : WINDOW_DATA);
    t->plan = moves == 0 ? c->lane->sent_plan : c->plans[moves - 1];
    t->bundle = bundle;
    t->parcel.origin.part = moves == 0 ? 0 : moves - (c->note.moves[0].first != WINDOW_ERRORS);
    c->is_at_last_move = moves == c->note.move_count;
}

/* Lets `records` of the transfer's groups enter move `at`, which becomes the transfer's. */
static bool enter_move(struct course *c, uint32_t at, const struct plan *old, const size_t *records,
                       struct progress *const *progress)
{
    struct transfer *t = &c->transfer;
    struct bundle next = {0};
    const struct reentry from = {.spec = &old->spec,
                                 .bundle = t->bundle,
                                 .records = records,
                                 .progress = progress,
                                 .count = t->bundle->count};
    begin_after_moves(c, at + 1, &next);
    bool is_done = transfer_reenter(t, &from);
    set_moved(c, next);
    t->bundle = &c->moved;
    return is_done;
}

/* The parts of a split record share a position, so their data counts too. The function's output and
 * the error's text do not: they may differ with each call. */
static uint32_t checksum_of_error(const struct item *item, struct bytes line)
{
    AUTO(arena_release) struct arena arena = {0};
    struct failure failure;
    uint8_t position[12];
    put_u64(position, item->index);
    put_u32(position + 8, item->sub_sequence);
    uint32_t crc = crc32c(0, position, sizeof(position));
    bool is_input = failure_read(line, &arena, &failure) &&
                    strncmp(failure.code, "Lambda.", strlen("Lambda.")) == 0;
    return is_input ? crc32c(crc, failure.record.data, failure.record.size) : crc;
}

/* Of which records have failed, in any order. Never 0. */
static uint32_t checksum_of_errors(const struct bundle *bundle)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < bundle->count; i++) {
        struct group_reader in = group_reader_at(&bundle->groups[i], 0);
        struct bytes line;
        const struct item *item;
        while (group_is_in(in.group, WINDOW_ERRORS) && (item = group_next(&in, &line)) != NULL) {
            sum += checksum_of_error(item, line);
        }
    }
    return (uint32_t)(sum % WINDOW_CHECKSUM_MAX) + 1;
}

static bool repeat_move(struct course *c, uint32_t at)
{
    struct transfer *t = &c->transfer;
    const struct window_move *move = &c->note.moves[at];
    /* Any record that the function accepts now may be one that it had failed, and so undelivered. */
    bool moves_data = move->checksum != 0 && move->checksum != checksum_of_errors(t->bundle);
    if (moves_data) {
        trace(
            TRACE_WARNING, "delivery",
            "%s, %s: the function's results have changed, so version %u delivers the whole batch again",
            t->parcel.delivery, weir_lease_shard(c->lane->lease), move->version);
    }
    AUTO(free_pointer) size_t *records = new_counts(t->bundle);
    for (size_t i = 0; i < t->bundle->count; i++) {
        const struct group *group = &t->bundle->groups[i];
        if (move->first == WINDOW_ERRORS) {
            bool moves = group_is_in(group, WINDOW_ERRORS) ||
                         (moves_data && group_is_in(group, WINDOW_DATA));
            records[i] = moves ? group->records : 0;
        } else if (i < c->gathered_count &&
                   (move->first == WINDOW_SOURCE || !group_is_in(group, WINDOW_SOURCE))) {
            records[i] = c->gathered[i]; /* the new version's function sees them as they came */
        }
    }
    return enter_move(c, at, t->plan, records, NULL);
}

static bool fetch_moves(struct course *c, struct error *error)
{
    for (uint32_t at = 0, run = 0; at < c->note.move_count; at++) {
        if (c->plans[at] == NULL) {
            c->plans[at] = plan_fetch(c->transfer.worker, c->transfer.parcel.delivery,
                                      c->note.moves[at].version, &run, error);
        }
        if (c->plans[at] == NULL) {
            return false;
        }
    }
    return true;
}

/* Of the records as they were gathered. After a restore, others can have their offsets. */
static uint32_t checksum_of_input(const struct course *c)
{
    uint32_t crc = 0;
    for (size_t g = 0; g < c->gathered_count; g++) {
        const struct item *items = c->lane->sent.groups[g].items;
        for (size_t i = 0; i < c->gathered[g]; i++) {
            uint8_t position[16];
            put_u64(position, items[i].index);
            put_u64(position + 8, items[i].arrival_ms);
            crc = crc32c(crc, position, sizeof(position));
        }
    }
    return crc;
}

static void note_unstored(struct window_note *note)
{
    if (note->function != WINDOW_OLD_RESULTS) {
        note->function = WINDOW_ANY_RESULTS;
    }
}

/* Into c->moved. NOT_FOUND: there are none, or they are lost, and *results is cleared. UNAVAILABLE. */
static enum status load_results(struct course *c, struct window_results *results,
                                struct error *error)
{
    if (!window_has_results(results)) {
        return STATUS_NOT_FOUND;
    }
    struct bundle loaded = {0};
    enum status status = results_load(c->lane, checksum_of_input(c), results, &loaded, error);
    set_moved(c, loaded);
    if (status == STATUS_NOT_FOUND) {
        *results = (struct window_results){0};
        note_unstored(&c->note);
        transfer_warn_of_repeats(&c->transfer, "the function's results or their records are lost");
    }
    return status;
}

static bool make_ready(struct course *c)
{
    struct transfer *t = &c->transfer;
    struct error error = {0};
    uint32_t moves = c->note.move_count; /* that the transfer's bundle has behind it */
    begin_after_moves(c, 0, &c->lane->sent);
    enum status status =
        fetch_moves(c, &error) ? load_results(c, &c->note.results, &error) : STATUS_UNAVAILABLE;
    if (status == STATUS_NOT_FOUND && moves > 0) {
        status = load_results(c, &c->note.before_move, &error);
        moves = status == STATUS_OK ? moves - 1 : 0;
    }
    bool good = status != STATUS_UNAVAILABLE;
    if (!good) {
        c->is_at_last_move = false;
        (void)snprintf(t->trouble, sizeof(t->trouble), "%s", error.text);
    } else if (status == STATUS_OK) {
        begin_after_moves(c, moves, &c->moved);
    } else if (c->note.move_count == 0 || c->note.moves[0].first == WINDOW_ERRORS) {
        good = pass_gathered(c);
    }
    for (uint32_t at = moves; at < c->note.move_count && good; at++) {
        good = repeat_move(c, at);
    }
    return good;
}

static bool has_function(const struct course *c)
{
    bool has = c->lane->sent_plan->spec.function[0] != '\0';
    for (uint32_t i = 0; i < c->note.move_count; i++) {
        has = has || c->plans[i]->spec.function[0] != '\0';
    }
    return has;
}

/* W12. False: stopped. */
static bool note_results(struct course *c)
{
    struct transfer *t = &c->transfer;
    struct window_note *note = &c->note;
    if (c->was_unstored && t->is_repeated &&
        (t->plan->spec.table[0] == '\0' ||
         t->plan->table_count > 0)) { /* one table has its marks */
        transfer_warn_of_repeats(t, "the function's results could not be stored");
    }
    c->was_unstored = false;
    if (note->function == WINDOW_NO_FUNCTION && has_function(c)) {
        note->function = t->is_repeated ? WINDOW_OLD_RESULTS : WINDOW_SAME_RESULTS;
    }
    if (note->function != WINDOW_NO_FUNCTION && !window_has_results(&note->results)) {
        bool is_exact = plan_is_exact(t->worker, t->plan);
        bool is_stored =
            results_store(c->lane, checksum_of_input(c), t->bundle, is_exact, &note->results);
        if (!is_stored) {
            note_unstored(note);
        }
        if (atomic_load(t->stop) || !lane_store_note(c->lane, note)) {
            return false;
        }
        if (is_stored && !window_has_results(&note->before_move)) {
            results_prune(c->lane);
        }
    }
    CHECK(window_may_send(note));
    t->function = note->function;
    return true;
}

/* ---- a move ---- */

static bool has_data(const struct bundle *bundle)
{
    bool has = false;
    for (size_t i = 0; i < bundle->count; i++) {
        has = has || group_is_in(&bundle->groups[i], WINDOW_DATA);
    }
    return has;
}

/* The note cannot say which objects of a released window are written. This worker knows, and leaves
 * them out; one that takes over writes their records again. */
static bool enter_unsent(struct course *c, const struct plan *old, bool regroups)
{
    struct transfer *t = &c->transfer;
    AUTO(free_pointer) size_t *records = new_counts(t->bundle);
    for (size_t i = 0; i < t->group_count; i++) {
        const struct group *group = &t->bundle->groups[i];
        bool is_left = group_is_in(group, WINDOW_DATA) || group_is_in(group, WINDOW_ERRORS);
        records[i] = is_left && !t->is_sent[i] ? group->records : 0;
    }
    struct progress *progress[SPEC_PARALLELIZATION_MAX] = {0}; /* outlives the transfer's reset */
    for (size_t i = 0; regroups && i < t->group_count; i++) {
        progress[i] = t->progress[i];
        t->progress[i] = NULL;
    }
    bool is_done = enter_move(c, c->note.move_count - 1, old, records, regroups ? progress : NULL);
    for (size_t i = 0; i < SPEC_PARALLELIZATION_MAX; i++) {
        progress_free(progress[i]);
    }
    return is_done;
}

/* Takes `plan` over when it returns true. */
static bool move_to(struct course *c, struct plan *plan)
{
    struct transfer *t = &c->transfer;
    struct window_note note = c->note;
    /* A function may get records again, so its groups need no release. */
    bool regroups = c->is_ready && t->part == WINDOW_DATA && t->plan->spec.invokes &&
                    t->group_count <= SPEC_PARALLELIZATION_MAX &&
                    (t->plan->spec.parallelization > 1 || plan->spec.parallelization > 1);
    bool is_released = regroups || atomic_load(&t->is_orphaned) ||
                       t->plan->version < atomic_load(&c->lane->delivery->released_version);
    enum window_part waiting =
        t->part == WINDOW_ERRORS && !has_data(t->bundle) ? WINDOW_DATA : t->part;
    if (!c->is_at_last_move || (!is_released && !transfer_is_untouched(t)) ||
        !window_note_move(&note, plan->version, waiting)) {
        return false;
    }
    if (waiting == WINDOW_ERRORS && has_function(c)) {
        note.moves[note.move_count - 1].checksum = checksum_of_errors(t->bundle);
    }
    if (note.function == WINDOW_NO_FUNCTION && plan->spec.function[0] != '\0') {
        note.function = WINDOW_SAME_RESULTS; /* or the next worker would take it for one of 1.0 */
    }
    if (!lane_store_note(c->lane, &note)) {
        return false;
    }
    trace(TRACE_INFO, "delivery", "%s, %s: pending records move from version %u to %u",
          t->parcel.delivery, weir_lease_shard(c->lane->lease), t->plan->version, plan->version);
    struct plan *old = plan_keep(t->plan);
    bool is_in_part = t->part == WINDOW_DATA && atomic_load(&t->has_written);
    if (!regroups) {
        transfer_carry(t);
    }
    if (regroups || waiting == WINDOW_ERRORS) {
        free(t->carried.states);
        t->carried.states = NULL;
    }
    c->note = note;
    plan_drop(c->plans[note.move_count - 1]);
    t->plan = c->plans[note.move_count - 1] = plan;
    t->is_repeated = false;
    t->pass_retry = (struct retry){0};
    c->is_ready = (is_in_part || regroups) && enter_unsent(c, old, regroups);
    plan_drop(old);
    lane_tell(c->lane, "");
    return true;
}

/* After the transfer has stopped. */
static void move_or_wait(struct course *c, struct retry *retry)
{
    struct transfer *t = &c->transfer;
    struct plan *plan = lane_successor(c->lane, t->plan);
    if (plan != NULL && move_to(c, plan)) {
        *retry = (struct retry){0};
        return;
    }
    char why[2 * TROUBLE_BYTES];
    if (plan != NULL && c->is_at_last_move) {
        (void)snprintf(
            why, sizeof(why),
            "version %u may have delivered some of the pending records; repair its target, or run weirctl delivery release: %s",
            t->plan->version, t->trouble);
    } else {
        (void)snprintf(why, sizeof(why), "%s", t->trouble);
    }
    plan_drop(plan);
    retry_wait(retry, c->lane, t->sink, why);
}

bool is_lease_held(const void *lease)
{
    enum weir_lease_state state = weir_lease_get_state(lease);
    return state == WEIR_LEASE_HELD || state == WEIR_LEASE_LEAVING;
}

bool send_window(struct lane *lane, struct sink *sink, const struct window_span *span)
{
    struct delivery *delivery = lane->delivery;
    AUTO(course_release)
    struct course c = {.lane = lane,
                       .note = span->note,
                       .gathered = new_counts(&lane->sent),
                       .gathered_count = lane->sent.count,
                       .transfer = {.worker = delivery->worker,
                                    .lane = lane,
                                    .run = span->note.run,
                                    .stop = &lane->stop,
                                    .sink = sink,
                                    .evaluator = &lane->evaluator,
                                    .is_repeated = span->again,
                                    .lock = PTHREAD_MUTEX_INITIALIZER}};
    c.transfer.note = &c.note;
    c.transfer.store_note = lane_store_note;
    c.transfer.parcel = (struct parcel){.delivery = delivery->name,
                                        .origin = {.delivery = delivery->id,
                                                   .run = window_naming_run(&span->note),
                                                   .remnant = span->is_short ? span->records : 0,
                                                   .shard = lane->shard,
                                                   .offset = span->from.offset,
                                                   .sub_sequence = span->from.sub_sequence},
                                        .is_leased = is_lease_held,
                                        .lease = lane->lease,
                                        .is_repeated = span->again,
                                        .to_offset = span->to.offset,
                                        .to_sub_sequence = span->to.sub_sequence,
                                        .shard_created_s = lane->shard_created_s,
                                        .shard = weir_lease_shard_number(lane->lease)};
    (void)snprintf(c.transfer.range, sizeof(c.transfer.range), "%s %s %llu-%llu",
                   weir_lease_stream(lane->lease), weir_lease_shard(lane->lease),
                   (unsigned long long)span->from.offset, (unsigned long long)span->to.offset);
    for (size_t i = 0; i < c.gathered_count; i++) {
        c.gathered[i] = lane->sent.groups[i].records;
    }
    c.was_unstored = c.note.function >= WINDOW_ANY_RESULTS && !window_has_results(&c.note.results);
    struct retry retry = {0};
    while (!atomic_load(&lane->stop)) {
        c.is_ready = c.is_ready || make_ready(&c);
        if (c.is_ready && note_results(&c) && transfer_send(&c.transfer)) {
            retry_done(&retry, lane);
            return transfer_close_rewound(&c.transfer) && transfer_store_counts(&c.transfer, span);
        }
        if (!atomic_load(&lane->stop)) {
            move_or_wait(&c, &retry);
        }
    }
    return false;
}
