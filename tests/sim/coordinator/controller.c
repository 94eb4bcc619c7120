/* The active controller around the coordinator, as in controller/active, and a log that is slow. */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/command.h"
#include "proto/schema/in_arena.h"
#include "tests/sim/coordinator/world.h"

enum { PART_MEMBERS = 2 /* of a command, so that groups take several */ };

static uint8_t topic_id[16] = {1};

struct caller {
    struct world *w;
    struct client *client;
    uint64_t attempt;
    enum call_kind kind;
    struct claim claim;
};

/* ---- the log ---- */

static struct entry *propose(struct world *w, struct list *lane, uint32_t group,
                             Weir__CmdKafkaGroups *groups)
{
    Weir__Command command = WEIR__COMMAND__INIT, *commands[] = {&command};
    Weir__CommandList list = WEIR__COMMAND_LIST__INIT;
    command.time_ms = w->now_ms;
    command.kind_case = WEIR__COMMAND__KIND_KAFKA_GROUPS;
    command.kafka_groups = groups;
    list.commands = commands;
    list.n_commands = 1;
    struct entry *entry = calloc(1, sizeof(*entry));
    CHECK(entry != NULL);
    CHECK(buf_reserve(&entry->packed, weir__command_list__get_packed_size(&list)) == STATUS_OK);
    entry->packed.size = weir__command_list__pack(&list, entry->packed.data);
    entry->group = group;
    entry->applies_ms =
        w->now_ms +
        (w->has_faults && rng_once_in(&w->rng, 8) ? rng_between(&w->rng, 1, w->slowest_log_ms) : 1);
    list_push(lane, &entry->node);
    return entry;
}

static void end_commit(struct world *w, const struct entry *entry, struct bytes result)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaCommitResults *all =
        weir__kafka_commit_results__unpack(IN_ARENA(&arena), result.size, result.data);
    const struct reply reply = {.error = all->results[0]->error};
    if (reply.error == GROUP_ERROR(NONE)) {
        check_commit(w, entry);
    }
    *(reply.error == GROUP_ERROR(NONE) ? &w->committed : &w->overtaken) += 1;
    if (w->core == NULL || entry->client == NULL) {
        return;
    }
    for (uint32_t p = 0; p < PARTITIONS && reply.error == GROUP_ERROR(NONE); p++) {
        int64_t *acknowledged = &w->groups[entry->group].acknowledged[p];
        if ((entry->claim.partitions >> p & 1) != 0 && entry->attempt == entry->client->attempt &&
            entry->client->call == CALL_COMMIT && entry->claim.positions[p] > *acknowledged) {
            *acknowledged = entry->claim.positions[p];
        }
    }
    client_reply(w, entry->client, entry->attempt, &reply);
}

/* Takes the lane's first entry, and applies it unless it is lost. */
static void end_entry(struct world *w, struct list *lane, bool is_lost)
{
    struct entry *entry = CONTAINER_OF(list_pop(lane), struct entry, node);
    struct group_facts *g = &w->groups[entry->group];
    AUTO(command_results_release) struct command_results results = {0};
    struct error error;
    CHECK(is_lost || command_apply(w->db, db_meta(w->db)->applied_index + 1,
                                   buf_bytes(&entry->packed), &results, &error) == STATUS_OK);
    bool is_done = !is_lost && results.result[0].status == STATUS_OK;
    if (lane == &w->commits && is_done) {
        end_commit(w, entry, buf_bytes(&results.result[0].body));
    }
    if (entry->ends_store) {
        note(w, "group %s with %u members is %s", g->name, entry->member_count,
             is_done ? "stored" : "not stored");
        g->stored_members = is_done ? entry->member_count : g->stored_members;
        if (w->core != NULL) {
            coordinator_stored(w->core, w->now_ms, g->name, is_done);
        }
    }
    buf_release(&entry->packed);
    free(entry);
}

