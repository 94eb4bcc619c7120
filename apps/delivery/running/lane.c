/* One shard: callbacks fill the open window, and a thread prepares, writes and commits what was
 * cut. */
#include <stdio.h>
#include <stdlib.h>
#include <weir/metadata.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/record/failure.h"
#include "apps/delivery/record/record.h"
#include "apps/delivery/record/source.h"
#include "apps/delivery/record/tombstone.h"
#include "apps/delivery/running/order.h"
#include "apps/delivery/running/running.h"
#include "apps/delivery/running/scan.h"
#include "apps/delivery/transfer/results.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/trace.h"
#include "lib/delivery/filter/filter.h"

enum {
    LOOK_MS = 30000,    /* however quiet it is */
    COMMIT_CHECKS = 20, /* one every LOOK_MS; then an idle database may sleep */
    IDLE_CHECK_MS = 3600 * 1000,
    MEMORY_WAIT_MS = 20,
    SCHEMA_LOOK_MS = 20,
    TURN_LOOK_MS = 200,
    TURN_SHOWN_MS = 30000,  /* a longer wait for another shard is reported */
    PREFIX_STEP_MS = 60000, /* finer times in a prefix would keep a backlog from shrinking */
    MEMORY_SHARES = 4,      /* one window has at most so much of it */
};

/* ---- checkpoints ---- */

/* A record that a checkpoint up to the mark may name: libweir looks at nothing but its place. */
static struct weir_read_record record_before(const struct lane *lane, struct window_mark mark)
{
    struct weir_read_record record = {.position = {.shard = weir_lease_shard_number(lane->lease)}};
    record.aggregated = mark.sub_sequence > 0;
    record.sub_sequence = record.aggregated ? mark.sub_sequence - 1 : 0;
    record.position.offset = record.aggregated ? mark.offset : mark.offset - 1;
    return record;
}

static enum weir_status store(struct lane *lane, enum window_order order,
                              const struct window *window, struct weir_error *error)
{
    uint8_t note[WINDOW_NOTE_BYTES_MAX];
    struct weir_read_record sent = record_before(lane, window->sent.to),
                            done = record_before(lane, window->done.to);
    size_t size = window_note_write(&window->sent.note, note);
    switch (order) {
    case WINDOW_PREPARE:
        return weir_lease_prepare_noted(lane->lease, &sent, note, size, error);
    case WINDOW_ADVANCE:
        return weir_lease_advance(lane->lease, &done, &sent, note, size, error);
    case WINDOW_COMMIT:
        return weir_lease_checkpoint(lane->lease, &done, error);
    case WINDOW_FINISH:
        return weir_lease_checkpoint(lane->lease, NULL, error);
    case WINDOW_WAIT:
    case WINDOW_DELIVER:
    default:
        UNREACHABLE();
    }
}

/* Until it is stored. False: the shard is somebody else's. */
static bool store_until_done(struct lane *lane, enum window_order order,
                             const struct window *window)
{
    struct retry retry = {0};
    for (;;) {
        struct weir_error error = {0};
        enum weir_status status = store(lane, order, window, &error);
        if (status == WEIR_OK) {
            retry_done(&retry, lane);
            return true;
        }
        if (status == WEIR_FENCED || status == WEIR_CANCELLED || atomic_load(&lane->stop)) {
            return false;
        }
        retry_wait(&retry, lane, NULL, error.text);
    }
}

bool lane_store_note(struct lane *lane, const struct window_note *note)
{
    (void)pthread_mutex_lock(&lane->lock);
    lane->window.sent.note = *note;
    const struct window window = lane->window;
    (void)pthread_mutex_unlock(&lane->lock);
    bool is_stored = store_until_done(lane, WINDOW_PREPARE, &window);
    if (!is_stored) {
        lane_input(lane, &(struct window_input){.type = WINDOW_LOST});
    }
    return is_stored;
}

/* ---- the thread ---- */

static void free_sent(struct lane *lane)
{
    memory_return(lane->delivery, lane->sent.bytes);
    bundle_release(&lane->sent);
    plan_drop(lane->sent_plan);
    lane->sent_plan = NULL;
}

/* The shard has enough to fill the memory of what was sent once more. */
static bool has_heir(struct lane *lane)
{
    return lane->behind_bytes >= lane->sent.bytes && !memory_is_short(lane->delivery);
}

