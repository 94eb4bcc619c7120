/* JoinGroup. */
#include <stdio.h>

#include "controller/core/coordinator/internal.h"

static bool fits_name(const char *name)
{
    return strlen(name) < KAFKA_GROUP_NAME_BYTES;
}

static kafka_group_error check_request(const struct coordinator *k, const Weir__KafkaMemberCall *in)
{
    const Weir__KafkaMember *row = in->member;
    if (row->session_ms < 0 || (uint32_t)row->session_ms < k->limits.session_min_ms ||
        (uint32_t)row->session_ms > k->limits.session_max_ms) {
        return GROUP_ERROR(INVALID_SESSION_TIMEOUT);
    }
    bool fits = fits_name(in->protocol_type) && fits_name(row->instance) &&
                row->n_protocols <= KAFKA_PROTOCOLS_MAX && row->assignment.len == 0 &&
                strlen(in->fresh_id) < KAFKA_MEMBER_ID_BYTES &&
                (row->id[0] != '\0' || in->fresh_id[0] != '\0');
    for (size_t i = 0; fits && i < row->n_protocols; i++) {
        fits = fits_name(row->protocols[i]->name);
    }
    return !fits ? GROUP_ERROR(INVALID_REQUEST)
           : weir__kafka_member__get_packed_size(row) > KAFKA_MEMBER_BYTES_MAX
               ? GROUP_ERROR(MESSAGE_TOO_LARGE)
               : GROUP_ERROR(NONE);
}

/* `g` may be NULL. */
static bool has_common_protocol(const struct group *g, const Weir__KafkaMemberCall *in)
{
    if (g == NULL || g->state == GROUP_STATE(EMPTY)) {
        return in->protocol_type[0] != '\0' && in->member->n_protocols > 0;
    }
    bool is_common = false;
    for (size_t i = 0; !is_common && i < in->member->n_protocols; i++) {
        is_common = members_all_offer(g, in->member->protocols[i]->name);
    }
    return is_common && strcmp(g->protocol_type, in->protocol_type) == 0;
}

/* `known` is the member that the row would replace, or NULL. One that does not grow always fits. */
static bool has_room(const struct coordinator *k, const struct group *g, const struct member *known,
                     const Weir__KafkaMember *row)
{
    size_t bytes = MEMBER_OVERHEAD_BYTES + weir__kafka_member__get_packed_size(row);
    size_t before = known == NULL ? 0 : known->bytes - known->row->assignment.len;
    if (bytes <= before) {
        return true;
    }
    return (known != NULL || g == NULL || g->ids.count < k->limits.group_members) &&
           (g == NULL ? 0 : g->bytes) + bytes - before <= KAFKA_GROUP_BYTES_MAX &&
           k->counts.members_bytes + bytes - before <= k->limits.members_bytes;
}

static bool offers_the_same(const Weir__KafkaMember *a, const Weir__KafkaMember *b)
{
    bool is_same = a->n_protocols == b->n_protocols;
    for (size_t i = 0; is_same && i < a->n_protocols; i++) {
        const Weir__KafkaMember__Protocol *x = a->protocols[i], *y = b->protocols[i];
        is_same = strcmp(x->name, y->name) == 0 &&
                  bytes_equal(bytes_of(x->metadata.data, x->metadata.len),
                              bytes_of(y->metadata.data, y->metadata.len));
    }
    return is_same;
}

/* Each of the next four returns the member. NULL: out of memory. */

static struct member *tell_id(struct coordinator *k, struct group *g, const Weir__KafkaMember *row)
{
    Weir__KafkaMember pending = WEIR__KAFKA_MEMBER__INIT;
    pending.id = row->id;
    pending.session_ms = row->session_ms;
    struct member *m = member_add(k, g, &pending, true);
    if (m != NULL) {
        member_heard(k, m);
    }
    return m;
}

static struct member *join_anew(struct coordinator *k, struct group *g, const char *protocol_type,
                                const Weir__KafkaMember *row)
{
    struct member *pending = member_by_id(g, row->id), *m = member_add(k, g, row, false);
    if (m == NULL) {
        return NULL;
    }
    if (pending != NULL) {
        member_remove(k, pending);
    }
    (void)snprintf(g->protocol_type, sizeof(g->protocol_type), "%s", protocol_type);
    member_heard(k, m);
    if (g->delay.state == DELAY_RUNS) {
        g->delay.state = DELAY_GOES_ON;
    }
    group_rebalance(k, g);
    return m;
}

