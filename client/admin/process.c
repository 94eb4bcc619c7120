/* Asking processes about themselves, each over a connection of its own. */
#include <weir/process.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "client/admin/audit.h"
#include "client/handle/handle.h"
#include "proto/schema/process.pb-c.h"

/* A TLS handshake costs both sides far more than a summary does. But only a new connection shows that
 * the process still accepts one. */
enum { LINE_LIFE_MS = 30 * 1000 };

/* A connection to a process. It is freed when its session has closed. */
struct line {
    struct weir_client *client;
    struct session *session;
    struct weir_process_ask to;
    struct ask *ask;  /* NULL: it is idle or closing */
    struct list node; /* in client->idle_lines */
    bool is_reused;
    uint64_t until_ms; /* clock_steady_ms() */
    struct net_timer expiry;
};

struct ask {
    struct processes *all;
    const struct weir_process_ask *from;
    struct weir_process_answer *answer;
    enum rpc_role role;
    uint32_t id;
    struct line *line; /* until it is closed or idle */
    struct session_request request;
    Weir__GetProcessMetrics metrics;
    Weir__SetLogLevel level;
    Weir__AuditQuery audit;
    struct audit_coverage *coverage; /* NULL: not wanted */
    bool answered;
};

struct processes {
    struct net_mail mail;
    struct weir_client *client;
    struct ask *asks;
    size_t count, left;
    uint64_t deadline_ms; /* clock_steady_ms() */
    bool is_late;
    struct net_timer timer;
    struct waiter waiter;
};

void weir_process_answers_release(struct weir_process_answer *answers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(answers[i].config);
        free(answers[i].text);
        answers[i].config = answers[i].text = NULL;
    }
}

static void fail(struct ask *ask, enum status status, const char *text)
{
    if (!ask->answered) {
        ask->answered = true;
        if (status == STATUS_TIMEOUT || ask->all->is_late) {
            ask->answer->failure = WEIR_PROCESS_TIMED_OUT;
        }
        (void)handle_error(&ask->answer->error, status, "%s: %s", ask->from->name, text);
    }
}

static void over(struct processes *all)
{
    all->left--;
    if (all->left == 0) {
        net_timer_stop(all->client->loop, &all->timer);
        waiter_wake(&all->waiter, NULL, NULL);
    }
}

/* NULL: out of memory. */
static char *copy_text(const void *data, size_t size)
{
    char *copy = malloc(size + 1);
    if (copy != NULL) {
        if (size > 0) {
            memcpy(copy, data, size);
        }
        copy[size] = '\0';
    }
    return copy;
}

static void take_formats(struct weir_process_answer *out, const Weir__ProcessState *state)
{
    for (size_t i = 0; i < state->n_formats && out->format_count < WEIR_FORMATS_MAX; i++) {
        struct weir_format *format = &out->formats[out->format_count++];
        (void)snprintf(format->name, sizeof(format->name), "%s", state->formats[i]->name);
        format->version = state->formats[i]->version;
        format->oldest = state->formats[i]->oldest;
    }
}

/* False: malformed, or out of memory. */
static bool take_state(struct weir_process_answer *out, const struct session_reply *reply)
{
    Weir__ProcessState *state =
        weir__process_state__unpack(NULL, reply->body.size, reply->body.data);
    if (state == NULL) {
        return false;
    }
    out->ready = state->ready;
    out->failure = state->cannot_restart ? WEIR_PROCESS_CANNOT_RESTART : WEIR_PROCESS_OTHER_FAILURE;
    (void)snprintf(out->why, sizeof(out->why), "%s", state->why);
    (void)snprintf(out->software, sizeof(out->software), "%s", state->software);
    take_formats(out, state);
    weir__process_state__free_unpacked(state, NULL);
    out->text = copy_text(reply->attachment.data, reply->attachment.size);
    out->text_bytes = reply->attachment.size;
    return out->text != NULL;
}

