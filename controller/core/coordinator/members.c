/* The members of a group: their tables, their bytes and their protocols. */
#include <stdlib.h>

#include "base/hash.h"
#include "controller/core/coordinator/internal.h"

struct member *member_by_id(const struct group *g, const char *id)
{
    IDMAP_FOR_KEY (node, &g->ids, hash_name(bytes_of_string(id))) {
        struct member *m = CONTAINER_OF(node, struct member, by_id);
        if (strcmp(m->row->id, id) == 0) {
            return m;
        }
    }
    return NULL;
}

struct member *member_by_instance(const struct group *g, const char *instance)
{
    IDMAP_FOR_KEY (node, &g->instances, hash_name(bytes_of_string(instance))) {
        struct member *m = CONTAINER_OF(node, struct member, by_instance);
        if (strcmp(m->row->instance, instance) == 0) {
            return m;
        }
    }
    return NULL;
}

struct member *member_identify(const struct group *g, const char *id, const char *instance,
                               kafka_group_error *error)
{
    struct member *m = g == NULL             ? NULL
                       : instance[0] == '\0' ? member_by_id(g, id)
                                             : member_by_instance(g, instance);
    *error = m == NULL || m->phase == MEMBER_PENDING ? GROUP_ERROR(UNKNOWN_MEMBER_ID)
             : strcmp(m->row->id, id) != 0           ? GROUP_ERROR(FENCED_INSTANCE_ID)
                                                     : GROUP_ERROR(NONE);
    return *error == GROUP_ERROR(NONE) ? m : NULL;
}

static Weir__KafkaMember *copy_row(const Weir__KafkaMember *row)
{
    uint8_t *packed = malloc(weir__kafka_member__get_packed_size(row) + 1);
    Weir__KafkaMember *copy =
        packed == NULL
            ? NULL
            : weir__kafka_member__unpack(NULL, weir__kafka_member__pack(row, packed), packed);
    free(packed);
    return copy;
}

static void count_bytes(struct coordinator *k, struct member *m, size_t bytes)
{
    m->group->bytes += bytes - m->bytes;
    k->counts.members_bytes += bytes - m->bytes;
    m->bytes = bytes;
}

static void recount(struct coordinator *k, struct member *m)
{
    count_bytes(k, m, MEMBER_OVERHEAD_BYTES + weir__kafka_member__get_packed_size(m->row));
}

static void index_id(struct member *m)
{
    m->by_id.key = hash_name(bytes_of_string(m->row->id));
    idmap_insert(&m->group->ids, &m->by_id);
}

struct member *member_add(struct coordinator *k, struct group *g, const Weir__KafkaMember *row,
                          bool is_pending)
{
    struct member *m = calloc(1, sizeof(*m));
    if (m == NULL || !heap_room(&k->sessions, (uint32_t)k->counts.members + 1) ||
        (m->row = copy_row(row)) == NULL) {
        free(m);
        return NULL;
    }
    m->group = g;
    m->phase = is_pending ? MEMBER_PENDING : MEMBER_NEW;
    list_push(is_pending ? &g->pending : &g->members, &m->node);
    index_id(m);
    if (member_is_static(m)) {
        m->by_instance.key = hash_name(bytes_of_string(row->instance));
        idmap_insert(&g->instances, &m->by_instance);
    }
    if (!is_pending && g->member_count++ == 0) {
        g->leader = m;
    }
    k->counts.members++;
    recount(k, m);
    return m;
}

bool member_update(struct coordinator *k, struct member *m, const Weir__KafkaMember *row)
{
    Weir__KafkaMember merged = *row;
    merged.instance = m->row->instance;
    merged.assignment = m->row->assignment;
    Weir__KafkaMember *copy = copy_row(&merged);
    if (copy == NULL) {
        return false;
    }
    idmap_remove(&m->group->ids, &m->by_id);
    weir__kafka_member__free_unpacked(m->row, NULL);
    m->row = copy;
    index_id(m);
    recount(k, m);
    return true;
}

bool member_assign(struct coordinator *k, struct member *m, ProtobufCBinaryData assignment)
{
    uint8_t *copy = NULL;
    if (assignment.len > 0) {
        if ((copy = malloc(assignment.len)) == NULL) {
            return false;
        }
        memcpy(copy, assignment.data, assignment.len);
    }
    free(m->row->assignment.data);
    m->row->assignment = (ProtobufCBinaryData){.data = copy, .len = assignment.len};
    recount(k, m);
    return true;
}

void member_remove(struct coordinator *k, struct member *m)
{
    struct group *g = m->group;
    reply_to_join(k, m, GROUP_ERROR(UNKNOWN_MEMBER_ID));
    reply_to_sync(k, m, GROUP_ERROR(UNKNOWN_MEMBER_ID));
    list_remove(&m->node);
    idmap_remove(&g->ids, &m->by_id);
    if (member_is_static(m)) {
        idmap_remove(&g->instances, &m->by_instance);
    }
    heap_remove(&k->sessions, &m->session);
    g->member_count -= m->phase != MEMBER_PENDING;
    if (g->leader == m) {
        g->leader = list_empty(&g->members) ? NULL : member_of(g->members.next);
    }
    k->counts.members--;
    count_bytes(k, m, 0);
    weir__kafka_member__free_unpacked(m->row, NULL);
    free(m);
}

void member_heard(struct coordinator *k, struct member *m)
{
    heap_put(&k->sessions, &m->session,
             k->now_ms + (m->phase == MEMBER_NEW ? NEW_MEMBER_MS : (uint64_t)m->row->session_ms));
}

/* ---- protocols ---- */

Weir__KafkaMember__Protocol **member_offer(const Weir__KafkaMember *row, const char *protocol)
{
    for (size_t i = 0; i < row->n_protocols; i++) {
        if (strcmp(row->protocols[i]->name, protocol) == 0) {
            return &row->protocols[i];
        }
    }
    return NULL;
}

bool members_all_offer(const struct group *g, const char *protocol)
{
    LIST_FOR_EACH (node, &g->members) {
        if (member_offer(member_of(node)->row, protocol) == NULL) {
            return false;
        }
    }
    return true;
}

/* A tie goes to the protocol that the leader prefers. */
const char *members_choose_protocol(const struct group *g)
{
    const Weir__KafkaMember *leader = g->leader->row;
    bool is_common[KAFKA_PROTOCOLS_MAX] = {false};
    uint32_t votes[KAFKA_PROTOCOLS_MAX] = {0};
    CHECK(leader->n_protocols <= KAFKA_PROTOCOLS_MAX);
    for (size_t i = 0; i < leader->n_protocols; i++) {
        is_common[i] = members_all_offer(g, leader->protocols[i]->name);
    }
    LIST_FOR_EACH (node, &g->members) {
        const Weir__KafkaMember *row = member_of(node)->row;
        for (size_t i = 0; i < row->n_protocols; i++) {
            Weir__KafkaMember__Protocol **offer = member_offer(leader, row->protocols[i]->name);
            if (offer != NULL && is_common[offer - leader->protocols]) {
                votes[offer - leader->protocols]++;
                break;
            }
        }
    }
    size_t best = 0;
    for (size_t i = 1; i < leader->n_protocols; i++) {
        best = votes[i] > votes[best] ? i : best;
    }
    CHECK(votes[best] > 0); /* nobody is admitted without a protocol that all others offer */
    return leader->protocols[best]->name;
}
