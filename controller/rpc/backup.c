/* BACKUP: a consistent copy of the state, made on another thread and fetched in pieces. The active
 * controller makes it, so that everything that was acknowledged before is in it. One copy is kept
 * for administrators and one for the archive's workers, each until it is replaced or we end. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <uv.h>

#include "base/cleanup.h"
#include "base/trace.h"
#include "controller/raft/backup.h"
#include "controller/rpc/internal.h"

enum { PIECE_BYTES = 256 * 1024, BACKUP_PATH_BYTES = 4096 };

/* BACKUP waits for a read barrier. */
struct backup_call {
    struct raft_node_request request;
    struct controller *controller;
    struct session_call *call;
    uint64_t id;
};

struct backup_copy {
    uv_work_t work;
    struct controller *controller;
    struct session_call *call; /* waits for it */
    char state[BACKUP_PATH_BYTES], path[BACKUP_PATH_BYTES];
    bool under_way;
    uint64_t number;
    uint64_t request; /* that it was made for; 0: it had no id */
    struct backup_head head;
    struct error error;
};

static enum backup_slot slot_of(const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_WORKER ? BACKUP_FOR_WORKERS : BACKUP_FOR_ADMINS;
}

static void copy_run(uv_work_t *work)
{
    struct backup_copy *copy = CONTAINER_OF(work, struct backup_copy, work);
    if (db_copy(copy->state, copy->path, &copy->head.index, &copy->error) != STATUS_OK) {
        return;
    }
    AUTO(close_fd) int fd = open(copy->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        status_ignore(error_set(&copy->error, STATUS_IO, "%s: cannot be read", copy->path),
                      "copy_done() looks at it");
        return;
    }
    status_ignore(backup_measure(fd, -1, &copy->head.bytes, copy->head.hash, &copy->error),
                  "copy_done() looks at it");
}

static void copy_free(struct backup_copy *copy)
{
    (void)unlink(copy->path);
    free(copy);
}

/* False: it cannot be read. */
static bool read_piece(const struct backup_copy *copy, uint64_t offset, uint8_t *out, size_t *size)
{
    char head[BACKUP_HEAD_BYTES];
    size_t room = *size, done = 0;
    if (offset < BACKUP_HEAD_BYTES) {
        backup_head_write(&copy->head, head);
        done = BACKUP_HEAD_BYTES - (size_t)offset;
        done = done < room ? done : room;
        memcpy(out, head + offset, done);
    }
    uint64_t left = BACKUP_HEAD_BYTES + copy->head.bytes - offset;
    size_t wanted = left < room ? (size_t)left : room;
    AUTO(close_fd) int fd = open(copy->path, O_RDONLY | O_CLOEXEC);
    while (fd >= 0 && done < wanted) {
        ssize_t got =
            pread(fd, out + done, wanted - done, (off_t)(offset + done - BACKUP_HEAD_BYTES));
        if (got <= 0) {
            return false;
        }
        done += (size_t)got;
    }
    *size = wanted;
    return fd >= 0;
}

static void reply_piece(const struct backup_copy *copy, struct session_call *call, uint64_t offset)
{
    AUTO(free_pointer) uint8_t *piece = malloc(PIECE_BYTES);
    uint8_t hash[BACKUP_HASH_BYTES];
    size_t size = PIECE_BYTES;
    if (piece == NULL || !read_piece(copy, offset, piece, &size)) {
        session_reply_error(call, STATUS_IO, NULL, "%s cannot be read", copy->path);
        return;
    }
    memcpy(hash, copy->head.hash, sizeof(hash)); /* protobuf-c has no const */
    Weir__Backup reply;
    weir__backup__init(&reply);
    reply.copy = copy->number;
    reply.bytes = BACKUP_HEAD_BYTES + copy->head.bytes;
    reply.head_bytes = BACKUP_HEAD_BYTES;
    reply.hash = (ProtobufCBinaryData){.data = hash, .len = sizeof(hash)};
    reply.index = copy->head.index;
    reply.time_ms = copy->head.time_ms;
    reply.data = (ProtobufCBinaryData){.data = piece, .len = size};
    reply_message(call, &reply.base);
}

static void copy_done(uv_work_t *work, int code)
{
    (void)code;
    struct backup_copy *copy = CONTAINER_OF(work, struct backup_copy, work);
    struct controller *c = copy->controller;
    struct session_call *call = copy->call;
    enum backup_slot slot = slot_of(call);
    copy->under_way = false;
    copy->call = NULL;
    if (copy->error.status == STATUS_OK) {
        trace(slot == BACKUP_FOR_WORKERS ? TRACE_DEBUG : TRACE_INFO, "backup",
              "a copy of the state after entry %llu, %llu bytes",
              (unsigned long long)copy->head.index, (unsigned long long)copy->head.bytes);
        reply_piece(copy, call, 0);
        return;
    }
    trace(TRACE_ERROR, "backup", "%s", copy->error.text);
    session_reply_error(call, copy->error.status, NULL, "%s", copy->error.text);
    c->node->backup[slot] = NULL;
    copy_free(copy);
}