/* Once window_step() has made the open window the one that is sent. */
static void move_open(struct lane *lane)
{
    struct bundle next = has_heir(lane) ? bundle_heir(&lane->sent) : (struct bundle){0};
    free_sent(lane);
    memory_take(lane->delivery, next.bytes);
    lane->sent = lane->open;
    lane->sent_plan = lane->open_plan;
    lane->open = next;
    lane->open_plan = NULL;
    (void)pthread_cond_broadcast(&lane->news); /* there is room */
}

static void report_lost_rows(const struct lane *lane, struct sink *sink)
{
    if (sink_take_loss(sink)) {
        delivery_count_gap(lane->delivery);
        trace(
            TRACE_ERROR, "delivery",
            "%s, %s: the database lacks committed rows, as after a failover, a restore or a move to another database; weirctl delivery rewind delivers them again",
            lane->delivery->name, weir_lease_shard(lane->lease));
    }
}

/* For a shard without a next window. Called with the lock, which is free meanwhile. */
static void check_last_commit(struct lane *lane, struct sink *sink)
{
    struct plan *plan = plan_keep(lane->newest);
    (void)pthread_mutex_unlock(&lane->lock);
    struct error ignored;
    struct place *place = place_find_bound(lane->delivery->worker, plan->spec.own_target,
                                           plan->spec.target, plan->spec.function_name, &ignored);
    bool is_due =
        place != NULL && (lane->checks_left > 0 || place->changed_ms != lane->checked_target_ms ||
                          clock_steady_ms() >= lane->checked_ms + IDLE_CHECK_MS);
    if (is_due && sink_check_commit(sink, &place->target)) {
        lane->checks_left -= lane->checks_left > 0;
        lane->checked_ms = clock_steady_ms();
        lane->checked_target_ms = place->changed_ms;
    }
    place_drop(place);
    plan_drop(plan);
    report_lost_rows(lane, sink);
    lane->check_due_ms = clock_steady_ms() + LOOK_MS;
    (void)pthread_mutex_lock(&lane->lock);
}

/* Called with the lock, which is free meanwhile. */
static bool carry_out(struct lane *lane, struct sink *sink, enum window_order order)
{
    bool moved = order == WINDOW_PREPARE || order == WINDOW_ADVANCE ||
                 (order == WINDOW_DELIVER && lane->window.sent.again);
    if (moved) {
        move_open(lane);
    } else if (order == WINDOW_COMMIT) {
        free_sent(lane);
    }
    const struct window window = lane->window;
    (void)pthread_mutex_unlock(&lane->lock);
    if ((order == WINDOW_PREPARE || order == WINDOW_ADVANCE) && lane->sent_plan != NULL &&
        delivery_lacks_order(lane->delivery, &lane->sent_plan->spec)) {
        lane_input(lane, &(struct window_input){.type = WINDOW_LOST});
        (void)pthread_mutex_lock(&lane->lock);
        return false;
    }
    bool done = order == WINDOW_DELIVER ? send_window(lane, sink, &window.sent)
                                        : store_until_done(lane, order, &window);
    if (done && order == WINDOW_FINISH) {
        results_finish(lane);
    }
    struct lease_memo memo = {0};
    if (order == WINDOW_DELIVER && sink_write_memo(sink, window.sent.note.run, &memo)) {
        lease_set_memo(lane->lease, &memo);
    }
    report_lost_rows(lane, sink);
    (void)pthread_mutex_lock(&lane->lock);
    lane->checks_left = COMMIT_CHECKS;
    lane->check_due_ms = clock_steady_ms() + LOOK_MS;
    lane->waiting_ms = 0;
    return done;
}

