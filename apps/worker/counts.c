#include "apps/worker/counts.h"

#include <stdlib.h>

#include "apps/worker/internal.h"
#include "base/clock.h"
#include "client/admin/admin.h"
#include "lib/flow/flaws.h"
#include "lib/flow/totals.h"

enum { COUNTS_PAUSE_MS = 250, COUNTS_CALL_MS = 2000, COUNTS_CLOSE_MS = 2000 };

struct waiting_count {
    struct idmap_node node;
    struct list in_order;
    uint64_t ticket;
    Weir__FlowIncrement increment; /* owns its reason, which may be NULL */
    struct waiting_flaws {
        struct flow_flaws sum;
        Weir__TableFlaws message;
    } * flaws; /* owned; NULL: it has none */
    uint8_t subscription[UUID_BYTES];
    uint8_t exceptions[];
};

Weir__FlowIncrement increment_of(uint64_t owner)
{
    Weir__FlowIncrement increment = WEIR__FLOW_INCREMENT__INIT;
    increment.owner = owner;
    return increment;
}

void increment_add(Weir__FlowIncrement *increment, enum flow_outcome outcome, uint64_t count,
                   const char *reason)
{
    uint64_t *const of[FLOW_OUTCOMES] = {&increment->delivered, &increment->filtered,
                                         &increment->rejected, &increment->given_up};
    *of[outcome] += count;
    increment->reason = reason != NULL && count > 0 ? admin_text(reason) : increment->reason;
}

/* ---- adding ---- */

static bool is_same_lane(const Weir__FlowIncrement *a, const Weir__FlowIncrement *b)
{
    return a->owner == b->owner && a->lane == b->lane && a->run == b->run &&
           (a->revision | b->revision) == 0 &&
           bytes_equal(bytes_of(a->subscription.data, a->subscription.len),
                       bytes_of(b->subscription.data, b->subscription.len));
}

static struct waiting_count *find_waiting(struct count_outbox *box, const Weir__FlowIncrement *like)
{
    struct bytes subscription = bytes_of(like->subscription.data, like->subscription.len);
    uint64_t key = idmap_mix(like->owner) + like->lane + like->bucket +
                   (subscription.size > 0 ? get_u64(subscription.data) : 0);
    IDMAP_FOR_KEY (node, &box->waiting, key) {
        struct waiting_count *waiting = CONTAINER_OF(node, struct waiting_count, node);
        if (is_same_lane(&waiting->increment, like)) {
            return waiting;
        }
    }
    struct waiting_count *waiting = malloc(sizeof(*waiting) + like->exceptions.len);
    CHECK(waiting != NULL); /* a restart begins at the checkpoints */
    *waiting = (struct waiting_count){.node.key = key, .increment = increment_of(like->owner)};
    waiting->increment.lane = like->lane;
    waiting->increment.run = like->run;
    waiting->increment.reason = NULL;
    waiting->increment.revision = like->revision;
    waiting->increment.bucket = like->bucket;
    if (like->exceptions.len > 0) {
        memcpy(waiting->exceptions, like->exceptions.data, like->exceptions.len);
        waiting->increment.exceptions =
            (ProtobufCBinaryData){like->exceptions.len, waiting->exceptions};
    }
    if (subscription.size > 0) {
        CHECK(subscription.size == UUID_BYTES);
        memcpy(waiting->subscription, subscription.data, UUID_BYTES);
        waiting->increment.subscription = (ProtobufCBinaryData){UUID_BYTES, waiting->subscription};
    }
    idmap_insert(&box->waiting, &waiting->node);
    list_push(&box->others, &waiting->in_order);
    return waiting;
}

static void make_urgent(struct count_outbox *box, struct waiting_count *waiting)
{
    if (waiting->ticket == 0) {
        waiting->ticket = ++box->tickets;
        list_remove(&waiting->in_order);
        list_push(&box->urgent, &waiting->in_order);
        (void)pthread_cond_signal(&box->has_work);
    }
}

static void make_first_urgent(struct count_outbox *box, struct list *from, size_t most)
{
    for (size_t i = 0; i < most && !list_empty(from); i++) {
        make_urgent(box, CONTAINER_OF(from->next, struct waiting_count, in_order));
    }
}

