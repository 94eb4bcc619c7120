/* Commits of Kafka's offsets on their way into the log. The members' commits gather while one command
 * of them is under way, so however many come, they take little of the pipeline. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/idmap.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/consumers/kafka_groups.h"
#include "controller/active/consumers/kafka_positions.h"
#include "controller/active/consumers/kafka_unmoved.h"
#include "controller/active/duty.h"
#include "proto/net/act_as.h"
#include "proto/schema/in_arena.h"

enum {
    BATCH_COMMITS = 1000,
    BATCH_OFFSETS = 2000, /* unless one commit has more: it bounds the time to apply a command */
    QUEUED_BYTES_MAX = 16 << 20,
    QUEUED_OFFSETS_MAX = 100000,
    RATE_SLOTS = 4096, /* users share a rate if their names have the same hash modulo this */
    MEMBER_SLOTS = 16384,
    RATE_BYTES = 512, /* of a commit count as one offset, if that makes more */
    SECOND_US = 1000 * 1000,
};

struct queued_commit {
    struct list node;
    struct session_call *call;
    Weir__KafkaCommit *commit; /* owned */
    size_t bytes, offsets;
    size_t named;      /* the offsets in the call, of which `commit` lacks ... */
    bool is_unmoved[]; /* ... these */
};

struct kafka_commits {
    struct controller *c;
    struct list queued, proposed;
    size_t bytes, offsets; /* of both */
    struct pipeline_request request;
    uint64_t paid_until_us[RATE_SLOTS];
    uint32_t under_way[MEMBER_SLOTS]; /* commits, by a hash of their group and member */
    uint64_t committed, throttled;
};

static struct kafka_commits *commits_of(const struct controller *c)
{
    return duty_state(c, DUTY_KAFKA_COMMITS);
}

static Weir__CmdKafkaGroups commit_command(const struct controller *c, Weir__KafkaCommit **commits,
                                           size_t count)
{
    Weir__CmdKafkaGroups command = WEIR__CMD_KAFKA_GROUPS__INIT;
    command.commits = commits;
    command.n_commits = count;
    command.groups_max = c->options.kafka.groups_max;
    command.offsets_bytes_max = c->options.kafka.offsets_bytes;
    return command;
}

static uint32_t *under_way(struct kafka_commits *s, const Weir__KafkaCommit *commit)
{
    const uint64_t hash = idmap_mix(hash_name(bytes_of_string(commit->group))) ^
                          hash_name(bytes_of_string(commit->member));
    return &s->under_way[hash % MEMBER_SLOTS];
}

/* The offsets that were left out have succeeded, unless the whole commit has failed. */
static void reply_to_commit(struct kafka_commits *s, const struct queued_commit *q,
                            Weir__KafkaGroupReply reply)
{
    AUTO(free_pointer) kafka_group_error *errors = calloc(q->named + 1, sizeof(*errors));
    if (errors == NULL) {
        reply_no_memory(q->call);
        return;
    }
    if (reply.error == GROUP_ERROR(NONE) && reply.n_errors == q->offsets) {
        for (size_t i = 0, next = 0; i < q->named; i++) {
            errors[i] = q->is_unmoved[i] ? GROUP_ERROR(NONE) : reply.errors[next++];
            s->committed += errors[i] == GROUP_ERROR(NONE);
        }
        reply.errors = errors;
        reply.n_errors = q->named;
    }
    kafka_groups_reply(q->call, &reply.base);
}

/* Replies to the first of the list: with `result`, or else with the status. */
static void finish_commit(struct kafka_commits *s, struct list *list,
                          const Weir__KafkaGroupReply *result, enum status status)
{
    struct queued_commit *q = CONTAINER_OF(list_pop(list), struct queued_commit, node);
    if (result != NULL) {
        reply_to_commit(s, q, *result);
    } else {
        session_reply_error(q->call, status, NULL, "%s", status_text(status));
    }
    --*under_way(s, q->commit);
    s->bytes -= q->bytes;
    s->offsets -= q->offsets;
    weir__kafka_commit__free_unpacked(q->commit, NULL);
    free(q);
}

static void on_committed(struct pipeline_request *request, const struct db_result *result)
{
    struct kafka_commits *s = CONTAINER_OF(request, struct kafka_commits, request);
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaCommitResults *all =
        result->status != STATUS_OK ? NULL
                                    : weir__kafka_commit_results__unpack(
                                          IN_ARENA(&arena), result->body.size, result->body.data);
    for (size_t i = 0; !list_empty(&s->proposed); i++) {
        finish_commit(s, &s->proposed, all != NULL && i < all->n_results ? all->results[i] : NULL,
                      result->status == STATUS_OK ? STATUS_UNCERTAIN : result->status);
    }
    controller_wake(s->c);
}

