/* The usage in workers' counts: the bytes of deliveries, and the fan-out of topics. */
#include "base/cleanup.h"
#include "controller/active/teams/quotas.h"
#include "controller/active/teams/teams.h"
#include "controller/active/teams/usage.h"
#include "controller/state/db/owner.h"
#include "controller/state/db/usage.h"
#include "lib/usage/owner.h"

/* Gives the row its owner, and amounts of 0. False: out of memory. */
static bool begin_flow_row(const struct controller *c, Weir__UsageRow owner, size_t units,
                           struct arena *arena, Weir__UsageRow *row)
{
    owner.name = (char *)(uintptr_t)arena_copy(arena, bytes_of_string(owner.name)).data;
    owner.amounts = arena_take(arena, units * sizeof(*owner.amounts));
    owner.n_amounts = units;
    owner.hour = usage_hour_now(c);
    if (!arena->failed) {
        *row = owner;
    }
    return !arena->failed;
}

/* It stays empty if the delivery is deleted. */
static void fill_delivery_row(const struct controller *c, const Weir__FlowIncrement *increment,
                              struct arena *arena, Weir__UsageRow *row)
{
    AUTO(arena_release) struct arena scratch = {0};
    char name[DB_USAGE_TEXT_BYTES];
    if (!db_usage_definition_name(c->db, increment->owner, name)) {
        return;
    }
    const Weir__Team *team =
        db_owner(c->db, watch_settings(c->watch), ARN_DELIVERY, name, &scratch).team;
    if (begin_flow_row(c, usage_owned_row(USAGE_KIND(DELIVERY), name, team), USAGE_FIRST_UNITS,
                       arena, row)) {
        row->amounts[USAGE_DELIVERED_BYTES] = increment->delivered_bytes;
        row->amounts[USAGE_CONVERTED_BYTES] = increment->converted_bytes;
    }
}

/* One row for all subscriptions of a topic, because a call can have hundreds of them. `ids` has the
 * topic of each row. NULL: the topic is forgotten, or there is no memory. */
static Weir__UsageRow *fan_out_row(const struct controller *c, uint64_t topic, uint64_t *ids,
                                   struct arena *arena, Weir__CmdFlows *out)
{
    for (size_t i = out->n_fan_out; i-- > 0;) {
        if (ids[i] == topic) {
            return out->fan_out[i];
        }
    }
    AUTO(arena_release) struct arena scratch = {0};
    const Weir__TopicRow *found = db_topic_get(c->db, topic, &scratch);
    Weir__UsageRow *row = found == NULL ? NULL : arena_take(arena, sizeof(*row));
    if (row == NULL || !begin_flow_row(c,
                                       usage_owner(watch_settings(c->watch), USAGE_KIND(TOPIC),
                                                   found->name, found->tags, found->n_tags),
                                       USAGE_UNITS, arena, row)) {
        return NULL;
    }
    ids[out->n_fan_out] = topic;
    return out->fan_out[out->n_fan_out++] = row;
}

static void add_fan_out(const struct controller *c, const Weir__FlowCount *in, struct arena *arena,
                        Weir__CmdFlows *out)
{
    uint64_t *ids = arena_take(arena, (in->n_increments + 1) * sizeof(*ids));
    out->fan_out = arena_take(arena, (in->n_increments + 1) * sizeof(Weir__UsageRow *));
    for (size_t i = 0; i < in->n_increments && !arena->failed; i++) {
        const Weir__FlowIncrement *one = in->increments[i];
        Weir__UsageRow *row = one->subscription.len > 0 && one->delivered > 0
                                  ? fan_out_row(c, one->owner, ids, arena, out)
                                  : NULL;
        if (row == NULL) {
            continue;
        }
        uint64_t notifications = one->notifications != 0 ? one->notifications : one->delivered;
        row->amounts[USAGE_NOTIFICATIONS] += notifications;
        row->amounts[USAGE_NOTIFIED_BYTES] += one->delivered_bytes;
        if (one->destination == WEIR__FLOW_INCREMENT__DESTINATION__HTTP) {
            row->amounts[USAGE_HTTP_NOTIFICATIONS] += notifications;
            teams_note_fan_out(c, row->team, one->delivered_bytes);
        }
    }
}

void usage_of_increments(const struct controller *c, Weir__FlowCount *in, struct arena *arena,
                         Weir__CmdFlows *out)
{
    add_fan_out(c, in, arena, out);
    Weir__UsageRow *rows = arena_take(arena, (in->n_increments + 1) * sizeof(*rows));
    out->usage = arena_take(arena, (in->n_increments + 1) * sizeof(Weir__UsageRow *));
    bool is_counted = !arena->failed;
    for (size_t i = 0; i < in->n_increments; i++) {
        Weir__FlowIncrement *increment = in->increments[i];
        if (is_counted) {
            out->usage[i] = &rows[i];
            weir__usage_row__init(&rows[i]);
        }
        if (is_counted && increment->delivered_bytes > 0 && increment->subscription.len == 0) {
            fill_delivery_row(c, increment, arena, &rows[i]);
            out->n_usage = in->n_increments;
        }
        increment->delivered_bytes = increment->converted_bytes = increment->notifications = 0;
    }
}
