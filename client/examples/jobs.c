/* A job queue: one command adds jobs, and any number of others work on them.
 *
 *     weir-jobs add QUEUE JOB...     creates the queue if needed, and sends each JOB
 *     weir-jobs work QUEUE           handles jobs on four threads until the queue is empty
 *
 * The cluster is named by WEIR_BOOTSTRAP, WEIR_CA, WEIR_CERT and WEIR_KEY. */
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <weir/queue.h>

static enum weir_status add(struct weir_client *client, const char *queue, char **jobs,
                            struct weir_error *error)
{
    const struct weir_queue_request create = {.action = WEIR_QUEUE_CREATE, .name = queue};
    struct weir_queue_sender *sender = NULL;
    enum weir_status status = weir_queue_admin(client, &create, 0, NULL, error);
    if (status == WEIR_OK) {
        status = weir_queue_sender_open(client, queue, NULL, &sender, error);
    }
    for (; status == WEIR_OK && *jobs != NULL; jobs++) {
        const struct weir_queue_entry entry = {.body = *jobs, .body_size = strlen(*jobs)};
        status = weir_queue_sender_add(sender, &entry, NULL, error);
    }
    if (status == WEIR_OK) {
        status = weir_queue_sender_flush(sender, error); /* now they are on disk */
    }
    weir_queue_sender_close(sender);
    return status;
}

static struct weir_queue_worker *worker;
static atomic_int output_error; /* an errno */

/* A job comes again if this returns false or the process dies, so it must be safe to repeat. */
static bool on_job(const struct weir_queue_message *job, void *context)
{
    (void)context;
    if (printf("%.*s (attempt %u)\n", (int)job->body_size, (const char *)job->body,
               job->receive_count) < 0 ||
        fflush(stdout) != 0 || ferror(stdout)) {
        output_error = errno != 0 ? errno : EIO;
        weir_queue_worker_stop(worker); /* every other job would fail too */
        return false;
    }
    return true;
}

/* Such as a delete that failed: the job will come again. */
static void on_error(const struct weir_error *error, void *context)
{
    (void)context;
    (void)fprintf(stderr, "weir-jobs: %s\n", error->text);
}

static enum weir_status work(struct weir_client *client, const char *queue,
                             struct weir_error *error)
{
    const struct weir_queue_worker_options options = {.on_message = on_job,
                                                      .on_error = on_error,
                                                      .threads = 4,
                                                      .retry_delay_ms = 5000,
                                                      .until_empty = true};
    enum weir_status status = weir_queue_worker_open(client, queue, &options, &worker, error);
    if (status == WEIR_OK) {
        status = weir_queue_worker_run(worker, error);
    }
    weir_queue_worker_close(worker);
    if (status == WEIR_OK && output_error != 0) {
        (void)snprintf(error->text, sizeof(error->text), "cannot print: %s",
                       strerror(output_error));
        return WEIR_IO;
    }
    return status;
}

int main(int argc, char **argv)
{
    bool adds = argc > 3 && strcmp(argv[1], "add") == 0;
    if (!adds && (argc != 3 || strcmp(argv[1], "work") != 0)) {
        (void)fputs("usage: weir-jobs add QUEUE JOB...\n       weir-jobs work QUEUE\n", stderr);
        return 2;
    }
    struct weir_options options;
    struct weir_client *client = NULL;
    struct weir_error error;
    enum weir_status status = weir_options_from_env(&options, &error);
    if (status == WEIR_OK) {
        status = weir_client_open(&options, &client, &error);
    }
    if (status == WEIR_OK) {
        status = adds ? add(client, argv[2], argv + 3, &error) : work(client, argv[2], &error);
    }
    weir_client_close(client);
    if (status != WEIR_OK) {
        (void)fprintf(stderr, "weir-jobs: %s\n", error.text);
    }
    return status == WEIR_OK ? 0 : 1;
}
