/* What an update will keep, rebuild and lose. State that is not kept is lost if it may rest on records
 * that have expired; in doubt, it does. */
#include "apps/analytics/definition/calls.h"
#include "apps/analytics/definition/status.h"
#include "apps/analytics/live/handover.h"
#include "apps/analytics/live/shape.h"
#include "apps/analytics/prepare/internal.h"
#include "apps/analytics/snapshots/snapshots.h"
#include "base/minmax.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/stall.h"
#include "lib/sql/plan/partition.h"
#include "lib/sql/task/task.h"

struct outlook {
    const struct preparation *p;
    const struct plan_diff *diff;
    struct definition_report report;
    struct retention retention; /* of the old version */
    bool has_snapshots, is_running, is_stopped;
    bool leaves_age_to_worker; /* it is stopped, so no task reports that of its windows */
};

/* ---- the cluster ---- */

static enum weir_status fetch_report(struct outlook *o, struct weir_error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = o->p->name},
        .want_reports = true};
    struct weir_definitions *list = NULL;
    enum weir_status status = weir_define(o->p->client, &options, o->p->timeout_ms, &list, error);
    if (status == WEIR_OK && list->count == 1) {
        struct application_status seen;
        application_status(list, list->definitions, (uint64_t)o->p->now_ms, &seen);
        o->report = seen.report;
        o->is_running = strcmp(seen.state, "RUNNING") == 0;
        o->is_stopped = list->definitions->paused;
        if (seen.report.time_ms == 0) {
            o->report.time_ms = (int64_t)list->definitions->changed_ms;
        }
    }
    weir_definitions_free(list);
    return status;
}

static enum weir_status fetch_inputs(struct outlook *o, struct weir_error *error)
{
    return retention_fetch(o->p, o->diff->before.plan, &o->retention, error);
}

/* ---- fates ---- */

static size_t count_writers(const struct outlook *o, const struct definition_body *body)
{
    size_t writers = o->report.task_count == 0 ? body->parallelism.tasks : 0;
    for (size_t i = 0; i < o->report.task_count; i++) {
        writers += o->report.tasks[i].stage == STAGE_COMPUTE;
    }
    return writers;
}

/* Tasks that are divided by key can keep their state only with their keys. */
static bool moves_keys(const struct outlook *o, const struct definition_body *body)
{
    uint64_t before[PLAN_INPUTS_MAX] = {0}, after[PLAN_INPUTS_MAX] = {0};
    int64_t reach_ms;
    if (count_writers(o, body) <= 1) {
        return false;
    }
    const uint64_t hours = o->retention.hours;
    if (!definition_find_keys(o->p->old, o->diff->before.plan, hours, before, &reach_ms)) {
        /* They were divided under a longer retention. */
        return o->report.task_count > 0 && !bytes_equal(body->sql, o->p->old->sql);
    }
    return !definition_find_keys(body, o->diff->after.plan, hours, after, &reach_ms) ||
           memcmp(before, after, sizeof(after)) != 0;
}

/* Drained windows began at the update, but those that it took over are older. */
static int64_t state_from_ms(const struct outlook *o)
{
    const struct handover *last = &o->p->old->handover;
    if (o->report.from_ms != FROM_MS_DRAINED) {
        return o->report.from_ms;
    }
    return o->report.is_undrained
               ? last->state_from_ms
               : (int64_t)max_u64((uint64_t)last->reread_ms, (uint64_t)last->rewind_ms);
}

/* By arrival time. The state before a window counts with its whole length. */
static int64_t oldest_arrival(const struct outlook *o, const struct op_diff *old)
{
    const int64_t time_ms = o->report.time_ms;
    if (old->op->own_time || !old->op->kind->oldest_start) {
        return time_ms - old->reach_ms;
    }
    return operator_oldest_start(old->op, time_ms - 1) -
           (old->reach_ms - operator_reach(old->op, 0));
}

/* A window needs the records since the start of the oldest open one: at 9:00, that of a day holds nine hours.
 * In event time it stays open while its input is quiet or slow, so only its task knows when they arrived. */
static bool is_retained(const struct outlook *o, const struct op_diff *old,
                        const struct retained *r)
{
    if (r->from_ms == 0 || old->reach_ms == TIME_NEVER) {
        return r->from_ms == 0;
    }
    const bool is_traced =
        old->may_be_older && old->op->follows_watermark && o->report.from_ms != FROM_MS_DRAINED;
    if (!is_traced && oldest_arrival(o, old) < r->from_ms) {
        return false;
    }
    return !old->may_be_older || o->leaves_age_to_worker || state_from_ms(o) >= r->from_ms;
}

