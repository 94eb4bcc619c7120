/* weir put: every line of standard input, with --rows every row, or with --whole all of it, becomes
 * a record.
 *
 * The main thread reads and puts; acknowledgements come on the handle's thread, which only notes
 * them; a third thread writes them to the log of acknowledgements as fast as the disk takes them,
 * and shows the progress. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/program.h"
#include "apps/cli/common/signals.h"
#include "apps/cli/data/file_input.h"
#include "apps/cli/data/input.h"
#include "apps/status/judge.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/limits.h"
#include "base/random.h"
#include "lib/record/debezium.h"

enum {
    ERRORS_SHOWN = 5,
    BAD_ROWS_SHOWN = 100,
    PROGRESS_MS = 200,
    WHY_MS = 2000,
    STALL_MS = 5000,       /* without an acknowledgement: the reason is looked for */
    RANDOM_KEY_BYTES = 16, /* as hexadecimal digits */
    LINES_AT_ONCE = 64,
    ROW_BYTES_AT_ONCE = 1024 * 1024,
};

struct put {
    const struct program *program;
    struct weir_producer *producer;
    struct input input;
    struct file_input file;
    struct weir_producer_options options;
    FILE *log;
    uint64_t begin_ms;
    uint64_t random; /* state of the random keys */
    bool has_random_keys, is_whole;
    struct bytes separator; /* between a line's key and its data; or empty */

    /* Of the third thread, while it runs. */
    uint64_t settled, settled_ms;    /* records that were acknowledged or failed, and since when */
    char told[2 * JUDGE_TEXT_BYTES]; /* the reason that was printed last */

    pthread_mutex_t lock;
    pthread_cond_t news;
    /* Under the lock. */
    struct buf acks; /* lines for the log */
    uint64_t read, acked, failed;
    bool done, log_failed, timed_out;
};

/* ---- acknowledgements: the handle's thread ---- */

/* Under the lock. */
static void note_ack(struct put *put, uint64_t line, const struct weir_ack *ack)
{
    char shard[WEIR_SHARD_ID_BYTES];
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    char text[160], sub[16] = "";
    if (ack->aggregated) {
        (void)snprintf(sub, sizeof(sub), " %" PRIu32, ack->sub_sequence);
    }
    weir_shard_id(ack->position.shard, shard);
    weir_sequence_number(&ack->position, sequence);
    int size = snprintf(text, sizeof(text), "%" PRIu64 " %s %s%s\n", line, shard, sequence, sub);
    if (buf_append(&put->acks, text, (size_t)size) != STATUS_OK) {
        put->log_failed = true;
    }
}

/* Under the lock. */
static void note_failure(struct put *put, uint64_t line, enum weir_status status, const char *text)
{
    put->timed_out |= status == WEIR_TIMEOUT || status == WEIR_UNCERTAIN;
    if (put->is_whole) {
        put->failed++;
        (void)program_fail(put->program, status, "standard input: %s", text);
    } else if (put->failed++ <
               (put->input.has_rows && status == WEIR_INVALID ? BAD_ROWS_SHOWN : ERRORS_SHOWN)) {
        (void)program_fail(put->program, status, "line %" PRIu64 ": %s", line, text);
    }
}

/* One producer a process: the callbacks need no pointer, so that `context` can be the line. */
static struct put *the_put;

static void acked(const struct weir_ack *ack, void *context)
{
    struct put *put = the_put;
    uint64_t line = (uint64_t)(uintptr_t)context;
    (void)pthread_mutex_lock(&put->lock);
    if (ack->status == WEIR_OK) {
        put->acked++;
        if (put->log != NULL) {
            bool wake = put->acks.size == 0;
            note_ack(put, line, ack);
            if (wake) {
                (void)pthread_cond_signal(&put->news);
            }
        }
    } else {
        note_failure(put, line, ack->status, ack->text);
    }
    (void)pthread_mutex_unlock(&put->lock);
}

