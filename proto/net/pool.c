#include "proto/net/pool.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/net/pool_member.h"

/* ---- mail ---- */

static void deliver(struct pool_member *from, struct pool_member *to)
{
    struct outbox *outbox = &from->outbox[to->index];
    struct list *before = atomic_load_explicit(&to->inbox, memory_order_relaxed);
    do {
        outbox->oldest->next = before;
    } while (!atomic_compare_exchange_weak(&to->inbox, &before, outbox->newest));
    bool is_urgent = outbox->is_urgent;
    *outbox = (struct outbox){0};
    if (is_urgent && atomic_exchange(&to->needs_wakeup, false)) {
        from->wakeups++;
        CHECK(uv_async_send(&to->wake) == 0);
    }
}

static void on_flush(struct net_turn *turn)
{
    struct pool_member *from = CONTAINER_OF(turn, struct pool_member, flush);
    for (uint32_t i = 0; i <= from->pool->count; i++) {
        if (from->outbox[i].newest != NULL) {
            deliver(from, &from->pool->members[i]);
        }
    }
}

void pool_post_deferred(struct net_loop *from, struct net_loop *to, struct net_mail *mail)
{
    CHECK(from != to && from->member->pool == to->member->pool);
    struct outbox *outbox = &from->member->outbox[to->member->index];
    net_turn_schedule(from, &from->member->flush);
    mail->node.next = outbox->newest;
    outbox->newest = &mail->node;
    if (outbox->oldest == NULL) {
        outbox->oldest = &mail->node;
    }
    from->member->sent++;
    from->member->sent_control +=
        from == from->member->pool->owner || to == from->member->pool->owner;
}

void net_post(struct net_loop *from, struct net_loop *to, struct net_mail *mail)
{
    pool_post_deferred(from, to, mail);
    from->member->outbox[to->member->index].is_urgent = true;
}

static void run_mails(struct pool_member *member)
{
    struct list *oldest = NULL, *next;
    for (struct list *node = atomic_exchange(&member->inbox, NULL); node != NULL; node = next) {
        next = node->next;
        node->next = oldest;
        oldest = node;
    }
    for (struct list *node = oldest; node != NULL; node = next) {
        struct net_mail *mail = CONTAINER_OF(node, struct net_mail, node);
        next = node->next;
        member->received++;
        mail->run(mail);
    }
}

void net_pool_metrics(const struct net_loop *loop, struct metrics *m)
{
    const struct pool_member *member = loop->member;
    metrics_one(m, "weir_mails_total", METRIC_COUNTER, "Messages between event loops.",
                member == NULL ? 0 : (double)member->sent);
    metrics_one(m, "weir_control_mails_total", METRIC_COUNTER,
                "Of weir_mails_total, those from or to the control thread.",
                member == NULL ? 0 : (double)member->sent_control);
    metrics_one(m, "weir_mail_wakeups_total", METRIC_COUNTER,
                "Wake-ups of an event loop for messages from another.",
                member == NULL ? 0 : (double)member->wakeups);
}

/* ---- visits ---- */

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) {
        CHECK(errno == EINTR);
    }
}

void pool_catch_up(struct pool_member *member)
{
    struct net_pool *pool = member->pool;
    pool_note_awake(member->loop);
    atomic_store_explicit(&member->due_ms, uv_now(member->loop->uv), memory_order_relaxed);
    if (member->visits == atomic_load(&pool->visits)) {
        return;
    }
    member->visits++;
    uv_update_time(member->loop->uv); /* no time that the owner has noted is in the future here */
    run_mails(member);
    pool->visit(pool->context, member->index);
    if (atomic_fetch_sub(&pool->unvisited, 1) == 1) {
        CHECK(sem_post(&pool->visited) == 0);
    }
}

void pool_receive(struct pool_member *member)
{
    pool_catch_up(member);
    run_mails(member);
}

/* A sender writes the inbox and then reads the flag. This does the reverse, so at least one of them
 * sees what the other wrote. */
bool pool_may_sleep(struct pool_member *member)
{
    atomic_store_explicit(&member->due_ms, heap_next(&member->loop->timers), memory_order_relaxed);
    atomic_store(&member->needs_wakeup, true);
    if (atomic_load(&member->inbox) == NULL) {
        return true;
    }
    atomic_store(&member->needs_wakeup, false);
    return false;
}

static void on_wake(uv_async_t *wake)
{
    pool_receive(CONTAINER_OF(wake, struct pool_member, wake));
}

bool net_pool_is_late(const struct net_pool *pool, uint32_t by_ms)
{
    uint64_t now_ms = net_now_ms(pool->owner);
    for (uint32_t i = 0; pool->members != NULL && i < pool->count; i++) {
        uint64_t due_ms = atomic_load_explicit(&pool->members[i].due_ms, memory_order_relaxed);
        if (due_ms < now_ms && now_ms - due_ms >= by_ms) {
            return true;
        }
    }
    return false;
}

