#include "lib/process/process.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"
#include "base/descriptors.h"
#include "base/trace.h"
#include "lib/process/aside.h"
#include "lib/process/config.h"
#include "lib/process/log_sink.h"
#include "lib/process/resources.h"
#include "lib/process/samples.h"
#include "proto/net/tls_check.h"
#include "proto/schema/common.pb-c.h"
#include "proto/schema/process.pb-c.h"

enum { FORMAT_MESSAGES_MAX = 32 };

/* ---- readiness ---- */

/* Those of a worker are reloaded by the thread of its client. */
static bool owns_certificates(const struct process *p)
{
    return p->options.role != FORMAT_OF_WORKERS && p->options.tls[0] != NULL;
}

/* The cause may quote the configuration, so pages without authentication leave it out. */
static bool could_start_again(const struct process *p, bool tells_cause,
                              char why[PROCESS_WHY_BYTES])
{
    struct error error;
    enum status status = process_config_rehearse(&error);
    for (size_t i = 0; status == STATUS_OK && owns_certificates(p) && i < NET_RELOAD_MAX; i++) {
        status =
            p->options.tls[i] == NULL ? status : net_tls_check_files(p->options.tls[i], &error);
    }
    if (status == STATUS_OK || resources_exhausted_descriptors() != 0) {
        return true;
    }
    (void)snprintf(why, PROCESS_WHY_BYTES, "it could not start again: %.170s",
                   tells_cause ? error.text : "weirctl health names the file");
    return false;
}

/* For probes, which need the other reasons first. */
static const char *unready_code(const struct process *p, char why[PROCESS_WHY_BYTES])
{
    const char *code = p->options.unready(p->options.context, why);
    bool comes_first = code != NULL && strcmp(code, PROCESS_DISK_FULL) != 0;
    return comes_first || could_start_again(p, false, why) ? code : "cannot_restart";
}

/* ---- metrics of any process ---- */

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

static void write_usage(const struct process *p, struct metrics *m)
{
    struct rusage usage;
    metrics_one(m, "process_start_time_seconds", METRIC_GAUGE, "Start time, in Unix seconds.",
                (double)p->started_ms / 1000);
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        metrics_one(m, "process_cpu_seconds_total", METRIC_COUNTER, "User and system CPU time.",
                    seconds(usage.ru_utime) + seconds(usage.ru_stime));
    }
    unsigned long size = 0, resident = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (file != NULL) {
        /* NOLINTNEXTLINE(cert-err34-c): the kernel prints no number that is too large for it */
        if (fscanf(file, "%lu %lu", &size, &resident) == 2) {
            metrics_one(m, "process_resident_memory_bytes", METRIC_GAUGE, "Resident memory.",
                        (double)resident * (double)sysconf(_SC_PAGESIZE));
        }
        (void)fclose(file);
    }
}

static void write_certificates(const struct process *p, struct metrics *m)
{
    metrics_family(m, "weir_certificate_end_seconds", METRIC_GAUGE,
                   "Expiry time of a server certificate, in Unix seconds.");
    const char *files[NET_RELOAD_MAX];
    for (size_t i = 0; i < NET_RELOAD_MAX; i++) {
        files[i] = "";
        if (p->options.tls[i] == NULL) {
            continue;
        }
        int64_t end_s = net_tls_end_s(p->options.tls[i], &files[i]);
        size_t same = 0; /* several may have the same one */
        while (strcmp(files[same], files[i]) != 0) {
            same++;
        }
        if (same == i) {
            metrics_put(m, (double)end_s, "file", files[i], NULL);
        }
    }
}

static void write_issuer_end(const struct process *p, struct metrics *m)
{
    int64_t first_s = INT64_MAX;
    for (size_t i = 0; i < NET_RELOAD_MAX; i++) {
        int64_t end_s =
            p->options.tls[i] != NULL ? net_tls_issuer_end_s(p->options.tls[i]) : INT64_MAX;
        first_s = end_s < first_s ? end_s : first_s;
    }
    if (first_s != INT64_MAX) {
        metrics_one(m, "weir_certificate_issuer_end_seconds", METRIC_GAUGE,
                    "Earliest expiry of a CA above a certificate of this process, in Unix seconds.",
                    (double)first_s);
    }
}