static void *run(void *context)
{
    struct lane *lane = context;
    struct sink *sink = sink_new(&lane->delivery->worker->guard, &lane->stop);
    CHECK(sink != NULL);
    const struct lease_memo memo = lease_get_memo(lane->lease);
    (void)pthread_mutex_lock(&lane->lock);
    if (sink_read_memo(sink, lane->window.newest.run, memo, is_lease_held, lane->lease)) {
        lane->checks_left = COMMIT_CHECKS;
        lane->check_due_ms = clock_steady_ms() + LOOK_MS;
    }
    while (!lane->quit) {
        if (lane->newest->spec.table[0] != '\0' && clock_steady_ms() >= lane->check_due_ms &&
            !atomic_load(&lane->stop)) {
            check_last_commit(lane, sink);
        }
        if (lane->newest->spec.function[0] != '\0' &&
            clock_steady_ms() >= lane->results.prepare_ms && !lane->window.open.again &&
            !lane->window.ended && !atomic_load(&lane->stop)) {
            lane->results.prepare_ms = clock_steady_ms() + LOOK_MS; /* if it fails */
            (void)pthread_mutex_unlock(&lane->lock);
            results_prepare(lane);
            (void)pthread_mutex_lock(&lane->lock);
        }
        const struct spec *spec = &lane->newest->spec;
        bool watches =
            (spec->into[0] != '\0' || spec->table[0] != '\0') && !atomic_load(&lane->stop);
        if (watches && clock_steady_ms() >= lane->watch_due_ms) {
            lane_watch_target(lane, sink);
        }
        struct window_input input = {.type = WINDOW_TICK};
        struct window_effect effect = window_step(&lane->window, clock_steady_ms(), &input);
        while (effect.order != WINDOW_WAIT) {
            input.type = carry_out(lane, sink, effect.order) ? WINDOW_DONE : WINDOW_LOST;
            effect = window_step(&lane->window, clock_steady_ms(), &input);
        }
        (void)pthread_cond_broadcast(&lane->news);
        uint64_t now = clock_steady_ms(), due = window_deadline(&lane->window);
        due = watches ? min_u64(due, lane->watch_due_ms) : due;
        if (!lane->quit && due > now) {
            (void)clock_wait(&lane->news, &lane->lock,
                             clock_after_ms(due - now > LOOK_MS ? LOOK_MS : due - now));
        }
    }
    (void)pthread_mutex_unlock(&lane->lock);
    sink_free(sink);
    return NULL;
}

/* ---- from the callbacks ---- */

static struct window_input newest_input(const struct lane *lane, uint32_t run_number)
{
    const struct spec *spec = &lane->newest->spec;
    uint64_t share = lane->delivery->worker->memory / MEMORY_SHARES;
    return (struct window_input){
        .type = WINDOW_UPDATE,
        .note = {.version = lane->newest->version,
                 .run = run_number,
                 .tag = window_tag(run_number, lane->noise),
                 .function = spec->function[0] != '\0' ? WINDOW_SAME_RESULTS : WINDOW_NO_FUNCTION},
        .limits = {.bytes = spec->size < share ? spec->size : share,
                   .records = spec->records == 0 ? UINT64_MAX : spec->records,
                   .interval_ms = spec->interval_ms}};
}

void lane_update(struct lane *lane, struct plan *plan, uint32_t run_number)
{
    (void)pthread_mutex_lock(&lane->lock);
    plan_drop(lane->newest);
    lane->newest = plan_keep(plan);
    atomic_fetch_add(&lane->updates, 1);
    const struct window_input update = newest_input(lane, run_number);
    (void)window_step(&lane->window, clock_steady_ms(), &update);
    (void)pthread_cond_broadcast(&lane->news);
    (void)pthread_mutex_unlock(&lane->lock);
}

struct lane *lane_new(struct delivery *delivery, struct weir_lease *lease,
                      const struct weir_lease_start *start, uint32_t run_number, struct plan *plan,
                      struct plan *pending, const struct window_note *note)
{
    struct lane *lane = calloc(1, sizeof(*lane));
    if (lane == NULL) {
        plan_drop(plan);
        plan_drop(pending);
        return NULL;
    }
    if (delivery->order != NULL) {
        order_forget(delivery->order);
    }
    lane->delivery = delivery;
    lane->lease = lease;
    lane->results.leased_ms = clock_steady_ms();
    lane->noise = (uint32_t)random_u64();
    lane->shard_created_s = start->shard_created_s;
    lane->shard = start->shard_created_s << 32 | weir_lease_shard_number(lease);
    (void)pthread_mutex_init(&lane->lock, NULL);
    (void)pthread_cond_init(&lane->news, NULL);
    lane->newest = plan;
    const struct window_input update = newest_input(lane, run_number);
    const struct window_input begin = {
        .type = WINDOW_BEGIN,
        .at = {start->fresh ? 0 : start->offset, start->fresh ? 0 : start->sub_sequence},
        .pending = pending != NULL,
        .end = {start->pending_offset, start->pending_sub_sequence},
        .note = *note};
    (void)window_step(&lane->window, 0, &update);
    (void)window_step(&lane->window, 0, &begin);
    lane->open_plan = pending; /* NULL: the newest when its first record comes */
    if (pthread_create(&lane->thread, NULL, run, lane) != 0) {
        plan_drop(pending);
        plan_drop(plan);
        free(lane);
        return NULL;
    }
    if (lane->window.open.again) {
        atomic_fetch_add(&delivery->worker->again, 1);
    }
    atomic_fetch_add(&delivery->worker->lanes, 1);
    (void)pthread_mutex_lock(&delivery->lock);
    list_push(&delivery->lanes, &lane->node);
    if (delivery->plan != NULL && delivery->plan->version > plan->version) {
        lane_update(lane, delivery->plan, delivery->run); /* updated since `plan` was fetched */
    }
    (void)pthread_mutex_unlock(&delivery->lock);
    return lane;
}

