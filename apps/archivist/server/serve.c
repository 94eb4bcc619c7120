/* Old records for brokers (A12 to A15). The worker dials every group of every broker, and answers the
 * ARCHIVE_READ calls that come back on those sessions. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "apps/archivist/server/worker.h"
#include "base/clock.h"
#include "base/gaps.h"
#include "base/minmax.h"

enum {
    READS_MAX = 256, /* that wait or run */
    READ_BYTES = 1024 * 1024,
    READ_BYTES_MAX = 8 * 1024 * 1024,
    REFRESH_MS = 1000,
    LIST_MS = 250,       /* a list of gaps ends with the step at which it has taken so long */
    READER_NICENESS = 2, /* uploads go before reads */
};

struct read {
    struct net_mail mail; /* on worker->reads, then on its way back to the loop */
    struct worker *worker;
    struct session_call *call;
    Weir__ArchiveRead *request;
    Weir__ArchiveReadReply reply;
    struct buf batches, gaps;
    struct error error;
};

/* ---- on a lane ---- */

static void yield_to_uploads(void)
{
    id_t self = (id_t)gettid();
    (void)setpriority(PRIO_PROCESS, self, getpriority(PRIO_PROCESS, self) + READER_NICENESS);
}

/* What follows a good piece fails the next call. Damage is left to reads and the scrubber. */
static enum status list_gaps(struct read *read, struct archive_job *job)
{
    uint64_t offset = read->request->offset, until_ms = clock_steady_ms() + LIST_MS;
    enum status status;
    do {
        status = archive_list_gaps(job, &offset, &read->gaps);
    } while (status == STATUS_OK && offset < read->request->log_start &&
             clock_steady_ms() < until_ms);
    read->reply.gaps = (void *)read->gaps.data;
    read->reply.n_gaps = read->gaps.size / sizeof(uint64_t);
    read->reply.gaps_end = offset;
    return offset > read->request->offset ? STATUS_OK
           : status == STATUS_MORE        ? STATUS_MORE
                                          : STATUS_UNAVAILABLE;
}

/* MORE: the worker has no row that reaches the broker's log. */
static enum status try_read(struct lane *lane, struct read *read, struct archive_job *job,
                            struct archive_reading *reading)
{
    const Weir__ArchiveRead *in = read->request;
    worker_lock(lane->worker);
    const struct slot *slot = slot_find(lane->worker, in->shard);
    bool is_known = slot != NULL && slot->row.chain_ms != 0 && lane_begin(lane, slot, job);
    worker_unlock(lane->worker);
    if (!is_known) {
        return STATUS_MORE;
    }
    if (in->lists_gaps) {
        return list_gaps(read, job);
    }
    uint32_t max_bytes = in->max_bytes == 0 ? READ_BYTES : in->max_bytes;
    *reading =
        in->is_seek
            ? (struct archive_reading){.time_ms = in->time_ms,
                                       .ordinal_end = in->ordinal_end,
                                       .created_max_ms = in->created_max_ms,
                                       .epoch = in->epoch}
            : (struct archive_reading){.offset = in->offset,
                                       .max_bytes = (uint32_t)min_u64(max_bytes, READ_BYTES_MAX)};
    read->batches.size = 0;
    enum status status = archive_read(job, reading, &read->batches);
    if (status == STATUS_MORE && in->is_seek && job->row.tip.end >= in->log_start) {
        reading->next = job->row.tip.end;
        return STATUS_OK;
    }
    return status;
}

/* A row that is out of date lacks the newest pieces, and may name objects that are deleted. */
static void answer(struct lane *lane, struct read *read)
{
    struct archive_job job = {0};
    struct archive_reading reading = {0};
    enum status status = try_read(lane, read, &job, &reading);
    if (status == STATUS_MORE || status == STATUS_CORRUPT) {
        worker_lock(lane->worker);
        bool is_current = sync_await(lane->worker, REFRESH_MS);
        worker_unlock(lane->worker);
        status = is_current ? try_read(lane, read, &job, &reading) : status;
        if (is_current && status == STATUS_CORRUPT) {
            lane->io.on_damage(lane, &job.error); /* also if the alarm is an old one */
            archive_report(&job, reading.damage);
        }
    }
    if (status != STATUS_OK) {
        (void)error_set(
            &read->error, status == STATUS_EXPIRED ? status : STATUS_UNAVAILABLE, "%s",
            status == STATUS_MORE
                ? "the archive does not reach these records yet: see weirctl archive status"
                : job.error.text);
        return;
    }
    uint64_t gaps[2 * ARCHIVE_RANGES_MAX], end = max_u64(reading.next, read->request->log_start);
    uint32_t values = archive_row_gaps(&job.row, gaps);
    read->reply.offset = reading.next;
    read->reply.end = job.row.tip.end;
    read->reply.first_ordinal = job.row.first.ordinal;
    read->reply.control_before = reading.control_before;
    read->reply.follows_record = reading.follows_record;
    read->reply.behind_bytes = reading.behind_bytes;
    read->reply.behind_gaps =
        end - reading.next - gaps_count_records(gaps, values, reading.next, end);
    atomic_fetch_add(&lane->worker->served_bytes, read->batches.size);
}

