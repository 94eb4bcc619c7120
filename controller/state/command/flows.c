/* FLOWS: adds to the counts of flows, stores their losses, and acknowledges them. */
#include "controller/state/db/flows.h"
#include "base/cleanup.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "controller/state/command/internal.h"
#include "controller/state/command/topics.h"
#include "controller/state/db/usage.h"
#include "lib/delivery/spec/spec.h"
#include "lib/flow/flaws.h"
#include "lib/flow/flow.h"
#include "lib/flow/totals.h"
#include "proto/schema/command_version.h"

/* ---- before version 9, rows must come out as at a controller of 1.3 ---- */

static void begin_period_if_due(Weir__FlowCounts *totals, uint64_t now_ms)
{
    if (now_ms >= totals->period_at_ms + 30000 && totals->period_records >= 50) {
        totals->earlier_records = totals->period_records;
        totals->earlier_rejected = totals->period_rejected;
        totals->period_records = totals->period_rejected = 0;
    }
}

static bool has_rejected_a_tenth(const Weir__FlowCounts *t)
{
    return (t->delivered == 0 && t->period_rejected > 0) ||
           (t->period_rejected >= 5 && t->period_rejected * 10 >= t->period_records) ||
           (t->earlier_rejected >= 5 && t->earlier_rejected * 10 >= t->earlier_records);
}

/* ---- counts ---- */

static void put_flow_totals(struct db *db, const Weir__FlowCounts *totals)
{
    bool is_rejecting =
        flow_totals_are_rejecting(totals, db_meta(db)->time_ms) &&
        (has_rejected_a_tenth(totals) || command_has_reached(db, COMMAND_VERSION_9));
    db_flow_counts_put(db, totals,
                       max_u64(is_rejecting ? totals->rejected_at_ms : 0, totals->given_up_at_ms));
}

/* Modulo 2^64, so it subtracts too. */
static void add_filtered(struct db *db, uint64_t topic, ProtobufCBinaryData id, uint64_t count,
                         struct arena *arena)
{
    Weir__FlowCounts *totals = count == 0 ? NULL : db_flow_counts(db, topic, id, arena);
    if (totals != NULL) {
        totals->filtered += count;
        put_flow_totals(db, totals);
    }
}

void subscription_adjust_counts(struct queue_change *c, const Weir__SubscriptionRow *row)
{
    uint64_t shared = row->pending ? 0 : db_flow_bucket_filtered(c->db, row->topic, row->id);
    add_filtered(c->db, row->topic, row->id, row->until == 0 ? 0 - shared : shared, &c->arena);
}

static void add_to_bucket(struct db *db, const Weir__FlowIncrement *in, struct arena *arena)
{
    uint8_t bucket = (uint8_t)in->bucket;
    if (db_topic_get(db, in->owner, arena) == NULL) {
        return;
    }
    add_filtered(db, in->owner, (ProtobufCBinaryData){1, &bucket}, in->filtered, arena);
    for (size_t at = 0; at + FLOW_EXCEPTION_BYTES <= in->exceptions.len;
         at += FLOW_EXCEPTION_BYTES) {
        const ProtobufCBinaryData id = {UUID_BYTES, in->exceptions.data + at};
        if (db_subscription_get(db, in->owner, bytes_of(id.data, id.len), arena) != NULL) {
            add_filtered(db, in->owner, id, 0 - get_u64(id.data + id.len), arena);
        }
    }
    /* The bucket counts for those that are active now, which the worker could not know. */
    const Weir__SubscriptionRow *row;
    for (uint64_t after = in->revision;
         (row = db_subscription_since_in(db, after, in->owner, bucket, arena)) != NULL;
         after = row->changed) {
        uint64_t ended = row->until > in->revision ? in->filtered : 0;
        uint64_t begun = row->since > in->revision ? in->filtered : 0;
        add_filtered(db, in->owner, row->id, row->pending ? 0 : ended - begun, arena);
    }
}