/* Called with the lock, which is free meanwhile. A window that was prepared has to be gathered
 * whole, so it does not wait; nor does an heir, which cannot be cut before it has a record. */
static void wait_for_memory(struct lane *lane)
{
    if (!memory_is_short(lane->delivery)) {
        return;
    }
    (void)pthread_cond_broadcast(&lane->news); /* what it has gathered may be due */
    while (!atomic_load(&lane->stop) && !lane->window.open.again &&
           lane->open.inherited.capacity == 0 && memory_is_short(lane->delivery)) {
        (void)pthread_mutex_unlock(&lane->lock);
        memory_make_room(lane->delivery);
        (void)pthread_mutex_lock(&lane->lock);
        (void)clock_wait(&lane->news, &lane->lock, clock_after_ms(MEMORY_WAIT_MS));
    }
}

static uint64_t next_prefix_step(uint64_t unix_ms)
{
    return (unix_ms / PREFIX_STEP_MS + 1) * PREFIX_STEP_MS;
}

/* A backlog of days is read within one interval, but must not go into the directory of its first hour. */
static bool needs_other_prefix(struct lane *lane, uint64_t arrival_ms)
{
    const struct plan *plan = lane->open_plan;
    const struct spec *spec = &plan->spec;
    if (arrival_ms < lane->next_check_ms) {
        return false;
    }
    lane->next_check_ms = next_prefix_step(arrival_ms);
    bool may_write_objects = !spec->invokes && spec->table[0] == '\0';
    return (may_write_objects &&
            prefix_separates(spec->prefix, plan->zone, lane->first_arrival_ms, arrival_ms)) ||
           (spec->backup_all &&
            prefix_separates(spec->backup_prefix, plan->zone, lane->first_arrival_ms, arrival_ms));
}

/* The window itself counts only the data of records, by its compressed size. */
static bool is_full_when_unpacked(const struct lane *lane)
{
    return lane->open.origins.size >= max_u64(lane->window.limits.bytes, SPEC_SIZE_DEFAULT) ||
           ((lane->open_plan->spec.unpack != SPEC_UNPACK_NOTHING ||
             lane->open_plan->registry != NULL) &&
            lane->open.data_bytes >= lane->window.limits.bytes);
}

/* Called with the lock, which window_step() was called with, too: the window's version is the plan's.
 */
static void add_record(struct lane *lane, const struct weir_read_record *record,
                       struct source_record source)
{
    uint64_t before = lane->open.bytes;
    if (lane->open_plan == NULL) {
        lane->open_plan = plan_keep(lane->newest);
    }
    if (lane->window.open.records == 1) {
        lane->first_arrival_ms = record->position.arrival_ms;
        lane->next_check_ms = max_u64(lane->first_arrival_ms + lane->open_plan->spec.interval_ms,
                                      next_prefix_step(lane->first_arrival_ms));
    }
    if (spec_is_past_end(&lane->open_plan->spec, record->position.arrival_ms) ||
        !plan_wants_record(lane->open_plan, record)) {
        lane->open.filtered++;
        return;
    }
    const struct item item = {.index =
                                  item_index(record->position.generation, record->position.offset),
                              .arrival_ms = record->position.arrival_ms,
                              .sub_sequence = record->sub_sequence};
    const struct plan *plan = lane->open_plan;
    enum status status = record_add(&plan->spec, &plan->columns, &source, &item, &lane->open);
    status = status == STATUS_OK ? source_note(record, source.details, &lane->open) : status;
    /* Another worker, or the next life of this one, begins at the checkpoint again. */
    CHECK(status == STATUS_OK);
    if (lane->open.bytes > before) {
        memory_take(lane->delivery, lane->open.bytes - before);
    }
}

