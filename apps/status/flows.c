#include "apps/status/flows.h"

#include <stdio.h>

#include "apps/status/description.h"
#include "apps/status/groups.h"
#include "base/array.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "lib/delivery/spec/spec.h"

enum { SHOWN_PER_KIND = 16 }; /* so that one kind does not crowd out the others */

void flow_write(const Weir__Flow *flow, struct json *json)
{
    char id[FLOW_ID_BYTES];
    flow_id(flow->kind, flow->name, flow->detail, id);
    json_object_begin(json, NULL);
    json_string(json, "id", id);
    json_string(json, "kind", flow_kind_name(flow->kind));
    json_string(json, "name", flow->name);
    json_string(json, "state", flow_state_name(flow_state(flow)));
    json_bool(json, "dropping", flow_is_dropping(flow));
    json_bool(json, "rejecting", flow->is_rejecting);
    json_number(json, "open_rejected", flow->open_rejected);
    json_bool(json, "wrong_table", flow->has_wrong_table);
    json_bool(json, "rebalancing", flow->keeps_rebalancing);
    json_number(json, "waiting", flow->waiting);
    json_bool(json, "waiting_is_upper_bound", flow_waiting_is_upper_bound(flow));
    json_bool(json, "waiting_is_estimate", flow->is_estimate);
    json_number(json, "oldest_ms", flow->oldest_ms);
    json_number(json, "advanced_ms", flow->advanced_ms);
    json_number(json, "still_ms", flow->still_ms);
    json_number(json, "dropped", flow->dropped);
    json_string(json, "error", flow->error);
    json_string(json, "runner", flow->runner);
    json_object_end(json);
}

static bool is_nearer_to_expiry(const struct lag *lag, const Weir__Flow *than)
{
    return lag->known && lag->records > 0 && lag->retention_ms > 0 &&
           (than->retention_ms == 0 || (double)lag->ms / (double)lag->retention_ms >
                                           (double)than->oldest_ms / (double)than->retention_ms);
}

static void read_age(const struct probe *probe, Weir__Flow *flow, struct arena *arena)
{
    char application[JUDGE_NAME_BYTES];
    struct description d = {0};
    struct weir_error error;
    (void)snprintf(application, sizeof(application), "%s%s",
                   flow->kind == FLOW_KIND(DELIVERY) ? SPEC_APPLICATION : "", flow->name);
    const enum weir_app_action action =
        flow->kind == FLOW_KIND(KCL) ? WEIR_APP_DESCRIBE_KCL : WEIR_APP_DESCRIBE;
    if ((flow->kind == FLOW_KIND(KAFKA)
             ? description_of_group(probe, application, &d, &error)
             : description_get(probe, action, application, &d, &error)) == WEIR_OK) {
        description_work_out_lags(probe, &d, LAG_AGES_AT_RISK);
        for (size_t i = 0; i < d.lease_count; i++) {
            if (is_nearer_to_expiry(&d.lags[i], flow)) {
                flow->oldest_ms = d.lags[i].ms;
                flow->retention_ms = d.lags[i].retention_ms;
                flow->is_by_size = false;
                flow->source = admin_text(
                    (const char *)arena_copy(arena, bytes_of_string(d.leases[i].stream)).data);
            }
        }
    }
    description_release(&d);
}

/* The controller's age is at least half the true one, so this one is far from expiry. */
static bool is_group_in_step(const Weir__Flow *flow)
{
    return flow->kind == FLOW_KIND(KAFKA) && !flow_has_finding(flow) &&
           flow->oldest_ms < flow->retention_ms / 10;
}

/* Losses and what will soon be one come first. Rejected records are kept, and are reported for weeks:
 * by themselves they come last. */
static int urgency(const Weir__Flow *flow)
{
    return flow_is_dropping(flow) || flow->has_full_store || flow_state(flow) == FLOW_EXPIRING
               ? FLOW_STATES + 1
           : flow->has_wrong_table  ? FLOW_STATES
           : flow_has_finding(flow) ? (int)flow_state(flow)
                                    : -1;
}

static int most_urgent_first(const void *left, const void *right)
{
    const Weir__Flow *a = *(Weir__Flow *const *)left, *b = *(Weir__Flow *const *)right;
    int by_name = strcmp(a->name, b->name);
    return urgency(a) != urgency(b) ? urgency(b) - urgency(a)
           : a->kind != b->kind     ? (int)a->kind - (int)b->kind
           : by_name != 0           ? by_name
                                    : strcmp(a->detail, b->detail);
}

void judge_flows(struct judge *judge, Weir__Flows *all, const struct weir_archive *archive)
{
    size_t shown[FLOW_KINDS + 1] = {0};
    array_sort((void *)all->flows, all->n_flows, sizeof(Weir__Flow *), most_urgent_first);
    while (all->n_flows > 0 && !flow_has_finding(all->flows[all->n_flows - 1])) {
        all->n_flows--;
    }
    for (size_t i = 0; i < all->n_flows; i++) {
        if (shown[min_u64((unsigned)all->flows[i]->kind, FLOW_KINDS)]++ < SHOWN_PER_KIND) {
            judge_flow(judge, all->flows[i], archive);
        } else {
            judge->left_out++;
        }
    }
    judge->left_out += all->left_out;
    if (all->is_incomplete) {
        judge_flows_unknown(judge, "more have a backlog than the controller tracks");
    }
}

enum weir_status flows_check(const struct probe *probe, bool reads_ages, struct judge *judge,
                             struct arena *arena, Weir__Flows **out)
{
    Weir__GetFlows request = WEIR__GET_FLOWS__INIT;
    struct admin_read read = {RPC_FLOWS, &request.base, &weir__flows__descriptor, arena, NULL};
    struct weir_archive *archive = NULL;
    request.with_backlogs = reads_ages;
    enum weir_status status = admin_read(probe->client, &read, probe_left_ms(probe) + 1, NULL);
    if (status != WEIR_OK) {
        return status;
    }
    Weir__Flows *all = read.reply;
    for (size_t i = 0; i < all->n_flows && archive == NULL; i++) {
        if (all->flows[i]->kind == FLOW_KIND(ARCHIVE) &&
            weir_archive_status(probe->client, probe_left_ms(probe) + 1, &archive, NULL) !=
                WEIR_OK) {
            break;
        }
    }
    for (size_t i = 0; reads_ages && i < all->n_flows && probe_left_ms(probe) > 0; i++) {
        if (flow_has_unread_records(all->flows[i]) && !is_group_in_step(all->flows[i])) {
            read_age(probe, all->flows[i], arena);
        }
    }
    judge_flows(judge, all, archive);
    weir_archive_free(archive);
    *out = all;
    return WEIR_OK;
}
