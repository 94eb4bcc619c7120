#include "apps/cli/data/worker.h"

#include <errno.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/signals.h"
#include "apps/cli/data/child.h"
#include "client/reader/misrouted.h"

enum { STOP_WITHIN_MS = 20000, RECORDS_MAX = 100000 };

/* Posted when the worker should stop, or has. One worker a process. */
static sem_t news;

void worker_stop(void)
{
    int keep = errno;
    (void)sem_post(&news);
    errno = keep;
}

static void on_signal(int number)
{
    (void)number;
    worker_stop();
}

static void on_stopped(const struct weir_error *error, void *context)
{
    (void)error;
    (void)context;
    worker_stop();
}

void worker_say(const struct weir_lease *lease, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (lease != NULL) {
        (void)fprintf(stderr, "weir: %s of %s: %s\n", weir_lease_shard(lease),
                      weir_lease_stream(lease), text);
    } else {
        (void)fprintf(stderr, "weir: %s\n", text);
    }
}

void worker_say_gaps(const struct weir_lease *lease, const struct weir_delivery *delivery)
{
    static atomic_bool has_misrouted; /* said once: it may be so for every record */
    if (consumer_take_misrouted(weir_lease_consumer(lease)) > 0 &&
        !atomic_exchange(&has_misrouted, true)) {
        worker_say(NULL, MISROUTED_TEXT);
    }
    if (delivery->skipped) {
        worker_say(lease, SKIPPED_TEXT);
    }
    if (delivery->lost) {
        worker_say(lease, LOST_TEXT);
    }
}

void worker_trouble(const struct weir_lease *lease, const struct weir_error *error, void *context)
{
    (void)context;
    if (error->status != WEIR_CANCELLED) { /* our callbacks say why they fail */
        worker_say(lease, "%s (retrying)",
                   error->text[0] != '\0' ? error->text : weir_status_text(error->status));
    }
}

NODISCARD static enum status take_streams(const char *list, struct worker_names *names,
                                          size_t *out_count, struct error *error)
{
    size_t count = 0;
    if (strlen(list) >= sizeof(names->text)) {
        return error_set(error, STATUS_INVALID, "too many streams");
    }
    (void)snprintf(names->text, sizeof(names->text), "%s", list);
    for (char *at = names->text; at != NULL;) {
        char *comma = strchr(at, ',');
        if (count == WORKER_STREAMS_MAX) {
            return error_set(error, STATUS_INVALID, "a worker reads at most %d streams",
                             WORKER_STREAMS_MAX);
        }
        if (comma != NULL) {
            *comma++ = '\0';
        }
        names->streams[count++] = at;
        at = comma;
    }
    *out_count = count;
    return STATUS_OK;
}

enum status worker_options(const struct program *program, const char *application,
                           const char *streams, struct worker_names *names,
                           struct weir_consumer_options *out, struct error *error)
{
    size_t count = 0; /* gcc cannot see that it is set */
    enum status status = take_streams(streams, names, &count, error);
    if (status != STATUS_OK) {
        return status;
    }
    *out = (struct weir_consumer_options){.application = application,
                                          .worker = program->worker,
                                          .streams = names->streams,
                                          .stream_count = count,
                                          .push = program->push};
    struct read_place place;
    status = place_read(program->from != NULL ? program->from : "trim-horizon", program->from_what,
                        &place, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (place.sequence_number != NULL) {
        return error_set(error, STATUS_INVALID, "--from must be trim-horizon, latest or a time");
    }
    out->from = place.from;
    out->timestamp_ms = place.timestamp_ms;
    if (program->records_max != NULL) {
        uint64_t most;
        status = args_number(program->records_max, "--records-max", 1, RECORDS_MAX, &most, error);
        if (status != STATUS_OK) {
            return status;
        }
        out->records_max = (uint32_t)most;
    }
    return STATUS_OK;
}

int worker_run(struct program *program, const struct weir_consumer_options *options,
               const struct weir_processor *processor, bool wants_details)
{
    struct weir_processor with_end = *processor;
    with_end.stopped = on_stopped;
    (void)sem_init(&news, 0, 0);
    struct weir_consumer *consumer = NULL;
    struct weir_error error = {0};
    if ((wants_details ? weir_consumer_open_detailed
                       : weir_consumer_open)(program->client, options, &with_end,
                                             program->timeout_ms, &consumer, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    signals_take(on_signal); /* before there was a worker, nothing would have been stopped */
    while (sem_wait(&news) != 0 && errno == EINTR) {
    }
    weir_consumer_stop(consumer, STOP_WITHIN_MS);
    children_give_up_after(STOP_WITHIN_MS);
    int code = EXIT_CODE_OK;
    if (weir_consumer_wait(consumer, &error) != WEIR_OK) {
        code = program_error(program, &error);
    }
    weir_consumer_close(consumer);
    return code;
}
