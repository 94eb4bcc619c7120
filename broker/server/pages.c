/* How a broker is watched from outside: its pages, its readiness, its log level. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/metrics_merge.h"
#include "base/trace.h"
#include "broker/server/metrics.h"
#include "broker/server/server_internal.h"
#include "lib/access/subject.h"
#include "lib/team/team.h"
#include "proto/schema/site_rules.h"

/* ---- readiness ---- */

struct readiness {
    _Atomic uint32_t working;     /* groups */
    _Atomic uint32_t halted;      /* replicas */
    _Atomic uint32_t full_broker; /* 0: none */
};

/* Leaves the reason in l->error. The replicas of a failed disk are rebuilt elsewhere. */
static void check_groups(struct server_loop *l, void *context)
{
    struct readiness *all = context;
    l->error.status = STATUS_OK;
    FOR_EACH_GROUP (l) {
        if (shards_are_out(g->shards)) {
            continue;
        }
        all->working++;
        all->halted += peers_halted(g->peers, g->orders.disk_gen);
        uint32_t full_broker = peers_full_broker(g->peers, g->orders.disk_gen);
        if (full_broker != 0) {
            all->full_broker = full_broker;
        }
        if (l->error.status == STATUS_OK &&
            !peers_are_whole(g->peers, g->orders.disk_gen, l->error.text, sizeof(l->error.text))) {
            l->error.status = STATUS_UNAVAILABLE;
        }
    }
}

static const char *explain_unready(char why[PROCESS_WHY_BYTES], const char *code, const char *text)
{
    (void)snprintf(why, PROCESS_WHY_BYTES, "%.*s", PROCESS_WHY_BYTES - 1, text);
    return code;
}

static const char *why_unready(void *context, char why[PROCESS_WHY_BYTES])
{
    struct server *s = context;
    struct readiness all = {0};
    control_visit(s, check_groups, &all);
    if (s->leave.until_ms != 0) {
        return explain_unready(why, "stopping", "it is stopping");
    }
    if (all.working == 0) {
        return explain_unready(why, "disk_failed", "its disk has failed");
    }
    if (health_certificate_expired(&s->control->time)) {
        return explain_unready(why, "certificate_expired", "its certificate has expired");
    }
    if (all.halted > 0) {
        return explain_unready(why, "replica_halted", "it has a halted replica");
    }
    const struct route *route = s->control->view.route;
    const uint64_t floor_version = controllers_floor_version(s->controllers);
    const bool knows_metadata = floor_version != 0 && route_version(route) >= floor_version;
    /* An outage of the controllers must not hide an empty disk. */
    const char *code =
        knows_metadata ? assigned_unready(route, s->config->id, why, PROCESS_WHY_BYTES) : NULL;
    if (code != NULL) {
        return code;
    }
    if (floor_version == 0 || controllers_session(s->controllers) == NULL) {
        return explain_unready(why, "not_registered",
                               "it is not registered with the active controller");
    }
    if (!controllers_is_watching(s->controllers) || !knows_metadata) {
        return explain_unready(why, "metadata_stale", "its metadata is stale");
    }
    for (uint32_t i = 0; code == NULL && i < s->loop_count; i++) {
        if (s->loops[i].error.status != STATUS_OK) {
            code = explain_unready(why, "under_replicated", s->loops[i].error.text);
        }
    }
    uint32_t full_broker = all.full_broker;
    if (code == NULL && full_broker != 0) {
        (void)snprintf(why, PROCESS_WHY_BYTES,
                       "its shards have replicas on a full disk of broker-%u", full_broker);
        return PROCESS_DISK_FULL;
    }
    return code;
}

/* A broker sends requests on to the leaders, so that it serves all shards as long as it knows the
 * cluster, whatever it leads itself. */
