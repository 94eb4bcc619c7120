#include "lib/process/daemon.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/descriptors.h"
#include "base/trace.h"
#include "lib/process/log_sink.h"

static void on_signal(uv_signal_t *handle, int number)
{
    struct daemon *d = handle->data;
    struct error error;
    if (number != SIGHUP) {
        trace(TRACE_INFO, "server", "%s: ending", number == SIGTERM ? "SIGTERM" : "SIGINT");
        net_loop_stop(d->loop);
    } else if (process_config_again(d->options.program, d->options.scratch, &error) != STATUS_OK) {
        trace(TRACE_ERROR, "server", "SIGHUP: nothing changes: %s", error.text);
    } else {
        trace(TRACE_WARNING, "server", "SIGHUP: log-level and log-format are read again");
    }
}

static const char *why_unready(void *context, char why[PROCESS_WHY_BYTES])
{
    (void)context;
    why[0] = '\0';
    return NULL; /* another worker goes on with what this one leaves */
}

enum status daemon_open(struct daemon *d, const struct daemon_options *options, struct error *error)
{
    static const int numbers[DAEMON_SIGNALS] = {SIGTERM, SIGINT, SIGHUP};
    d->options = *options;
    status_ignore(log_level_set(options->log_level), "it was checked when it was loaded");
    d->loop = net_loop_new(NULL);
    if (d->loop == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < DAEMON_SIGNALS; i++) {
        d->signals[i].data = d;
        if (uv_signal_init(net_loop_uv(d->loop), &d->signals[i]) != 0 ||
            uv_signal_start(&d->signals[i], on_signal, numbers[i]) != 0) {
            return error_set(error, STATUS_IO, "signals cannot be watched");
        }
    }
    const struct process_options watched = {.loop = d->loop,
                                            .tls = {options->tls},
                                            .name = options->name,
                                            .role = FORMAT_OF_WORKERS,
                                            .spec = options->program->spec,
                                            .config = options->config,
                                            .context = options->context,
                                            .metrics = options->metrics,
                                            .unready = why_unready};
    return process_open(&d->process, &watched, options->metrics_listen, error);
}

void daemon_wait(struct daemon *d)
{
    net_loop_run(d->loop);
}

int daemon_main(struct process_config *program, int argc, char **argv, void *config,
                enum status (*run)(void *context, struct error *error), void *context)
{
    struct error error = {0};
    bool exit_now = false;
    descriptors_keep_standard();
    enum status status = process_config_load(program, argc, argv, config, &exit_now, &error);
    if (status == STATUS_OK && !exit_now) {
        status = run(context, &error);
    }
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "%s: %s\n", program->spec->program, error.text);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