static void write_metrics(const struct process *p, bool is_ready, bool is_summary,
                          struct metrics *m)
{
    metrics_family(m, "weir_build_info", METRIC_GAUGE, "Identity and version of the process.");
    metrics_put(m, 1, "process", p->options.name, "version", WEIR_SOFTWARE, NULL);
    metrics_one(m, "weir_ready", METRIC_GAUGE,
                "1: a rolling restart can safely continue with the next process.",
                is_ready ? 1 : 0);
    metrics_one(m, "weir_boot", METRIC_GAUGE, "Boot ID, which increases with every start.",
                (double)p->options.boot);
    write_usage(p, m);
    write_certificates(p, m);
    write_issuer_end(p, m);
    if (owns_certificates(p)) {
        net_tls_write_authorities(p->options.tls[0], m);
    }
    resources_write_metrics(p->options.data_dirs, p->options.data_dir_count, m);
    aside_write_metrics(m);
    audit_write_metrics(p->audit, m);
    if (is_summary && p->options.summary != NULL) {
        p->options.summary(p->options.context, m);
    } else {
        net_metrics(p->options.loop, m);
        p->options.metrics(p->options.context, m);
    }
    metrics_finish(m);
}

/* ---- pages ---- */

static void answer_metrics(const struct process *p, struct page *out)
{
    char why[PROCESS_WHY_BYTES] = "";
    struct metrics m = {0};
    write_metrics(p, unready_code(p, why) == NULL, false, &m);
    out->status = m.failed ? 500 : 200;
    out->type = "text/plain; version=0.0.4; charset=utf-8";
    if (m.failed) {
        metrics_release(&m);
    } else {
        out->body = m.out;
    }
}

static void answer_health(const struct process *p, struct page *out)
{
    (void)p;
    out->status = 200; /* the loop turns: it has just answered */
}

/* 200, or 503 with the reason. */
static void answer_whether(bool is_so, const char *why, struct page *out)
{
    out->status = is_so ? 200 : 503;
    if (out->status != 200 && (buf_append(&out->body, why, strlen(why)) != STATUS_OK ||
                               buf_append(&out->body, "\n", 1) != STATUS_OK)) {
        buf_release(&out->body); /* the status says it */
    }
}

static void answer_serving(const struct process *p, struct page *out)
{
    char why[PROCESS_WHY_BYTES] = "";
    answer_whether(p->options.serves == NULL || p->options.serves(p->options.context, why), why,
                   out);
}

static void answer_ready(const struct process *p, struct page *out)
{
    char why[PROCESS_WHY_BYTES] = "";
    out->code = unready_code(p, why);
    answer_whether(out->code == NULL, why, out);
}

static const struct {
    const char *path, *what;
    void (*answer)(const struct process *p, struct page *out);
} page_list[] = {
    {"/metrics", "metrics, for Prometheus", answer_metrics},
    {"/healthz", "liveness: 200 while the process responds", answer_health},
    {"/serving", "200 while clients should be sent here: for load balancers", answer_serving},
    {"/readyz", "readiness: 200 when a rolling restart can continue with the next process",
     answer_ready},
};

static void answer_index(const struct process *p, struct page *out)
{
    char line[256];
    int size = snprintf(line, sizeof(line),
                        "<!doctype html>\n<title>%s</title>\n<h1>%s</h1>\n<p>%s</p>\n<ul>\n",
                        p->options.name, p->options.name, WEIR_SOFTWARE);
    enum status status = buf_append(&out->body, line, (size_t)size);
    for (size_t i = 0; i < sizeof(page_list) / sizeof(page_list[0]) && status == STATUS_OK; i++) {
        size = snprintf(line, sizeof(line), "<li><a href=\"%s\">%s</a>: %s\n", page_list[i].path,
                        page_list[i].path, page_list[i].what);
        status = buf_append(&out->body, line, (size_t)size);
    }
    out->status = status == STATUS_OK ? 200 : 500;
    out->type = "text/html; charset=utf-8";
}

static void answer_page(void *data, const char *path, struct page *out)
{
    const struct process *p = data;
    if (strcmp(path, "/") == 0) {
        answer_index(data, out);
    }
    for (size_t i = 0; i < sizeof(page_list) / sizeof(page_list[0]); i++) {
        if (strcmp(path, page_list[i].path) == 0) {
            page_list[i].answer(data, out);
        }
    }
    if (p->options.page != NULL) {
        p->options.page(p->options.context, path, out);
    }
}

/* ---- calls ---- */

static char *text_of(const char *text)
{
    return (char *)(uintptr_t)text; /* protobuf-c has no const; it is only packed */
}

static void reply(struct session_call *call, const ProtobufCMessage *body, struct bytes attachment)
{
    session_reply(call,
                  (struct session_payload){.body = body, .pieces = &attachment, .piece_count = 1});
}

static void set_level(const struct process *p, struct session_call *call)
{
    Weir__SetLogLevel *request =
        weir__set_log_level__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "LOG_LEVEL: the message cannot be decoded");
        return;
    }
    const char *before = trace_level_name(trace_get_level());
    if (log_level_set(request->level) != STATUS_OK) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "'%.20s' is not error, warning, info or debug", request->level);
    } else {
        Weir__LogLevel answer;
        weir__log_level__init(&answer);
        answer.before = text_of(before);
        trace(TRACE_WARNING, "process", "%s: %s sets the log level from %s to %s", p->options.name,
              call->caller.name, before, request->level);
        session_reply(call, (struct session_payload){.body = &answer.base});
    }
    weir__set_log_level__free_unpacked(request, NULL);
}