static void propose_store(struct world *w, const Weir__KafkaGroup *whole)
{
    Weir__KafkaGroup part = *whole;
    Weir__CmdKafkaGroups__Store store = WEIR__CMD_KAFKA_GROUPS__STORE__INIT;
    Weir__CmdKafkaGroups command = WEIR__CMD_KAFKA_GROUPS__INIT;
    store.group = &part;
    command.store = &store;
    struct entry *last;
    do {
        part.members = whole->members + store.first;
        part.n_members = min_u64(whole->n_members - store.first, PART_MEMBERS);
        last = propose(w, &w->stores, (uint32_t)(whole->name[1] - '0'), &command);
        store.first += (uint32_t)part.n_members;
    } while (store.first < whole->n_members);
    last->ends_store = true;
    last->member_count = whole->member_count;
}

/* ---- offsets ---- */

static void load_if_stored(struct world *w, const char *name, bool joins)
{
    AUTO(arena_release) struct arena arena = {0};
    struct db_kafka_group row;
    if (!coordinator_holds(w->core, name) && db_kafka_group_get(w->db, name, &row) &&
        (joins || row.member_count > 0)) {
        CHECK(coordinator_load(w->core, w->now_ms,
                               db_kafka_group_message(w->db, &row, true, &arena)) == STATUS_OK);
    }
}

static kafka_group_error commit(struct world *w, uint32_t group, struct client *c,
                                struct claim claim)
{
    Weir__KafkaOffsets__Partition partitions[PARTITIONS + 1], *list[PARTITIONS + 1];
    Weir__KafkaOffsets topic = WEIR__KAFKA_OFFSETS__INIT, *topics[] = {&topic};
    Weir__KafkaCommit in = WEIR__KAFKA_COMMIT__INIT, *commits[] = {&in};
    topic.stream = (char[]){STREAM};
    topic.partitions = list;
    for (uint32_t p = 0; p <= PARTITIONS; p++) {
        weir__kafka_offsets__partition__init(&partitions[p]);
        partitions[p].index = (int32_t)p;
        partitions[p].offset = p < PARTITIONS ? claim.positions[p] : 0;
        list[topic.n_partitions] = &partitions[p];
        topic.n_partitions += claim.partitions >> p & 1;
    }
    in.group = w->groups[group].name;
    in.generation = claim.generation;
    in.member = claim.id;
    in.instance = (char *)(uintptr_t)(c == NULL ? "" : c->instance);
    in.topics = topics;
    in.n_topics = 1;
    load_if_stored(w, in.group, false);
    kafka_group_error error = coordinator_admit_commit(w->core, w->now_ms, &in);
    if (error == GROUP_ERROR(NONE)) {
        Weir__CmdKafkaGroups command = WEIR__CMD_KAFKA_GROUPS__INIT;
        command.commits = commits;
        command.n_commits = 1;
        command.groups_max = GROUPS;
        command.offsets_bytes_max = 1 << 20;
        struct entry *entry = propose(w, &w->commits, group, &command);
        entry->client = c;
        entry->attempt = c == NULL ? 0 : c->attempt;
        entry->claim = claim;
    }
    return error;
}

void controller_commit_outside(struct world *w, uint32_t group)
{
    if (w->core != NULL) {
        (void)commit(w, group, NULL,
                     (struct claim){.generation = -1, .partitions = 1 << PARTITIONS});
    }
}

static void take_offset(const struct db_kafka_offset *row, void *offset)
{
    *(int64_t *)offset = row->offset;
}

int64_t controller_offset(struct world *w, uint32_t group, uint32_t partition)
{
    struct db_kafka_group row = {0};
    int64_t offset = -1;
    (void)db_kafka_group_get(w->db, w->groups[group].name, &row);
    const struct db_kafka_offsets_query query = {row.id, 1, partition, partition,
                                                 bytes_of(topic_id, sizeof(topic_id))};
    db_kafka_offsets_each(w->db, &query, take_offset, &offset);
    return offset;
}

/* ---- members ---- */