void net_pool_visit(struct net_pool *pool, net_visit_fn *visit, void *context)
{
    CHECK_HOME(pool->owner->home);
    if (pool->members == NULL) {
        visit(context, 0);
        return;
    }
    on_flush(&pool->owner->member->flush);
    pool->visit = visit;
    pool->context = context;
    atomic_store(&pool->unvisited, pool->count);
    atomic_store(&pool->visits, ++pool->owner->member->visits);
    for (uint32_t i = 0; i < pool->count; i++) {
        CHECK(uv_async_send(&pool->members[i].wake) == 0);
    }
    wait_for(&pool->visited);
    uv_update_time(pool->owner->uv);
}

/* ---- life ---- */

struct net_loop *net_pool_loop(const struct net_pool *pool, uint32_t index)
{
    CHECK(index < pool->count);
    return pool->members == NULL ? pool->owner : pool->members[index].loop;
}

static bool join(struct net_pool *pool, uint32_t index, struct net_loop *loop)
{
    struct pool_member *member = &pool->members[index];
    if (loop == NULL || uv_async_init(loop->uv, &member->wake, on_wake) != 0) {
        return false;
    }
    member->pool = pool;
    member->index = index;
    member->loop = loop;
    net_turn_init(&member->flush, on_flush);
    loop->member = member;
    loop->process = pool->owner->process;
    return true;
}

static void free_loop(struct net_loop *loop)
{
    if (loop != NULL && loop->member != NULL) {
        net_turn_cancel(&loop->member->flush);
        uv_close((uv_handle_t *)&loop->member->wake, NULL);
    }
    net_loop_free(loop);
}

static void *run_thread(void *argument)
{
    struct pool_member *member = argument;
    struct net_pool *pool = member->pool;
    char name[16];
    (void)snprintf(name, sizeof(name), "loop-%u", member->index + 1);
    (void)pthread_setname_np(pthread_self(), name);
    member->loop->home = home_here();
    net_loop_run(member->loop);
    wait_for(&pool->may_end); /* the owner may still be inside net_loop_stop() */
    free_loop(member->loop);
    if (pool->visit != NULL) {
        pool->visit(pool->context, member->index);
    }
    return NULL;
}

static void end_threads(struct net_pool *pool, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        net_loop_stop(pool->members[i].loop);
    }
    for (uint32_t i = 0; i < count; i++) {
        CHECK(sem_post(&pool->may_end) == 0);
    }
    for (uint32_t i = 0; i < count; i++) {
        CHECK(pthread_join(pool->members[i].thread, NULL) == 0);
    }
}

static bool start_threads(struct net_pool *pool)
{
    uint32_t started = 0;
    CHECK(sem_init(&pool->visited, 0, 0) == 0 && sem_init(&pool->may_end, 0, 0) == 0);
    for (; started < pool->count; started++) {
        struct pool_member *member = &pool->members[started];
        struct net_loop *loop = net_loop_new(NULL);
        if (!join(pool, started, loop) ||
            pthread_create(&member->thread, NULL, run_thread, member) != 0) {
            free_loop(loop);
            break;
        }
    }
    if (started == pool->count && join(pool, started, pool->owner)) {
        return true;
    }
    end_threads(pool, started);
    return false;
}

struct net_pool *net_pool_new(struct net_loop *owner, uint32_t count)
{
    CHECK(count >= 1 && count <= NET_POOL_MAX);
    struct net_pool *pool = calloc(1, sizeof(*pool));
    if (pool == NULL) {
        return NULL;
    }
    pool->owner = owner;
    pool->count = count;
    owner->home = home_here();
    if (count == 1) {
        return pool;
    }
    pool->members = calloc(count + (size_t)1, sizeof(*pool->members));
    if (pool->members == NULL || !start_threads(pool)) {
        free(pool->members);
        free(pool);
        return NULL;
    }
    return pool;
}

struct census {
    const struct net_pool *pool;
    _Atomic uint64_t objects, sent, received;
};

static void count_member(void *context, uint32_t index)
{
    struct census *census = context;
    CHECK(census->pool->members != NULL);
    const struct pool_member *member = &census->pool->members[index];
    census->objects += member->loop->objects + loop_has_work(member->loop);
    census->sent += member->sent;
    census->received += member->received;
}

/* Loops are not counted at one instant. But if all mail that one census finds sent had been received
 * by the census before, none is under way. */
static void wait_until_quiet(struct net_pool *pool)
{
    for (uint64_t received = UINT64_MAX;; uv_sleep(1)) {
        struct census census = {.pool = pool};
        (void)uv_run(pool->owner->uv, UV_RUN_NOWAIT);
        net_pool_visit(pool, count_member, &census);
        count_member(&census, pool->count);
        if (census.objects == 0 && census.sent == received) {
            return;
        }
        received = census.received;
    }
}

void net_pool_free(struct net_pool *pool, net_visit_fn *on_freed, void *context)
{
    if (pool->members == NULL) {
        free_loop(pool->owner);
        on_freed(context, 0);
    } else {
        wait_until_quiet(pool);
        free_loop(pool->owner);
        pool->visit = on_freed;
        pool->context = context;
        end_threads(pool, pool->count);
    }
    free(pool->members);
    free(pool);
}