static void take_coverage(struct audit_coverage *out, const Weir__AuditCoverage *in)
{
    out->is_known = true;
    (void)snprintf(out->kept_since, sizeof(out->kept_since), "%s", in->kept_since);
    (void)snprintf(out->cut_at, sizeof(out->cut_at), "%s", in->cut_at);
    (void)snprintf(out->gap_at, sizeof(out->gap_at), "%s", in->gap_at);
    out->end_file = in->end_file;
    out->end_offset = in->end_offset;
}

static bool take_log(struct weir_process_answer *out, struct audit_coverage *coverage,
                     const struct session_reply *reply)
{
    Weir__ProcessConfig *config =
        weir__process_config__unpack(NULL, reply->body.size, reply->body.data);
    if (config == NULL) {
        return false;
    }
    (void)snprintf(out->software, sizeof(out->software), "%s", config->software);
    out->config = copy_text(config->config, strlen(config->config));
    if (coverage != NULL && config->coverage != NULL) {
        take_coverage(coverage, config->coverage);
    }
    weir__process_config__free_unpacked(config, NULL);
    out->text = copy_text(reply->attachment.data, reply->attachment.size);
    out->text_bytes = reply->attachment.size;
    return out->text != NULL && out->config != NULL;
}

static bool take_level(struct weir_process_answer *out, const struct session_reply *reply)
{
    Weir__LogLevel *level = weir__log_level__unpack(NULL, reply->body.size, reply->body.data);
    if (level != NULL) {
        (void)snprintf(out->before, sizeof(out->before), "%s", level->before);
        weir__log_level__free_unpacked(level, NULL);
    }
    return level != NULL;
}

static bool take_answer(struct ask *ask, const struct session_reply *reply)
{
    switch (ask->from->question) {
    case WEIR_PROCESS_METRICS:
    case WEIR_PROCESS_SUMMARY:
        return take_state(ask->answer, reply);
    case WEIR_PROCESS_LOG_LEVEL:
        return take_level(ask->answer, reply);
    case WEIR_PROCESS_LOG:
    case WEIR_PROCESS_AUDIT:
    case WEIR_PROCESS_REFUSALS:
        break;
    }
    return take_log(ask->answer, ask->coverage, reply);
}

/* ---- idle lines ---- */

static void wake_line(struct line *line)
{
    list_remove(&line->node);
    net_timer_stop(line->client->loop, &line->expiry);
}

static void end_idle_line(struct line *line)
{
    wake_line(line);
    session_close(line->session, STATUS_CLOSING, "answered");
}

static void on_line_expired(struct net_timer *timer)
{
    end_idle_line(CONTAINER_OF(timer, struct line, expiry));
}

void process_lines_close(struct weir_client *client)
{
    while (!list_empty(&client->idle_lines)) {
        end_idle_line(CONTAINER_OF(client->idle_lines.next, struct line, node));
    }
}

static void keep_line(struct line *line)
{
    line->ask->line = NULL;
    line->ask = NULL;
    line->is_reused = true;
    list_push(&line->client->idle_lines, &line->node);
    handle_timer(line->client, &line->expiry, line->until_ms, on_line_expired);
}

/* NULL: there is none. */
static struct line *take_idle_line(struct weir_client *client, const struct weir_process_ask *to)
{
    LIST_FOR_EACH (node, &client->idle_lines) {
        struct line *line = CONTAINER_OF(node, struct line, node);
        if (line->to.question == to->question && line->to.port == to->port &&
            strcmp(line->to.name, to->name) == 0 && strcmp(line->to.host, to->host) == 0) {
            wake_line(line);
            return line;
        }
    }
    return NULL;
}

/* ---- asking ---- */

/* A reused line may have broken unnoticed: the next one tells what is wrong, if anything is. */
static void give_up_line(struct ask *ask, enum status status, const char *text)
{
    if (!ask->line->is_reused) {
        fail(ask, status, text);
    }
    session_close(ask->line->session, STATUS_CLOSING, "it cannot be asked");
}

