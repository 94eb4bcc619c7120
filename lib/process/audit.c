#include "lib/process/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/trace.h"
#include "proto/schema/process.pb-c.h"

enum { PATH_BYTES = 4096, NAME_BYTES = 32 };

/* Somebody who wants to read it. */
struct question {
    struct net_mail mail;
    struct list node;
    struct session_call *call;
    char process[NAME_BYTES];
    Weir__AuditQuery *query;
    struct buf lines;
    enum status status;
};

struct audit {
    char directory[PATH_BYTES];
    struct net_mailbox *mailbox;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    /* Under the mutex. */
    struct buf waiting;
    struct list questions;
    uint64_t lost;
    bool closing;
    /* The thread's. */
    int fd;
    uint64_t size;
};

/* ---- files ---- */

static void path_of(const struct audit *a, unsigned number, char out[PATH_BYTES + NAME_BYTES])
{
    char middle[16] = "";
    if (number > 0) {
        (void)snprintf(middle, sizeof(middle), ".%u", number);
    }
    (void)snprintf(out, PATH_BYTES + NAME_BYTES, "%s/audit%s.log", a->directory, middle);
}

static bool open_file(struct audit *a)
{
    char path[PATH_BYTES + NAME_BYTES];
    struct stat st;
    path_of(a, 0, path);
    a->fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    a->size = a->fd >= 0 && fstat(a->fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    return a->fd >= 0;
}

static void close_file(struct audit *a)
{
    if (a->fd >= 0) {
        (void)close(a->fd);
    }
    a->fd = -1;
}

/* The oldest goes, all others get the next number. */
static void turn_over(struct audit *a)
{
    char from[PATH_BYTES + NAME_BYTES], to[PATH_BYTES + NAME_BYTES];
    close_file(a);
    for (unsigned i = AUDIT_FILES - 1; i > 0; i--) {
        path_of(a, i - 1, from);
        path_of(a, i, to);
        (void)rename(from, to); /* which may not be there yet */
    }
}

/* False: some of it is not on the disk. */
static bool write_lines(struct audit *a, struct bytes lines)
{
    if (a->size > 0 && a->size + lines.size > AUDIT_FILE_BYTES) {
        turn_over(a);
    }
    if (a->fd < 0 && !open_file(a)) {
        return false;
    }
    while (lines.size > 0) {
        ssize_t wrote = write(a->fd, lines.data, lines.size);
        if (wrote < 0 && errno == EINTR) {
            continue;
        }
        if (wrote <= 0) {
            close_file(a); /* and again with the next lines */
            return false;
        }
        a->size += (uint64_t)wrote;
        lines = bytes_of(lines.data + wrote, lines.size - (size_t)wrote);
    }
    return true;
}

/* ---- questions ---- */

static bool is_wanted(const Weir__AuditQuery *query, const char *line)
{
    return (!query->refusals || strstr(line, "\"errorCode\"") != NULL) &&
           (query->about[0] == '\0' || strstr(line, query->about) != NULL);
}

/* The newest lines stay. */
static enum status add_line(struct buf *out, const char *line, size_t size)
{
    if (out->size + size > AUDIT_ANSWER_BYTES) {
        const uint8_t *half = out->data + out->size / 2;
        const uint8_t *end = memchr(half, '\n', out->size - out->size / 2);
        size_t gone = end == NULL ? out->size : (size_t)(end + 1 - out->data);
        memmove(out->data, out->data + gone, out->size - gone);
        out->size -= gone;
    }
    return buf_append(out, line, size);
}

static void answer(struct audit *a, struct question *q)
{
    char path[PATH_BYTES + NAME_BYTES], *line = NULL;
    size_t room = 0;
    for (unsigned i = AUDIT_FILES; i > 0 && q->status == STATUS_OK; i--) {
        path_of(a, i - 1, path);
        FILE *file = fopen(path, "re");
        ssize_t size;
        while (file != NULL && q->status == STATUS_OK && (size = getline(&line, &room, file)) > 0) {
            if (is_wanted(q->query, line)) {
                q->status = add_line(&q->lines, line, (size_t)size);
            }
        }
        if (file != NULL) {
            (void)fclose(file);
        }
    }
    free(line);
}

static void question_free(struct question *q)
{
    weir__audit_query__free_unpacked(q->query, NULL);
    buf_release(&q->lines);
    free(q);
}

static void answered(struct net_mail *mail)
{
    struct question *q = CONTAINER_OF(mail, struct question, mail);
    const struct bytes lines = buf_bytes(&q->lines);
    Weir__ProcessConfig name = WEIR__PROCESS_CONFIG__INIT;
    name.name = q->process;
    if (q->status == STATUS_OK) {
        session_reply(q->call, (struct session_payload){
                                   .body = &name.base, .pieces = &lines, .piece_count = 1});
    } else {
        session_reply_error(q->call, q->status, NULL, "%s", status_text(q->status));
    }
    question_free(q);
}

void audit_called(struct audit *a, const char *process, struct session_call *call)
{
    struct question *q = a == NULL ? NULL : calloc(1, sizeof(*q));
    if (q != NULL) {
        q->query = weir__audit_query__unpack(NULL, call->body.size, call->body.data);
    }
    if (q == NULL || q->query == NULL) {
        session_reply_error(call, a == NULL ? STATUS_UNSUPPORTED : STATUS_INVALID, NULL,
                            a == NULL ? "this process has no audit log"
                                      : "AUDIT_LOG: the message cannot be decoded");
        free(q);
        return;
    }
    q->call = call;
    q->mail.run = answered;
    (void)snprintf(q->process, sizeof(q->process), "%s", process);
    (void)pthread_mutex_lock(&a->mutex);
    list_push(&a->questions, &q->node);
    (void)pthread_cond_signal(&a->changed);
    (void)pthread_mutex_unlock(&a->mutex);
}

/* ---- the thread ---- */

static void *run(void *data)
{
    struct audit *a = data;
    struct buf lines = {0};
    (void)pthread_mutex_lock(&a->mutex);
    while (!a->closing || a->waiting.size > 0 || !list_empty(&a->questions)) {
        if (a->waiting.size == 0 && list_empty(&a->questions)) {
            (void)pthread_cond_wait(&a->changed, &a->mutex);
            continue;
        }
        struct buf taken = a->waiting;
        struct question *q = NULL;
        a->waiting = lines; /* its room is used again */
        a->waiting.size = 0;
        if (!list_empty(&a->questions)) {
            q = CONTAINER_OF(a->questions.next, struct question, node);
            list_remove(&q->node);
        }
        uint64_t lost = a->lost;
        a->lost = 0;
        (void)pthread_mutex_unlock(&a->mutex);
        if (!write_lines(a, buf_bytes(&taken))) {
            trace(TRACE_ERROR, "audit", "%s: lines cannot be written: %s", a->directory,
                  strerror(errno));
        }
        if (lost > 0) {
            trace(TRACE_ERROR, "audit", "%s: %llu lines came faster than they can be written",
                  a->directory, (unsigned long long)lost);
        }
        if (q != NULL) {
            answer(a, q);
            net_mailbox_send(a->mailbox, &q->mail);
        }
        lines = taken;
        (void)pthread_mutex_lock(&a->mutex);
    }
    (void)pthread_mutex_unlock(&a->mutex);
    buf_release(&lines);
    return NULL;
}

void audit_write(struct audit *a, struct bytes line)
{
    if (a == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&a->mutex);
    if (a->waiting.size + line.size >= AUDIT_WAITING_BYTES ||
        buf_reserve(&a->waiting, line.size + 1) != STATUS_OK) {
        a->lost++;
    } else {
        memcpy(a->waiting.data + a->waiting.size, line.data, line.size);
        a->waiting.size += line.size;
        a->waiting.data[a->waiting.size++] = '\n';
    }
    (void)pthread_cond_signal(&a->changed);
    (void)pthread_mutex_unlock(&a->mutex);
}

/* ---- life ---- */

enum status audit_open(const char *directory, struct net_loop *loop, struct audit **out,
                       struct error *error)
{
    struct audit *a = calloc(1, sizeof(*a));
    if (a == NULL || (a->mailbox = net_mailbox_open(loop)) == NULL) {
        free(a);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    a->fd = -1;
    list_init(&a->questions);
    (void)snprintf(a->directory, sizeof(a->directory), "%s/audit", directory);
    (void)pthread_mutex_init(&a->mutex, NULL);
    (void)pthread_cond_init(&a->changed, NULL);
    bool is_there = mkdir(a->directory, 0700) == 0 || errno == EEXIST;
    if (!is_there || pthread_create(&a->thread, NULL, run, a) != 0) {
        (void)error_set(error, STATUS_IO, "%s: %s", a->directory, strerror(errno));
        net_mailbox_close(a->mailbox);
        free(a);
        return error->status;
    }
    *out = a;
    return STATUS_OK;
}

void audit_close(struct audit *a)
{
    if (a == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&a->mutex);
    a->closing = true;
    (void)pthread_cond_signal(&a->changed);
    (void)pthread_mutex_unlock(&a->mutex);
    (void)pthread_join(a->thread, NULL);
    net_mailbox_close(a->mailbox); /* answers who has asked */
    close_file(a);
    buf_release(&a->waiting);
    (void)pthread_cond_destroy(&a->changed);
    (void)pthread_mutex_destroy(&a->mutex);
    free(a);
}
