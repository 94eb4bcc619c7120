/* The table of groups: how they come from the rows and go back there, and their timers. */
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/minmax.h"
#include "controller/core/coordinator/internal.h"

struct coordinator *coordinator_new(const struct coordinator_limits *limits,
                                    coordinator_answer *answer)
{
    struct coordinator *k = calloc(1, sizeof(*k));
    if (k != NULL) {
        k->limits = *limits;
        k->answer = answer;
        list_init(&k->changed);
    }
    return k;
}

struct group *group_named(const struct coordinator *k, const char *name)
{
    IDMAP_FOR_KEY (node, &k->groups, hash_name(bytes_of_string(name))) {
        struct group *g = CONTAINER_OF(node, struct group, by_name);
        if (strcmp(g->name, name) == 0) {
            return g;
        }
    }
    return NULL;
}

struct group *group_new(struct coordinator *k, const char *name)
{
    struct group *g = heap_room(&k->deadlines, k->groups.count + 1) ? calloc(1, sizeof(*g)) : NULL;
    if (g != NULL) {
        list_init(&g->changed_node);
        list_init(&g->members);
        list_init(&g->pending);
        (void)snprintf(g->name, sizeof(g->name), "%s", name);
        g->by_name.key = hash_name(bytes_of_string(name));
        idmap_insert(&k->groups, &g->by_name);
    }
    return g;
}

static void group_free(struct coordinator *k, struct group *g)
{
    LIST_FOR_EACH_SAFE (node, &g->members) {
        struct member *m = member_of(node);
        void *const callers[] = {m->joining, m->syncing};
        m->joining = m->syncing = NULL;
        member_remove(k, m);
        for (size_t i = 0; i < 2; i++) {
            if (callers[i] != NULL) {
                k->answer(callers[i], NULL);
            }
        }
    }
    LIST_FOR_EACH_SAFE (node, &g->pending) {
        member_remove(k, member_of(node));
    }
    idmap_clear(&g->ids);
    idmap_clear(&g->instances);
    list_remove(&g->changed_node);
    heap_remove(&k->deadlines, &g->deadline);
    idmap_remove(&k->groups, &g->by_name);
    free(g);
}

void coordinator_free(struct coordinator *k)
{
    if (k == NULL) {
        return;
    }
    IDMAP_FOR_EACH (node, &k->groups) {
        group_free(k, CONTAINER_OF(node, struct group, by_name));
    }
    idmap_clear(&k->groups);
    free(k->sessions.items);
    free(k->deadlines.items);
    free(k);
}

bool coordinator_holds(const struct coordinator *k, const char *name)
{
    return group_named(k, name) != NULL;
}

const struct coordinator_counts *coordinator_counts(const struct coordinator *k)
{
    return &k->counts;
}

/* ---- the rows ---- */

enum status coordinator_load(struct coordinator *k, uint64_t now_ms, const Weir__KafkaGroup *stored)
{
    CHECK(now_ms >= k->now_ms && !coordinator_holds(k, stored->name));
    k->now_ms = now_ms;
    struct group *g = group_new(k, stored->name);
    if (g == NULL) {
        return STATUS_NO_MEMORY;
    }
    g->state = stored->state;
    g->generation = stored->generation;
    (void)snprintf(g->protocol_type, sizeof(g->protocol_type), "%s", stored->protocol_type);
    (void)snprintf(g->protocol, sizeof(g->protocol), "%s", stored->protocol);
    for (size_t i = 0; i < stored->n_members; i++) {
        struct member *m = member_add(k, g, stored->members[i], false);
        if (m == NULL) {
            group_free(k, g);
            return STATUS_NO_MEMORY;
        }
        m->phase = g->state == GROUP_STATE(STABLE) ? MEMBER_SYNCED : MEMBER_JOINED;
        g->leader = strcmp(m->row->id, stored->leader) == 0 ? m : g->leader;
        member_heard(k, m);
        if (COORDINATOR_MUTANT(NO_FULL_SESSION)) {
            heap_put(&k->sessions, &m->session, now_ms + (uint64_t)m->row->session_ms / 8);
        }
    }
    if (g->state != GROUP_STATE(STABLE)) {
        heap_put(&k->deadlines, &g->deadline, now_ms + group_timeout_ms(g));
    }
    return STATUS_OK;
}