/* The join itself holds only the table's present rows. */
static bool lacks_partners(const struct outlook *o, const struct op_diff *old)
{
    bool lacks = false;
    for (size_t i = 0; !old->op->held && i < PLAN_INPUTS_MAX; i++) {
        lacks |= (old->joined_inputs >> i & 1) && o->retention.inputs[i].from_ms != 0;
    }
    return lacks;
}

static bool is_lost(const struct outlook *o, const struct op_diff *old)
{
    bool lacks_input = o->p->starts_over || (o->has_snapshots && lacks_partners(o, old));
    for (size_t i = 0; o->has_snapshots && !lacks_input && i < PLAN_INPUTS_MAX; i++) {
        lacks_input = (old->inputs >> i & 1) && !is_retained(o, old, &o->retention.inputs[i]);
    }
    return lacks_input;
}

/* A further aggregate of a total may begin with the retained records, but it must have all of those. */
static bool is_lost_in_update(const struct outlook *o, const struct op_diff *old)
{
    if (old->other && o->diff->after.operators[old->other->number].rereads &&
        lacks_partners(o, old)) {
        return true;
    }
    return !old->op->kind->takes_any_order && !old->op->table &&
           (!op_diff_continues(old) || old->changes_aggregates) && is_lost(o, old);
}

static void add_fate(const struct outlook *o, struct forecast *out, enum fate fate,
                     const struct op *op)
{
    struct bytes query = arena_copy(&o->p->plan->arena, bytes_of_string(op->pump));
    out->states[out->count++] = (struct state_fate){
        fate, op->kind->name, query.data ? (const char *)query.data : "", op->line};
}

/* What replaces a lost state is not listed as rebuilt. */
static bool replaces_lost(const struct forecast *out, const struct op *op)
{
    for (size_t i = 0; i < out->lost; i++) {
        if (strcmp(out->states[i].name, op->kind->name) == 0 &&
            strcmp(out->states[i].query, op->pump) == 0) {
            return true;
        }
    }
    return false;
}

/* Of an input of the new version; NULL: the old one has read no record of it that has expired. */
static const struct retained *find_expired(const struct outlook *o, const struct plan_input *input)
{
    const struct plan *old = o->diff->before.plan;
    for (size_t i = 0; i < old->input_count; i++) {
        if (bytes_equal(old->inputs[i].source, input->source) &&
            o->retention.inputs[i].from_ms != 0) {
            return &o->retention.inputs[i];
        }
    }
    return NULL;
}

/* As diff_side.expired. None while that is in doubt. */
static uint32_t expired_inputs(const struct outlook *o)
{
    const struct plan *plan = o->diff->after.plan;
    const bool counts = o->retention.doubt.status == WEIR_OK;
    uint32_t bits = 0;
    for (size_t i = 0; counts && i < plan->input_count; i++) {
        bits |= (uint32_t)(find_expired(o, &plan->inputs[i]) != NULL) << i;
    }
    return bits;
}

/* Of a table that the new version holds, and that needs records which the old one has read. */
static void warn_of_expired_rows(const struct outlook *o, const struct op_diff *own,
                                 struct forecast *out)
{
    const struct plan *plan = o->diff->after.plan;
    uint32_t inputs = op_diff_continues(own) && !own->lacks_columns ? 0 : own->table_inputs;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_input *input = &plan->inputs[i];
        if ((inputs >> i & 1) && find_expired(o, input)) {
            out->lacks_table_rows |= !own->lacks_columns;
            sql_error_add(
                &out->warnings, input->source_place, "put the table's rows into its stream again",
                "warning: records of this table have expired, so the query of line %u %s",
                own->op->line,
                own->lacks_columns ? "finds NULL in their columns that were not kept so far"
                                   : "lacks their rows");
        }
    }
}

