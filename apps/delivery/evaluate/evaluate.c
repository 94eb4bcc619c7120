#include "apps/delivery/evaluate/evaluate.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/delivery/evaluate/talk.h"
#include "apps/worker/turnstile.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "lib/delivery/spec/alternatives.h"
#include "lib/delivery/spec/jq_syntax.h"
#include "lib/process/memory.h"

enum { LOOK_MS = 100, SMALL_MEMORY = 64 << 20, LARGE_PROCESSES_MAX = 2, REQUEST_BYTES = 1 << 20 };

static const char out_of_time[] = "The expression exceeded 5 seconds of CPU time";

/* Of the processes that are computing. */
static struct turnstile small_turnstile, large_turnstile;

static void init_turnstiles(void)
{
    turnstile_init(&small_turnstile, UINT_MAX, process_cores(""));
    turnstile_init(&large_turnstile, LARGE_PROCESSES_MAX, 1);
}

struct evaluator {
    struct buf program;
    size_t expressions;
    struct arena texts; /* of the shortcuts and the members */
    struct jq_members members;
    struct alternatives *shortcuts; /* of each expression; NULL: one of them has none */
    pid_t pid;                      /* 0: there is no process */
    int socket;
    const atomic_bool *stop; /* of the request under way; NULL: none */
    struct bytes unread;     /* the rest of `received` */
    uint8_t received[TALK_BUFFER_BYTES];
};

/* ---- the program ---- */

#define DEFINE_ONE                                              \
    "def _one(f): [limit(2; f)] | if length < 2 then .[] else " \
    "error(\"the jq expression has several results: choose one, for example with first(...)\") end; "

/* Its input is [arrival, record], and it gives [[A],[B]] of the record, or of the
 * query's result. Each stands on lines of its own, since it may end with a comment. */
static enum status write_program(const struct spec *spec, struct buf *out, size_t *out_count)
{
    const char *const head[] = {DEFINE_ONE ".[0] as $arrival | def now: $arrival; .[1] | _one(\n",
                                spec->query[0] == '\0' ? "." : spec->query, "\n) | ["};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < 3 && status == STATUS_OK; i++) {
        status = buf_append(out, head[i], strlen(head[i]));
    }
    *out_count = 0;
    for (size_t i = 0; i < spec->key_count && status == STATUS_OK; i++) {
        const struct spec_key *key = &spec->keys[i];
        const char *const parts[] = {*out_count == 0 ? "[_one(\n" : ",[_one(\n", key->path, "\n)]"};
        for (size_t j = 0; key->is_expression && j < 3 && status == STATUS_OK; j++) {
            status = buf_append(out, parts[j], strlen(parts[j]));
        }
        *out_count += key->is_expression;
    }
    return status == STATUS_OK ? buf_append(out, "]", 1) : status;
}

bool evaluator_fits(const struct evaluator *e, const struct spec *spec)
{
    AUTO(buf_release) struct buf program = {0};
    size_t count = 0;
    return write_program(spec, &program, &count) == STATUS_OK &&
           bytes_equal(buf_bytes(&program), buf_bytes(&e->program));
}

/* False: out of memory. */
static bool find_shortcuts(struct evaluator *e, const struct spec *spec)
{
    struct alternatives *all = arena_take(&e->texts, SPEC_KEYS_MAX * sizeof(*all));
    bool has_all = all != NULL && spec->query[0] == '\0';
    for (size_t i = 0, at = 0; has_all && i < spec->key_count; i++) {
        const char *path = spec->keys[i].path;
        if (spec->keys[i].is_expression) {
            struct bytes text = arena_copy(&e->texts, bytes_of(path, strlen(path) + 1));
            has_all = text.data != NULL && alternatives_parse((const char *)text.data, &all[at++]);
        }
    }
    e->shortcuts = has_all ? all : NULL;
    return !e->texts.failed;
}

/* False: out of memory. */
static bool add_members(struct evaluator *e, const char *program)
{
    struct bytes text = arena_copy(&e->texts, bytes_of(program, strlen(program) + 1));
    if (text.data != NULL) {
        jq_syntax_find_members((const char *)text.data, &e->members);
    }
    return text.data != NULL;
}