static void merge_increment(struct waiting_count *waiting, const Weir__FlowIncrement *from)
{
    Weir__FlowIncrement *to = &waiting->increment;
    bool is_later = from->offset != to->offset ? from->offset > to->offset
                                               : from->sub_sequence > to->sub_sequence;
    if (from->lane != 0 && !is_later) {
        return;
    }
    if (from->run != FLOW_RUN_TOTALS) {
        to->offset = from->offset;
    } else if (from->offset != 0) { /* they replace the totals that wait */
        to->offset = from->offset;
        to->delivered = to->errors = 0;
    }
    to->sub_sequence = from->sub_sequence;
    to->destination = from->destination;
    to->delivered += from->delivered;
    to->filtered += from->filtered;
    to->rejected += from->rejected;
    to->given_up += from->given_up;
    to->errors += from->errors;
    to->unconverted += from->unconverted;
    to->delivered_bytes += from->delivered_bytes;
    to->converted_bytes += from->converted_bytes;
    to->notifications += from->notifications;
    if (from->flaws != NULL) {
        waiting->flaws =
            waiting->flaws != NULL ? waiting->flaws : calloc(1, sizeof(*waiting->flaws));
        CHECK(waiting->flaws != NULL); /* as in find_waiting() */
        flow_flaws_add(&waiting->flaws->sum, from->flaws);
        to->flaws = flow_flaws_message(&waiting->flaws->sum, &waiting->flaws->message);
    }
    if (from->reason[0] != '\0') {
        char reason[FLOW_REASON_BYTES];
        flow_reason_copy(reason, from->reason);
        free(to->reason);
        to->reason = strdup(reason);
    }
}

uint64_t worker_count(struct worker_process *process, const Weir__FlowIncrement *increment)
{
    return worker_count_as(process, increment, COUNT_NORMAL);
}

uint64_t worker_count_as(struct worker_process *process, const Weir__FlowIncrement *increment,
                         enum count_priority priority)
{
    struct count_outbox *box = &runtime_of(process)->counts;
    if (flow_increment_is_empty(increment) && increment->exceptions.len == 0) {
        return 0;
    }
    (void)pthread_mutex_lock(&box->lock);
    bool wakes = box->waiting.count == 0;
    struct waiting_count *waiting = find_waiting(box, increment);
    if (priority >= COUNT_URGENT ||
        (increment->lane | increment->rejected | increment->given_up) != 0) {
        make_urgent(box, waiting);
    }
    uint64_t ticket = waiting->ticket;
    merge_increment(waiting, increment);
    if (wakes) {
        (void)pthread_cond_signal(&box->has_work);
    }
    (void)pthread_mutex_unlock(&box->lock);
    return ticket;
}

uint64_t worker_counts_flush(struct worker_process *process)
{
    struct count_outbox *box = &runtime_of(process)->counts;
    (void)pthread_mutex_lock(&box->lock);
    make_first_urgent(box, &box->others, SIZE_MAX);
    uint64_t ticket = box->tickets;
    (void)pthread_mutex_unlock(&box->lock);
    return ticket;
}

bool worker_count_wait(struct worker_process *process, uint64_t ticket, uint32_t ms)
{
    struct count_outbox *box = &runtime_of(process)->counts;
    uint64_t now_ms = clock_steady_ms(), until_ms = now_ms + ms;
    (void)pthread_mutex_lock(&box->lock);
    for (; box->stored < ticket && !box->is_refused && now_ms < until_ms;
         now_ms = clock_steady_ms()) {
        (void)clock_wait(&box->has_stored, &box->lock, clock_after_ms(until_ms - now_ms));
    }
    bool is_done = box->stored >= ticket || box->is_refused;
    (void)pthread_mutex_unlock(&box->lock);
    return is_done;
}

bool worker_counts_are_refused(struct worker_process *process)
{
    return worker_count_wait(process, UINT64_MAX, 0); /* no such ticket is ever stored */
}

size_t worker_counts_waiting(struct worker_process *process)
{
    struct count_outbox *box = &runtime_of(process)->counts;
    (void)pthread_mutex_lock(&box->lock);
    size_t count = box->is_refused ? 0 : box->waiting.count;
    (void)pthread_mutex_unlock(&box->lock);
    return count;
}

/* ---- the thread; all with the lock ---- */