/* ---- the log and the progress: a thread of its own ---- */

static void show_progress(const struct put *put)
{
    double seconds = (double)(clock_steady_ms() - put->begin_ms) / 1000;
    double rate = seconds > 0 ? (double)put->acked / seconds : 0;
    char share[16] = "";
    int percent = file_input_percent(&put->file);
    if (percent >= 0 && put->read == 0) {
        program_progress("finding the types of the columns: %d%%", percent);
        return;
    }
    if (percent >= 0) {
        (void)snprintf(share, sizeof(share), "%d%%: ", percent);
    }
    program_progress("%s%" PRIu64 " read, %" PRIu64 " acknowledged, %.0f per second, %" PRIu64
                     " failed",
                     share, put->read, put->acked, rate, put->failed);
}

/* Under the lock, which is released while it writes. */
static void write_acks(struct put *put)
{
    struct buf acks = put->acks;
    put->acks = (struct buf){0};
    (void)pthread_mutex_unlock(&put->lock);
    bool ok = fwrite(acks.data, 1, acks.size, put->log) == acks.size && fflush(put->log) == 0;
    buf_release(&acks);
    (void)pthread_mutex_lock(&put->lock);
    put->log_failed |= !ok;
}

/* In the words of weirctl health, when the cluster knows why nothing can be written. Not under the
 * lock. */
static void tell_why(struct put *put)
{
    struct weir_error error;
    struct weir_cluster *cluster = NULL;
    struct weir_producer_stats stats;
    char why[sizeof(put->told)];
    bool is_known =
        weir_cluster_status(put->program->client, WHY_MS, &cluster, &error) == WEIR_OK &&
        judge_worst(cluster, clock_unix_ms(), why, sizeof(why));
    weir_producer_stats(put->producer, &stats);
    if (!is_known && stats.throttled > 0 &&
        stats.records_pending > 0) { /* the status shows no quotas */
        is_known = true;
        (void)snprintf(why, sizeof(why),
                       "the brokers are holding records back, as at a quota; see 'weirctl health'");
    }
    if (is_known && strcmp(why, put->told) != 0) {
        memcpy(put->told, why, sizeof(why));
        (void)pthread_mutex_lock(&put->lock);
        (void)program_fail(put->program, WEIR_UNAVAILABLE, "%s", why);
        (void)pthread_mutex_unlock(&put->lock);
    }
    weir_cluster_free(cluster);
}

/* Records wait for minutes before they fail, and nobody should have to wait so long for the reason.
 * Under the lock, which is released while it asks. */
static void look_for_stall(struct put *put)
{
    uint64_t settled = put->acked + put->failed, now_ms = clock_steady_ms();
    if (settled != put->settled || settled >= put->read) {
        put->settled = settled;
        put->settled_ms = now_ms;
    } else if (now_ms >= put->settled_ms + STALL_MS && put->told[0] == '\0') {
        (void)pthread_mutex_unlock(&put->lock);
        tell_why(put);
        (void)pthread_mutex_lock(&put->lock);
        put->settled_ms = clock_steady_ms();
    }
}

static void *report(void *data)
{
    struct put *put = data;
    /* Not over the lines that somebody is typing. */
    bool progress = isatty(STDERR_FILENO) != 0 && isatty(STDIN_FILENO) == 0 && !put->program->quiet;
    uint64_t shown_ms = clock_steady_ms();
    put->settled_ms = shown_ms;
    (void)pthread_mutex_lock(&put->lock);
    while (!put->done || put->acks.size > 0) {
        if (progress && clock_steady_ms() - shown_ms >= PROGRESS_MS) {
            show_progress(put);
            shown_ms = clock_steady_ms();
        }
        if (put->acks.size > 0) {
            write_acks(put);
            continue;
        }
        (void)clock_wait(&put->news, &put->lock,
                         clock_after_ms(progress ? PROGRESS_MS : STALL_MS / 5));
        if (!put->done && !put->program->quiet) {
            look_for_stall(put);
        }
    }
    program_progress_end();
    (void)pthread_mutex_unlock(&put->lock);
    return NULL;
}

