#include "broker/stream/api/workers.h"

#include <stdlib.h>

#include "base/check.h"
#include "lib/archive/local.h"

struct worker {
    struct list node; /* on workers->attached */
    struct workers *workers;
    struct session_call *call;                  /* its ARCHIVE_ATTACH */
    uint64_t hash;                              /* of its name */
    uint64_t silent_until_ms, failing_until_ms; /* it is avoided for so long */
};

void workers_init(struct workers *workers, struct net_loop *loop)
{
    *workers = (struct workers){.loop = loop};
    list_init(&workers->attached);
    list_init(&workers->reading);
}

/* ---- who is there ---- */

static struct worker *find_worker(struct workers *workers, uint64_t hash)
{
    LIST_FOR_EACH (node, &workers->attached) {
        struct worker *worker = CONTAINER_OF(node, struct worker, node);
        if (worker->hash == hash) {
            return worker;
        }
    }
    return NULL;
}

static void detach(struct worker *worker, enum status status, const char *text)
{
    list_remove(&worker->node);
    worker->workers->attached_count--;
    worker->call->cancelled = NULL;
    session_reply_error(worker->call, status, NULL, "%s", text);
    free(worker);
}

static void on_attach_cancelled(struct session_call *call)
{
    detach(call->data, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
}

static void attach(struct workers *workers, struct session_call *call, uint64_t hash)
{
    struct worker *old = find_worker(workers, hash);
    if (old != NULL) {
        detach(old, STATUS_IN_USE, "a worker of this name has attached again");
    }
    if (workers->attached_count >= WORKERS_MAX) {
        session_reply_error(call, STATUS_BUSY, NULL, "%d workers are attached", (int)WORKERS_MAX);
        return;
    }
    struct worker *worker = malloc(sizeof(*worker));
    if (worker == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "the broker is out of memory");
        return;
    }
    *worker = (struct worker){.workers = workers, .call = call, .hash = hash};
    list_push(&workers->attached, &worker->node);
    workers->attached_count++;
    call->data = worker;
    call->cancelled = on_attach_cancelled;
}

void workers_attach(struct workers *workers, struct session_call *call)
{
    Weir__ArchiveAttach *request =
        weir__archive_attach__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL || request->worker[0] == '\0' || call->session == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "ARCHIVE_ATTACH: a worker needs a name");
    } else if (workers->is_closing) {
        session_reply_error(call, STATUS_CLOSING, NULL, "the broker is stopping");
    } else {
        attach(workers, call, archive_worker_hash(request->worker));
    }
    weir__archive_attach__free_unpacked(request, NULL);
}

/* Lower is better: one that fails quickly beats any that is silent. */
static uint64_t avoided_until_ms(const struct worker *worker, uint64_t now_ms)
{
    return worker->silent_until_ms > now_ms ? worker->silent_until_ms + WORKERS_AVOID_MS
                                            : max_u64(worker->failing_until_ms, now_ms);
}

/* The shard's own worker, which has its objects cached. If all are avoided, the one whose failure
 * is longest ago. NULL: none is attached. */
static struct worker *choose_worker(struct workers *workers, uint64_t shard)
{
    uint64_t now_ms = net_now_ms(workers->loop), best_ms = 0, best_weight = 0;
    struct worker *best = NULL;
    LIST_FOR_EACH (node, &workers->attached) {
        struct worker *worker = CONTAINER_OF(node, struct worker, node);
        uint64_t from_ms = avoided_until_ms(worker, now_ms);
        uint64_t weight = archive_worker_weight(worker->hash, shard);
        if (best == NULL || from_ms < best_ms || (from_ms == best_ms && weight > best_weight)) {
            best = worker;
            best_ms = from_ms;
            best_weight = weight;
        }
    }
    return best;
}

/* ---- asking ---- */

static struct session_call *take_call(struct worker_read *read)
{
    struct session_call *call = read->call;
    read->call = NULL;
    call->cancelled = NULL;
    return call;
}

static void fail(struct worker_read *read, enum status status, const char *why)
{
    bool is_busy = status == STATUS_BUSY;
    read->workers->failures++;
    if (read->call != NULL) {
        session_reply_error(take_call(read), is_busy ? STATUS_BUSY : STATUS_UNAVAILABLE,
                            is_busy ? "wait-20" : SESSION_HINT_ARCHIVE,
                            "cannot read from the archive: %s", why);
    } else if (read->on_failure != NULL) {
        read->on_failure(read, status, why);
    }
}

/* The worker goes on. A reader that is less patient than the store finds the records in its cache
 * when it asks again, and a frozen worker is still noticed. */
static void on_reader_cancelled(struct session_call *call)
{
    session_reply_error(take_call(call->data), STATUS_CANCELLED, NULL, "%s",
                        status_text(STATUS_CANCELLED));
}

