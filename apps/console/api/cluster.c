/* Health, brokers, controllers, events and logs. */
#include <stdio.h>

#include "apps/console/api/shared.h"
#include "apps/status/prom.h"
#include "base/minmax.h"

enum { PLACED_SHARDS_MAX = 1000, RECENT_STEPS = 5, EVENTS_MAX = 20000 };

/* ---- health ---- */

/* The problems or the warnings. Sets *first, unless it is set. */
static void write_findings(const struct dated_findings *all, bool is_problem,
                           const struct judge_finding **first, struct json *json)
{
    for (size_t i = 0; i < all->judge.count; i++) {
        const struct judge_finding *finding = &all->judge.finding[i];
        if (finding->is_problem == is_problem) {
            *first = *first == NULL ? finding : *first;
            json_object_begin(json, NULL);
            finding_write(finding, json);
            json_number(json, "since_ms", all->since_ms[i]);
            json_object_end(json);
        }
    }
}

void health_write(struct call *call, const struct view *view, const struct own_findings *own,
                  struct json *json)
{
    if (own == NULL) {
        json->failed = true;
        return;
    }
    const struct collector *c = view->collector;
    const struct dated_findings *cluster = own->sees_all ? &c->findings : &own->cluster;
    const struct judge_finding *first = NULL;
    bool is_known = call->session->sees_cluster && c->is_status_current;
    char summary[JUDGE_TEXT_BYTES] =
        "the cluster's health needs the permission weir:DescribeCluster";
    json_array_begin(json, "findings");
    for (int pass = 0; pass < 2; pass++) {
        write_findings(cluster, pass == 0, &first, json);
        if (c->has_controller) {
            write_findings(&own->flows, pass == 0, &first, json);
        }
    }
    json_array_end(json);
    if (is_known) {
        health_all_clear(c->streams.count, summary);
        (void)snprintf(summary + strlen(summary), sizeof(summary) - strlen(summary), "%s",
                       own->is_partial ? "; what your permissions hide was not checked" : "");
    }
    json_string(json, "verdict",
                first != NULL ? (first->is_problem ? "problem" : "warning")
                : is_known    ? "healthy"
                              : "unknown");
    json_string(json, "summary", first != NULL ? first->what : summary);
    json_bool_if(json, "takes_records", is_known && judge_knows_if_stopped(&cluster->judge),
                 !judge_stops(&cluster->judge));
    json_nonzero(json, "no_controller_since_ms", c->no_controller_since_ms);
}

void handle_health(struct call *call)
{
    AUTO(view_close) struct view view = {0};
    AUTO(free_pointer) struct own_findings *own = own_findings_get(call);
    if (view_open(&view, call)) {
        health_write(call, &view, own, &call->json);
    }
}

/* ---- processes ---- */

static void write_process(const char *name, const char *host, uint16_t port,
                          const struct weir_process_answer *answer, struct json *json)
{
    char file[PROM_LABEL_BYTES];
    double end_s = UNKNOWN, value = 0;
    for (const char *at = answer == NULL ? "" : answer->text;
         prom_next(&at, "weir_certificate_end_seconds", "file", file, &value);) {
        end_s = fmin(end_s, value);
    }
    json_string(json, "name", name);
    json_string(json, "host", host);
    json_number(json, "port", port);
    json_nonempty(json, "software", answer == NULL ? NULL : answer->software);
    json_figure(json, "certificate_end_ms", end_s * 1000);
}

/* Controllers have no zone of their own. */
static const char *zone_of_host(const struct weir_cluster *cluster, const char *host)
{
    const char *zone = NULL;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        if (strcmp(broker->host, host) == 0) {
            if (zone != NULL && strcmp(zone, broker->zone) != 0) {
                return NULL;
            }
            zone = broker->zone;
        }
    }
    return zone;
}

