/* A group as messages: for its members, for tools and for the rows. */
#include "base/cleanup.h"
#include "controller/core/coordinator/internal.h"

static char *lent(const char *text)
{
    return (char *)(uintptr_t)text;
}

static Weir__KafkaGroup group_head(const struct group *g)
{
    Weir__KafkaGroup out = WEIR__KAFKA_GROUP__INIT;
    out.name = lent(g->name);
    out.state = g->state;
    out.generation = g->generation;
    out.protocol_type = lent(g->protocol_type);
    out.protocol = lent(g->protocol);
    out.leader = lent(g->leader == NULL ? "" : g->leader->row->id);
    out.member_count = g->member_count;
    return out;
}

Weir__KafkaGroup *group_message(const struct group *g, bool with_members, bool is_whole,
                                struct arena *arena)
{
    size_t room = with_members ? g->member_count + 1 : 1;
    Weir__KafkaGroup *out = arena_take(arena, sizeof(*out));
    Weir__KafkaMember *rows = arena_take(arena, room * sizeof(*rows));
    Weir__KafkaMember **list = arena_take(arena, room * sizeof(Weir__KafkaMember *));
    if (out == NULL || rows == NULL || list == NULL) {
        return NULL;
    }
    *out = group_head(g);
    out->members = list;
    for (struct list *at = g->members.next; with_members && at != &g->members; at = at->next) {
        Weir__KafkaMember *row = &rows[out->n_members];
        *row = *member_of(at)->row;
        list[out->n_members++] = row;
        if (!is_whole) {
            row->protocols = member_offer(row, g->protocol);
            row->n_protocols = row->protocols != NULL;
        }
    }
    return out;
}

void reply_error(struct coordinator *k, void *caller, kafka_group_error error,
                 const char *member_id)
{
    Weir__KafkaMemberReply reply = WEIR__KAFKA_MEMBER_REPLY__INIT;
    reply.error = error;
    reply.member_id = lent(member_id);
    k->answer(caller, &reply);
}

void reply_to_join(struct coordinator *k, struct member *m, kafka_group_error error)
{
    struct group *g = m->group;
    void *caller = m->joining;
    if (caller == NULL) {
        return;
    }
    m->joining = NULL;
    g->joining_count--;
    if (error != GROUP_ERROR(NONE)) {
        reply_error(k, caller, error, m->row->id);
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    bool assigns = m == g->leader && g->state == GROUP_STATE(COMPLETING_REBALANCE);
    Weir__KafkaMemberReply reply = WEIR__KAFKA_MEMBER_REPLY__INIT;
    reply.member_id = m->row->id;
    /* A static leader that returns to a stable group must not assign: nobody would learn of it. It
     * still has to watch all members' topics for new partitions. An older client cannot be told so,
     * and is not told that it leads. */
    bool returns = m == g->leader && !assigns;
    reply.skips_assignment = returns && m->can_skip_assignment;
    reply.group = group_message(g, assigns || reply.skips_assignment, false, &arena);
    if (reply.group != NULL && returns && !reply.skips_assignment) {
        reply.group->leader = g->former_leader;
    }
    k->answer(caller, reply.group == NULL ? NULL : &reply);
}

void reply_to_sync(struct coordinator *k, struct member *m, kafka_group_error error)
{
    void *caller = m->syncing;
    if (caller == NULL) {
        return;
    }
    m->syncing = NULL;
    member_heard(k, m);
    if (error != GROUP_ERROR(NONE)) {
        reply_error(k, caller, error, m->row->id);
        return;
    }
    Weir__KafkaGroup head = group_head(m->group);
    Weir__KafkaMemberReply reply = WEIR__KAFKA_MEMBER_REPLY__INIT;
    reply.group = &head;
    reply.assignment = m->row->assignment;
    k->answer(caller, &reply);
}

Weir__KafkaGroup *coordinator_describe(const struct coordinator *k, const char *name,
                                       bool with_members, struct arena *arena)
{
    const struct group *g = group_named(k, name);
    Weir__KafkaGroup *out = g == NULL ? NULL : group_message(g, with_members, false, arena);
    if (out != NULL && g->state != GROUP_STATE(STABLE)) {
        out->protocol = lent("");
        for (size_t i = 0; i < out->n_members; i++) {
            out->members[i]->n_protocols = 0;
            out->members[i]->assignment.len = 0;
        }
    }
    return out;
}