static void answer(void *context, const Weir__KafkaMemberReply *in)
{
    AUTO(free_pointer) struct caller *caller = context;
    struct world *w = caller->w;
    struct reply reply = {.is_retry = in == NULL, .claim = caller->claim};
    reply.error = in == NULL ? GROUP_ERROR(NONE) : in->error;
    if (w->is_ticking && reply.error == GROUP_ERROR(UNKNOWN_MEMBER_ID)) {
        violate(w, "client %u has expired while it waited", caller->client->number);
    }
    if (in != NULL && caller->kind == CALL_JOIN) {
        reply.claim = (struct claim){.generation = in->group == NULL ? -1 : in->group->generation};
        (void)snprintf(reply.claim.id, ID_BYTES, "%s", in->member_id);
    }
    if (in != NULL && in->group != NULL && caller->kind == CALL_JOIN) {
        check_join(w, caller->client, in->group);
        CHECK(in->group->n_members <= sizeof(reply.members) / ID_BYTES);
        for (size_t i = 0; i < in->group->n_members; i++) {
            (void)snprintf(reply.members[reply.member_count++], ID_BYTES, "%s",
                           in->group->members[i]->id);
        }
    } else if (in != NULL && in->group != NULL) {
        reply.claim.partitions = in->assignment.len == 0 ? 0 : in->assignment.data[0];
        reply.claim.granted = ++w->numbers;
        check_sync(w, caller->client, &reply.claim);
    }
    client_reply(w, caller->client, caller->attempt, &reply);
}

/* The partitions go round, and begin with another member in each generation. */
static void assign(struct client *c, Weir__KafkaMemberCall *call, struct arena *arena)
{
    uint32_t count = c->joined.member_count;
    Weir__KafkaMember *members = arena_take(arena, (count + 1) * sizeof(*members));
    uint8_t *shares = arena_take(arena, count + 1);
    call->others = arena_take(arena, (count + 1) * sizeof(Weir__KafkaMember *));
    CHECK(!arena->failed);
    for (uint32_t p = 0; count > 0 && p < PARTITIONS; p++) {
        shares[(p + (uint32_t)c->claim.generation) % count] |= (uint8_t)(1 << p);
    }
    for (uint32_t i = 0; i < count; i++) {
        weir__kafka_member__init(&members[i]);
        members[i].id = c->joined.members[i];
        members[i].assignment = (ProtobufCBinaryData){.len = 1, .data = &shares[i]};
        call->others[call->n_others++] = &members[i];
    }
}

static void call_as_member(struct world *w, struct client *c)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__KafkaMember__Protocol range = WEIR__KAFKA_MEMBER__PROTOCOL__INIT, sticky = range;
    Weir__KafkaMember__Protocol *protocols[] = {&sticky, &range, &sticky};
    Weir__KafkaMember who = WEIR__KAFKA_MEMBER__INIT, *only[] = {&who};
    Weir__KafkaMemberCall call = WEIR__KAFKA_MEMBER_CALL__INIT;
    range.name = (char[]){"range"};
    sticky.name = (char[]){"sticky"};
    range.metadata = sticky.metadata = (ProtobufCBinaryData){.len = 1, .data = &c->subscription};
    who.id = c->claim.id;
    who.instance = (char *)(uintptr_t)c->instance;
    who.session_ms = SESSION_MS;
    who.rebalance_ms = (int32_t)w->rebalance_ms;
    who.protocols = protocols + c->prefers_range;
    who.n_protocols = c->number == 0 && c->prefers_range ? 1 : 2;
    call.kind = c->call == CALL_JOIN    ? MEMBER_CALL(JOIN)
                : c->call == CALL_SYNC  ? MEMBER_CALL(SYNC)
                : c->call == CALL_LEAVE ? MEMBER_CALL(LEAVE)
                                        : MEMBER_CALL(HEARTBEAT);
    call.group = w->groups[c->group].name;
    call.member = &who;
    call.generation = c->claim.generation;
    call.protocol_type = (char[]){"consumer"};
    call.fresh_id = c->fresh_id;
    call.requires_id = c->requires_id;
    if (c->call == CALL_SYNC) {
        assign(c, &call, &arena);
    } else if (c->call == CALL_LEAVE) {
        call.others = only;
        call.n_others = 1;
    }
    struct caller *caller = malloc(sizeof(*caller));
    CHECK(caller != NULL);
    *caller = (struct caller){w, c, c->attempt, c->call, c->claim};
    load_if_stored(w, call.group, c->call == CALL_JOIN);
    coordinator_call(w->core, w->now_ms, &call, caller);
}