static void write_controller(const struct collector *c,
                             const struct weir_controller_status *controller, struct json *json)
{
    const struct weir_process_answer *answer = processes_answer(&c->processes, controller->name);
    json_object_begin(json, NULL);
    write_process(controller->name, controller->host, controller->port, answer, json);
    json_nonempty(json, "zone", zone_of_host(c->processes.cluster, controller->host));
    json_string(json, "state",
                answer == NULL         ? "unreachable"
                : c->is_status_current ? controller->state
                                       : "unknown");
    json_bool(json, "voter", controller->voter);
    json_object_end(json);
}

static uint64_t away_since_ms(const struct collector *c, const struct tracked_broker *broker)
{
    for (size_t i = 0; c->moves != NULL && i < c->moves->broker_count; i++) {
        if (c->moves->brokers[i].broker == broker->entry.node.key &&
            c->moves->brokers[i].down_since_ms != 0) {
            return c->moves->brokers[i].down_since_ms;
        }
    }
    return broker->away_since_ms;
}

static void write_broker(struct call *call, size_t at)
{
    const struct collector *c = call->collector;
    struct json *json = &call->json;
    static const struct tracked_broker untracked;
    const struct weir_cluster *cluster = c->processes.cluster;
    const struct weir_broker_status *broker = &cluster->brokers[at];
    const struct weir_process_answer *answer = processes_answer(&c->processes, broker->name);
    const struct tracked_broker *tracked = tracked_find(&c->brokers, broker->id);
    bool has_details = cluster->broker_details != NULL,
         has_disk = broker->session && !collector_is_away(c, broker) && broker->disk_bytes > 0;
    const struct weir_broker_details details =
        has_details ? cluster->broker_details[at] : (struct weir_broker_details){0};
    json_object_begin(json, NULL);
    write_process(broker->name, broker->host, broker->port, answer, json);
    json_string(json, "zone", broker->zone);
    json_string(json, "state",
                collector_is_away(c, broker) ? "away"
                : answer == NULL             ? "unreachable"
                                             : "up");
    json_string(json, "mode", weir_broker_mode_name((enum weir_broker_mode)details.mode));
    json_nonzero(json, "away_since_ms", tracked == NULL ? 0 : away_since_ms(c, tracked));
    json_figure(json, "replicas", figure_if(has_details, details.assigned_replicas));
    json_figure(json, "leaders", figure_if(has_details, details.assigned_leaders));
    json_nonempty(json, "disk_state", has_disk ? broker->disk_state : NULL);
    json_figure(json, "disk_bytes", figure_if(has_disk, broker->disk_bytes));
    json_figure(json, "disk_free_bytes", figure_if(has_disk, broker->disk_free_bytes));
    json_figure(json, "disk_reserve_bytes",
                figure_if(has_disk && has_details, details.disk_reserve_bytes));
    json_nonempty(json, "unfit_to_lead", broker->unfit);
    tracked = tracked == NULL || answer == NULL ? &untracked : tracked;
    json_figure(json, "commit_p99_ms", series_mean(&tracked->commit_p99_ms, c->step, RECENT_STEPS));
    for (enum rate rate = 0; rate < RATES; rate++) {
        json_figure(json, rate_names[rate],
                    call->session->sees_all_teams ? series_get(&tracked->rates[rate], c->step)
                                                  : UNKNOWN);
    }
    json_object_end(json);
}

static const char *node_name(struct call *call, const char *kind, uint32_t id)
{
    return id == 0 ? NULL : call_format(call, "%s-%u", kind, id);
}

