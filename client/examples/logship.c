/* Ships log files: every line that is appended becomes a record, with the file's name as its key.
 *
 *   weir-logship STREAM CHECKPOINTS FILE...
 *
 * Lines are followed with inotify, over rotation (rename and create) and truncation. How far each
 * file is stored is kept in the file CHECKPOINTS, by inode, so that a restart goes on where the
 * last one ended: what was acknowledged after the last write of it is shipped again, never less.
 * SIGTERM and SIGINT end it cleanly, and any failure with exit code 1.
 *
 * A program writes to its renamed log until it is told to reopen it. So a rotated file is followed
 * until it has been quiet for five minutes. A restart finds it only under the name FILE.1. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <weir/weir.h>

enum {
    FILES_MAX = 64,
    TAILS_MAX = 512,
    LINE_MAX_BYTES = 256 * 1024,
    LOOK_MS = 1000,
    QUIET_S = 300
};

/* An open file, which has the name `path` or had it before a rotation. */
struct tail {
    const char *path;
    int fd;
    dev_t device;
    ino_t inode;
    off_t shipped;   /* offset behind the last line that was put */
    time_t active_s; /* when it last grew or had its name */
};

static struct tail tails[TAILS_MAX]; /* oldest first */
static int tail_count;
static volatile sig_atomic_t stopped;

static void on_signal(int number)
{
    (void)number;
    stopped = 1;
}

static time_t seconds(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

static bool fail(const char *what, const char *why)
{
    (void)fprintf(stderr, "logship: %s: %s\n", what, why);
    return false;
}

/* ---- checkpoints: "INODE OFFSET" a line, replaced as a whole ---- */

/* -1: there is none. */
static off_t checkpoint_of(const char *path, ino_t inode)
{
    FILE *file = fopen(path, "re");
    uintmax_t number = 0;
    intmax_t offset = 0, found = -1;
    /* What does not fit is none of the files that there are. NOLINTNEXTLINE(cert-err34-c) */
    while (file != NULL && fscanf(file, "%ju %jd", &number, &offset) == 2) {
        found = number == inode ? offset : found;
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return (off_t)found;
}

static bool write_checkpoints(const char *path)
{
    char fresh[4096];
    (void)snprintf(fresh, sizeof(fresh), "%s.new", path);
    FILE *file = fopen(fresh, "we");
    if (file == NULL) {
        return fail(fresh, strerror(errno));
    }
    for (int i = 0; i < tail_count; i++) {
        (void)fprintf(file, "%ju %jd\n", (uintmax_t)tails[i].inode, (intmax_t)tails[i].shipped);
    }
    bool ok = fflush(file) == 0 && fsync(fileno(file)) == 0;
    return (fclose(file) == 0 && ok && rename(fresh, path) == 0) || fail(path, strerror(errno));
}

/* ---- files ---- */

/* Follows the file that is called `name` now, if there is one, under the key `path`. */
static bool follow(const char *name, const char *path, const char *checkpoints)
{
    struct stat file;
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &file) != 0) {
        return errno == ENOENT || fail(name, strerror(errno));
    }
    for (int i = 0; i < tail_count; i++) {
        if (tails[i].inode == file.st_ino && tails[i].device == file.st_dev) {
            tails[i].active_s = seconds();
            (void)close(fd);
            return true;
        }
    }
    if (tail_count == TAILS_MAX) {
        (void)close(fd);
        return fail(name, "too many rotated files");
    }
    off_t offset = checkpoint_of(checkpoints, file.st_ino);
    tails[tail_count++] =
        (struct tail){path, fd, file.st_dev, file.st_ino, offset < 0 ? 0 : offset, seconds()};
    return true;
}

static bool resume_rotated(const char *path, const char *checkpoints)
{
    char name[4096];
    struct stat file;
    (void)snprintf(name, sizeof(name), "%s.1", path);
    return stat(name, &file) != 0 || checkpoint_of(checkpoints, file.st_ino) < 0 ||
           follow(name, path, checkpoints);
}