void controller_call(struct world *w, struct client *c)
{
    struct reply reply = {.is_retry = w->core == NULL, .claim = c->claim};
    if (w->core != NULL && c->call == CALL_FETCH) {
        for (uint32_t p = 0; p < PARTITIONS; p++) {
            reply.claim.positions[p] = controller_offset(w, c->group, p);
        }
        check_fetch(w, c, &reply.claim);
    } else if (w->core != NULL && c->call == CALL_COMMIT) {
        if ((reply.error = commit(w, c->group, c, c->claim)) == GROUP_ERROR(NONE)) {
            return;
        }
    } else if (w->core != NULL) {
        call_as_member(w, c);
        return;
    }
    client_reply(w, c, c->attempt, &reply);
}

/* ---- its life ---- */

void controller_step(struct world *w)
{
    if (w->core == NULL && w->now_ms >= w->active_ms) {
        const struct coordinator_limits limits = {w->initial_delay_ms, SESSION_MS, SESSION_MS, 1000,
                                                  1 << 20};
        CHECK((w->core = coordinator_new(&limits, answer)) != NULL);
        for (uint32_t g = 0; g < GROUPS; g++) {
            load_if_stored(w, w->groups[g].name, false);
        }
    }
    if (w->core == NULL) {
        return;
    }
    w->is_ticking = true;
    coordinator_tick(w->core, w->now_ms);
    w->is_ticking = false;
    AUTO(arena_release) struct arena arena = {0};
    for (const Weir__KafkaGroup *g; (g = coordinator_take_changed(w->core, &arena)) != NULL;) {
        propose_store(w, g);
    }
    struct list *const lanes[] = {&w->stores, &w->commits};
    for (size_t i = 0; i < 2; i++) {
        while (!list_empty(lanes[i]) &&
               CONTAINER_OF(lanes[i]->next, struct entry, node)->applies_ms <= w->now_ms) {
            end_entry(w, lanes[i], w->has_faults && rng_once_in(&w->rng, 50));
        }
    }
}

/* Some of what was proposed is committed all the same. */
void controller_fail(struct world *w)
{
    note(w, "the controller fails");
    w->failovers += w->core != NULL;
    coordinator_free(w->core);
    w->core = NULL;
    w->active_ms = w->now_ms + rng_between(&w->rng, 10, rng_once_in(&w->rng, 4) ? 20000 : 1000);
    struct list *const lanes[] = {&w->stores, &w->commits};
    for (size_t i = 0; i < 2; i++) {
        for (bool is_lost = false; !list_empty(lanes[i]);) {
            is_lost = is_lost || rng_once_in(&w->rng, 2);
            end_entry(w, lanes[i], is_lost);
        }
    }
}

void controller_open(struct world *w)
{
    struct error error;
    CHECK(db_open(":memory:", &w->db, &error) == STATUS_OK);
    db_begin(w->db);
    db_cluster_set(w->db, (const uint8_t[CLUSTER_ID_BYTES]){1});
    const struct db_stream stream = {
        .id = db_stream_id_take(w->db), .name = STREAM, .state = DB_STREAM_ACTIVE};
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__KafkaTopic topic = WEIR__KAFKA_TOPIC__INIT;
    topic.id = (ProtobufCBinaryData){.len = sizeof(topic_id), .data = topic_id};
    topic.shards = (uint32_t[PARTITIONS + 1]){0};
    topic.n_shards = PARTITIONS + 1;
    attributes.kafka = &topic;
    db_stream_put(w->db, &stream);
    db_attributes_put(w->db, stream.id, &attributes);
    CHECK(db_commit(w->db, 1, 0, &error) == STATUS_OK);
    list_init(&w->stores);
    list_init(&w->commits);
}

void controller_close(struct world *w)
{
    controller_fail(w);
    db_close(w->db);
}