/* Until when, on the steady clock, a record may wait for a fuller batch; 0: no limit. The second half
 * of a mapping's maximum age is kept for invocations. */
static uint64_t latest_ms_of(const struct spec *spec, uint64_t arrival_ms)
{
    if (spec->max_age_ms == 0 || spec->interval_ms == 0) {
        return 0;
    }
    uint64_t until_ms = arrival_ms + spec->max_age_ms / 2;
    return clock_steady_ms() + until_ms - min_u64(until_ms, clock_unix_ms());
}

/* Called with the lock. */
static void note_schema_trouble(struct lane *lane, const char *trouble)
{
    if (strncmp(lane->schema_trouble, trouble, sizeof(lane->schema_trouble) - 1) == 0) {
        return;
    }
    if (trouble[0] != '\0') {
        trace(TRACE_WARNING, "delivery", "%s, %s: %s", lane->delivery->name,
              weir_lease_shard(lane->lease), trouble);
    }
    if (trouble[0] == '\0' || lane->schema_waiting_ms == 0) {
        lane->schema_waiting_ms = trouble[0] == '\0' ? 0 : clock_steady_ms();
    }
    (void)snprintf(lane->schema_trouble, sizeof(lane->schema_trouble), "%s", trouble);
}

/* The callbacks that would say so wait for the running one. */
static bool is_lease_ending(const struct weir_lease *lease)
{
    enum weir_lease_state state = weir_lease_get_state(lease);
    return state == WEIR_LEASE_LEAVING || state == WEIR_LEASE_GONE;
}

/* Decodes the record for the plan that the window has now. Called with the lock, which is free while it
 * waits for a schema. False: the lease ends, so that no further record follows. */
static bool wait_until_decoded(struct lane *lane, struct source_record *source,
                               struct decoding *room)
{
    for (bool is_first = true; !atomic_load(&lane->stop); is_first = false) {
        const struct plan *plan = lane->open_plan != NULL ? lane->open_plan : lane->newest;
        struct error why;
        enum status status = record_decode(&plan->spec, plan->registry, 0, source, room, &why);
        if (status != STATUS_BUSY) {
            note_schema_trouble(lane, status == STATUS_OK ? "" : why.text);
        }
        if (status == STATUS_OK || is_lease_ending(lane->lease)) {
            return status == STATUS_OK;
        }
        if (is_first) {
            (void)pthread_cond_broadcast(&lane->news); /* what it has gathered may be due */
        }
        (void)clock_wait(&lane->news, &lane->lock, clock_after_ms(SCHEMA_LOOK_MS));
    }
    return false;
}

/* In a topic that has grown, waits until the earlier changes of the record's key are delivered. A window
 * that was prepared has had its turn. Called with the lock, which is free meanwhile. False: the lease
 * ends. */
static bool wait_for_turn(struct lane *lane, struct window_mark at)
{
    struct key_order *order = lane->delivery->order;
    uint32_t shard = weir_lease_shard_number(lane->lease);
    if (order == NULL ||
        (lane->window.open.again && window_mark_compare(at, lane->window.open.end) <= 0)) {
        return true;
    }
    enum precedence_verdict verdict = order_judge(order, shard, at, 0, NULL);
    uint64_t shown_ms = verdict == PRECEDENCE_FREE ? 0 : clock_steady_ms() + TURN_SHOWN_MS;
    while (verdict != PRECEDENCE_FREE && !atomic_load(&lane->stop) &&
           !is_lease_ending(lane->lease)) {
        struct error why;
        if (verdict == PRECEDENCE_WAITS && order_is_awaited(order, shard, lane->window.open.from)) {
            (void)window_step(&lane->window, clock_steady_ms(),
                              &(struct window_input){.type = WINDOW_CUT});
        }
        (void)pthread_cond_broadcast(&lane->news); /* what it has gathered may be due */
        (void)pthread_mutex_unlock(&lane->lock);
        verdict = order_judge(order, shard, at, TURN_LOOK_MS, &why);
        (void)pthread_mutex_lock(&lane->lock);
        if (verdict != PRECEDENCE_FREE && clock_steady_ms() >= shown_ms) {
            note_schema_trouble(lane, why.text);
        }
    }
    return verdict == PRECEDENCE_FREE;
}