/* Of a window or total behind a join with a table, which keeps only its present rows. */
static void warn_of_replaced_rows(const struct outlook *o, const struct op_diff *own,
                                  struct forecast *out)
{
    const struct plan *plan = o->diff->after.plan;
    const bool is_filled = (shape_is_window(own->op) || own->op->kind->carry) &&
                           (!op_diff_continues(own) || own->rereads);
    for (size_t i = 0; is_filled && i < plan->input_count; i++) {
        const struct plan_input *input = &plan->inputs[i];
        if ((own->joined_inputs >> i & 1) && find_expired(o, input)) {
            sql_error_add(
                &out->warnings, input->source_place,
                "no row is missing if the table has not changed since the oldest record of that state",
                "warning: records of this table have expired, so the rebuilt %s of line %u may lack rows whose partner has since been replaced or deleted",
                own->op->kind->name, own->op->line);
        }
    }
}

/* Whether the query has had a window of that length, and all its records are retained. */
static bool was_as_long(const struct outlook *o, struct op *window)
{
    bool was = false;
    for (size_t i = 0; o->has_snapshots && i < o->diff->before.plan->operator_count; i++) {
        const struct op_diff *old = &o->diff->before.operators[i];
        was |= old->op->kind == window->kind && strcmp(old->op->pump, window->pump) == 0 &&
               operator_reach(old->op, 0) == operator_reach(window, 0) && !is_lost(o, old);
    }
    return was;
}

/* Of a rebuilt window of a fixed length. The rows of a table outlive their records. */
static void warn_of_long_window(const struct outlook *o, const struct op_diff *own,
                                struct forecast *out)
{
    const struct plan *plan = o->diff->after.plan;
    if (op_diff_continues(own) || !shape_is_window(own->op) || shape_is_session(own->op) ||
        was_as_long(o, own->op)) {
        return;
    }
    const int64_t from_ms = o->p->now_ms - operator_reach(own->op, o->p->now_ms);
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct retained *r = find_expired(o, &plan->inputs[i]);
        if ((own->inputs >> i & 1) && !plan->inputs[i].is_table && r && r->created_ms != 0 &&
            r->from_ms > from_ms) {
            sql_error_add(
                &out->warnings, plan->inputs[i].source_place, NULL,
                "warning: the window of line %u is longer than this input is retained, so its first results may lack expired records",
                own->op->line);
            return;
        }
    }
}

/* Of running state that has changed, and whose input has expired in part. */
static void warn_of_partial_totals(const struct outlook *o, const struct op_diff *own,
                                   struct forecast *out)
{
    const struct plan *plan = o->diff->after.plan;
    const bool is_filled = own->op->kind->carry && (!own->other || own->rereads);
    struct place place = {0};
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct retained *r = own->inputs >> i & 1 ? find_expired(o, &plan->inputs[i]) : NULL;
        place = r ? plan->inputs[i].source_place : place;
        if (r && is_filled && !plan->inputs[i].is_table && r->created_ms != 0 &&
            r->from_ms > out->totals_since_ms) {
            out->totals_since_ms = r->from_ms;
        }
    }
    out->trusts_worker |= own->is_carried;
    if (own->is_carried && !shape_have_same_rows(&o->diff->before.lineages[own->other->number],
                                                 &o->diff->after.lineages[own->op->number])) {
        sql_error_add(
            &out->warnings, place, "to rebuild it from the retained records, rename its query",
            "warning: records have expired, so the %s of line %u keeps its state, and its new filter applies only to later records",
            own->op->kind->name, own->op->line);
    }
    if (own->is_carried && own->rereads) {
        sql_error_add(
            &out->warnings, place, "weirctl sql describe says since when",
            "warning: records have expired, so the new aggregates of line %u count only the retained ones; the others keep their totals",
            own->op->line);
    }
}

/* Only an operator that keeps its state knows the keys that an output has. */
static void warn_of_undeleted_keys(const struct plan_diff *diff, struct forecast *out)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    for (size_t i = 0; i < plan->output_count * old->output_count; i++) {
        const struct plan_output *a = &old->outputs[i % old->output_count];
        const struct plan_output *b = &plan->outputs[i / old->output_count];
        const struct op *from = old->streams[a->stream].upsert,
                        *to = plan->streams[b->stream].upsert;
        if (bytes_equal(a->target, b->target) &&
            (plan->streams[b->stream].deletion || !b->states_deletions) &&
            (to ? !diff->after.operators[to->number].other : from != NULL)) {
            out->leaves_stale_rows |=
                from || (!b->states_deletions && old->streams[a->stream].is_updating);
            sql_error_add(
                &out->warnings, b->target_place, "for an exact table, write to a new stream",
                "warning: this update deletes none of the keys that were written before it");
        }
    }
}