/* What of the table in base/formats.h is this process's. */
struct format_messages {
    Weir__FormatVersion message[FORMAT_MESSAGES_MAX], *list[FORMAT_MESSAGES_MAX];
};

static void fill_formats(const struct process *p, struct format_messages *all,
                         Weir__ProcessState *out)
{
    for (size_t i = 0; i < format_count; i++) {
        if ((formats[i].who & (unsigned)p->options.role) != 0) {
            CHECK(out->n_formats < FORMAT_MESSAGES_MAX);
            Weir__FormatVersion *message = &all->message[out->n_formats];
            weir__format_version__init(message);
            message->name = text_of(formats[i].name);
            message->version = formats[i].version;
            message->oldest = formats[i].oldest;
            all->list[out->n_formats++] = message;
        }
    }
    out->formats = all->list;
}

struct viewer {
    const struct process *process;
    const struct session_call *call;
};

static bool is_shown(void *context, const char *label, const char *value)
{
    const struct viewer *viewer = context;
    const struct process_options *options = &viewer->process->options;
    return options->shows(options->context, viewer->call, label, value);
}

static void tell_metrics(const struct process *p, struct session_call *call)
{
    char why[PROCESS_WHY_BYTES] = "";
    struct metrics m = {0};
    struct format_messages all;
    Weir__GetProcessMetrics *request =
        weir__get_process_metrics__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "PROCESS_METRICS: the message cannot be decoded");
        return;
    }
    Weir__ProcessState state;
    weir__process_state__init(&state);
    state.name = text_of(p->options.name);
    state.software = text_of(WEIR_SOFTWARE);
    state.boot = p->options.boot;
    /* An operator must learn of this before any restart. */
    state.cannot_restart = !could_start_again(p, true, why);
    state.ready = !state.cannot_restart && p->options.unready(p->options.context, why) == NULL;
    state.why = why;
    fill_formats(p, &all, &state);
    write_metrics(p, state.ready, request->summary, &m);
    weir__get_process_metrics__free_unpacked(request, NULL);
    if (!m.failed && call->caller.role == RPC_ROLE_USER && p->options.shows != NULL) {
        m.failed = samples_filter(&m.out, is_shown, &(struct viewer){p, call}) != STATUS_OK;
    }
    if (m.failed) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "%s is out of memory", p->options.name);
    } else {
        reply(call, &state.base, buf_bytes(&m.out));
    }
    metrics_release(&m);
}

static void tell_log(const struct process *p, struct session_call *call)
{
    struct buf log = {0}, config = {0};
    enum status status = p->options.spec == NULL
                             ? STATUS_OK
                             : config_write(p->options.spec, p->options.config, &config);
    status = status == STATUS_OK ? buf_append(&config, "", 1) : status;
    status = status == STATUS_OK ? log_recent(&log) : status;
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s is out of memory", p->options.name);
    } else {
        Weir__ProcessConfig answer;
        weir__process_config__init(&answer);
        answer.name = text_of(p->options.name);
        answer.software = text_of(WEIR_SOFTWARE);
        answer.config = (char *)config.data;
        reply(call, &answer.base, buf_bytes(&log));
    }
    buf_release(&log);
    buf_release(&config);
}

bool process_called(struct process *p, struct session_call *call)
{
    if (call->method == RPC_LOG_LEVEL) {
        set_level(p, call);
    } else if (call->method == RPC_PROCESS_METRICS) {
        tell_metrics(p, call);
    } else if (call->method == RPC_PROCESS_LOG) {
        tell_log(p, call);
    } else if (call->method == RPC_AUDIT_LOG) {
        audit_called(p->audit, p->options.name, call);
    } else {
        return false;
    }
    return true;
}

/* ---- life ---- */

enum status process_open(struct process *p, const struct process_options *options,
                         const char *address, struct error *error)
{
    p->options = *options;
    p->started_ms = net_wall_ms();
    descriptors_raise_limit();
    aside_open(options->data_dirs, options->data_dir_count);
    if (options->directory != NULL && audit_open(options->directory, options->audit, options->loop,
                                                 &p->audit, error) != STATUS_OK) {
        return error->status;
    }
    if (address[0] == '\0') {
        return STATUS_OK;
    }
    const struct pages_options pages = {.loop = options->loop, .answer = answer_page, .data = p};
    struct error why;
    enum status status = pages_open(&pages, address, &p->pages, &why);
    return status == STATUS_OK ? status : error_set(error, status, "metrics-listen: %s", why.text);
}

void process_close(struct process *p)
{
    pages_close(p->pages);
    audit_close(p->audit);
    p->pages = NULL;
    p->audit = NULL;
}