static void take_urgent(struct count_outbox *box, Weir__FlowCount *call)
{
    for (size_t rows = 0; rows < FLOW_INCREMENTS_MAX && !list_empty(&box->urgent);) {
        struct waiting_count *waiting =
            CONTAINER_OF(list_pop(&box->urgent), struct waiting_count, in_order);
        idmap_remove(&box->waiting, &waiting->node);
        call->increments[call->n_increments++] = &waiting->increment;
        rows += flow_increment_rows(&waiting->increment);
    }
}

static bool is_given_up(const struct count_outbox *box)
{
    return box->close_at_ms != 0 && (box->is_refused || clock_steady_ms() >= box->close_at_ms);
}

/* Repeats the call unchanged until it is stored, and empties it. The lock is free meanwhile. */
static void send_counts(struct worker_runtime *runtime, Weir__FlowCount *call)
{
    struct count_outbox *box = &runtime->counts;
    const struct admin_question question = {.method = RPC_FLOW_COUNT, .body = &call->base};
    call->sequence++;
    for (enum weir_status status = WEIR_UNAVAILABLE; status != WEIR_OK && !is_given_up(box);) {
        (void)pthread_mutex_unlock(&box->lock);
        status =
            admin_ask(runtime->process.client, &question, ADMIN_WAIT(COUNTS_CALL_MS, NULL, NULL));
        if (status != WEIR_OK) {
            clock_sleep_ms(COUNTS_PAUSE_MS);
        }
        (void)pthread_mutex_lock(&box->lock);
        box->is_refused =
            status == WEIR_UNSUPPORTED || status == WEIR_INVALID || status == WEIR_DENIED;
        (void)pthread_cond_broadcast(&box->has_stored);
    }
    for (size_t i = 0; i < call->n_increments; i++) {
        struct waiting_count *sent =
            CONTAINER_OF(call->increments[i], struct waiting_count, increment);
        box->stored = sent->ticket;
        free(sent->increment.reason);
        free(sent->flaws);
        free(sent);
    }
    call->n_increments = 0;
}

static void *run_outbox(void *context)
{
    struct worker_runtime *runtime = context;
    struct count_outbox *box = &runtime->counts;
    Weir__FlowIncrement *increments[FLOW_INCREMENTS_MAX];
    Weir__FlowCount call = WEIR__FLOW_COUNT__INIT;
    call.sender = runtime->process.nonce;
    call.increments = increments;
    (void)pthread_mutex_lock(&box->lock);
    for (uint64_t others_at_ms = 0; box->close_at_ms == 0 || box->waiting.count > 0;) {
        uint64_t now_ms = clock_steady_ms();
        if (box->waiting.count > 0 && (now_ms >= others_at_ms || box->close_at_ms != 0)) {
            make_first_urgent(box, &box->others, FLOW_INCREMENTS_MAX);
            others_at_ms = now_ms + COUNTS_PAUSE_MS;
        }
        take_urgent(box, &call);
        if (call.n_increments > 0) {
            send_counts(runtime, &call);
        } else if (box->waiting.count > 0) {
            (void)clock_wait(&box->has_work, &box->lock, clock_after_ms(others_at_ms - now_ms));
        } else {
            (void)pthread_cond_wait(&box->has_work, &box->lock);
        }
    }
    (void)pthread_mutex_unlock(&box->lock);
    return NULL;
}

enum status worker_counts_open(struct worker_runtime *runtime, struct error *error)
{
    struct count_outbox *box = &runtime->counts;
    (void)pthread_mutex_init(&box->lock, NULL);
    (void)pthread_cond_init(&box->has_work, NULL);
    (void)pthread_cond_init(&box->has_stored, NULL);
    list_init(&box->urgent);
    list_init(&box->others);
    return pthread_create(&box->thread, NULL, run_outbox, runtime) == 0
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "cannot start a thread");
}

void worker_counts_close(struct worker_runtime *runtime)
{
    struct count_outbox *box = &runtime->counts;
    (void)pthread_mutex_lock(&box->lock);
    box->close_at_ms = clock_steady_ms() + COUNTS_CLOSE_MS;
    (void)pthread_cond_signal(&box->has_work);
    (void)pthread_mutex_unlock(&box->lock);
    (void)pthread_join(box->thread, NULL);
}