static void propose_commits(struct controller *c)
{
    struct kafka_commits *s = commits_of(c);
    if (list_empty(&s->queued) || !list_empty(&s->proposed)) {
        return;
    }
    Weir__KafkaCommit *commits[BATCH_COMMITS];
    size_t count = 0, bytes = 0, offsets = 0;
    LIST_FOR_EACH_SAFE (node, &s->queued) {
        struct queued_commit *q = CONTAINER_OF(node, struct queued_commit, node);
        if (count > 0 && (count == BATCH_COMMITS || bytes + q->bytes > KAFKA_COMMIT_BYTES_MAX ||
                          offsets + q->offsets > BATCH_OFFSETS)) {
            break;
        }
        commits[count++] = q->commit;
        bytes += q->bytes;
        offsets += q->offsets;
        list_remove(node);
        list_push(&s->proposed, node);
    }
    Weir__CmdKafkaGroups command = commit_command(c, commits, count);
    enum status status = command_submit(c, &COMMAND(KAFKA_GROUPS, kafka_groups, &command),
                                        (uint32_t)offsets + 1, &s->request, on_committed);
    if (status != STATUS_OK) {
        on_committed(&s->request, &(struct db_result){.status = status});
    }
}

static uint64_t *paid_until_us(struct kafka_commits *s, const char *user)
{
    return &s->paid_until_us[hash_name(bytes_of_string(user)) % RATE_SLOTS];
}

/* A user may be a second ahead of the rate. One large commit may exceed that, and delays the next. */
static bool is_throttled(struct controller *c, const char *user)
{
    struct kafka_commits *s = commits_of(c);
    bool is = *paid_until_us(s, user) > controller_now(c) * 1000 + SECOND_US ||
              s->bytes > QUEUED_BYTES_MAX || s->offsets > QUEUED_OFFSETS_MAX;
    s->throttled += is;
    return is;
}

static void charge_commit(struct controller *c, const char *user, size_t offsets, size_t bytes)
{
    uint64_t *until_us = paid_until_us(commits_of(c), user);
    uint64_t cost = max_u64(offsets, bytes / RATE_BYTES + 1);
    *until_us = max_u64(*until_us, controller_now(c) * 1000) +
                cost * SECOND_US / c->options.kafka.user_commits;
}

/* Java's client names every assigned partition in each commit. Only the offsets that have moved are
 * proposed. What is left may be empty: the log still judges the member and this controller.
 *
 * An earlier commit of the member that it has given up may yet change a row, so then nothing is left
 * out. Those of others are concurrent, and may as well come after this one. */
static void queue_commit(struct controller *c, struct session_call *call, const char *user,
                         const Weir__KafkaCommit *whole)
{
    struct kafka_commits *s = commits_of(c);
    AUTO(arena_release) struct arena arena = {0};
    const size_t named = kafka_partitions_in(whole->topics, whole->n_topics);
    struct queued_commit *q = calloc(1, sizeof(*q) + named * sizeof(*q->is_unmoved));
    const Weir__KafkaCommit moved = q == NULL || *under_way(s, whole) > 0
                                        ? *whole
                                        : kafka_without_unmoved(c, whole, &arena, q->is_unmoved);
    const size_t bytes = weir__kafka_commit__get_packed_size(&moved);
    uint8_t *packed = q == NULL ? NULL : arena_take_bytes(&arena, bytes + 1);
    Weir__KafkaCommit *copy =
        packed == NULL || arena.failed
            ? NULL
            : weir__kafka_commit__unpack(NULL, weir__kafka_commit__pack(&moved, packed), packed);
    if (copy == NULL) {
        free(q);
        reply_no_memory(call);
        return;
    }
    q->call = call;
    q->commit = copy;
    q->bytes = bytes;
    q->offsets = kafka_partitions_in(copy->topics, copy->n_topics);
    q->named = named;
    list_push(&s->queued, &q->node);
    ++*under_way(s, copy);
    s->bytes += q->bytes;
    s->offsets += q->offsets;
    charge_commit(c, user, q->offsets, q->bytes);
    controller_wake(c);
}