static void list_fates(const struct outlook *o, struct forecast *out)
{
    const struct diff_side *before = &o->diff->before, *after = &o->diff->after;
    for (size_t i = 0; i < before->plan->operator_count; i++) {
        const struct op_diff *old = &before->operators[i];
        if (is_lost_in_update(o, old)) {
            add_fate(o, out, FATE_LOST, old->op);
            out->lost++;
        }
    }
    out->changes_state = o->diff->rebuilt + o->diff->dropped > 0;
    out->keeps_all = o->has_snapshots && !out->changes_state;
    for (size_t i = 0; i < after->plan->operator_count; i++) {
        const struct op_diff *own = &after->operators[i];
        warn_of_expired_rows(o, own, out);
        warn_of_replaced_rows(o, own, out);
        warn_of_long_window(o, own, out);
        warn_of_partial_totals(o, own, out);
        if (own->is_carried || (op_diff_continues(own) && !own->rereads &&
                                (o->has_snapshots || !own->has_new_table))) {
            add_fate(o, out, FATE_KEPT, own->op);
        } else if (!own->op->kind->takes_any_order && !replaces_lost(out, own->op)) {
            add_fate(o, out, FATE_REBUILT, own->op);
        }
    }
}

/* Whether FUTURE gets shorter for a watermark that could be ahead of arrival time. */
static bool limits_future(const struct plan_diff *diff)
{
    const struct op *old = shape_find(diff->before.plan, shape_is_watermark);
    const struct op *own = shape_find(diff->after.plan, shape_is_watermark);
    bool limits = false;
    for (unsigned i = 0; old && own && watermark_side_at(old, i) && watermark_side_at(own, i);
         i++) {
        int64_t before = watermark_side_at(old, i)->future_ms,
                after = watermark_side_at(own, i)->future_ms;
        limits |= after > 0 && (before == 0 || (before > after && old->flow->rules < SQL_RULES_9));
    }
    return limits;
}

enum weir_status forecast_update(const struct preparation *p, const struct definition_body *body,
                                 struct plan_diff *diff, struct forecast *out,
                                 struct weir_error *error)
{
    size_t most = diff->before.plan->operator_count + diff->after.plan->operator_count;
    struct outlook o = {.p = p,
                        .diff = diff,
                        .retention.hours = UINT32_MAX,
                        .has_snapshots =
                            task_needs_snapshots(diff->before.plan, SNAPSHOT_INTERVAL_MS)};
    enum weir_status status = WEIR_OK;
    *out = (struct forecast){.states = arena_take(&p->plan->arena, most * sizeof(*out->states))};
    if (o.has_snapshots && !p->starts_over) {
        status = fetch_report(&o, error);
        status = status == WEIR_OK ? fetch_inputs(&o, error) : status;
    }
    bool may_keep = status == WEIR_OK && !p->starts_over && !moves_keys(&o, body);
    if (!o.has_snapshots && !p->starts_over &&
        (diff->before.plan->has_state || p->old->handover.retired.size > 0)) {
        status = fetch_report(&o, error);
    }
    if (!o.has_snapshots && may_keep && diff->before.plan->has_state) {
        (void)fetch_inputs(&o, &(struct weir_error){0}); /* only for warnings */
    }
    if (p->plan->rules >= SQL_RULES_9 &&
        (strstr(o.report.trouble, CLOCK_AHEAD_CAUSE) || limits_future(diff))) {
        p->plan->flow.clock_resets++; /* so its windows are drained, and start anew */
    }
    diff->after.expired = expired_inputs(&o);
    o.leaves_age_to_worker = diff->after.expired != 0 && o.is_stopped && o.report.from_ms == 0;
    out->trusts_worker = o.leaves_age_to_worker;
    out->is_running = o.is_running;
    out->needs_snapshots = o.has_snapshots;
    out->waits_for_loss = strstr(o.report.trouble, LOSS_CAUSE) != NULL;
    out->state_from_ms = state_from_ms(&o);
    out->has_errors = o.report.errors > 0;
    out->has_history = o.report.from_ms == FROM_MS_DRAINED;
    out->spared = o.report.version + 1 == p->version ? o.report.spared : 0;
    out->follows_drain =
        (out->has_history && !o.report.is_undrained) || o.report.from_ms == FROM_MS_DRAINING;
    if (status == WEIR_OK && out->states && plan_diff(diff, may_keep)) {
        list_fates(&o, out);
        warn_of_undeleted_keys(diff, out);
    } else if (status == WEIR_OK) {
        status = call_lacks_memory(error);
    }
    return out->lost > 0 && !p->accepts_loss
               ? call_fail(error, o.retention.doubt.status, o.retention.doubt.text)
               : status;
}

