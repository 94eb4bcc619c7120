#include "lib/process/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "lib/process/audit_copy.h"
#include "proto/schema/audit_line.h"

enum {
    PATH_BYTES = 4096,
    NAME_BYTES = 32,
    TIME_BYTES = 32,
    GAP_LINE_BYTES = 256,
    STDOUT_WAIT_MS = 1000,
    RETRY_MS = 1000,
    LINES_PER_TURN = 20000, /* that a question reads before waiting lines are written */
};

/* Somebody who wants to read it. */
struct question {
    struct net_mail mail;
    struct list node;
    struct session_call *call;
    char process[NAME_BYTES];
    Weir__AuditQuery *query;
    struct buf lines;
    char kept_since[TIME_BYTES], cut_at[TIME_BYTES], gap_at[TIME_BYTES]; /* AuditCoverage */
    struct audit_position end;
    enum status status;
};

/* NAME.log and its predecessors. */
struct series {
    const char *name;
    uint64_t file_bytes;
    int fd;
    uint64_t size, refused; /* of NAME.log: all its bytes, and those of refusals since the start */
    bool is_torn;           /* its last line may lack its end */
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
    bool file_fails, stdout_fails;
    /* The thread's. */
    struct series main, flood;
    struct buf taken;
    /* When the files, or standard output, last lost a line, if none says so there yet; or "". */
    char gap_at[TIME_BYTES], unprinted_at[TIME_BYTES];
    char flooded_at[TIME_BYTES]; /* when refused.log last got a line, if the copy does not say so */
    bool to_stdout;
};

static void copy_time(char out[TIME_BYTES], struct bytes time)
{
    (void)snprintf(out, TIME_BYTES, "%.*s", (int)min_u64(time.size, TIME_BYTES - 1),
                   (const char *)time.data);
}

static void raise_time(char latest[TIME_BYTES], struct bytes time)
{
    if (time.size > 0 && !audit_is_before(time, latest)) {
        copy_time(latest, time);
    }
}

/* With its end. */
static struct bytes first_line(struct bytes lines)
{
    const uint8_t *end = memchr(lines.data, '\n', lines.size);
    return end == NULL ? lines : bytes_of(lines.data, (size_t)(end + 1 - lines.data));
}

/* ---- files ---- */

static void path_of(const struct audit *a, const struct series *series, unsigned number,
                    char out[PATH_BYTES + NAME_BYTES])
{
    char middle[16] = "";
    if (number > 0) {
        (void)snprintf(middle, sizeof(middle), ".%u", number);
    }
    (void)snprintf(out, PATH_BYTES + NAME_BYTES, "%s/%.8s%s.log", a->directory, series->name,
                   middle);
}