static void answer_tool(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaCommitResults *all =
        weir__kafka_commit_results__unpack(IN_ARENA(&arena), body.size, body.data);
    if (all == NULL || all->n_results != 1) {
        reply_no_memory(call);
    } else {
        kafka_groups_reply(call, &all->results[0]->base);
    }
}

/* A client sends offset 2 to a broker that freezes, and then commits 3 through the group's next
 * coordinator. When the first one wakes up, it must not set the offset back. */
static bool may_be_abandoned(const struct controller *c, const struct session_call *call,
                             const Weir__KafkaGroupControl *in)
{
    const struct liveness_broker *broker = liveness_get(&c->liveness, call->caller.id);
    return broker != NULL && in->login_version < broker->dead_version;
}

void kafka_commits_take(struct controller *c, struct session_call *call,
                        const Weir__KafkaGroupControl *in)
{
    struct coordinator *core = kafka_groups_for(c, call, in->group);
    if (core == NULL) {
        return;
    }
    bool is_tool = call->caller.role != RPC_ROLE_BROKER;
    if (!is_tool && may_be_abandoned(c, call, in)) {
        session_reply_error(call, STATUS_STALE, NULL, "the broker has been dead since the login");
        return;
    }
    Weir__KafkaCommit commit = WEIR__KAFKA_COMMIT__INIT, *commits[] = {&commit};
    commit.group = in->group;
    commit.generation = is_tool ? -1 : in->generation;
    commit.member = is_tool ? commit.member : in->member;
    commit.instance = is_tool ? commit.instance : in->instance;
    commit.topics = in->topics;
    commit.n_topics = in->n_topics;
    commit.removes = in->action == GROUP_ACTION(REMOVE_OFFSETS);
    size_t offsets = kafka_partitions_in(in->topics, in->n_topics);
    size_t bytes = weir__kafka_commit__get_packed_size(&commit);
    const char *user = is_tool ? session_caller_name(call) : in->user;
    kafka_group_error error =
        offsets + in->n_topics > KAFKA_COMMIT_PARTITIONS_MAX || bytes > KAFKA_COMMIT_BYTES_MAX
            ? GROUP_ERROR(INVALID_COMMIT_OFFSET_SIZE)
        : commit.removes && kafka_topic_is_unread(c, in)
            ? GROUP_ERROR(NONE)
            : coordinator_admit_commit(core, controller_now(c), &commit);
    if (!command_is_known(&commit.base)) { /* it would fail the others in its command */
        reply_malformed(call);
    } else if (error != GROUP_ERROR(NONE)) {
        kafka_groups_reply_error(call, error);
    } else if (coordinator_is_emptying(core, in->group)) {
        session_reply_error(call, STATUS_BUSY, NULL, "the group's last member is leaving");
    } else if (is_throttled(c, user)) {
        session_reply_error(call, is_tool ? STATUS_BUSY : STATUS_THROTTLED, NULL,
                            "too many offsets are being committed: see kafka-user-commits");
    } else if (is_tool || commit.removes) { /* these leave events */
        charge_commit(c, user, offsets, bytes);
        Weir__CmdKafkaGroups command = commit_command(c, commits, 1);
        command_for_call(c, call, &COMMAND(KAFKA_GROUPS, kafka_groups, &command),
                         (uint32_t)offsets + 1, answer_tool);
    } else {
        queue_commit(c, call, user, &commit);
    }
}

static bool make_commits(struct controller *c)
{
    struct kafka_commits *s = commits_of(c);
    s->c = c;
    list_init(&s->queued);
    list_init(&s->proposed);
    return true;
}

/* The pipeline answers those that were proposed. */
static void end_commits(struct controller *c)
{
    struct kafka_commits *s = commits_of(c);
    while (!list_empty(&s->queued)) {
        finish_commit(s, &s->queued, NULL, STATUS_UNAVAILABLE);
    }
}

const struct duty kafka_commits_duty = {.state_bytes = sizeof(struct kafka_commits),
                                        .make = make_commits,
                                        .flush = propose_commits,
                                        .end = end_commits};

void kafka_commits_metrics(const struct controller *c, struct metrics *m)
{
    metrics_one(m, "weir_kafka_offsets_committed_total", METRIC_COUNTER,
                "Offsets that Kafka's clients have committed through this controller.",
                (double)commits_of(c)->committed);
    metrics_one(m, "weir_kafka_commits_throttled_total", METRIC_COUNTER,
                "Attempts to commit that were put off by kafka-user-commits or a full queue.",
                (double)commits_of(c)->throttled);
}
