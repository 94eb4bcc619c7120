/* The life of the process. */
#include "broker/server/server.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/descriptors.h"
#include "base/trace.h"
#include "broker/server/server_internal.h"

/* ---- opening ---- */

/* Until `pool` is set nothing runs, and the stores are still the server's. */
NODISCARD static enum status start_loops(struct server *s, struct error *error)
{
    struct net_loop *control = net_loop_new(NULL);
    s->loop_count = server_config_loops(s->config);
    s->loops = calloc(s->loop_count + (size_t)1, sizeof(*s->loops));
    s->groups = calloc(s->group_count, sizeof(*s->groups));
    if (control == NULL || s->loops == NULL || s->groups == NULL ||
        (s->pool = net_pool_new(control, s->loop_count)) == NULL) {
        net_loop_free(control);
        return error_set(error, STATUS_NO_MEMORY,
                         "loops: too little memory, or too few threads or descriptors, for %u",
                         s->loop_count);
    }
    s->control = &s->loops[s->loop_count == 1 ? 0 : s->loop_count];
    for (uint32_t i = 0; s->loops + i <= s->control; i++) {
        s->loops[i].server = s;
        s->loops[i].index = i;
        s->loops[i].net = i < s->loop_count ? net_pool_loop(s->pool, i) : control;
    }
    CHECK(s->loop_count > 0);
    for (uint32_t i = 0; i < s->group_count; i++) {
        s->groups[i].loop = &s->loops[i % s->loop_count];
        s->groups[i].index = i;
        s->groups[i].path = s->disks->disk[i].path;
        s->groups[i].store = s->disks->disk[i].store;
    }
    return STATUS_OK;
}

struct opening {
    struct server *server;
    bool is_first; /* the first loop's turn: the others share its limits */
};

static void open_loop(void *context, uint32_t index)
{
    const struct opening *opening = context;
    struct server_loop *l = &opening->server->loops[index];
    if (opening->is_first == (index == 0)) {
        l->error.status = loop_open(l, &l->error);
    }
}

NODISCARD static enum status open_loops(struct server *s, bool is_first, struct error *error)
{
    net_pool_visit(s->pool, open_loop, &(struct opening){s, is_first});
    for (uint32_t i = 0; i < s->loop_count; i++) {
        if (s->loops[i].error.status != STATUS_OK) {
            *error = s->loops[i].error;
            return error->status;
        }
    }
    return STATUS_OK;
}

static void on_signal(uv_signal_t *handle, int signal_number)
{
    struct server *s = handle->data;
    trace(TRACE_INFO, "server", "stopping: %s",
          signal_number == SIGTERM ? "SIGTERM" : "interrupted");
    leave_begin(s);
}

NODISCARD static enum status watch_signals(struct server *s, struct error *error)
{
    struct uv_loop_s *uv = net_loop_uv(s->control->net);
    bool ok = uv_signal_init(uv, &s->term) == 0 && uv_signal_init(uv, &s->interrupt) == 0;
    CHECK(ok); /* they only fill in the handles */
    s->has_signals = true;
    s->term.data = s->interrupt.data = s;
    ok = uv_signal_start(&s->term, on_signal, SIGTERM) == 0 &&
         uv_signal_start(&s->interrupt, on_signal, SIGINT) == 0;
    return ok ? STATUS_OK : error_set(error, STATUS_INTERNAL, "cannot wait for signals");
}

NODISCARD static enum status watch_certificates(struct server *s, struct error *error)
{
    net_reload_add(&s->reload, s->tls);
    net_reload_add(&s->reload, s->public_tls);
    for (uint32_t i = 0; i < DOORS_MAX; i++) {
        net_reload_add(&s->reload, s->entrances.tls[i]);
    }
    enum status status =
        net_reload_start(&s->reload, s->control->net, (uint32_t)s->config->certificate_check_ms);
    return status == STATUS_OK ? status : error_set(error, status, "out of memory");
}