enum weir_status forecast_loss(const struct preparation *p, const struct plan_diff *diff,
                               const struct definition_report *at, const bool *drained,
                               bool *out_loses, struct weir_error *error)
{
    const struct plan *old = diff->before.plan;
    struct outlook o = {.p = p,
                        .diff = diff,
                        .report = *at,
                        .has_snapshots = task_needs_snapshots(old, SNAPSHOT_INTERVAL_MS)};
    enum weir_status status = o.has_snapshots ? fetch_inputs(&o, error) : WEIR_OK;
    *out_loses = false;
    for (size_t i = 0; status == WEIR_OK && i < old->operator_count; i++) {
        *out_loses |= !(drained && drained[i]) && is_lost_in_update(&o, &diff->before.operators[i]);
    }
    return *out_loses ? call_fail(error, o.retention.doubt.status, o.retention.doubt.text) : status;
}

int64_t forecast_repeats_from(const struct plan *plan, const struct handover *handover,
                              struct position stored)
{
    const int64_t position_ms = handover_position(handover, stored).time_ms;
    int64_t from_ms = position_ms;
    for (size_t i = 0; from_ms > 0 && i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        if (drain_applies_to(op)) {
            bool is_bounded = !op->own_time && !op->sets_time && !op->is_open_ended;
            from_ms = is_bounded ? from_ms - operator_reach(op, position_ms) : 0;
        }
    }
    return from_ms > 0 ? from_ms : 0;
}

static enum weir_status check_quiet(const struct preparation *p, uint32_t outputs, int64_t from_ms,
                                    const char *refusal, struct weir_error *error)
{
    *error = (struct weir_error){0};
    if (!p->accepts_repeats &&
        !forecast_outputs_are_quiet(p, outputs, from_ms, TIME_NEVER, error) &&
        error->status == WEIR_OK) {
        return call_fail(error, WEIR_INVALID, refusal);
    }
    return error->status;
}

enum weir_status forecast_check(const struct preparation *p, const struct forecast *forecast,
                                struct weir_error *error)
{
    static const char shares[] =
        "the update could write results again, because an output shares state that cannot be drained: write it to a new stream, or confirm with weirctl sql update --accept-repeats";
    static const char reopens[] =
        "an output is added again and could reopen its written windows: write it to a new stream, or confirm with weirctl sql update --accept-repeats; if its SQL differs, first return to the former SQL";
    if (check_quiet(p, forecast->repeats, forecast->repeats_from_ms, shares, error) != WEIR_OK ||
        check_quiet(p, forecast->reopening, 0, reopens, error) != WEIR_OK) {
        return error->status;
    }
    if (forecast->begins.lost && !p->accepts_loss) {
        (void)snprintf(
            error->text, sizeof(error->text),
            "records have expired that the %s of line %u has had, so its results would be wrong and replace right ones: update without --from, or confirm with --accept-loss",
            forecast->begins.lost->kind->name, forecast->begins.lost->line);
        return error->status = WEIR_INVALID;
    }
    if (forecast->dropped.name) {
        (void)snprintf(
            error->text, sizeof(error->text),
            "starting over would lose the state of the %s of line %u, because %s: leave out --from to keep it, or confirm with --accept-loss",
            forecast->dropped.name, forecast->dropped.line, forecast->dropped.cause);
        return error->status = WEIR_INVALID;
    }
    if (forecast->leaves_stale_rows && !p->accepts_loss && !p->starts_over) {
        return call_fail(
            error, WEIR_INVALID,
            "an output with deletions would keep stale rows, because its key changes, its rows become final, or it has had no deletions: write it to a new stream, or confirm with weirctl sql update --accept-loss");
    }
    if (forecast->lacks_table_rows && forecast->lost == 0 && !p->accepts_loss) {
        return call_fail(
            error, WEIR_INVALID,
            "a query would lack the rows of a table whose records have expired: put all rows into its stream again, and confirm with weirctl sql update --accept-loss");
    }
    return WEIR_OK;
}