/* False: the shard is somebody else's, or soon will be. */
static bool take_record(struct lane *lane, const struct weir_read_record *record,
                        const struct weir_record_details *details, struct decoding *room)
{
    struct window_input input = {
        .type = WINDOW_RECORD, .at = record_mark(record), .bytes = record->data_size};
    if (!wait_for_turn(lane, input.at)) {
        return false;
    }
    wait_for_memory(lane);
    input.latest_ms = latest_ms_of(&lane->newest->spec, record->position.arrival_ms);
    if (lane->open_plan != NULL && lane->window.open.records > 0 &&
        (is_full_when_unpacked(lane) || needs_other_prefix(lane, record->position.arrival_ms))) {
        (void)window_step(&lane->window, clock_steady_ms(),
                          &(struct window_input){.type = WINDOW_CUT});
    }
    for (;;) {
        struct source_record source = source_record_of(record, details);
        if (!wait_until_decoded(lane, &source, room)) {
            return false;
        }
        if (!window_step(&lane->window, clock_steady_ms(), &input).refused) {
            add_record(lane, record, source);
            return true;
        }
        (void)pthread_cond_broadcast(&lane->news);
        (void)clock_wait(&lane->news, &lane->lock, clock_after_ms(LOOK_MS));
    }
}

void lane_take(struct lane *lane, const struct weir_delivery *records)
{
    struct delivery *delivery = lane->delivery;
    AUTO(decoding_release) struct decoding room = {.worker = lane->delivery->worker};
    uint64_t count = 0, bytes = 0;
    (void)pthread_mutex_lock(&lane->lock);
    lane->behind_records = records->behind_records + records->count; /* in case one has to wait */
    for (; count < records->count && take_record(lane, &records->records[count],
                                                 weir_lease_details(lane->lease, count), &room);
         count++) {
        bytes += records->records[count].data_size;
        lane->behind_records--;
    }
    atomic_fetch_add(&delivery->worker->records, count);
    atomic_fetch_add(&delivery->worker->bytes, bytes);
    atomic_fetch_add(&delivery->records, count);
    atomic_fetch_add(&delivery->bytes, bytes);
    lane->behind_bytes = records->behind_bytes;
    lane->behind_ms = records->behind_ms;
    (void)pthread_cond_broadcast(&lane->news);
    (void)pthread_mutex_unlock(&lane->lock);
}

void lane_settle(struct lane *lane, uint32_t ms)
{
    uint64_t until = clock_steady_ms() + ms;
    (void)pthread_mutex_lock(&lane->lock);
    while (lane->window.under_way != WINDOW_WAIT && lane->window.leased &&
           lane->trouble[0] == '\0' && clock_steady_ms() < until) {
        (void)clock_wait(&lane->news, &lane->lock, clock_after_ms(until - clock_steady_ms() + 1));
    }
    (void)pthread_mutex_unlock(&lane->lock);
}

void lane_free(struct lane *lane)
{
    struct delivery *delivery = lane->delivery;
    atomic_store(&lane->stop, true);
    (void)pthread_mutex_lock(&lane->lock);
    lane->quit = true;
    (void)pthread_cond_broadcast(&lane->news);
    (void)pthread_mutex_unlock(&lane->lock);
    (void)pthread_join(lane->thread, NULL);
    (void)pthread_mutex_lock(&delivery->lock);
    list_remove(&lane->node);
    (void)pthread_mutex_unlock(&delivery->lock);
    free_sent(lane);
    memory_return(delivery, lane->open.bytes);
    atomic_fetch_sub(&delivery->worker->lanes, 1);
    bundle_release(&lane->open);
    evaluator_free(lane->evaluator);
    free(lane->rewound.list);
    plan_drop(lane->open_plan);
    plan_drop(lane->newest);
    (void)pthread_mutex_destroy(&lane->lock);
    (void)pthread_cond_destroy(&lane->news);
    free(lane);
}