static void replied(struct session_request *request, const struct session_reply *reply)
{
    struct ask *ask = CONTAINER_OF(request, struct ask, request);
    if (reply->status != STATUS_OK) {
        give_up_line(ask, reply->status, reply->error.text);
        return;
    }
    if (take_answer(ask, reply)) {
        ask->answered = true;
    } else {
        fail(ask, STATUS_INTERNAL, "its answer is malformed, or memory ran out");
    }
    bool asks_again = ask->audit.copies || (ask->metrics.summary && ask->answer->ready);
    if (asks_again && ask->answer->error.status == WEIR_OK && !ask->line->client->closing) {
        keep_line(ask->line);
        over(ask->all);
    } else {
        session_close(ask->line->session, STATUS_CLOSING, "answered");
    }
}

static void send_question(struct ask *ask)
{
    const struct {
        enum rpc_method method;
        const ProtobufCMessage *body;
    } calls[] = {[WEIR_PROCESS_METRICS] = {RPC_PROCESS_METRICS, NULL},
                 [WEIR_PROCESS_LOG] = {RPC_PROCESS_LOG, NULL},
                 [WEIR_PROCESS_LOG_LEVEL] = {RPC_LOG_LEVEL, &ask->level.base},
                 [WEIR_PROCESS_AUDIT] = {RPC_AUDIT_LOG, &ask->audit.base},
                 [WEIR_PROCESS_REFUSALS] = {RPC_AUDIT_LOG, &ask->audit.base},
                 [WEIR_PROCESS_SUMMARY] = {RPC_PROCESS_METRICS, &ask->metrics.base}};
    uint64_t now = clock_steady_ms(), deadline = ask->all->deadline_ms;
    const struct session_payload payload = {.body = calls[ask->from->question].body};
    enum status status =
        session_call(ask->line->session, calls[ask->from->question].method, payload,
                     deadline > now ? (uint32_t)(deadline - now) : 1, &ask->request, replied);
    if (status != STATUS_OK) {
        give_up_line(ask, status, status_text(status));
    }
}

static void opened(struct session *session)
{
    send_question(((struct line *)session_data(session))->ask);
}

static void dial(struct ask *ask);

static void closed(struct session *session, const struct error *why)
{
    struct line *line = session_data(session);
    struct ask *ask = line->ask;
    bool tries_again = line->is_reused && !line->client->closing;
    wake_line(line);
    free(line);
    if (ask == NULL) {
        return;
    }
    ask->line = NULL;
    if (tries_again && !ask->answered) {
        dial(ask);
    } else {
        static const uint8_t failures[] = {[NET_FAILURE_REFUSED] = WEIR_PROCESS_NOT_LISTENING,
                                           [NET_FAILURE_PEER_EXPIRED] =
                                               WEIR_PROCESS_CERTIFICATE_EXPIRED};
        if (!ask->answered) {
            ask->answer->failure = failures[session_failure(session)];
        }
        fail(ask, why->status == STATUS_CLOSING ? STATUS_UNAVAILABLE : why->status, why->text);
        over(ask->all);
    }
}

static void called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "clients serve nothing");
}

static const struct session_handlers handlers = {.opened = opened,
                                                 .called = called,
                                                 .closed = closed};

static void dial(struct ask *ask)
{
    struct weir_client *client = ask->all->client;
    struct line *line = malloc(sizeof(*line));
    if (line != NULL) {
        const struct session_options options = {
            .loop = client->loop, .tls = client->tls, .handlers = &handlers, .data = line};
        *line = (struct line){.client = client,
                              .to = *ask->from,
                              .ask = ask,
                              .until_ms = clock_steady_ms() + LINE_LIFE_MS};
        list_init(&line->node);
        line->session =
            session_dial(&options, ask->from->host, ask->from->port, ask->role, ask->id);
    }
    if (line != NULL && line->session != NULL) {
        ask->line = line;
    } else {
        free(line);
        fail(ask, STATUS_NO_MEMORY, "out of memory");
        over(ask->all);
    }
}

static void too_late(struct net_timer *timer)
{
    struct processes *all = CONTAINER_OF(timer, struct processes, timer);
    all->is_late = true;
    for (size_t i = 0; i < all->count; i++) {
        if (all->asks[i].line != NULL) {
            fail(&all->asks[i], STATUS_UNAVAILABLE, "no answer in time");
            session_close(all->asks[i].line->session, STATUS_TIMEOUT, "no answer in time");
        }
    }
}