NODISCARD static enum status open_all(struct server *s, struct error *error)
{
    server_choose_host(s);
    enum status status = server_open_identity(s, error);
    status = status == STATUS_OK ? server_open_disks(s, error) : status;
    status = status == STATUS_OK ? aws_prepare(s, error) : status;
    status = status == STATUS_OK ? start_loops(s, error) : status;
    status = status == STATUS_OK ? watch_signals(s, error) : status;
    status = status == STATUS_OK && s->loop_count > 1 ? loop_open(s->control, error) : status;
    status = status == STATUS_OK ? open_loops(s, true, error) : status;
    status = status == STATUS_OK ? open_loops(s, false, error) : status;
    status = status == STATUS_OK ? sessions_listen(s, error) : status;
    status = status == STATUS_OK ? aws_listen(s, error) : status;
    status = status == STATUS_OK ? kafka_ports_listen(s, error) : status;
    status = status == STATUS_OK ? watch_certificates(s, error) : status;
    status = status == STATUS_OK ? control_open(s, error) : status;
    return status == STATUS_OK ? server_open_pages(s, error) : status;
}

enum status server_open(const struct server_config *config, struct server **out,
                        struct error *error)
{
    struct server *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    s->config = config;
    descriptors_raise_limit();
    enum status status = open_all(s, error);
    if (status != STATUS_OK) {
        server_close(s);
        return status;
    }
    if (s->loop_count > 1 || s->group_count > 1) {
        uint64_t journal_bytes = config->journal_file_bytes * config->journal_files;
        trace(TRACE_INFO, "server",
              "loops: %u, groups: %u, with rings of %llu MiB and journals of up to %llu MiB in all",
              s->loop_count, s->group_count,
              (unsigned long long)(s->group_count * config->ring_bytes >> 20),
              (unsigned long long)(s->group_count * journal_bytes >> 20));
    }
    trace(TRACE_INFO, "server", "ready: broker-%u in zone %s serves %s:%u", config->id,
          config->zone, config->listen_host, config->listen_port);
    *out = s;
    return STATUS_OK;
}

enum status server_run(struct server *s, struct error *error)
{
    net_loop_run(s->control->net);
    if (s->failure.status != STATUS_OK) {
        *error = s->failure;
    }
    return s->failure.status;
}

void server_stop(struct server *s)
{
    net_loop_stop(s->control->net);
}

/* ---- closing ---- */

static void close_loop(void *context, uint32_t index)
{
    loop_close(&((struct server *)context)->loops[index]);
}

static void free_loop(void *context, uint32_t index)
{
    loop_free(&((struct server *)context)->loops[index]);
}

static void stop_loops(struct server *s)
{
    struct server_loop *control = s->control;
    control->closing = true;
    net_port_close(s->port);
    aws_stop_listening(s);
    kafka_ports_stop_listening(s);
    if (s->controllers != NULL) {
        controllers_close(s->controllers);
    }
    net_timer_stop(control->net, &control->doubts.timer);
    net_timer_stop(control->net, &s->poll);
    net_timer_stop(control->net, &s->leave.timer);
    net_reload_stop(&s->reload);
    if (s->has_signals) {
        uv_close((uv_handle_t *)&s->term, NULL);
        uv_close((uv_handle_t *)&s->interrupt, NULL);
    }
    net_pool_visit(s->pool, close_loop, s);
    server_close_pages(s); /* after the loops, which write to the audit log */
    net_pool_free(s->pool, free_loop, s);
    if (s->loop_count > 1) {
        loop_free(control);
    }
}

void server_close(struct server *s)
{
    if (s == NULL) {
        return;
    }
    if (s->pool != NULL) {
        stop_loops(s);
    } else {
        for (uint32_t i = 0; i < s->group_count; i++) {
            store_close(s->disks->disk[i].store);
        }
    }
    controllers_free(s->controllers);
    presence_free(s->presence);
    rights_journal_free(s->denials);
    net_tls_close(s->tls);
    net_tls_close(s->public_tls);
    entrances_close(&s->entrances);
    free(s->disks);
    free(s->groups);
    free(s->loops);
    free(s);
}