/* The same. Behind a query, the keys see only its result. */
static bool find_members(struct evaluator *e, const struct spec *spec)
{
    if (spec->query[0] != '\0') {
        return add_members(e, spec->query);
    }
    for (size_t i = 0; i < spec->key_count; i++) {
        if (spec->keys[i].is_expression && !add_members(e, spec->keys[i].path)) {
            return false;
        }
    }
    return true;
}

/* ---- the process ---- */

/* Its standard input is our socket; the rest goes nowhere. */
static int spawn(int socket, pid_t *out)
{
    static char name[] = "weir-delivery", option[] = EVALUATOR_OPTION;
    char *words[] = {name, option, NULL}, *none[] = {NULL};
    posix_spawn_file_actions_t actions;
    int result = posix_spawn_file_actions_init(&actions);
    if (result != 0) {
        return result;
    }
    result = posix_spawn_file_actions_adddup2(&actions, socket, STDIN_FILENO);
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO && result == 0; fd++) {
        result = posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", 1 /* O_WRONLY */, 0);
    }
    result = result == 0 ? posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1)
                         : result;
    result = result == 0 ? posix_spawn(out, "/proc/self/exe", &actions, NULL, words, none) : result;
    (void)posix_spawn_file_actions_destroy(&actions);
    return result;
}

/* Why it has ended. */
static const char *end(struct evaluator *e)
{
    int state = 0;
    if (e->pid == 0) {
        return "";
    }
    (void)close(e->socket);
    (void)kill(e->pid, SIGKILL); /* which changes nothing when it has ended by itself */
    while (waitpid(e->pid, &state, 0) < 0 && errno == EINTR) {
    }
    e->pid = 0;
    return WIFSIGNALED(state) && WTERMSIG(state) == SIGPROF
               ? out_of_time
               : "The expression needs more than 256 MiB, or jq has failed";
}

/* False: it has ended, or we are to stop. */
static bool wait_for(const struct evaluator *e, short events)
{
    struct pollfd one = {.fd = e->socket, .events = events};
    for (;;) {
        int ready = poll(&one, 1, LOOK_MS);
        if (ready > 0) {
            return true;
        }
        if ((ready < 0 && errno != EINTR) || (e->stop != NULL && atomic_load(e->stop))) {
            return false;
        }
    }
}

static bool send_all(const struct evaluator *e, struct bytes from)
{
    while (from.size > 0) {
        ssize_t done = wait_for(e, POLLOUT)
                           ? send(e->socket, from.data, from.size, MSG_NOSIGNAL | MSG_DONTWAIT)
                           : -1;
        if (done < 0) {
            return false;
        }
        from = bytes_of(from.data + done, from.size - (size_t)done);
    }
    return true;
}

static bool receive_all(struct evaluator *e, void *to, size_t size)
{
    uint8_t *at = to;
    while (size > 0) {
        if (e->unread.size == 0) {
            ssize_t got =
                wait_for(e, POLLIN) ? recv(e->socket, e->received, sizeof(e->received), 0) : 0;
            if (got <= 0) {
                return false;
            }
            e->unread = bytes_of(e->received, (size_t)got);
        }
        size_t part = (size_t)min_u64(size, e->unread.size);
        memcpy(at, e->unread.data, part);
        e->unread = bytes_of(e->unread.data + part, e->unread.size - part);
        at += part;
        size -= part;
    }
    return true;
}

static bool receive_text(struct evaluator *e, struct arena *arena, struct bytes *out)
{
    uint8_t number[4];
    if (!receive_all(e, number, sizeof(number)) || get_u32(number) > TALK_TEXT_MAX) {
        return false;
    }
    uint8_t *text = arena_take_bytes(arena, (size_t)get_u32(number) + 1);
    if (text == NULL || !receive_all(e, text, get_u32(number))) {
        return false;
    }
    text[get_u32(number)] = '\0';
    *out = bytes_of(text, get_u32(number));
    return true;
}