static void on_answered(struct net_mail *mail);

void serve_reads(struct lane *lane)
{
    struct worker *worker = lane->worker;
    yield_to_uploads();
    worker_lock(worker);
    while (!worker_is_stopping(worker) || !list_empty(&worker->reads)) {
        if (list_empty(&worker->reads)) {
            (void)pthread_cond_wait(&worker->has_reads, &worker->lock);
            continue;
        }
        struct read *read = CONTAINER_OF(list_pop(&worker->reads), struct read, mail.node);
        worker_unlock(worker);
        if (worker_is_stopping(worker)) {
            (void)error_set(&read->error, STATUS_UNAVAILABLE, "the archivist is stopping");
        } else {
            answer(lane, read);
        }
        read->mail.run = on_answered;
        net_mailbox_send(worker->client->mailbox, &read->mail);
        worker_lock(worker);
    }
    worker_unlock(worker);
}

static enum status get_ahead(void *context, const char *name, uint64_t from, uint64_t size,
                             struct buf *out, struct error *error)
{
    struct lane *lane = context;
    struct archive_job job;
    worker_lock(lane->worker);
    bool is_known = lane_begin(lane, NULL, &job);
    worker_unlock(lane->worker);
    return is_known ? lane->io.get(lane, name, from, size, out, error)
                    : error_set(error, STATUS_UNAVAILABLE, "the archive's target is not known");
}

void serve_prefetch(struct lane *lane)
{
    const struct cache_source source = {.context = lane, .get = get_ahead};
    yield_to_uploads();
    while (cache_fetch_ahead(lane->worker->cache, &source)) {
    }
}

/* ---- calls, on the loop ---- */

static void read_free(struct read *read)
{
    weir__archive_read__free_unpacked(read->request, NULL);
    buf_release(&read->batches);
    buf_release(&read->gaps);
    free(read);
}

static void on_answered(struct net_mail *mail)
{
    struct read *read = CONTAINER_OF(mail, struct read, mail);
    const struct bytes batches = buf_bytes(&read->batches);
    if (read->error.status == STATUS_OK) {
        session_reply(read->call, (struct session_payload){.body = &read->reply.base,
                                                           .pieces = &batches,
                                                           .piece_count = batches.size > 0});
    } else {
        session_reply_error(read->call, read->error.status, NULL, "%s", read->error.text);
    }
    worker_lock(read->worker);
    read->worker->read_count--;
    worker_unlock(read->worker);
    read_free(read);
}

static void on_call(struct session *session, struct session_call *call)
{
    struct worker *worker = session_data(session);
    struct read *read = call->method == RPC_ARCHIVE_READ ? calloc(1, sizeof(*read)) : NULL;
    if (read == NULL) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "the archivist cannot take this call");
        return;
    }
    *read =
        (struct read){.worker = worker,
                      .call = call,
                      .request = weir__archive_read__unpack(NULL, call->body.size, call->body.data),
                      .reply = WEIR__ARCHIVE_READ_REPLY__INIT};
    worker_lock(worker);
    bool is_taken = read->request != NULL && worker->read_count < READS_MAX &&
                    worker->view.line != 0 && !worker_is_stopping(worker);
    if (is_taken) {
        worker->read_count++;
        list_push(&worker->reads, &read->mail.node);
        (void)pthread_cond_signal(&worker->has_reads);
    }
    worker_unlock(worker);
    if (!is_taken) {
        session_reply_error(call, STATUS_BUSY, NULL, "the archivist takes no more reads now");
        read_free(read);
    }
}

/* ---- links, on the loop ---- */

struct link {
    struct list node;
    uint32_t broker, disk_gen;
    uint64_t boot;
    struct net_link *link;
};