static void write_moves(struct call *call, const struct view *view)
{
    const struct weir_moves *moves = view->collector->moves;
    struct json *json = &call->json;
    json_bool(json, "rebalancing", moves != NULL && moves->rebalancing);
    json_nonempty(json, "waits_for",
                  moves != NULL && view->sees_all_streams ? moves->waits_for : NULL);
    if (moves == NULL) {
        json_null(json, "moves");
        return;
    }
    json_array_begin(json, "moves");
    for (size_t i = 0; i < moves->move_count && i < MOVES_SHOWN; i++) {
        const struct weir_move *move = &moves->moves[i];
        const struct seen_stream *seen = view_stream(view, (uint32_t)(move->shard >> 32));
        json_object_begin(json, NULL);
        json_nonempty(json, "stream", seen == NULL ? NULL : seen->stream->name);
        json_number(json, "shard", (uint32_t)move->shard);
        json_nonempty(json, "from", node_name(call, "broker", move->from));
        json_nonempty(json, "to", node_name(call, "broker", move->to));
        json_number(json, "started_ms", move->started_ms);
        json_figure(json, "progress", view->collector->copied[i]);
        json_object_end(json);
    }
    json_array_end(json);
}

/* Controllers go on listing a leader that is down or has no majority, until another is elected. */
static uint64_t shards_without_leader(const struct weir_cluster *cluster)
{
    uint64_t count = cluster->shards_without_leader;
    for (size_t i = 0; cluster->broker_details != NULL && i < cluster->broker_count; i++) {
        if (judge_is_away(cluster, &cluster->brokers[i])) {
            count += cluster->broker_details[i].assigned_leaders;
        }
    }
    return max_u64(count, cluster->shards_without_majority);
}

void handle_cluster(struct call *call)
{
    AUTO(view_close) struct view view = {0};
    if (!call_require_cluster(call) || !view_open(&view, call)) {
        return;
    }
    const struct collector *c = call->collector;
    const struct weir_cluster *cluster = c->processes.cluster;
    struct json *json = &call->json;
    json_string(json, "cluster", cluster->id);
    json_string(json, "software", cluster->software);
    json_nonempty(
        json, "active_controller",
        node_name(call, "controller", c->has_controller ? cluster->active_controller : 0));
    json_number(json, "status_ms", c->status_ms);
    json_number(json, "streams", c->streams.count);
    json_number(json, "shards", cluster->shards);
    json_figure(json, "shards_without_leader",
                figure_if(c->has_controller, shards_without_leader(cluster)));
    json_figure(json, "shards_without_majority",
                figure_if(c->has_controller, cluster->shards_without_majority));
    json_figure(json, "shards_under_replicated",
                figure_if(c->has_controller, cluster->shards_under_replicated));
    json_array_begin(json, "controllers");
    for (size_t i = 0; i < cluster->controller_count; i++) {
        write_controller(c, &cluster->controllers[i], json);
    }
    json_array_end(json);
    json_array_begin(json, "brokers");
    for (size_t i = 0; i < cluster->broker_count; i++) {
        write_broker(call, i);
    }
    json_array_end(json);
    write_moves(call, &view);
}

static void write_placed(struct call *call, const char *stream, const struct weir_shard *shard)
{
    LOCKED(&call->collector->lock);
    struct json *json = &call->json;
    json_object_begin(json, NULL);
    json_string(json, "stream", stream);
    json_number(json, "shard", shard->number);
    json_nonempty(json, "leader", shard->leader);
    json_array_begin(json, "replicas");
    for (uint32_t i = 0; i < shard->replica_count; i++) {
        json_string(json, NULL, shard->replicas[i].broker);
    }
    json_array_end(json);
    json_bool(json, "has_majority", collector_has_majority(call->collector, shard));
    json_object_end(json);
}