static enum status start(struct evaluator *e, bool is_large, struct error *error)
{
    AUTO(buf_release) struct buf program = {0};
    AUTO(arena_release) struct arena arena = {0};
    int both[2];
    uint8_t answer = 0;
    struct bytes why = {0};
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, both) != 0) {
        return error_set(error, STATUS_UNAVAILABLE, "cannot create a socket: %s", strerror(errno));
    }
    int result = spawn(both[1], &e->pid);
    (void)close(both[1]);
    if (result != 0) {
        (void)close(both[0]);
        e->pid = 0;
        return error_set(error, STATUS_UNAVAILABLE, "cannot start the jq process: %s",
                         strerror(result));
    }
    e->socket = both[0];
    e->unread.size = 0;
    enum status status = talk_add(&program, buf_bytes(&e->program));
    if (status == STATUS_OK && send_all(e, buf_bytes(&program)) && receive_all(e, &answer, 1) &&
        receive_text(e, &arena, &why) && answer == TALK_DONE) {
        if (!is_large) {
#ifndef WEIR_SANITIZED
            (void)prlimit(e->pid, RLIMIT_DATA, &(struct rlimit){SMALL_MEMORY, SMALL_MEMORY}, NULL);
#endif
        }
        return STATUS_OK;
    }
    const char *ended = end(e);
    return status != STATUS_OK ? error_set(error, status, "out of memory")
           : e->stop != NULL && atomic_load(e->stop)
               ? error_set(error, STATUS_CANCELLED, "cancelled")
               : error_set(error, answer == TALK_REFUSED ? STATUS_INVALID : STATUS_UNAVAILABLE,
                           "partition keys: %s",
                           answer == TALK_REFUSED ? (const char *)why.data : ended);
}

enum status evaluator_new(const struct spec *spec, struct evaluator **out, struct error *error)
{
    struct evaluator *e = calloc(1, sizeof(*e));
    enum status status = e == NULL || !find_shortcuts(e, spec) || !find_members(e, spec)
                             ? STATUS_NO_MEMORY
                             : write_program(spec, &e->program, &e->expressions);
    if (status != STATUS_OK) {
        status = error_set(error, status, "out of memory");
    } else if (e->shortcuts == NULL) { /* else it may never be needed, and jq 1.6 compiles slowly */
        status = start(e, false, error);
    }
    if (status == STATUS_OK) {
        *out = e;
    } else {
        evaluator_free(e);
    }
    return status;
}

void evaluator_free(struct evaluator *e)
{
    if (e != NULL) {
        (void)end(e);
        buf_release(&e->program);
        arena_release(&e->texts);
        free(e);
    }
}

/* ---- records ---- */

static bool receive_one(struct evaluator *e, struct arena *arena, struct evaluated *out)
{
    uint8_t answer = 0;
    struct bytes why;
    if (!receive_all(e, &answer, 1)) {
        return false;
    }
    if (answer == TALK_REFUSED) {
        bool good = receive_text(e, arena, &why);
        out->why = good ? (const char *)why.data : NULL;
        return good;
    }
    for (size_t i = 0; i < e->expressions; i++) {
        if (!receive_text(e, arena, &out->values[i])) {
            return false;
        }
    }
    return true;
}

static enum status write_request(const struct evaluator *e, const struct evaluator_input *records,
                                 size_t count, struct buf *out)
{
    AUTO(arena_release) struct arena arena = {0};
    uint8_t number[4];
    put_u32(number, (uint32_t)count);
    enum status status = buf_append(out, number, sizeof(number));
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        uint8_t arrival[8];
        put_u64(arrival, records[i].arrival_ms);
        status = talk_add(out, bytes_of(arrival, sizeof(arrival)));
        status = status == STATUS_OK
                     ? talk_add(out, jq_members_keep(&e->members, records[i].data, &arena))
                     : status;
    }
    return status;
}

/* How many were answered before the process ended, if it did. */
static enum status ask(struct evaluator *e, const struct evaluator_input *records, size_t count,
                       struct arena *arena, struct evaluated *out, size_t *out_done)
{
    AUTO(buf_release) struct buf request = {0};
    enum status status = write_request(e, records, count, &request);
    *out_done = 0;
    if (status == STATUS_OK && send_all(e, buf_bytes(&request))) {
        while (*out_done < count && receive_one(e, arena, &out[*out_done])) {
            (*out_done)++;
        }
    }
    return arena->failed ? STATUS_NO_MEMORY : status;
}