/* The broker has given this session up, so the link dials another one. */
static void on_detached(struct session_request *request, const struct session_reply *reply)
{
    if (request->session != NULL && reply->status != STATUS_UNAVAILABLE &&
        reply->status != STATUS_UNCERTAIN) {
        session_close(request->session, STATUS_CLOSING, "the broker has detached the archivist");
    }
    free(request);
}

static void on_opened(struct session *session)
{
    struct worker *worker = session_data(session);
    struct session_request *request = calloc(1, sizeof(*request));
    Weir__ArchiveAttach attach = WEIR__ARCHIVE_ATTACH__INIT;
    attach.worker = worker->name;
    if (request == NULL ||
        session_call(session, RPC_ARCHIVE_ATTACH, (struct session_payload){.body = &attach.base}, 0,
                     request, on_detached) != STATUS_OK) {
        free(request);
        session_close(session, STATUS_NO_MEMORY, "the archivist cannot attach");
    }
}

static void on_closed(struct session *session, const struct error *why)
{
    (void)session;
    (void)why;
}

static bool link_is_wanted(const struct link *link, const struct route *route)
{
    const struct route_broker *row = route_broker(route, link->broker);
    return row != NULL && row->alive && row->boot == link->boot &&
           (row->has_groups ? disk_set_has(&row->disks, link->disk_gen) : link->disk_gen == 0);
}

static void link_ensure(struct worker *worker, const struct route_broker *row, uint32_t disk_gen)
{
    static const struct session_handlers handlers = {
        .opened = on_opened, .called = on_call, .closed = on_closed};
    LIST_FOR_EACH (node, &worker->links) {
        const struct link *link = CONTAINER_OF(node, struct link, node);
        if (link->broker == row->id && link->disk_gen == disk_gen) {
            return;
        }
    }
    const struct session_options options = {.loop = worker->client->loop,
                                            .tls = worker->client->tls,
                                            .handlers = &handlers,
                                            .data = worker,
                                            .disk_gen = disk_gen};
    struct link *link = malloc(sizeof(*link));
    struct net_link *dialled =
        link == NULL ? NULL
                     : net_link_open(&options, row->host, row->port, RPC_ROLE_BROKER, row->id);
    if (dialled == NULL) {
        free(link);
        return;
    }
    *link =
        (struct link){.broker = row->id, .disk_gen = disk_gen, .boot = row->boot, .link = dialled};
    list_push(&worker->links, &link->node);
}

static void on_links_timer(struct net_timer *timer);

static void on_metadata(struct cluster_watcher *watcher)
{
    struct worker *worker = CONTAINER_OF(watcher, struct worker, watcher);
    const struct cluster *cluster = worker->client->cluster;
    const struct route *route = cluster_metadata(cluster);
    bool is_on = !cluster_is_closing(cluster) && !worker->is_yielding &&
                 route_settings(route)->archive != NULL;
    LIST_FOR_EACH_SAFE (node, &worker->links) {
        struct link *link = CONTAINER_OF(node, struct link, node);
        if (!is_on || !link_is_wanted(link, route)) {
            list_remove(&link->node);
            net_link_close(link->link);
            free(link);
        }
    }
    for (uint32_t i = 0; is_on && i < route_broker_count(route); i++) {
        const struct route_broker *row = route_broker_at(route, i);
        uint32_t groups = !row->alive || row->port == 0 ? 0
                          : row->has_groups             ? row->disks.count
                                                        : 1;
        for (uint32_t g = 0; g < groups; g++) {
            link_ensure(worker, row, row->has_groups ? row->disks.gen[g] : 0);
        }
    }
    if (cluster_is_closing(cluster)) {
        cluster_unwatch(watcher);
        net_timer_stop(worker->client->loop, &worker->links_timer);
    } else {
        handle_timer(worker->client, &worker->links_timer, clock_steady_ms() + REFRESH_MS,
                     on_links_timer);
    }
}

/* The worker may have begun or ceased to yield. */
static void on_links_timer(struct net_timer *timer)
{
    on_metadata(&CONTAINER_OF(timer, struct worker, links_timer)->watcher);
}

static void on_begin(struct net_mail *mail)
{
    struct worker *worker = CONTAINER_OF(mail, struct worker, begin);
    worker->watcher.changed = on_metadata;
    cluster_watch(worker->client->cluster, &worker->watcher);
    on_metadata(&worker->watcher);
}

void serve_begin(struct worker *worker)
{
    worker->begin.run = on_begin;
    net_mailbox_send(worker->client->mailbox, &worker->begin);
}