/* ---- lines ---- */

static const char too_large[] = "it is too large: a record has 10 MiB at most, its key 1,024 bytes";

/* splitmix64 from a seed of the kernel's: keys need to be spread, not secret. */
static void random_key(struct put *put, char out[RANDOM_KEY_BYTES + 1])
{
    uint64_t z = put->random += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    (void)snprintf(out, RANDOM_KEY_BYTES + 1, "%016" PRIx64, z ^ z >> 31);
}

static void fail_line(struct put *put, uint64_t line, enum weir_status status, const char *text)
{
    (void)pthread_mutex_lock(&put->lock);
    note_failure(put, line, status, text);
    (void)pthread_mutex_unlock(&put->lock);
}

/* Lines that came together are put together: else the first goes alone, and the others linger. */
struct together {
    struct weir_record records[LINES_AT_ONCE];
    char keys[LINES_AT_ONCE][RANDOM_KEY_BYTES + 1];
    size_t count;
};

static void add_line(struct put *put, struct together *some, uint64_t number, struct bytes line)
{
    struct bytes key;
    if (put->separator.size > 0) {
        const uint8_t *at = memmem(line.data, line.size, put->separator.data, put->separator.size);
        if (at == NULL || at == line.data) {
            fail_line(put, number, WEIR_INVALID,
                      at == NULL ? "it has no key separator" : "its key is empty");
            return;
        }
        key = bytes_of(line.data, (size_t)(at - line.data));
        line = bytes_of(at + put->separator.size, line.size - key.size - put->separator.size);
    } else if (put->input.field != NULL) {
        const char *wrong = input_key(&put->input, line, &key);
        if (wrong != NULL) {
            fail_line(put, number, WEIR_INVALID, wrong);
            return;
        }
    } else if (put->program->key != NULL) {
        key = bytes_of_string(put->program->key);
    } else if (put->input.has_rows && !put->program->key_random && debezium_row(line).size > 0) {
        key = bytes_of_string("debezium"); /* changes must stay in order */
    } else {
        put->has_random_keys = true;
        random_key(put, some->keys[some->count]);
        key = bytes_of_string(some->keys[some->count]);
    }
    some->records[some->count++] = (struct weir_record){.key = key.data,
                                                        .key_size = key.size,
                                                        .data = line.data,
                                                        .data_size = line.size,
                                                        .context = (void *)(uintptr_t)number};
}

/* `read`: the lines so far that were not skipped. False: no further line can be put either. */
static bool put_together(struct put *put, struct together *some, uint64_t read)
{
    bool go_on = true;
    for (size_t at = 0, taken = 0; go_on && at < some->count; at += taken + 1) {
        enum weir_status status =
            weir_put_many(put->producer, some->records + at, some->count - at, acked, &taken);
        if (status != WEIR_OK) {
            uint64_t number = (uintptr_t)some->records[at + taken].context;
            fail_line(put, number, status,
                      status == WEIR_TOO_LARGE ? too_large : weir_status_text(status));
            go_on = status == WEIR_INVALID || status == WEIR_TOO_LARGE;
            read -= go_on ? 0 : some->count - (at + taken + 1);
        }
    }
    some->count = 0;
    (void)pthread_mutex_lock(&put->lock);
    put->read = read;
    (void)pthread_mutex_unlock(&put->lock);
    return go_on;
}

