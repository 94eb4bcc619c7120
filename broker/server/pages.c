/* How a broker is watched from outside: its pages, its readiness, its log level. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/trace.h"
#include "broker/server/metrics.h"
#include "broker/server/server_internal.h"

/* ---- readiness ---- */

static bool is_ready(void *context, char why[PROCESS_WHY_BYTES])
{
    struct server *s = context;
    const char *text = NULL;
    if (s->closing || s->leave.until_ms != 0) {
        text = "it is stopping";
    } else if (shards_are_out(s->shards)) {
        text = "its disk has failed";
    } else if (health_certificate_expired(&s->health)) {
        text = "its certificate has expired";
    } else if (controllers_floor_version(s->controllers) == 0 ||
               controllers_session(s->controllers) == NULL) {
        text = "it is not registered with the active controller";
    } else if (!controllers_is_watching(s->controllers) ||
               route_version(s->route) < controllers_floor_version(s->controllers)) {
        text = "its metadata is stale";
    }
    if (text != NULL) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "%s", text);
        return false;
    }
    return peers_are_whole(s->peers, why, PROCESS_WHY_BYTES);
}

/* A broker sends requests on to the leaders, so that it serves all shards as long as it knows the
 * cluster, whatever it leads itself. */
static bool is_serving(void *context, char why[PROCESS_WHY_BYTES])
{
    struct server *s = context;
    bool is_leaving = s->closing || s->leave.until_ms != 0;
    if (is_leaving || !server_knows_metadata(s)) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "%s",
                       is_leaving ? "it is stopping" : "it does not know the cluster yet");
        return false;
    }
    return true;
}

/* ---- pages ---- */

/* What clients measure is a page of its own: the servers' stays small, and its labels ours. */
static void answer_page(void *context, const char *path, struct page *out)
{
    const struct server *s = context;
    enum status status =
        s->gateway == NULL ? STATUS_NOT_FOUND : gateway_write_page(s->gateway, path, &out->body);
    if (status != STATUS_NOT_FOUND) {
        out->status = status == STATUS_OK ? 200 : 500;
        out->type = "text/plain; version=0.0.4; charset=utf-8";
    }
}

static void write_metrics(void *context, struct metrics *m)
{
    const struct server *s = context;
    const struct measured measured = {.broker = s->config->id,
                                      .store = s->store,
                                      .shards = s->shards,
                                      .route = s->route,
                                      .peers = s->peers,
                                      .controllers = s->controllers,
                                      .beat = &s->orders.beat,
                                      .api = s->api,
                                      .counts = &s->counts,
                                      .health = &s->health,
                                      .mend = &s->mend};
    measured_write(&measured, m);
    ledgers_write_metrics(s->ledgers, m);
    front_write_metrics(s->front, m);
    if (s->gateway != NULL) {
        gateway_write_metrics(s->gateway, m);
        entrances_metrics(&s->entrances, s->gateway, s->listener, m);
    }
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

/* Who may do what, and did. */
static void note_decision(void *context, const struct rights_request *request,
                          const struct iam_decision *decision)
{
    struct server *s = context;
    struct json line = {.compact = true};
    if (rights_journal_take(s->journal, request, decision, &line)) {
        audit_write(s->process.audit, buf_bytes(&line.out));
    }
    json_release(&line);
}

static bool shows_label(void *context, const struct session_call *call, const char *label,
                        const char *value)
{
    return judge_label(&((const struct server *)context)->judge, call, label, value);
}

enum status server_open_pages(struct server *s, struct error *error)
{
    (void)snprintf(s->name, sizeof(s->name), "broker-%u", s->config->id);
    struct process_options options = {
        .loop = s->loop,
        .tls = {s->tls, s->public_tls},
        .name = s->name,
        .directory = s->disks->disk[0].path,
        .boot = s->boot,
        .role = FORMAT_OF_BROKERS,
        .spec = server_config_spec(),
        .config = s->config,
        .context = s,
        .metrics = write_metrics,
        .shows = shows_label,
        .page = answer_page,
        .ready = is_ready,
        .serves = is_serving,
    };
    memcpy(&options.tls[2], s->entrances.tls, sizeof(s->entrances.tls));
    s->journal = rights_journal_new();
    if (s->journal == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    rights_watch(s->rights, note_decision, s);
    CHECK(uv_signal_init(net_loop_uv(s->loop), &s->hang_up) == 0);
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