static bool is_serving(void *context, char why[PROCESS_WHY_BYTES])
{
    struct server *s = context;
    bool is_leaving = s->leave.until_ms != 0;
    if (is_leaving || !loop_knows_metadata(s->control)) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "%s",
                       is_leaving ? "it is stopping" : "it does not know the cluster yet");
        return false;
    }
    const char *refusal = site_refusal(route_settings(s->control->view.route));
    (void)snprintf(why, PROCESS_WHY_BYTES, "%s", refusal != NULL ? refusal : "");
    return refusal == NULL;
}

/* ---- pages ---- */

struct page_request {
    const char *path;
    struct page *out;
};

static void write_page(struct server_loop *l, void *context)
{
    const struct page_request *request = context;
    struct page *out = request->out;
    enum status status = l->index != 0 || l->gateway == NULL
                             ? STATUS_NOT_FOUND
                             : gateway_write_page(l->gateway, request->path, &out->body);
    if (status != STATUS_NOT_FOUND) {
        out->status = status == STATUS_OK ? 200 : 500;
        out->type = "text/plain; version=0.0.4; charset=utf-8";
    }
}

/* What clients measure is a page of its own: the servers' stays small, and its labels ours. */
static void answer_page(void *context, const char *path, struct page *out)
{
    control_visit(context, write_page, &(struct page_request){path, out});
}

static void write_loop_metrics(struct server_loop *l, void *pages)
{
    const struct server *s = l->server;
    struct metrics *m = (struct metrics *)pages + l->index;
    if (l != s->control) {
        net_metrics(l->net, m);
        net_pool_metrics(l->net, m);
    }
    FOR_EACH_GROUP (l) {
        const struct measured measured = {.broker = s->config->id,
                                          .has_unusable_disk = s->disks->total > s->disks->count,
                                          .store = g->store,
                                          .shards = g->shards,
                                          .route = l->view.route,
                                          .peers = g->peers,
                                          .controllers = g->index == 0 ? s->controllers : NULL,
                                          .beat = &g->orders.beat,
                                          .api = g->api,
                                          .counts = &g->counts,
                                          .health = &g->health,
                                          .mend = &g->mend};
        measured_write(&measured, m);
        ledgers_write_metrics(g->ledgers, m);
    }
    front_write_metrics(l->front, m);
    metrics_one(m, "weir_history_bytes", METRIC_GAUGE,
                "Memory for the past values that CloudWatch and the console read.",
                (double)history_bytes(l->history));
    if (l->gateway != NULL) {
        gateway_write_metrics(l->gateway, m);
        entrances_metrics(&s->entrances, l->gateway, l->kafka, l->listener, m);
    }
    if (l->kafka != NULL) {
        kafka_write_metrics(l->kafka, m);
    }
}

static void write_loop_summary(struct server_loop *l, void *pages)
{
    struct metrics *m = (struct metrics *)pages + l->index;
    FOR_EACH_GROUP (l) {
        measured_write_commits(g->api, m);
        ledgers_write_metrics(g->ledgers, m);
    }
}

/* Gauges add up over loops and groups. Of those with these endings the worst counts. */
static enum metrics_rule rule_of(struct bytes family)
{
    static const struct {
        const char *ending;
        enum metrics_rule rule;
    } rules[] = {
        {"seconds", METRICS_MAX},           {"_behind_latest", METRICS_MAX},
        {"_lag_records", METRICS_MAX},      {"_disk_out", METRICS_MAX},
        {"_disk_full", METRICS_MAX},        {"_disk_reserve_bytes", METRICS_MAX},
        {"_disk_free_bytes", METRICS_MIN},  {"_unfit_to_lead", METRICS_MAX},
        {"_scrub_late", METRICS_MAX},       {"_progress_ratio", METRICS_MIN},
        {"_attached_workers", METRICS_MIN},
    };
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        size_t size = strlen(rules[i].ending);
        if (family.size >= size &&
            memcmp(family.data + family.size - size, rules[i].ending, size) == 0) {
            return rules[i].rule;
        }
    }
    return METRICS_SUM;
}