static void begin(struct net_mail *mail)
{
    struct processes *all = CONTAINER_OF(mail, struct processes, mail);
    all->left = all->count + 1; /* until all are begun */
    handle_timer(all->client, &all->timer, all->deadline_ms, too_late);
    for (size_t i = 0; i < all->count; i++) {
        struct ask *ask = &all->asks[i];
        ask->line = take_idle_line(all->client, ask->from);
        if (ask->line == NULL) {
            dial(ask);
        } else {
            ask->line->ask = ask;
            send_question(ask);
        }
    }
    over(all);
}

/* Roles and ids by the names. */
static enum status prepare(struct processes *all, const struct weir_process_ask *asks,
                           struct weir_process_answer *answers, struct error *error)
{
    for (size_t i = 0; i < all->count; i++) {
        struct ask *ask = &all->asks[i];
        ask->all = all;
        ask->from = &asks[i];
        ask->answer = &answers[i];
        ask->id = cluster_node_id(asks[i].name, "broker");
        ask->role = ask->id != 0 ? RPC_ROLE_BROKER : RPC_ROLE_CONTROLLER;
        ask->id = ask->id != 0 ? ask->id : cluster_node_id(asks[i].name, "controller");
        weir__get_process_metrics__init(&ask->metrics);
        ask->metrics.summary = asks[i].question == WEIR_PROCESS_SUMMARY;
        weir__set_log_level__init(&ask->level);
        ask->level.level = (char *)(uintptr_t)asks[i].level; /* protobuf-c has no const */
        weir__audit_query__init(&ask->audit);
        ask->audit.about = (char *)(uintptr_t)asks[i].about;
        ask->audit.refusals = asks[i].question == WEIR_PROCESS_REFUSALS;
        if ((unsigned)asks[i].question > WEIR_PROCESS_SUMMARY) {
            return error_set(error, STATUS_INVALID, "there is no question %d",
                             (int)asks[i].question);
        }
        if (ask->id == 0 && strcmp(asks[i].name, "controller") != 0) {
            return error_set(error, STATUS_INVALID,
                             "'%.60s' is no process: they are named like broker-3, controller-1",
                             asks[i].name);
        }
    }
    return STATUS_OK;
}

enum weir_status admin_search_audit(struct weir_client *client, const struct weir_process_ask *asks,
                                    size_t count, const Weir__AuditQuery *query,
                                    uint32_t timeout_ms, struct weir_process_answer *answers,
                                    struct audit_coverage *coverage, struct weir_error *error)
{
    enum weir_status may = handle_check_blocking(client, error);
    if (may != WEIR_OK) {
        return may;
    }
    struct processes all = {.client = client,
                            .count = count,
                            .deadline_ms = clock_steady_ms() + handle_timeout(timeout_ms)};
    struct error why = {0};
    all.asks = calloc(count + 1, sizeof(*all.asks));
    enum status status = all.asks == NULL ? error_set(&why, STATUS_NO_MEMORY, "out of memory")
                                          : prepare(&all, asks, answers, &why);
    if (status == STATUS_OK) {
        memset(answers, 0, count * sizeof(*answers));
    }
    for (size_t i = 0; status == STATUS_OK && query != NULL && i < count; i++) {
        all.asks[i].audit = *query;
        all.asks[i].audit.copied_file = coverage[i].end_file;
        all.asks[i].audit.copied_offset = coverage[i].end_offset;
        all.asks[i].coverage = &coverage[i];
    }
    all.mail.run = begin;
    waiter_init(&all.waiter);
    if (status == STATUS_OK) {
        net_mailbox_send(client->mailbox, &all.mail);
    }
    enum weir_status done = waiter_wait_begun(&all.waiter, status, &why, NULL, error);
    free(all.asks);
    return done;
}

enum weir_status weir_processes_ask(struct weir_client *client, const struct weir_process_ask *asks,
                                    size_t count, uint32_t timeout_ms,
                                    struct weir_process_answer *answers, struct weir_error *error)
{
    return admin_search_audit(client, asks, count, NULL, timeout_ms, answers, NULL, error);
}