static bool open_file(const struct audit *a, struct series *series)
{
    char path[PATH_BYTES + NAME_BYTES], last = '\n';
    struct stat st;
    path_of(a, series, 0, path);
    series->fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    series->size = series->fd >= 0 && fstat(series->fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    series->is_torn = series->size > 0 &&
                      pread(series->fd, &last, 1, (off_t)series->size - 1) == 1 && last != '\n';
    return series->fd >= 0;
}

static void close_file(struct series *series)
{
    if (series->fd >= 0) {
        (void)close(series->fd);
    }
    series->fd = -1;
}

/* The oldest goes, all others get the next number. */
static void turn_over(const struct audit *a, struct series *series)
{
    char from[PATH_BYTES + NAME_BYTES], to[PATH_BYTES + NAME_BYTES];
    close_file(series);
    series->refused = 0;
    for (unsigned i = AUDIT_FILES - 1; i > 0; i--) {
        path_of(a, series, i - 1, from);
        path_of(a, series, i, to);
        (void)rename(from, to); /* which may not be there yet */
    }
}

static bool write_all(struct series *series, struct bytes text)
{
    while (text.size > 0) {
        ssize_t wrote = write(series->fd, text.data, text.size);
        if (wrote < 0 && errno == EINTR) {
            continue;
        }
        if (wrote <= 0) {
            close_file(series); /* and again with the next line */
            return false;
        }
        series->size += (uint64_t)wrote;
        text = bytes_of(text.data + wrote, text.size - (size_t)wrote);
    }
    return true;
}

/* False: it is not on the disk. */
static bool write_line(struct audit *a, struct bytes line)
{
    bool is_refusal = audit_is_refusal(line);
    struct series *series =
        is_refusal && a->main.refused + line.size > a->main.file_bytes / 4 ? &a->flood : &a->main;
    if (series->fd >= 0 && series->size > 0 && series->size + line.size > series->file_bytes) {
        turn_over(a, series);
    }
    if (series->fd < 0 && !open_file(a, series)) {
        return false;
    }
    if (series == &a->flood) {
        raise_time(a->flooded_at, audit_time(line));
    }
    series->refused += is_refusal ? line.size : 0;
    bool is_torn = series->is_torn;
    series->is_torn = false;
    return (!is_torn || write_all(series, bytes_of_string("\n"))) && write_all(series, line);
}

/* The line that says that others are missing. */
static struct bytes gap_line(const char *before, const char *time, char out[GAP_LINE_BYTES])
{
    (void)snprintf(
        out, GAP_LINE_BYTES,
        "%s{\"eventVersion\":\"1.08\",\"eventTime\":\"%s\",\"eventName\":\"RecordsLost\","
        "\"requestParameters\":null,\"resources\":[],\"weir\":{" AUDIT_GAP "}}\n",
        before, time);
    return bytes_of_string(out);
}

/* A pipe that is ready takes PIPE_BUF bytes without blocking. */
static bool print_all(struct bytes text, int wait_ms)
{
    while (text.size > 0) {
        struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};
        errno = 0;
        ssize_t wrote = poll(&out, 1, wait_ms) == 1
                            ? write(STDOUT_FILENO, text.data, min_u64(text.size, PIPE_BUF))
                            : -1;
        if (wrote > 0) {
            text = bytes_of(text.data + wrote, text.size - (size_t)wrote);
        } else if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

static void print_gap(struct audit *a)
{
    char line[GAP_LINE_BYTES];
    if (a->unprinted_at[0] != '\0' &&
        print_all(gap_line("\n" /* ends a torn line */, a->unprinted_at, line), 0)) {
        a->unprinted_at[0] = '\0';
    }
}

/* A collector that does not read must not stop the files, so it loses lines. */
static void print_line(struct audit *a, struct bytes line)
{
    print_gap(a);
    bool was_stalled = a->unprinted_at[0] != '\0';
    if (!a->to_stdout || (!was_stalled && print_all(line, STDOUT_WAIT_MS))) {
        return;
    }
    if (!was_stalled) {
        trace(TRACE_ERROR, "audit", "standard output takes no records: only %s has them",
              a->directory);
    }
    raise_time(a->unprinted_at, audit_time(line));
}

static void write_gap(struct audit *a)
{
    char text[GAP_LINE_BYTES];
    const struct bytes line = gap_line("", a->gap_at, text);
    if (write_line(a, line)) {
        a->gap_at[0] = '\0';
        print_line(a, line);
    }
}

/* Without the mutex. */
static void write_waiting(struct audit *a)
{
    (void)pthread_mutex_lock(&a->mutex);
    const struct buf taken = a->waiting;
    uint64_t lost = a->lost;
    a->waiting = a->taken; /* its room is used again */
    a->waiting.size = 0;
    a->lost = 0;
    (void)pthread_mutex_unlock(&a->mutex);
    a->taken = taken;
    int failure = 0;
    for (size_t at = 0; at < taken.size;) {
        const struct bytes line = first_line(bytes_of(taken.data + at, taken.size - at));
        at += line.size;
        bool is_written = write_line(a, line);
        failure = is_written ? failure : errno;
        if (!is_written || (lost > 0 && at == taken.size)) {
            raise_time(a->gap_at, audit_time(line));
        }
        print_line(a, line);
    }
    if (failure != 0) {
        trace(TRACE_ERROR, "audit", "%s: lines cannot be written: %s", a->directory,
              strerror(failure));
    }
    if (lost > 0) {
        trace(TRACE_ERROR, "audit", "%s: %llu lines came faster than they can be written",
              a->directory, (unsigned long long)lost);
    }
    if (a->gap_at[0] != '\0' && failure == 0) {
        write_gap(a);
    }
    print_gap(a);
}

/* ---- questions ---- */

/* What one series adds to an answer. */
struct finding {
    struct buf lines;
    size_t count, most, most_bytes;
    bool is_cut;
};

/* Drops the oldest lines, until no more than so many lines and bytes are left. */
static void cut_finding(struct question *q, struct finding *f, size_t most, size_t most_bytes)
{
    size_t gone = 0;
    while (f->count > most || f->lines.size - gone > most_bytes) {
        const struct bytes line = first_line(bytes_of(f->lines.data + gone, f->lines.size - gone));
        raise_time(q->cut_at, audit_time(line));
        gone += line.size;
        f->count--;
    }
    if (gone > 0) {
        memmove(f->lines.data, f->lines.data + gone, f->lines.size - gone);
        f->lines.size -= gone;
        f->is_cut = true;
    }
}

/* Puts the file's lines before those that `all` has. `out_first`: the time of its first line. */
static void read_file(struct audit *a, struct question *q, FILE *file, struct finding *all,
                      char out_first[TIME_BYTES])
{
    struct finding own = {0};
    AUTO(free_pointer) char *text = NULL;
    size_t room = 0, most = all->most - all->count, most_bytes = all->most_bytes - all->lines.size;
    ssize_t size;
    out_first[0] = '\0';
    for (size_t number = 1; q->status == STATUS_OK && (size = getline(&text, &room, file)) > 0;
         number++) {
        const struct bytes line = bytes_of(text, (size_t)size);
        if (out_first[0] == '\0') {
            copy_time(out_first, audit_time(line));
        }
        if (audit_is_gap(line) && audit_is_in_period(q->query, line)) {
            raise_time(q->gap_at, audit_time(line));
        }
        if (text[size - 1] == '\n' && audit_matches(q->query, line)) {
            q->status = buf_append(&own.lines, text, line.size);
            own.count += q->status == STATUS_OK;
        }
        if (own.lines.size > 2 * (size_t)AUDIT_ANSWER_BYTES) {
            cut_finding(q, &own, most, most_bytes);
        }
        if (number % LINES_PER_TURN == 0) {
            write_waiting(a);
        }
    }
    q->status = q->status == STATUS_OK && ferror(file) ? STATUS_IO : q->status;
    cut_finding(q, &own, most, most_bytes);
    if (q->status == STATUS_OK && all->lines.size > 0) {
        q->status = buf_append(&own.lines, all->lines.data, all->lines.size);
    }
    buf_release(&all->lines);
    all->lines = own.lines;
    all->count += own.count;
    all->is_cut = own.is_cut;
}

/* From the newest file back, until the answer is full or the period has begun. */
static void read_series(struct audit *a, struct question *q, const struct series *series,
                        size_t most_bytes)
{
    char path[PATH_BYTES + NAME_BYTES], first[TIME_BYTES] = "";
    FILE *files[AUDIT_FILES];
    for (unsigned i = 0; i < AUDIT_FILES; i++) { /* now: they may be renamed while they are read */
        path_of(a, series, i, path);
        files[i] = fopen(path, "re");
        q->status = files[i] == NULL && errno != ENOENT ? STATUS_IO : q->status;
    }
    struct finding all = {.most = q->query->most == 0 ? SIZE_MAX : q->query->most,
                          .most_bytes = most_bytes};
    for (unsigned i = 0; i < AUDIT_FILES; i++) {
        bool has_begun =
            first[0] != '\0' && audit_is_before(bytes_of_string(first), q->query->from);
        if (files[i] != NULL && !all.is_cut && !has_begun) {
            read_file(a, q, files[i], &all, first);
            if (i == AUDIT_FILES - 1) {
                raise_time(q->kept_since, bytes_of_string(first));
            }
        }
        if (files[i] != NULL) {
            (void)fclose(files[i]);
        }
    }
    if (q->status == STATUS_OK && all.lines.size > 0) {
        q->status = buf_append(&q->lines, all.lines.data, all.lines.size);
    }
    buf_release(&all.lines);
}

/* The copy has no refused.log, so that a flood cannot push other lines out of it. A line marks what
 * it lacks. */
static void answer_copier(struct audit *a, struct question *q)
{
    char paths[AUDIT_FILES][PATH_BYTES + NAME_BYTES], line[GAP_LINE_BYTES], gap_at[TIME_BYTES];
    struct audit_files files = {.directory = a->directory};
    for (unsigned i = 0; i < AUDIT_FILES; i++) {
        path_of(a, &a->main, AUDIT_FILES - 1 - i, paths[i]);
        files.paths[i] = paths[i];
    }
    bool has_skipped = false;
    q->end = (struct audit_position){q->query->copied_file, q->query->copied_offset};
    if (q->end.file != 0) {
        a->flooded_at[0] = '\0';
    }
    q->status = audit_copy_next(&files, &q->end, &q->lines, &has_skipped);
    copy_time(gap_at, bytes_of_string(a->flooded_at));
    if (has_skipped) {
        raise_time(gap_at, audit_time(buf_bytes(&q->lines)));
    }
    if (q->status == STATUS_OK && gap_at[0] != '\0') {
        const struct bytes gap = gap_line("", gap_at, line);
        q->status = buf_append(&q->lines, gap.data, gap.size);
    }
}

static void answer(struct audit *a, struct question *q)
{
    if (q->query->copies) {
        answer_copier(a, q);
        return;
    }
    if (!q->query->changes) {
        read_series(a, q, &a->flood, AUDIT_ANSWER_BYTES / 4);
    }
    read_series(a, q, &a->main, AUDIT_ANSWER_BYTES - q->lines.size);
    raise_time(q->gap_at, bytes_of_string(a->gap_at));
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
    Weir__AuditCoverage coverage = WEIR__AUDIT_COVERAGE__INIT;
    coverage.kept_since = q->kept_since;
    coverage.cut_at = q->cut_at;
    coverage.gap_at = q->gap_at;
    coverage.end_file = q->end.file;
    coverage.end_offset = q->end.offset;
    name.coverage = &coverage;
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
    if (q->query->copies != (call->caller.role == RPC_ROLE_WORKER)) {
        session_reply_error(call, STATUS_DENIED, NULL,
                            "only workers copy the audit log, and they cannot search it");
        question_free(q);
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
    (void)pthread_mutex_lock(&a->mutex);
    while (!a->closing || a->waiting.size > 0 || !list_empty(&a->questions)) {
        bool is_idle = a->waiting.size == 0 && list_empty(&a->questions);
        if (is_idle && !a->file_fails && !a->stdout_fails) {
            (void)pthread_cond_wait(&a->changed, &a->mutex);
            continue;
        }
        if (is_idle) {
            (void)clock_wait(&a->changed, &a->mutex, clock_after_ms(RETRY_MS));
        }
        struct question *q = NULL;
        if (!list_empty(&a->questions)) {
            q = CONTAINER_OF(a->questions.next, struct question, node);
            list_remove(&q->node);
        }
        (void)pthread_mutex_unlock(&a->mutex);
        write_waiting(a);
        if (q != NULL) {
            answer(a, q);
            net_mailbox_send(a->mailbox, &q->mail);
        }
        (void)pthread_mutex_lock(&a->mutex);
        a->file_fails = a->gap_at[0] != '\0';
        a->stdout_fails = a->unprinted_at[0] != '\0';
    }
    (void)pthread_mutex_unlock(&a->mutex);
    return NULL;
}

void audit_write_metrics(struct audit *a, struct metrics *m)
{
    if (a == NULL) {
        return;
    }
    metrics_family(m, "weir_audit_failing", METRIC_GAUGE,
                   "1: the audit log's file, or standard output, takes no records.");
    (void)pthread_mutex_lock(&a->mutex);
    metrics_put(m, a->file_fails ? 1 : 0, "output", "file", NULL);
    metrics_put(m, a->stdout_fails ? 1 : 0, "output", "stdout", NULL);
    (void)pthread_mutex_unlock(&a->mutex);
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

enum status audit_open(const char *directory, struct audit_options options, struct net_loop *loop,
                       struct audit **out, struct error *error)
{
    uint64_t bytes = options.bytes == 0 ? AUDIT_BYTES : options.bytes;
    if (bytes < AUDIT_BYTES_MIN) {
        return error_set(error, STATUS_INVALID, "audit-bytes must be at least 1MiB");
    }
    struct audit *a = calloc(1, sizeof(*a));
    if (a == NULL || (a->mailbox = net_mailbox_open(loop)) == NULL) {
        free(a);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    a->main = (struct series){.name = "audit", .file_bytes = bytes / AUDIT_FILES, .fd = -1};
    a->flood = (struct series){.name = "refused", .file_bytes = bytes / AUDIT_FILES / 4, .fd = -1};
    a->to_stdout = options.to_stdout;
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
    close_file(&a->main);
    close_file(&a->flood);
    buf_release(&a->taken);
    buf_release(&a->waiting);
    (void)pthread_cond_destroy(&a->changed);
    (void)pthread_mutex_destroy(&a->mutex);
    free(a);
}