/* What is left to do. */
struct job {
    const struct evaluator_input *records;
    struct evaluated *out;
    size_t count;
    struct arena *arena;
    bool is_large; /* the first record has exceeded the small limit */
};

static enum status take_turn(struct evaluator *e, struct job *job, struct error *error)
{
    size_t count = 1, done = 0;
    for (size_t bytes = 0; !job->is_large && count < job->count && bytes < REQUEST_BYTES; count++) {
        bytes += job->records[count].data.size;
    }
    enum status status = e->pid == 0 ? start(e, job->is_large, error) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    status = ask(e, job->records, count, job->arena, job->out, &done);
    status = status == STATUS_OK && atomic_load(e->stop) ? STATUS_CANCELLED : status;
    const char *why = done < count || job->is_large || status != STATUS_OK ? end(e) : NULL;
    job->is_large = done < count && !job->is_large && why != out_of_time;
    if (done < count && !job->is_large) {
        job->out[done++] = (struct evaluated){.why = why};
    }
    job->records += done;
    job->out += done;
    job->count -= done;
    return status == STATUS_OK ? status : error_set(error, status, "%s", status_text(status));
}

static enum status run_job(struct evaluator *e, const char *delivery, struct job job,
                           struct error *error)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    enum status status = STATUS_OK;
    (void)pthread_once(&once, init_turnstiles);
    while (status == STATUS_OK && job.count > 0) {
        struct turnstile *turnstile = job.is_large ? &large_turnstile : &small_turnstile;
        struct turnstile_ticket ticket;
        status = turnstile_enter(turnstile, &ticket, crc32c(0, delivery, strlen(delivery)), e->stop)
                     ? take_turn(e, &job, error)
                     : error_set(error, STATUS_CANCELLED, "cancelled");
        turnstile_leave(turnstile, &ticket);
    }
    return status;
}

/* False: jq must be asked. */
static bool take_shortcuts(const struct evaluator *e, struct bytes record, struct arena *arena,
                           struct evaluated *out)
{
    AUTO(arena_release) struct arena unescaped = {0};
    size_t answer_bytes = 1;
    for (size_t i = 0; i < e->expressions; i++) {
        struct bytes value;
        if (!alternatives_evaluate(&e->shortcuts[i], record, &unescaped, &value)) {
            return false;
        }
        answer_bytes += sizeof(uint32_t) + value.size;
        if (answer_bytes > TALK_KEYS_BYTES_MAX) {
            return false;
        }
        out->values[i] = arena_copy(arena, value);
    }
    return !arena->failed;
}

/* The records that the shortcuts leave go to jq together. */
static enum status run_with_shortcuts(struct evaluator *e, const char *delivery, struct job all,
                                      struct error *error)
{
    AUTO(free_pointer) size_t *places = calloc(all.count, sizeof(*places));
    AUTO(free_pointer) struct evaluator_input *records = calloc(all.count, sizeof(*records));
    if (places == NULL || records == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct job rest = {.records = records, .arena = all.arena};
    for (size_t i = 0; i < all.count; i++) {
        if (!take_shortcuts(e, all.records[i].data, all.arena, &all.out[i])) {
            places[rest.count] = i;
            records[rest.count++] = all.records[i];
        }
    }
    AUTO(free_pointer) struct evaluated *results = calloc(rest.count + 1, sizeof(*results));
    if (results == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    rest.out = results;
    enum status status = run_job(e, delivery, rest, error);
    for (size_t i = 0; status == STATUS_OK && i < rest.count; i++) {
        all.out[places[i]] = results[i];
    }
    return status;
}

enum status evaluator_run(struct evaluator *e, const char *delivery,
                          const struct evaluator_input *records, size_t count,
                          const atomic_bool *stop, struct arena *arena, struct evaluated *out,
                          struct error *error)
{
    const struct job job = {.records = records, .out = out, .count = count, .arena = arena};
    e->stop = stop;
    return e->shortcuts != NULL && count > 0 ? run_with_shortcuts(e, delivery, job, error)
                                             : run_job(e, delivery, job, error);
}