static void take_reply(struct worker_read *read, const struct session_reply *reply)
{
    Weir__ArchiveReadReply *message =
        weir__archive_read_reply__unpack(NULL, reply->body.size, reply->body.data);
    struct error error;
    if (read->call != NULL) {
        read->call->cancelled = NULL;
    }
    if (message == NULL) {
        fail(read, STATUS_UNAVAILABLE, "the worker's reply cannot be decoded");
    } else if (read->on_reply(read, message, reply->attachment, &error) != STATUS_OK) {
        fail(read, STATUS_UNAVAILABLE, error.text);
    }
    weir__archive_read_reply__free_unpacked(message, NULL);
}

/* One whose session is lost is detached anyway. */
static void note_outcome(const struct worker_read *read, enum status status)
{
    struct worker *worker = find_worker(read->workers, read->worker_hash);
    if (worker != NULL && (status == STATUS_TIMEOUT || status == STATUS_CLOSING)) {
        worker->silent_until_ms = net_now_ms(read->workers->loop) + WORKERS_AVOID_MS;
    } else if (worker != NULL && status == STATUS_UNAVAILABLE) {
        /* Perhaps only it lacks the store or the controllers. */
        worker->failing_until_ms = net_now_ms(read->workers->loop) + WORKERS_AVOID_MS / 2;
    } else if (worker != NULL && status == STATUS_OK) {
        worker->silent_until_ms = worker->failing_until_ms = 0;
    }
}

static void on_worker_reply(struct session_request *request, const struct session_reply *reply)
{
    if (reply->more) {
        return; /* only the last one ends the request */
    }
    struct worker_read *read = CONTAINER_OF(request, struct worker_read, request);
    CHECK(read->workers->reading_count > 0);
    read->workers->reading_count--;
    read->workers->background_count -= read->is_background;
    list_remove(&read->node);
    note_outcome(read, reply->status);
    bool has_expired = reply->status == STATUS_EXPIRED && !read->is_seek;
    if (reply->status == STATUS_TIMEOUT) {
        fail(read, reply->status, "weir-archivist or the object store did not reply in time");
    } else if (reply->status != STATUS_OK && !has_expired) {
        fail(read, reply->status, reply->error.text);
    } else if (read->call != NULL && has_expired) {
        session_reply_error(take_call(read), STATUS_EXPIRED, NULL, "%s", reply->error.text);
    } else if (read->on_failure != NULL && has_expired) {
        read->on_failure(read, STATUS_EXPIRED, reply->error.text);
    } else if (read->call != NULL || (read->is_background && !read->workers->is_closing)) {
        take_reply(read, reply);
    } else if (read->on_failure != NULL) {
        read->on_failure(read, STATUS_CLOSING, "the broker is stopping");
    }
    free(read);
}

NODISCARD static enum status send_read(struct worker_read *read, const Weir__ArchiveRead *message,
                                       struct error *error)
{
    const struct worker *worker = choose_worker(read->workers, message->shard);
    if (worker == NULL) {
        return error_set(error, STATUS_UNAVAILABLE,
                         "no weir-archivist is connected to this broker");
    }
    if (read->workers->reading_count >= WORKERS_READS_MAX) {
        return error_set(error, STATUS_BUSY, "%d reads are under way", (int)WORKERS_READS_MAX);
    }
    read->worker_hash = worker->hash;
    enum status status = session_call(worker->call->session, RPC_ARCHIVE_READ,
                                      (struct session_payload){.body = &message->base},
                                      WORKERS_TIMEOUT_MS, &read->request, on_worker_reply);
    return status == STATUS_OK ? STATUS_OK
                               : error_set(error, status, "weir-archivist cannot be asked: %s",
                                           status_text(status));
}

void workers_ask(struct workers *workers, struct worker_read *read,
                 const Weir__ArchiveRead *message)
{
    read->workers = workers;
    read->is_seek = message->is_seek;
    read->is_background = read->call == NULL;
    workers->reads++;
    struct error error;
    enum status status = send_read(read, message, &error);
    if (status != STATUS_OK) {
        fail(read, status, error.text);
        free(read);
        return;
    }
    list_push(&workers->reading, &read->node);
    workers->reading_count++;
    workers->background_count += read->is_background;
    if (read->call != NULL) {
        read->call->data = read;
        read->call->cancelled = on_reader_cancelled;
    }
}

void workers_close(struct workers *workers)
{
    workers->is_closing = true;
    LIST_FOR_EACH_SAFE (node, &workers->attached) {
        detach(CONTAINER_OF(node, struct worker, node), STATUS_CLOSING, "the broker is stopping");
    }
    LIST_FOR_EACH_SAFE (node, &workers->reading) {
        struct worker_read *read = CONTAINER_OF(node, struct worker_read, node);
        if (read->call != NULL) {
            session_reply_error(take_call(read), STATUS_CLOSING, NULL, "the broker is stopping");
        }
        session_cancel(&read->request);
    }
}
