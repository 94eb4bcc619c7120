/* A32: the deletion of an archived stream waits until the store has what was acknowledged before it.
 * Otherwise an undo would lack the last `lag`, which readers are the least likely to have. The wait is
 * short, since a deletion may be what frees the disks while the store is away. */
#include <stdlib.h>
#include <string.h>

#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/context/fence.h"
#include "controller/rpc/internal.h"

enum {
    DELETION_WAIT_MS = 4000, /* a gateway's second attempt gets the reply */
    DELETION_LOOK_MS = 50,
    DELETION_SERIES_MS = 200, /* a broker's next deletion within so long is of the same request */
};

struct held_deletion {
    struct list node;
    struct session_call *call;
    command_answer *answer;
    struct deletion_wait wait;
    uint32_t stream, weight;
    char by[DB_EVENT_BY_BYTES];
    size_t size;
    uint8_t command[]; /* packed */
};

static bool deletion_waits(const struct controller *c, const struct db_stream *stream,
                           struct deletion_wait wait)
{
    return c->active && stream != NULL && !stream_is_hidden(stream->name) &&
           archive_local_s(c, stream) != 0 && controller_now(c) < wait.until_ms &&
           archive_has_working_worker(c) &&
           archive_safe_ms(c, stream, &(uint64_t){0}) < wait.asked_ms;
}

static void propose_held(struct controller *c, struct held_deletion *held)
{
    Weir__Command *command = weir__command__unpack(NULL, held->size, held->command);
    if (command == NULL) {
        reply_no_memory(held->call);
    } else {
        memcpy(c->engine->by, held->by, sizeof(held->by));
        Weir__Command proposed = *command; /* it will borrow `by` */
        command_for_call(c, held->call, &proposed, held->weight, held->answer);
        c->engine->by[0] = '\0';
        weir__command__free_unpacked(command, NULL);
    }
    c->node->deletions.proposed_ms = controller_now(c);
    list_remove(&held->node);
    free(held);
}

static void look_at_deletions(struct net_timer *timer);

static bool look_again(struct controller *c)
{
    struct net_timer *timer = &c->node->deletions.timer;
    return net_timer_is_set(timer) ||
           net_timer_start(c->options.loop, timer, controller_now(c) + DELETION_LOOK_MS,
                           look_at_deletions) == STATUS_OK;
}

static void look_at_deletions(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct node, deletions.timer)->controller;
    struct list *all = &c->node->deletions.held;
    for (struct list *at = all->next, *next; at != all; at = next) {
        struct held_deletion *held = CONTAINER_OF(at, struct held_deletion, node);
        next = at->next;
        if (!deletion_waits(c, watch_stream(c->watch, held->stream), held->wait) ||
            !look_again(c)) {
            propose_held(c, held);
        }
    }
}

/* Kafka's DeleteTopics names many topics, which the broker deletes one by one. They share one wait. */
static struct deletion_wait deletion_wait_of(struct controller *c, const struct session_call *call)
{
    struct deletions *d = &c->node->deletions;
    uint64_t now_ms = controller_now(c);
    if (call->caller.role != RPC_ROLE_BROKER || now_ms > d->proposed_ms + DELETION_SERIES_MS ||
        now_ms > d->last.until_ms + DELETION_WAIT_MS) {
        d->last = (struct deletion_wait){controller_clock_ms(c), now_ms + DELETION_WAIT_MS};
    }
    return d->last;
}

void deletions_propose(struct controller *c, struct session_call *call, Weir__Command *command,
                       const char *name, uint32_t weight, command_answer *answer)
{
    const struct db_stream *stream = watch_stream_find(c->watch, name);
    const struct deletion_wait wait = deletion_wait_of(c, call);
    if (!deletion_waits(c, stream, wait) ||
        fence_refusal(watch_settings(c->watch), command) != NULL) {
        c->node->deletions.proposed_ms = controller_now(c);
        command_for_call(c, call, command, weight, answer);
        return;
    }
    size_t size = weir__command__get_packed_size(command);
    struct held_deletion *held = look_again(c) ? malloc(sizeof(*held) + size) : NULL;
    if (held == NULL) {
        reply_no_memory(call);
        return;
    }
    *held = (struct held_deletion){
        .call = call, .answer = answer, .wait = wait, .stream = stream->id, .weight = weight};
    memcpy(held->by, c->engine->by, sizeof(held->by));
    held->size = weir__command__pack(command, held->command);
    list_push(&c->node->deletions.held, &held->node);
    archive_ask_flush(c, wait.asked_ms, wait.until_ms);
}

void deletions_close(struct controller *c)
{
    net_timer_stop(c->options.loop, &c->node->deletions.timer);
    look_at_deletions(&c->node->deletions.timer); /* we are not active, so all are refused */
}