static void copy_start(struct controller *c, struct session_call *call, uint64_t request)
{
    enum backup_slot slot = slot_of(call);
    if (c->node->backup[slot] != NULL && c->node->backup[slot]->under_way) {
        session_reply_error(call, STATUS_BUSY, NULL, "another backup is in progress");
        return;
    }
    if (!gather_end_or_fail(c)) {
        reply_not_active(c, call);
        return;
    }
    struct backup_copy *copy = calloc(1, sizeof(*copy));
    if (copy == NULL) {
        reply_no_memory(call);
        return;
    }
    uint64_t before =
        c->node->backup[slot] == NULL ? c->options.boot << 20 : c->node->backup[slot]->number;
    if (c->node->backup[slot] != NULL) {
        copy_free(c->node->backup[slot]);
        c->node->backup[slot] = NULL;
    }
    copy->controller = c;
    copy->call = call;
    copy->number = before + 1;
    copy->request = request;
    copy->head.term = raft_node_term(c->engine->raft);
    copy->head.time_ms = net_wall_ms();
    memcpy(copy->head.cluster, c->cluster, CLUSTER_ID_BYTES);
    (void)snprintf(copy->head.software, sizeof(copy->head.software), "%s", WEIR_SOFTWARE);
    (void)snprintf(copy->state, sizeof(copy->state), "%s", c->engine->state_path);
    (void)snprintf(copy->path, sizeof(copy->path), "%s/%s", c->options.dir,
                   slot == BACKUP_FOR_WORKERS ? "backup-archive.db" : "backup.db");
    if (uv_queue_work(net_loop_uv(c->options.loop), &copy->work, copy_run, copy_done) != 0) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "no thread could be started");
        copy_free(copy);
        return;
    }
    copy->under_way = true;
    c->node->backup[slot] = copy;
}

static void barrier_passed(struct raft_node_request *request, enum status status)
{
    struct backup_call *b = CONTAINER_OF(request, struct backup_call, request);
    struct controller *c = b->controller;
    if (status == STATUS_OK && !c->engine->closing) {
        copy_start(c, b->call, b->id);
    } else {
        reply_not_active(c, b->call);
    }
    free(b);
}

/* What was acknowledged anywhere before must be in it. */
static void begin(struct controller *c, struct session_call *call, uint64_t request)
{
    struct backup_call *b = calloc(1, sizeof(*b));
    if (b == NULL) {
        reply_no_memory(call);
        return;
    }
    b->controller = c;
    b->call = call;
    b->id = request;
    if (raft_node_read_barrier(c->engine->raft, &b->request, barrier_passed) != STATUS_OK) {
        reply_not_active(c, call);
        free(b);
    }
}

/* A client repeats its call every few seconds, and the copy of a large state takes longer. */
static void rejoin_copy(struct backup_copy *copy, struct session_call *call)
{
    if (copy->under_way) {
        session_reply_error(copy->call, STATUS_BUSY, NULL, "the call was repeated");
        copy->call = call;
    } else {
        reply_piece(copy, call, 0);
    }
}

void handle_backup(struct controller *c, struct session_call *call, Weir__GetBackup *in)
{
    enum backup_slot slot = slot_of(call);
    struct backup_copy *copy = c->node->backup[slot];
    uint64_t request = in->request.len == DB_REQUEST_BYTES ? get_u64(in->request.data) : 0;
    if (slot == BACKUP_FOR_WORKERS && watch_settings(c->watch)->archive == NULL) {
        session_reply_error(call, STATUS_DENIED, NULL,
                            "workers get the controllers' state only for an archive, and the "
                            "cluster has none");
    } else if (in->copy == 0 && request != 0 && copy != NULL && copy->request == request) {
        rejoin_copy(copy, call);
    } else if (in->copy == 0) {
        begin(c, call, request);
    } else if (copy == NULL || copy->under_way || copy->number != in->copy ||
               in->offset >= BACKUP_HEAD_BYTES + copy->head.bytes) {
        session_reply_error(call, STATUS_EXPIRED, NULL,
                            "that copy is not there any more: begin again");
    } else {
        reply_piece(copy, call, in->offset);
    }
}

bool backup_under_way(const struct controller *c)
{
    bool any = false;
    for (size_t slot = 0; slot < BACKUP_SLOTS; slot++) {
        any = any || (c->node->backup[slot] != NULL && c->node->backup[slot]->under_way);
    }
    return any;
}

void backup_release(struct controller *c)
{
    for (size_t slot = 0; slot < BACKUP_SLOTS; slot++) {
        if (c->node->backup[slot] != NULL) {
            copy_free(c->node->backup[slot]);
            c->node->backup[slot] = NULL;
        }
    }
}