/* Puts the whole lines of `text`. With `is_complete`, a text without any newline is a line too. */
static bool put_lines(struct tail *tail, struct weir_producer *producer, const char *text,
                      size_t size, bool is_complete)
{
    for (size_t at = 0; at < size;) {
        const char *end = memchr(text + at, '\n', size - at);
        if (end == NULL && (at > 0 || !is_complete)) {
            break;
        }
        const struct weir_record record = {.key = tail->path,
                                           .key_size = strlen(tail->path),
                                           .data = text + at,
                                           .data_size =
                                               end != NULL ? (size_t)(end - text) - at : size};
        enum weir_status status = weir_put(producer, &record, NULL);
        if (status != WEIR_OK) {
            return fail(tail->path, weir_status_text(status));
        }
        size_t taken = record.data_size + (end != NULL);
        at += taken;
        tail->shipped += (off_t)taken;
        tail->active_s = seconds();
    }
    return true;
}

static bool is_finished(const struct tail *tail, time_t now_s)
{
    return now_s > tail->active_s + QUIET_S;
}

/* Puts what the file has now. */
static bool ship(struct tail *tail, struct weir_producer *producer, time_t now_s)
{
    static char text[LINE_MAX_BYTES];
    struct stat file;
    if (fstat(tail->fd, &file) != 0) {
        return fail(tail->path, strerror(errno));
    }
    if (file.st_size < tail->shipped) {
        tail->shipped = 0; /* truncated: it begins anew */
    }
    for (off_t before = -1; before < tail->shipped && tail->shipped < file.st_size;) {
        before = tail->shipped;
        ssize_t size = pread(tail->fd, text, sizeof(text), tail->shipped);
        if (size < 0) {
            return fail(tail->path, strerror(errno));
        }
        if (!put_lines(tail, producer, text, (size_t)size,
                       size == LINE_MAX_BYTES || is_finished(tail, now_s))) {
            return false;
        }
    }
    return true;
}

/* Only what is stored is checkpointed. `began_s` is from before the files were looked up. */
static bool ship_all(struct weir_producer *producer, const char *checkpoints, time_t began_s)
{
    struct weir_error error;
    int kept = 0;
    for (int i = 0; i < tail_count; i++) {
        if (!ship(&tails[i], producer, began_s)) {
            return false;
        }
        if (is_finished(&tails[i], began_s)) {
            (void)close(tails[i].fd);
        } else {
            tails[kept++] = tails[i];
        }
    }
    tail_count = kept;
    if (weir_producer_flush_within(producer, 0, NULL, &error) != WEIR_OK) {
        return fail("lines are not stored", error.text);
    }
    return write_checkpoints(checkpoints);
}

static bool run(struct weir_producer *producer, const char *checkpoints, char **paths)
{
    char events[4096];
    int notify = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    bool ok = true;
    for (char **path = paths; ok && *path != NULL; path++) {
        ok = resume_rotated(*path, checkpoints);
    }
    for (;;) {
        bool is_last = stopped != 0;
        time_t began_s = seconds();
        for (char **path = paths; ok && *path != NULL; path++) {
            /* Again each time: a name that was rotated is another file. */
            (void)inotify_add_watch(notify, *path, IN_MODIFY | IN_MOVE_SELF | IN_ATTRIB);
            ok = follow(*path, *path, checkpoints);
        }
        ok = ok && ship_all(producer, checkpoints, began_s);
        if (!ok || is_last) {
            return ok;
        }
        (void)poll(&(struct pollfd){.fd = notify, .events = POLLIN}, 1, LOOK_MS);
        while (read(notify, events, sizeof(events)) > 0) {
        }
    }
}

int main(int argc, char **argv)
{
    struct weir_error error;
    struct weir_options options;
    struct weir_client *client;
    struct weir_producer *producer;
    if (argc < 4 || argc - 3 > FILES_MAX) {
        (void)fprintf(stderr, "usage: weir-logship STREAM CHECKPOINTS FILE...   (1 to %d files)\n",
                      FILES_MAX);
        return 2;
    }
    (void)sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_signal}, NULL);
    (void)sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal}, NULL);
    const struct weir_producer_options how = {.compression = WEIR_COMPRESSION_ZSTD,
                                              .gather_ms = 20};
    if (weir_options_from_env(&options, &error) != WEIR_OK ||
        weir_client_open(&options, &client, &error) != WEIR_OK) {
        (void)fprintf(stderr, "logship: %s\n", error.text);
        return 1;
    }
    int code = 1;
    if (weir_producer_open(client, argv[1], &how, 0, &producer, &error) != WEIR_OK) {
        (void)fprintf(stderr, "logship: %s\n", error.text);
    } else {
        code = run(producer, argv[2], argv + 3) ? 0 : 1;
        weir_producer_close(producer);
    }
    weir_client_close(client);
    return code;
}