/* Puts all lines; the exit code so far. */
static int put_lines(struct put *put)
{
    struct input *input = &put->input;
    struct together some = {0};
    struct bytes line;
    enum lines_got got;
    bool go_on = true;
    uint64_t read = 0;
    while (go_on && (signals_received() == 0 || some.count > 0) &&
           (got = input_next(input, &line)) != LINES_END) {
        read += got == LINES_TOO_LONG || line.data != NULL;
        if (got == LINES_TOO_LONG) {
            fail_line(put, input->number, WEIR_TOO_LARGE, too_large);
        } else if (line.data != NULL) {
            add_line(put, &some, input->number, line);
        }
        if (some.count == LINES_AT_ONCE || !lines_has_next(&input->lines)) {
            go_on = put_together(put, &some, read);
        }
    }
    input_release(input);
    return go_on ? input->code : EXIT_CODE_FAILED;
}

/* Puts all of the input as one record; the exit code so far. Until then, a signal ends the program. */
static int put_whole(struct put *put)
{
    AUTO(free_pointer) uint8_t *data = malloc(RECORD_BYTES_MAX + 1);
    size_t size = data == NULL ? 0 : fread(data, 1, RECORD_BYTES_MAX + 1, stdin);
    if (data == NULL || ferror(stdin) != 0) {
        return program_fail(put->program, WEIR_IO, "standard input cannot be read: %s",
                            strerror(errno));
    }
    struct together one = {0};
    if (size > RECORD_BYTES_MAX) {
        fail_line(put, 1, WEIR_TOO_LARGE, too_large);
    } else {
        add_line(put, &one, 1, bytes_of(data, size));
    }
    bool is_put = put_together(put, &one, 1);
    input_release(&put->input);
    return is_put ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

static void print_file_note(void *context, const char *text)
{
    struct put *put = context;
    (void)pthread_mutex_lock(&put->lock);
    (void)program_fail(put->program, WEIR_INVALID, "note: %s", text);
    (void)pthread_mutex_unlock(&put->lock);
}

/* Puts all rows; the exit code so far. Until they are put, they live in the arena of their keys. */
static int put_rows(struct put *put)
{
    struct arena *arena = &put->input.keys;
    struct together some = {0};
    struct file_row row;
    enum file_event event = FILE_ROW;
    bool go_on = true;
    put->file.options.note = print_file_note;
    put->file.options.context = put;
    for (uint64_t read = 0, bytes = 0; go_on && event != FILE_END && event != FILE_FAILED;) {
        event = file_input_next(&put->file, some.count == 0, &row);
        read += event == FILE_ROW || event == FILE_BAD_ROW;
        struct bytes copy = event == FILE_ROW ? arena_copy(arena, row.data) : bytes_of(NULL, 0);
        bytes += copy.size;
        if (copy.data != NULL) {
            add_line(put, &some, row.line, copy);
        } else if (event == FILE_ROW || event == FILE_BAD_ROW) {
            fail_line(put, row.line, WEIR_INVALID,
                      event == FILE_ROW ? "out of memory" : row.error.text);
        }
        if (event != FILE_ROW || some.count == LINES_AT_ONCE || bytes > ROW_BYTES_AT_ONCE) {
            go_on = put_together(put, &some, read);
            arena_reuse(arena);
            bytes = 0;
        }
    }
    if (event == FILE_FAILED) {
        (void)pthread_mutex_lock(&put->lock);
        (void)program_fail(put->program, WEIR_INVALID, "stopped at line %" PRIu64 ": %s", row.line,
                           row.error.text);
        (void)pthread_mutex_unlock(&put->lock);
    }
    file_input_release(&put->file);
    input_release(&put->input);
    return go_on && event == FILE_END ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

/* ---- the command ---- */

enum status take_encoding(const struct program *program, struct weir_producer_options *out,
                          struct error *error)
{
    static const char *const names[] = {
        [WEIR_COMPRESSION_NONE] = "none",
        [WEIR_COMPRESSION_ZSTD] = "zstd",
        [WEIR_COMPRESSION_LZ4] = "lz4",
    };
    const char *name = program->compression != NULL ? program->compression : "none";
    unsigned codec = 0;
    while (codec < sizeof(names) / sizeof(names[0]) && strcmp(names[codec], name) != 0) {
        codec++;
    }
    if (codec == sizeof(names) / sizeof(names[0])) {
        return error_set(error, STATUS_INVALID,
                         "--compression must be zstd, lz4 or none, not '%.40s'", name);
    }
    out->compression = (enum weir_compression)codec;
    out->aggregate = program->aggregate;
    enum status status = STATUS_OK;
    if (program->aggregate_bytes != NULL) {
        uint64_t bytes = 0;
        status = args_bytes(program->aggregate_bytes, "--aggregate-bytes", 1024, 1024 * 1024,
                            &bytes, error);
        out->aggregate_bytes = (uint32_t)bytes;
        out->aggregate = true;
    }
    if (status == STATUS_OK && program->gather != NULL) {
        uint64_t ms = 0;
        status = args_delay(program->gather, "--gather", 60000, &ms, error);
        out->gather_ms = (uint32_t)ms;
    }
    return status;
}

NODISCARD static enum status take_options(struct put *put, const struct program *program,
                                          struct error *error)
{
    const char *separator = args_given(&program->args, "--key-separator", 0);
    int ways = (program->key != NULL) + (program->key_field != NULL) + (separator != NULL) +
               (program->key_random ? 1 : 0);
    if (ways > 1) {
        return error_set(
            error, STATUS_INVALID,
            "--key, --key-field, --key-separator and --key-random are mutually exclusive");
    }
    if (separator != NULL && separator[0] == '\0') {
        return error_set(error, STATUS_INVALID, "--key-separator must not be empty");
    }
    if (separator != NULL) {
        put->separator = bytes_of_string(strcmp(separator, "\\t") == 0 ? "\t" : separator);
    }
    put->is_whole = args_given(&program->args, "--whole", 0) != NULL;
    if (program->key != NULL && program->key[0] == '\0') {
        return error_set(error, STATUS_INVALID, "--key must not be empty");
    }
    if (program->give_up != NULL) {
        enum status given =
            args_duration(program->give_up, "--give-up", &put->options.delivery_timeout_ms, error);
        if (given != STATUS_OK) {
            return given;
        }
    }
    return take_encoding(program, &put->options, error);
}

static int summary(struct put *put, int code)
{
    double seconds = (double)(clock_steady_ms() - put->begin_ms) / 1000;
    double rate = seconds > 0 ? (double)put->acked / seconds : 0;
    if (put->log_failed) {
        code = program_fail(put->program, WEIR_IO,
                            "the log of acknowledgements could not be written: %s is incomplete",
                            put->program->ack_log);
    }
    const struct program_total totals[] = {
        {"read", put->read}, {"acknowledged", put->acked}, {"failed", put->failed}, {NULL, 0}};
    int printed = program_print_totals(put->program, totals);
    code = code == EXIT_CODE_OK ? printed : code;
    if (!put->program->quiet && !put->program->json) {
        (void)fprintf(stderr,
                      "%" PRIu64 " %s%s read, %" PRIu64 " record%s acknowledged, %" PRIu64
                      " failed, in %.2f s (%.0f per second)\n",
                      put->read,
                      put->is_whole         ? "file"
                      : put->input.has_rows ? "row"
                                            : "line",
                      put->read == 1 ? "" : "s", put->acked, put->acked == 1 ? "" : "s",
                      put->failed, seconds, rate);
    }
    return code == EXIT_CODE_OK && put->failed > 0 ? EXIT_CODE_FAILED : code;
}

static int put_all(struct put *put)
{
    pthread_t reporter;
    struct weir_error error;
    if (pthread_create(&reporter, NULL, report, put) != 0) {
        return program_fail(put->program, WEIR_NO_MEMORY, "cannot start a thread");
    }
    if (isatty(STDIN_FILENO) != 0 && !put->program->quiet) {
        (void)fprintf(stderr, "%s that you type becomes a record; Ctrl-D ends.\n",
                      put->is_whole ? "All" : "Each line");
    }
    int code = put->is_whole         ? put_whole(put)
               : put->input.has_rows ? put_rows(put)
                                     : put_lines(put);
    if (weir_producer_flush(put->producer, &error) != WEIR_OK) {
        code = program_error(put->program, &error);
    }
    (void)pthread_mutex_lock(&put->lock);
    put->done = true;
    (void)pthread_cond_signal(&put->news);
    (void)pthread_mutex_unlock(&put->lock);
    (void)pthread_join(reporter, NULL);
    if (put->timed_out) {
        tell_why(put);
    }
    return summary(put, code);
}

/* Says what it is waiting for if the cluster does not respond promptly. */
static enum weir_status open_producer(struct put *put, const char *stream, struct weir_error *error)
{
    const struct program *program = put->program;
    uint32_t first_ms = program->timeout_ms > 2 * WHY_MS ? WHY_MS : program->timeout_ms;
    uint32_t left_ms = program->timeout_ms - first_ms;
    enum weir_status status =
        weir_producer_open(program->client, stream, &put->options, first_ms, &put->producer, error);
    if (left_ms == 0 || (status != WEIR_UNAVAILABLE && status != WEIR_TIMEOUT)) {
        return status;
    }
    if (!program->quiet) {
        (void)program_fail(program, status, "%s; retrying for %u s (see 'weirctl health')",
                           error->text, left_ms / 1000);
    }
    return weir_producer_open(program->client, stream, &put->options, left_ms, &put->producer,
                              error);
}

static void note_lost_order(struct put *put, const char *name)
{
    const struct program *program = put->program;
    struct weir_stream *stream = NULL;
    struct weir_error error;
    if (put->input.has_rows && put->has_random_keys && !program->key_random && !program->quiet &&
        weir_stream_describe(program->client, name, false, WHY_MS, &stream, &error) == WEIR_OK &&
        stream->shard_count > 1) {
        print_file_note(
            put,
            "the rows are spread over shards in no order: if later rows replace or delete earlier ones, give --key-field");
    }
    weir_stream_free(stream);
}

int run_put(struct program *program, const char *const *words)
{
    static struct put put;
    struct error bad;
    struct weir_error error;
    put = (struct put){.program = program};
    if (take_options(&put, program, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    struct values values = {.program = program};
    input_init(&put.input, &values, "--key-field", RECORD_BYTES_MAX);
    put.input.takes_any_bytes = true;
    put.input.has_keys = put.separator.size > 0;
    values_exclusive(&values, "--whole", "--rows");
    values_exclusive(&values, "--key-separator", "--whole");
    values_exclusive(&values, "--key-separator", "--rows");
    values_exclusive(&values, "--key-separator", "--delimiter");
    file_input_init(&put.file, &values, put.input.lines.delimiter);
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    random_fill(&put.random, sizeof(put.random));
    if (program->ack_log != NULL) {
        put.log = fopen(program->ack_log, "we");
        if (put.log == NULL) {
            return program_fail(program, WEIR_IO, "%s: %s", program->ack_log, strerror(errno));
        }
    }
    the_put = &put;
    (void)pthread_mutex_init(&put.lock, NULL);
    (void)pthread_cond_init(&put.news, NULL);
    if (open_producer(&put, words[0], &error) != WEIR_OK) {
        code = program_error(program, &error);
    } else {
        put.begin_ms = clock_steady_ms();
        code = put_all(&put);
        note_lost_order(&put, words[0]);
        weir_producer_close(put.producer);
    }
    if (put.log != NULL && fclose(put.log) != 0 && code == EXIT_CODE_OK) {
        code = program_fail(program, WEIR_IO, "%s: %s", program->ack_log, strerror(errno));
    }
    buf_release(&put.acks);
    if (signals_received() != 0) {
        (void)program_fail(program, WEIR_CANCELLED, "stopped: the rest of the input was not read");
        signals_end_by(signals_received());
    }
    return code;
}