static void write_loops(struct server *s, void (*write_loop)(struct server_loop *l, void *pages),
                        struct metrics *m)
{
    struct metrics pages[SERVER_LOOPS_MAX] = {0};
    if (s->loop_count == 1 && s->group_count == 1) {
        write_loop(s->control, m);
        return;
    }
    control_visit(s, write_loop, pages);
    metrics_merge(m, pages, s->loop_count, rule_of);
    for (uint32_t i = 0; i < s->loop_count; i++) {
        metrics_release(&pages[i]);
    }
}

/* For weirctl health, which knows only the advertised host. */
static void write_aws_ports(const struct server *s, struct metrics *m)
{
    metrics_family(m, "weir_aws_port", METRIC_GAUGE,
                   "A port of the AWS APIs at the broker's advertised host.");
    for (uint32_t i = 0; i < s->aws_port_count; i++) {
        const struct aws_port *port = &s->aws_ports[i];
        if (port->door == NULL &&
            (strcmp(port->host, s->config->listen_host) == 0 ||
             strcmp(port->host, "0.0.0.0") == 0 || strcmp(port->host, "::") == 0)) {
            metrics_put(m, port->number, "scheme", port->tls != NULL ? "https" : "http", NULL);
        }
    }
}

static void write_round_trips(const struct server *s, struct metrics *m)
{
    const struct route *route = s->control->view.route;
    metrics_family(m, "weir_peer_round_trip_seconds", METRIC_GAUGE,
                   "Shortest round trip of the pings to that broker in the last three seconds.");
    for (uint32_t i = 0; i < route_broker_count(route); i++) {
        const struct route_broker *broker = route_broker_at(route, i);
        uint32_t round_trip_us = presence_link(s->presence, broker->id).round_trip_us;
        if (round_trip_us != 0) {
            metrics_put(m, round_trip_us / 1e6, "peer", broker->name, NULL);
        }
    }
}

static void write_loop_loads(const struct server *s, struct metrics *m)
{
    metrics_one(m, "weir_disk_groups", METRIC_GAUGE,
                "Groups that were opened, in all data directories.", s->group_count);
    metrics_family(m, "weir_loop_busy_ratio", METRIC_GAUGE,
                   "Share of a core that the event loop used in the last ten seconds.");
    for (uint32_t i = 0; i < s->loop_count; i++) {
        char number[12];
        (void)snprintf(number, sizeof(number), "%u", i + 1);
        metrics_put(m, s->loops[i].busy.permille / 1000.0, "loop", number, NULL);
    }
}

static void write_metrics(void *context, struct metrics *m)
{
    struct server *s = context;
    metrics_one(m, "weir_loops", METRIC_GAUGE, "Event loops that serve clients.", s->loop_count);
    metrics_one(m, "weir_lock_waits_total", METRIC_COUNTER,
                "Times that an event loop found a shared lock taken.", (double)lock_waits());
    write_loop_loads(s, m);
    write_aws_ports(s, m);
    kafka_ports_write_metrics(s, m);
    write_round_trips(s, m);
    net_pool_metrics(s->control->net, m);
    write_loops(s, write_loop_metrics, m);
}

static void write_summary(void *context, struct metrics *m)
{
    write_loop_loads(context, m);
    write_aws_ports(context, m);
    kafka_ports_write_metrics(context, m);
    write_round_trips(context, m);
    write_loops(context, write_loop_summary, m);
}

/* ---- life ---- */

static void on_hang_up(uv_signal_t *handle, int signal_number)
{
    (void)signal_number;
    struct server *s = handle->data;
    struct error error;
    net_reload_now(&s->reload);
    if (server_config_reload_log(&error) != STATUS_OK) {
        trace(TRACE_ERROR, "server", "SIGHUP: nothing changes: %s", error.text);
    } else {
        trace(TRACE_WARNING, "server", "SIGHUP: log-level and log-format are read again");
    }
}