/* A static member has restarted: the new ID takes the place of the old, which is fenced. */
static struct member *succeed(struct coordinator *k, struct member *m, const Weir__KafkaMember *row)
{
    struct group *g = m->group;
    reply_to_join(k, m, GROUP_ERROR(FENCED_INSTANCE_ID));
    reply_to_sync(k, m, GROUP_ERROR(FENCED_INSTANCE_ID));
    if (m == g->leader) {
        (void)snprintf(g->former_leader, sizeof(g->former_leader), "%s", m->row->id);
    }
    if (!member_update(k, m, row)) {
        return NULL;
    }
    member_heard(k, m);
    if (g->state != GROUP_STATE(STABLE) || strcmp(members_choose_protocol(g), g->protocol) != 0) {
        group_rebalance(k, g); /* the leader may be assigning to the old ID */
    } else if (!COORDINATOR_MUTANT(SUCCESSOR_UNSTORED)) {
        group_must_store(k, g);
    }
    return m;
}

/* The leader of a stable group joins in order to assign anew, as when a topic has appeared. Anybody
 * else whose offer is unchanged has only missed the reply. */
static struct member *rejoin(struct coordinator *k, struct member *m, const Weir__KafkaMember *row,
                             bool is_repeated)
{
    struct group *g = m->group;
    bool reassigns = m == g->leader && g->state == GROUP_STATE(STABLE) && !is_repeated;
    reply_to_join(k, m, GROUP_ERROR(REBALANCE_IN_PROGRESS));
    if (g->state == GROUP_STATE(PREPARING_REBALANCE) || reassigns ||
        !offers_the_same(m->row, row)) {
        if (!member_update(k, m, row)) {
            return NULL;
        }
        group_rebalance(k, g);
    }
    return m;
}

/* The member that the call is of, or whose place it takes; NULL: there is none yet. */
static struct member *find_joiner(const struct group *g, const Weir__KafkaMemberCall *in,
                                  kafka_group_error *error)
{
    const Weir__KafkaMember *row = in->member;
    *error = GROUP_ERROR(NONE);
    if (row->id[0] == '\0') {
        return g == NULL                  ? NULL
               : row->instance[0] != '\0' ? member_by_instance(g, row->instance)
                                          : member_by_id(g, in->fresh_id);
    }
    struct member *m = g == NULL || row->instance[0] != '\0' ? NULL : member_by_id(g, row->id);
    return m != NULL ? m : member_identify(g, row->id, row->instance, error);
}

void join_group(struct coordinator *k, const Weir__KafkaMemberCall *in, void *caller)
{
    struct group *g = group_named(k, in->group);
    bool lacks_id = in->member->id[0] == '\0';
    Weir__KafkaMember row = *in->member;
    row.id = lacks_id ? in->fresh_id : row.id;
    kafka_group_error error = check_request(k, in), identity;
    struct member *m = find_joiner(g, in, &identity);
    error = error != GROUP_ERROR(NONE)      ? error
            : !has_common_protocol(g, in)   ? GROUP_ERROR(INCONSISTENT_GROUP_PROTOCOL)
            : identity != GROUP_ERROR(NONE) ? identity
            : !has_room(k, g, m, &row)      ? GROUP_ERROR(GROUP_MAX_SIZE_REACHED)
                                            : GROUP_ERROR(NONE);
    if (error != GROUP_ERROR(NONE)) {
        reply_error(k, caller, error, in->member->id);
        return;
    }
    if (g == NULL) {
        if ((g = group_new(k, in->group)) == NULL) {
            k->answer(caller, NULL);
            return;
        }
        group_must_store(k, g); /* so that it is listed, and counted */
    }
    if (lacks_id && in->requires_id && row.instance[0] == '\0') {
        if (m != NULL || tell_id(k, g, &row) != NULL) {
            reply_error(k, caller, GROUP_ERROR(MEMBER_ID_REQUIRED), row.id);
            return;
        }
    } else if (m == NULL || m->phase == MEMBER_PENDING) {
        m = join_anew(k, g, in->protocol_type, &row);
    } else {
        m = strcmp(m->row->id, row.id) != 0 ? succeed(k, m, &row) : rejoin(k, m, &row, lacks_id);
    }
    if (m == NULL) {
        k->answer(caller, NULL);
        return;
    }
    m->joining = caller;
    m->can_skip_assignment = in->can_skip_assignment;
    g->joining_count++;
    group_release(k, m);
}
