/* The sender: a ring of batches. Callers fill the last one; the client's thread sends the first. */
#include <string.h>

#include "client/queue/call.h"

enum { BATCHES = 8, BATCH_BYTES = 1024 * 1024 };

struct batch {
    struct queue_call *call; /* NULL once it is sent */
    size_t count, bytes;
    void *contexts[WEIR_QUEUE_BATCH_MAX];
};

struct weir_queue_sender {
    struct weir_client *client;
    struct weir_queue_sender_options options;
    struct net_mail mail; /* sends the first batch */

    pthread_mutex_t lock;
    pthread_cond_t completed;
    uint64_t first, end;          /* numbers of the outstanding batches */
    struct weir_error fatal;      /* of a whole call */
    struct weir_error unreported; /* the first failure since the last flush */
    struct batch batches[BATCHES];
    char queue[];
};

static void on_sent(struct weir_queue_results *results, const struct weir_error *error,
                    void *context)
{
    struct weir_queue_sender *sender = context;
    const struct batch *batch = &sender->batches[sender->first % BATCHES];
    const struct weir_queue_result failed = {
        .status = error->status, .error = error->text, .message_id = ""};
    const struct weir_queue_result *first_failed = NULL;
    for (size_t i = 0; i < batch->count; i++) {
        const struct weir_queue_result *result = results != NULL ? &results->results[i] : &failed;
        first_failed = first_failed == NULL && result->status != WEIR_OK ? result : first_failed;
        if (sender->options.on_sent != NULL) {
            sender->options.on_sent(result, batch->contexts[i], sender->options.context);
        }
    }
    (void)pthread_mutex_lock(&sender->lock);
    if (sender->fatal.status == WEIR_OK) {
        sender->fatal = *error;
    }
    if (first_failed != NULL && sender->unreported.status == WEIR_OK) {
        (void)handle_error(&sender->unreported, (enum status)first_failed->status, "%s",
                           first_failed->error);
    }
    if (++sender->first < sender->end) {
        net_mailbox_send(sender->client->mailbox, &sender->mail);
    }
    (void)pthread_cond_broadcast(&sender->completed);
    (void)pthread_mutex_unlock(&sender->lock);
    weir_queue_results_free(results);
}

static void send_first(struct net_mail *mail)
{
    struct weir_queue_sender *sender = CONTAINER_OF(mail, struct weir_queue_sender, mail);
    (void)pthread_mutex_lock(&sender->lock);
    struct batch *batch = &sender->batches[sender->first % BATCHES];
    struct queue_call *call = batch->call;
    batch->call = NULL;
    (void)pthread_mutex_unlock(&sender->lock);
    CHECK(call != NULL);
    call->error.status = sender->fatal.status == WEIR_OK ? STATUS_OK : STATUS_CANCELLED;
    enum weir_status status =
        queue_call_start(call, sender->options.timeout_ms, (queue_callback *)on_sent, sender);
    if (status != WEIR_OK) {
        const struct weir_error error = {status, "not sent, because of an earlier failure"};
        on_sent(NULL, &error, sender);
    }
}

enum weir_status weir_queue_sender_open(struct weir_client *client, const char *queue,
                                        const struct weir_queue_sender_options *options,
                                        struct weir_queue_sender **out, struct weir_error *error)
{
    if (handle_check_blocking(client, error) != WEIR_OK) {
        return WEIR_INVALID;
    }
    struct weir_queue_sender *sender = calloc(1, sizeof(*sender) + strlen(queue) + 1);
    if (sender == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    memcpy(sender->queue, queue, strlen(queue) + 1);
    sender->client = client;
    sender->options = options != NULL ? *options : sender->options;
    sender->mail.run = send_first;
    (void)pthread_mutex_init(&sender->lock, NULL);
    (void)pthread_cond_init(&sender->completed, NULL);
    *out = sender;
    return WEIR_OK;
}

/* The last batch, if it is unsent and has room. */
static struct batch *open_batch(struct weir_queue_sender *sender, size_t size)
{
    struct batch *last = &sender->batches[(sender->end + BATCHES - 1) % BATCHES];
    return last->call != NULL && last->count < WEIR_QUEUE_BATCH_MAX &&
                   last->bytes + size <= BATCH_BYTES
               ? last
               : NULL;
}

/* Under the lock. Returns false if memory ran out. */
static bool append(struct weir_queue_sender *sender, const struct weir_queue_entry *entry,
                   size_t size, void *context)
{
    struct batch *batch = open_batch(sender, size);
    struct queue_call *call =
        batch != NULL ? batch->call
                      : queue_send_new(sender->client, sender->queue, WEIR_QUEUE_BATCH_MAX);
    if (call == NULL || !queue_send_add(call, entry)) {
        if (call != NULL && batch == NULL) {
            queue_call_free(call);
        }
        return false;
    }
    if (batch == NULL) {
        batch = &sender->batches[sender->end % BATCHES];
        batch->call = call;
        batch->count = batch->bytes = 0;
        if (sender->end++ == sender->first) {
            net_mailbox_send(sender->client->mailbox, &sender->mail);
        }
    }
    batch->contexts[batch->count++] = context;
    batch->bytes += size;
    return true;
}

static enum weir_status report(const struct weir_error *failure, struct weir_error *out)
{
    if (failure->status != WEIR_OK && out != NULL) {
        *out = *failure;
    }
    return failure->status;
}

enum weir_status weir_queue_sender_add(struct weir_queue_sender *sender,
                                       const struct weir_queue_entry *entry, void *message_context,
                                       struct weir_error *error)
{
    struct error why;
    size_t size = 0;
    if (handle_check_blocking(sender->client, error) != WEIR_OK) {
        return WEIR_INVALID;
    }
    if (queue_entry_size(entry, &size, &why) != STATUS_OK) {
        return handle_error(error, why.status, "%s", why.text);
    }
    (void)pthread_mutex_lock(&sender->lock);
    while (sender->end - sender->first == BATCHES && open_batch(sender, size) == NULL) {
        (void)pthread_cond_wait(&sender->completed, &sender->lock);
    }
    enum weir_status status = report(&sender->fatal, error);
    if (status == WEIR_OK && !append(sender, entry, size, message_context)) {
        status = handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)pthread_mutex_unlock(&sender->lock);
    return status;
}

static enum weir_status flush(struct weir_queue_sender *sender, struct weir_error *error)
{
    (void)pthread_mutex_lock(&sender->lock);
    for (uint64_t end = sender->end; sender->first < end;) {
        (void)pthread_cond_wait(&sender->completed, &sender->lock);
    }
    enum weir_status status =
        report(sender->fatal.status != WEIR_OK ? &sender->fatal : &sender->unreported, error);
    sender->unreported.status = WEIR_OK;
    (void)pthread_mutex_unlock(&sender->lock);
    return status;
}

enum weir_status weir_queue_sender_flush(struct weir_queue_sender *sender, struct weir_error *error)
{
    return handle_check_blocking(sender->client, error) == WEIR_OK ? flush(sender, error)
                                                                   : WEIR_INVALID;
}

void weir_queue_sender_close(struct weir_queue_sender *sender)
{
    if (sender == NULL || handle_is_inherited(sender->client)) {
        return;
    }
    CHECK(!handle_is_own_thread(sender->client));
    (void)flush(sender, NULL);
    (void)pthread_cond_destroy(&sender->completed);
    (void)pthread_mutex_destroy(&sender->lock);
    free(sender);
}