/* As db_owner() of the controllers, from what a broker knows. NULL: it has none. */
static const Weir__Team *team_of_request(const struct route *route,
                                         const struct rights_request *request)
{
    const Weir__ClusterSettings *settings = route_settings(route);
    struct access_subject subject;
    if (settings == NULL || settings->n_teams == 0) {
        return NULL;
    }
    access_subject_of(request, &subject);
    const struct route_stream *stream =
        subject.kind == ARN_STREAM ? route_stream_by_name(route, subject.name) : NULL;
    if (stream != NULL && stream->attributes != NULL) {
        return team_of_stream(settings, subject.name, stream->attributes);
    }
    if (!subject.has_own_name) {
        return NULL;
    }
    bool is_new = request->resource_tag_count == 0;
    size_t count = is_new ? request->request_tag_count : request->resource_tag_count;
    return team_of(settings, subject.name, is_new ? request->request_tags : request->resource_tags,
                   subject.is_decided ? count : 0);
}

/* Each loop counts repeated uses by itself, so that requests take no lock. The limit on lines about
 * denials is the broker's. */
void server_audit(void *context, const struct rights_request *request,
                  const struct iam_decision *decision)
{
    struct server_loop *l = context;
    struct server *s = l->server;
    struct json line = {.compact = true};
    struct rights_request noted = *request;
    const Weir__Team *team = team_of_request(l->view.route, request);
    noted.team = team == NULL ? NULL : team->name;
    bool is_due;
    if (decision->is_allowed) {
        is_due = rights_journal_take(l->journal, &noted, decision, &line);
    } else {
        lock_acquire(&s->denials_lock);
        is_due = rights_journal_take(s->denials, &noted, decision, &line);
        lock_release(&s->denials_lock);
    }
    if (is_due && !l->closing) {
        audit_write(s->process.audit, buf_bytes(&line.out));
    }
    json_release(&line);
}

static bool shows_label(void *context, const struct session_call *call, const char *label,
                        const char *value)
{
    return judge_label(&((const struct server *)context)->control->judge, call, label, value);
}

enum status server_open_pages(struct server *s, struct error *error)
{
    (void)snprintf(s->name, sizeof(s->name), "broker-%u", s->config->id);
    struct process_options options = {
        .loop = s->control->net,
        .tls = {s->tls, s->public_tls},
        .name = s->name,
        .directory = s->disks->disk[0].path,
        .audit = {s->config->audit_bytes, s->config->audit_stdout},
        .boot = s->boot,
        .role = FORMAT_OF_BROKERS,
        .spec = server_config_spec(),
        .config = s->config,
        .context = s,
        .metrics = write_metrics,
        .summary = write_summary,
        .shows = shows_label,
        .page = answer_page,
        .unready = why_unready,
        .serves = is_serving,
    };
    memcpy(&options.tls[2], s->entrances.tls, sizeof(s->entrances.tls));
    for (uint32_t i = 0; i < s->disks->count; i++) {
        options.data_dirs[options.data_dir_count++] = s->disks->disk[i].path;
    }
    lock_init(&s->denials_lock);
    s->denials = rights_journal_new();
    if (s->denials == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    CHECK(uv_signal_init(net_loop_uv(s->control->net), &s->hang_up) == 0);
    s->has_hang_up = true;
    s->hang_up.data = s;
    if (uv_signal_start(&s->hang_up, on_hang_up, SIGHUP) != 0) {
        return error_set(error, STATUS_INTERNAL, "cannot wait for signals");
    }
    return process_open(&s->process, &options, s->config->metrics_listen, error);
}

void server_close_pages(struct server *s)
{
    process_close(&s->process);
    if (s->has_hang_up) {
        uv_close((uv_handle_t *)&s->hang_up, NULL);
        s->has_hang_up = false;
    }
}