void group_must_store(struct coordinator *k, struct group *g)
{
    if (g->storage == GROUP_STORED) {
        g->storage = GROUP_CHANGED;
        list_push(&k->changed, &g->changed_node);
    } else if (g->storage == GROUP_STORING) {
        g->storage = GROUP_STORING_CHANGED;
    }
}

Weir__KafkaGroup *coordinator_take_changed(struct coordinator *k, struct arena *arena)
{
    if (list_empty(&k->changed)) {
        return NULL;
    }
    struct group *g = CONTAINER_OF(k->changed.next, struct group, changed_node);
    Weir__KafkaGroup *whole = group_message(g, true, true, arena);
    if (whole != NULL) {
        list_remove(&g->changed_node);
        g->storage = GROUP_STORING;
    }
    return whole;
}

void coordinator_stored(struct coordinator *k, uint64_t now_ms, const char *name, bool is_stored)
{
    struct group *g = group_named(k, name);
    CHECK(now_ms >= k->now_ms && g != NULL);
    CHECK(g->storage == GROUP_STORING || g->storage == GROUP_STORING_CHANGED);
    k->now_ms = now_ms;
    bool is_current = is_stored && g->storage == GROUP_STORING;
    g->storage = GROUP_STORED;
    if (!is_current) {
        group_must_store(k, g);
        return;
    }
    if (g->state == GROUP_STATE(COMPLETING_REBALANCE)) { /* only now can they begin to sync */
        heap_put(&k->deadlines, &g->deadline, now_ms + group_timeout_ms(g));
    }
    LIST_FOR_EACH (node, &g->members) {
        group_release(k, member_of(node));
    }
    group_advance(k, g);
}

bool coordinator_is_emptying(const struct coordinator *k, const char *name)
{
    const struct group *g = group_named(k, name);
    return g != NULL && g->state == GROUP_STATE(EMPTY) && g->storage != GROUP_STORED;
}

/* ---- time ---- */

/* A member that waits for us cannot heartbeat. Only a new one has a limit for that. */
static void session_ended(struct coordinator *k, struct member *m)
{
    struct group *g = m->group;
    bool waits = (m->joining != NULL || m->syncing != NULL) && m->phase != MEMBER_NEW;
    if ((waits && !COORDINATOR_MUTANT(WAITING_EXPIRES)) ||
        (COORDINATOR_MUTANT(SILENT_STAYS) && m->phase == MEMBER_SYNCED)) {
        heap_put(&k->sessions, &m->session, k->now_ms + (uint64_t)m->row->session_ms + 1);
        return;
    }
    k->counts.expirations += m->phase != MEMBER_PENDING;
    group_dismiss(k, m);
    group_advance(k, g);
}

static void deadline_passed(struct coordinator *k, struct group *g)
{
    heap_remove(&k->deadlines, &g->deadline);
    if (g->state != GROUP_STATE(EMPTY)) {
        group_expire(k, g);
        group_advance(k, g);
    } else if (g->storage == GROUP_STORED && list_empty(&g->pending)) {
        group_free(k, g);
    }
}

uint64_t coordinator_due_ms(const struct coordinator *k)
{
    return min_u64(heap_next(&k->sessions), heap_next(&k->deadlines));
}

void coordinator_tick(struct coordinator *k, uint64_t now_ms)
{
    CHECK(now_ms >= k->now_ms);
    k->now_ms = now_ms;
    while (coordinator_due_ms(k) <= now_ms) {
        if (heap_next(&k->sessions) <= heap_next(&k->deadlines)) {
            session_ended(k, CONTAINER_OF(k->sessions.items[1], struct member, session));
        } else {
            deadline_passed(k, CONTAINER_OF(k->deadlines.items[1], struct group, deadline));
        }
    }
}