void handle_placement(struct call *call)
{
    struct weir_stream_list *list = NULL;
    size_t count = 0;
    if (!call_require_cluster(call) ||
        !call_ok(call,
                 weir_stream_list_cached(call->client, call_left_ms(call), &list, &call->error))) {
        return;
    }
    json_array_begin(&call->json, "shards");
    for (size_t i = 0; i < list->count && count <= PLACED_SHARDS_MAX; i++) {
        AUTO(stream_release) struct weir_stream *stream = NULL;
        if (stream_is_internal(list->streams[i].name) ||
            weir_stream_describe_cached(call->client, list->streams[i].name, false,
                                        call_left_ms(call), &stream, NULL) != WEIR_OK) {
            continue;
        }
        for (uint32_t k = 0; k < stream->shard_count; k++) {
            if (stream->shards[k].takes_records && ++count <= PLACED_SHARDS_MAX) {
                write_placed(call, stream->name, &stream->shards[k]);
            }
        }
    }
    json_array_end(&call->json);
    json_bool(&call->json, "complete", count <= PLACED_SHARDS_MAX);
    weir_stream_list_free(list);
}

/* ---- events and logs ---- */

static void write_event(const struct weir_event *event, struct json *json)
{
    json_object_begin(json, NULL);
    json_number(json, "time_ms", event->time_ms);
    json_bool(json, "ongoing", event->number == 0);
    json_nonempty(json, "by", event->by);
    json_string(json, "topic", event->topic);
    json_nonempty(json, "stream", event->stream);
    json_array_begin(json, "shards");
    for (size_t i = 0; i < event->shard_count; i++) {
        json_number(json, NULL, event->shards[i]);
    }
    json_array_end(json);
    json_string(json, "what", event->text);
    json_number(json, "without_leader_ms", event->without_leader_ms);
    json_object_end(json);
}

void handle_events(struct call *call)
{
    const char *topic = params_text(&call->params, "topic");
    struct weir_events *events = NULL;
    struct list_page page;
    if (!page_open(&page, call)) {
        return;
    }
    const struct weir_events_query query = {
        .from_ms = params_number(&call->params, "from_ms", 0),
        .until_ms = params_number(&call->params, "to_ms", 0),
        .stream = params_text(&call->params, "stream"),
        .most = topic == NULL && page.query == NULL ? page.first + page.limit + 1 : EVENTS_MAX};
    if (!call_ok(call, weir_events_get(call->client, &query, call_left_ms(call), &events,
                                       &call->error))) {
        return;
    }
    json_array_begin(&call->json, "events");
    for (size_t i = events->count; i-- > 0;) {
        const struct weir_event *event = &events->events[i];
        if ((topic == NULL || strcmp(topic, event->topic) == 0) &&
            page_takes(&page,
                       call_format(call, "%s %s %s", event->stream, event->text, event->by))) {
            write_event(event, &call->json);
        }
    }
    json_array_end(&call->json);
    page_write(&page, call);
    weir_events_free(events);
}

static bool find_process(struct call *call, struct weir_process_ask *out)
{
    LOCKED(&call->collector->lock);
    const struct processes *processes = &call->collector->processes;
    const char *name = params_text(&call->params, "process");
    for (size_t i = 0; i < processes->count; i++) {
        if (strcmp(processes->asks[i].name, name) == 0) {
            *out = processes->asks[i];
            return true;
        }
    }
    call_fail(call, FAULT_NOT_FOUND, "there is no process %s", name);
    return false;
}

void handle_log(struct call *call)
{
    struct weir_process_ask ask;
    struct weir_process_answer answer = {0};
    if (!find_process(call, &ask)) {
        return;
    }
    ask.question = WEIR_PROCESS_LOG;
    if (!call_ok(call, weir_processes_ask(call->client, &ask, 1, call_left_ms(call), &answer,
                                          &call->error))) {
        return;
    }
    call->error = answer.error;
    if (call_ok(call, judge_says_expired(&answer) ? WEIR_UNAVAILABLE : answer.error.status)) {
        json_array_begin(&call->json, "lines");
        for (struct bytes rest = bytes_of(answer.text, answer.text_bytes); rest.size > 0;) {
            json_text(&call->json, NULL, bytes_split(&rest, '\n'));
        }
        json_array_end(&call->json);
    }
    weir_process_answers_release(&answer, 1);
}