/* `usage` may be NULL. */
static void add_increment(struct db *db, const Weir__FlowIncrement *in, const Weir__UsageRow *usage,
                          struct arena *arena)
{
    char kind[DB_FLOW_KIND_BYTES] = "";
    struct bytes subscription = bytes_of(in->subscription.data, in->subscription.len);
    bool exists = subscription.size == 0
                      ? db_flow_owner_kind(db, in->owner, kind)
                      : db_subscription_get(db, in->owner, subscription, arena) != NULL;
    if (!exists || (in->lane != 0 && !db_flow_lane_advance(db, in)) ||
        flow_increment_is_empty(in)) {
        return;
    }
    Weir__FlowCounts *totals = db_flow_counts(db, in->owner, in->subscription, arena);
    if (totals != NULL) {
        struct flow_flaws flaws = {0};
        Weir__TableFlaws message;
        /* A controller of 1.1 passes on a field that it does not know, and does not apply it. */
        if (in->flaws != NULL && command_has_reached(db, COMMAND_VERSION_7)) {
            flow_flaws_add(&flaws, totals->flaws);
            flow_flaws_add(&flaws, in->flaws);
            if (!command_has_reached(db, COMMAND_VERSION_8)) { /* as a controller of 1.2 does */
                flaws.sibling[0] = flaws.outdated[0] = '\0';
            }
            totals->flaws = flow_flaws_message(&flaws, &message);
        }
        if (!command_has_reached(db, COMMAND_VERSION_9)) {
            begin_period_if_due(totals, db_meta(db)->time_ms);
        }
        flow_totals_add(totals, in, db_meta(db)->time_ms);
        put_flow_totals(db, totals);
    }
    if (strcmp(kind, SPEC_KIND) == 0) {
        db_flow_minute_add(db, in);
    }
    if (usage != NULL) {
        db_usage_add(db, usage);
    }
}

static void add_increments(struct db *db, const Weir__CmdFlows *command, struct arena *arena)
{
    const Weir__FlowCount *in = command->count;
    const Weir__FlowIncrement call = {.lane = in->sender, .offset = in->sequence};
    bool is_new = db_flow_lane_advance(db, &call);
    for (size_t i = 0; is_new && i < in->n_increments; i++) {
        if (in->increments[i]->revision != 0) {
            add_to_bucket(db, in->increments[i], arena);
        } else {
            add_increment(db, in->increments[i], i < command->n_usage ? command->usage[i] : NULL,
                          arena);
        }
    }
    for (size_t i = 0; is_new && i < command->n_fan_out; i++) {
        db_usage_add(db, command->fan_out[i]);
    }
}

static void store_loss(struct db *db, Weir__FlowLoss sample, struct arena *arena)
{
    char id[FLOW_ID_BYTES];
    flow_id(sample.kind, sample.name, sample.detail, id);
    const Weir__FlowLoss *stored = db_flow_loss(db, id, arena);
    if (flow_loss_is_new(stored, &sample)) {
        sample.dropped = flow_loss_sum(stored, &sample);
        db_flow_loss_put(db, id, &sample);
    }
}

static void acknowledge_flow(struct db *db, const Weir__CmdFlows__Acknowledged *in,
                             struct arena *arena)
{
    Weir__FlowLoss *loss = db_flow_loss(db, in->id, arena);
    Weir__FlowCounts *totals = db_flow_counts(db, in->owner, in->subscription, arena);
    if (loss != NULL) {
        loss->dropped = 0;
        db_flow_loss_put(db, in->id, loss);
    }
    if (totals != NULL && (totals->rejected_at_ms != 0 || totals->flaws != NULL)) {
        flow_totals_acknowledge(totals);
        put_flow_totals(db, totals);
    }
}

void command_flows(struct db *db, const Weir__Command *command, struct db_result *result)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__CmdFlows *in = command->flows;
    Weir__FlowsAcknowledged reply = WEIR__FLOWS_ACKNOWLEDGED__INIT;
    if (in->count != NULL) {
        add_increments(db, in, &arena);
    }
    for (size_t i = 0; i < in->n_losses; i++) {
        store_loss(db, *in->losses[i], &arena);
    }
    reply.ids = arena_take(&arena, (in->n_acknowledged + 1) * sizeof(*reply.ids));
    for (size_t i = 0; i < in->n_acknowledged && !arena.failed; i++) {
        acknowledge_flow(db, in->acknowledged[i], &arena);
        reply.ids[reply.n_ids++] = in->acknowledged[i]->id;
    }
    if (reply.n_ids > 0) {
        db_event(db, DB_TOPIC_SETTING, "",
                 "the losses and rejections of %zu flow%s were acknowledged", reply.n_ids,
                 reply.n_ids == 1 ? "" : "s");
        command_answer(result, &reply.base);
    }
    if (arena.failed) {
        result->status = STATUS_NO_MEMORY;
    }
}
