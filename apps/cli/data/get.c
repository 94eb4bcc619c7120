/* weir get: the records of a stream, or of one shard, to standard output.
 *
 * Each shard has a reader; what they bring waits in one list for the main thread, which prints it
 * and lets the reader go on. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/data/pick.h"
#include "apps/cli/data/range.h"
#include "apps/cli/data/tail.h"
#include "apps/cli/data/worker.h"
#include "base/clock.h"
#include "base/list.h"
#include "client/reader/misrouted.h"

enum {
    FOLLOW_WAIT_MS = 10000,
    OUTPUT_BYTES = 256 * 1024,
    PROGRESS_MS = 200,
    CONFIRM_AFTER_MS = 1000,
    CLOCK_SKEW_MS = 500, /* between brokers */
    TIPS_MS = 2000,      /* before, between and for the requests of find_tips() */
};

struct get;

struct shard_get {
    struct list node;       /* on get.arrived */
    struct shard_get *next; /* of all that were begun */
    struct get *get;
    uint32_t shard;
    char id[WEIR_SHARD_ID_BYTES];
    struct weir_reader *opened; /* as it arrived */
    struct weir_reader *reader; /* the main thread's */
    struct weir_records *records;
    struct weir_error error;
    uint64_t tip;        /* an offset behind all that was there at the start; 0: not known */
    bool is_unreachable; /* and that was said */
    bool has_misrouted;  /* likewise */
};

struct get {
    struct program *program;
    const char *stream;
    struct weir_reader_options from;
    struct range_room range;
    struct pick pick;
    uint64_t left; /* records still wanted; UINT64_MAX: no end */
    uint64_t printed;
    bool has_tail;
    uint64_t tail;
    struct json json;
    bool reader_gone; /* of our output */

    bool progress; /* is shown: the records go elsewhere */
    uint64_t begin_ms, shown_ms;

    pthread_mutex_t lock;
    pthread_cond_t news;
    struct list arrived; /* under the lock */

    struct shard_get *shards; /* begun */
    uint32_t busy;            /* of them: something is to arrive */
    bool one_shard;           /* and not its children */
    bool *ended;              /* by number: nothing more comes from there that is wanted */
    uint32_t ended_count;
    uint64_t tips_ms; /* when find_tips() last ended, or the command began */
};

/* ---- the handle's thread ---- */

static void arrive(struct shard_get *shard, const struct weir_error *error)
{
    struct get *get = shard->get;
    shard->error = *error;
    (void)pthread_mutex_lock(&get->lock);
    list_push(&get->arrived, &shard->node);
    (void)pthread_cond_signal(&get->news);
    (void)pthread_mutex_unlock(&get->lock);
}

static void opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct shard_get *shard = context;
    shard->opened = reader;
    arrive(shard, error);
}

static void got(struct weir_records *records, const struct weir_error *error, void *context)
{
    struct shard_get *shard = context;
    shard->records = records;
    arrive(shard, error);
}

/* ---- printing ---- */

static void show_progress(struct get *get)
{
    uint64_t now = clock_steady_ms();
    if (get->progress && now >= get->shown_ms + PROGRESS_MS) {
        uint64_t took_ms = now > get->begin_ms ? now - get->begin_ms : 1;
        program_progress("%" PRIu64 " records, %" PRIu64 " per second", get->printed,
                         get->printed * 1000 / took_ms);
        get->shown_ms = now;
    }
}

/* The exit code. */
static int write_out(struct get *get)
{
    struct buf *out = &get->json.out;
    if (get->json.failed) {
        return program_fail(get->program, WEIR_NO_MEMORY, "out of memory");
    }
    if (out->size > 0 &&
        (fwrite(out->data, 1, out->size, stdout) != out->size || fflush(stdout) != 0)) {
        if (errno == EPIPE) {
            get->reader_gone = true; /* it has all it wanted */
            return EXIT_CODE_OK;
        }
        return program_fail(get->program, WEIR_IO, "standard output cannot be written: %s",
                            strerror(errno));
    }
    get->reader_gone |= out->size == 0 && program_reader_is_gone();
    out->size = 0;
    show_progress(get);
    return EXIT_CODE_OK;
}

static int print_if_wanted(struct get *get, const char *shard,
                           const struct weir_read_record *record,
                           const struct weir_record_details *details)
{
    struct shown_record shown;
    int code = EXIT_CODE_OK;
    if (!pick_wants(get->program, &get->pick, record, details, &shown, &code)) {
        return code;
    }
    pick_print(&get->pick, NULL, shard, &shown, &get->json);
    get->left -= get->left != UINT64_MAX;
    get->printed++;
    return get->json.out.size >= OUTPUT_BYTES ? write_out(get) : EXIT_CODE_OK;
}

static int print_records(struct get *get, struct shard_get *shard)
{
    const struct weir_records *records = shard->records;
    if (!get->program->follow && records->count == 0 && !records->at_tip && !records->ended &&
        !records->over) {
        if (records->damaged) {
            return program_fail(get->program, WEIR_CORRUPT,
                                "%s: the next records are damaged on every replica that responds",
                                shard->id);
        }
        if (records->archive_error != NULL) {
            return program_fail(get->program, WEIR_UNAVAILABLE, "%s: %s", shard->id,
                                records->archive_error);
        }
        if (records->working) {
            return program_fail(
                get->program, WEIR_UNAVAILABLE,
                "%s: no broker has responded for %g s. One is reading, and may be repairing damaged records, which takes up to 5 s: try again with a longer --timeout",
                shard->id, (double)get->program->timeout_ms / 1000);
        }
        return program_fail(
            get->program, WEIR_UNAVAILABLE,
            "%s: no broker has responded for %g s: weirctl shard list shows where its replicas are",
            shard->id, (double)get->program->timeout_ms / 1000);
    }
    if (weir_records_are_unreachable(records) && !shard->is_unreachable) {
        (void)program_fail(get->program, WEIR_UNAVAILABLE, "%s: %s (retrying)", shard->id,
                           records->archive_error != NULL
                               ? records->archive_error
                               : "no broker serves it: see weirctl health");
    }
    shard->is_unreachable = weir_records_are_unreachable(records);
    if (records_misrouted(records) > 0 && !shard->has_misrouted) {
        shard->has_misrouted = true;
        (void)program_fail(get->program, WEIR_UNCERTAIN, "%s: " MISROUTED_TEXT, shard->id);
    }
    if (records->skipped) {
        (void)program_fail(get->program, WEIR_EXPIRED, "%s: " SKIPPED_TEXT, shard->id);
    }
    if (records->lost) {
        (void)program_fail(get->program, WEIR_UNCERTAIN, "%s: " LOST_TEXT, shard->id);
    }
    int code = EXIT_CODE_OK;
    for (size_t i = 0; code == EXIT_CODE_OK && i < records->count && get->left > 0; i++) {
        if (!range_excludes(&get->range, &records->records[i])) {
            code = print_if_wanted(get, shard->id, &records->records[i],
                                   weir_records_details(records, i));
        }
    }
    int written = code == EXIT_CODE_OK || !ferror(stdout) ? write_out(get) : code;
    return code != EXIT_CODE_OK ? code : written;
}

/* ---- the main thread ---- */

static int ask(struct shard_get *shard)
{
    struct get *get = shard->get;
    uint32_t wait_ms = get->program->follow ? FOLLOW_WAIT_MS : get->program->timeout_ms;
    enum weir_status status = weir_reader_get_async(shard->reader, wait_ms, got, shard);
    if (status != WEIR_OK) {
        return program_fail(get->program, status, "%s: %s", shard->id, weir_status_text(status));
    }
    return EXIT_CODE_OK;
}

NODISCARD static enum status mark_ended(struct get *get, uint32_t shard)
{
    if (shard >= get->ended_count) {
        uint32_t count = shard < 64 ? 128 : 2 * shard;
        bool *grown = realloc(get->ended, count * sizeof(*grown));
        if (grown == NULL) {
            return STATUS_NO_MEMORY;
        }
        memset(grown + get->ended_count, 0, count - get->ended_count);
        get->ended = grown;
        get->ended_count = count;
    }
    get->ended[shard] = true;
    return STATUS_OK;
}

static bool is_begun(const struct get *get, uint32_t shard)
{
    for (const struct shard_get *s = get->shards; s != NULL; s = s->next) {
        if (s->shard == shard) {
            return true;
        }
    }
    return false;
}

static int begin(struct get *get, uint32_t shard, const struct weir_reader_options *from)
{
    struct shard_get *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return program_fail(get->program, WEIR_NO_MEMORY, "out of memory");
    }
    s->get = get;
    s->shard = shard;
    weir_shard_id(shard, s->id);
    s->next = get->shards;
    get->shards = s;
    get->busy++;
    enum weir_status status =
        (get->pick.needs_details ? weir_reader_open_detailed_async : weir_reader_open_async)(
            get->program->client, get->stream, shard, from, get->program->timeout_ms, opened, s);
    if (status != WEIR_OK) {
        /* Those that were begun still come: they must find their place. */
        struct weir_error error = {.status = status};
        (void)snprintf(error.text, sizeof(error.text), "%s", weir_status_text(status));
        arrive(s, &error);
    }
    return EXIT_CODE_OK;
}

/* A shard was split or merged: its children follow, each when all its parents have been read. */
static int follow_children(struct get *get, const struct shard_get *shard)
{
    struct weir_reader_options from = get->from;
    from.sequence_number = NULL;
    if (from.from != WEIR_AT_TIMESTAMP) {
        from.from = WEIR_TRIM_HORIZON;
    }
    int code = EXIT_CODE_OK;
    if (mark_ended(get, shard->shard) != STATUS_OK) {
        return program_fail(get->program, WEIR_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; code == EXIT_CODE_OK && i < shard->records->child_count; i++) {
        const struct weir_child *child = &shard->records->children[i];
        bool ready = !is_begun(get, child->shard);
        for (uint32_t p = 0; p < child->parent_count; p++) {
            ready = ready && child->parents[p] < get->ended_count && get->ended[child->parents[p]];
        }
        if (ready) {
            code = begin(get, child->shard, &from);
        }
    }
    return code;
}

/* A reader may never catch up with a busy shard. Short reads end without this request. */
static void find_tips(struct get *get)
{
    struct weir_stream *stream = NULL;
    struct weir_error error;
    if (weir_stream_describe(get->program->client, get->stream, true, TIPS_MS, &stream, &error) ==
        WEIR_OK) {
        for (struct shard_get *s = get->shards; s != NULL; s = s->next) {
            if (s->tip != 0 || s->shard >= stream->shard_count) {
                continue;
            }
            const struct weir_shard *row = &stream->shards[s->shard];
            if (strcmp(row->state, "SEALED") == 0) {
                s->tip = UINT64_MAX; /* its end names its children */
            } else if (row->takes_records && row->status_known && row->open) {
                s->tip = row->commit;
            }
        }
        weir_stream_free(stream);
    }
    get->tips_ms = clock_steady_ms();
}

/* Whether nothing is wanted after the records that the shard has just brought. */
static bool is_complete(struct get *get, const struct shard_get *shard)
{
    const struct weir_records *records = shard->records;
    if (records->ended || records->over) {
        return true;
    }
    if (get->program->follow) {
        return get->from.until_ms != 0 &&
               records->promised_ms >= get->from.until_ms + CLOCK_SKEW_MS;
    }
    if (records->count > 0 && shard->tip == 0 && clock_steady_ms() >= get->tips_ms + TIPS_MS) {
        find_tips(get);
    }
    return records->at_tip || (shard->tip != 0 && records->next_offset >= shard->tip);
}

/* What a shard brought. *out_more: it has been asked for more. */
static int take(struct shard_get *shard, bool *out_more)
{
    struct get *get = shard->get;
    *out_more = false;
    if (shard->error.status != WEIR_OK) {
        return program_fail(get->program, shard->error.status, "%s: %s", shard->id,
                            shard->error.text);
    }
    bool over = false;
    int code = EXIT_CODE_OK;
    if (shard->records != NULL) {
        code = print_records(get, shard);
        if (code == EXIT_CODE_OK && shard->records->ended && !get->one_shard && get->left > 0) {
            code = follow_children(get, shard);
        }
        over = is_complete(get, shard);
        weir_records_free(shard->records);
        shard->records = NULL;
    }
    if (code == EXIT_CODE_OK && !over && get->left > 0 && !get->reader_gone) {
        code = ask(shard);
        *out_more = code == EXIT_CODE_OK;
    }
    return code;
}

static struct shard_get *wait_for_one(struct get *get)
{
    (void)pthread_mutex_lock(&get->lock);
    while (list_empty(&get->arrived)) {
        (void)pthread_cond_wait(&get->news, &get->lock);
    }
    struct shard_get *shard = CONTAINER_OF(list_pop(&get->arrived), struct shard_get, node);
    (void)pthread_mutex_unlock(&get->lock);
    if (shard->opened != NULL) {
        shard->reader = shard->opened;
        shard->opened = NULL;
    }
    return shard;
}

static void close_all(struct get *get)
{
    for (struct shard_get *shard = get->shards; shard != NULL; shard = shard->next) {
        weir_reader_close(shard->reader);
        shard->reader = NULL;
    }
}

static int get_all(struct get *get)
{
    int code = EXIT_CODE_OK;
    while (get->busy > 0) {
        bool more = false;
        struct shard_get *shard = wait_for_one(get);
        if (code == EXIT_CODE_OK && get->left > 0 && !get->reader_gone) {
            code = take(shard, &more);
        } else {
            weir_records_free(shard->records);
            shard->records = NULL;
        }
        get->busy -= !more;
        if (code != EXIT_CODE_OK || get->left == 0 || get->reader_gone) {
            close_all(get); /* the others are not waited for: that answers them */
        }
    }
    close_all(get);
    return code;
}

/* ---- options ---- */

NODISCARD static enum status take_tail(struct get *get, const struct program *program,
                                       struct error *error)
{
    const char *text = args_given(&program->args, "--tail", 0);
    get->has_tail = text != NULL;
    if (get->has_tail && (program->from != NULL || program->until != NULL)) {
        return error_set(error, STATUS_INVALID, "--tail cannot be combined with --from or --until");
    }
    return get->has_tail ? args_number(text, "--tail", 0, 1000000, &get->tail, error) : STATUS_OK;
}

NODISCARD static enum status take_options(struct get *get, const struct program *program,
                                          struct error *error)
{
    enum status status = take_tail(get, program, error);
    get->left = UINT64_MAX;
    if (status == STATUS_OK && program->count != NULL) {
        status = args_number(program->count, "--count", 1, UINT64_MAX - 1, &get->left, error);
    }
    return status != STATUS_OK ? status : pick_open(&get->pick, program, error);
}

/* Where to begin: at the shards whose parents are gone, or from LATEST at those that take records.
 * Everything else follows from their ends. */
static bool is_first(const struct get *get, const struct weir_stream *stream, uint32_t number)
{
    const struct weir_shard *shard = &stream->shards[number];
    if (strcmp(shard->state, "DELETED") == 0 || strcmp(shard->state, "WAITING") == 0) {
        return false;
    }
    if (get->from.from == WEIR_LATEST) {
        return shard->takes_records;
    }
    for (uint32_t p = 0; p < shard->parent_count; p++) {
        if (strcmp(stream->shards[shard->parents[p]].state, "DELETED") != 0) {
            return false;
        }
    }
    return true;
}

/* What is not read from the beginning on has ended, as far as its children are concerned. */
static bool is_over(const struct get *get, const struct weir_shard *shard)
{
    bool latest = get->from.from == WEIR_LATEST && strcmp(shard->state, "SEALED") == 0;
    return latest || strcmp(shard->state, "DELETED") == 0;
}

NODISCARD static int begin_all(struct get *get, const struct weir_stream *stream)
{
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        if (is_over(get, &stream->shards[i]) && mark_ended(get, i) != STATUS_OK) {
            return program_fail(get->program, WEIR_NO_MEMORY, "out of memory");
        }
    }
    int code = EXIT_CODE_OK;
    for (uint32_t i = 0; code == EXIT_CODE_OK && i < stream->shard_count; i++) {
        code = is_first(get, stream, i) ? begin(get, i, &get->from) : EXIT_CODE_OK;
    }
    return code;
}

/* Follows the shard from where its tail ended. */
static int begin_after_tail(struct get *get, const struct weir_shard *shard)
{
    if (strcmp(shard->state, "SEALED") == 0 || strcmp(shard->state, "DELETED") == 0) {
        return mark_ended(get, shard->number) == STATUS_OK
                   ? EXIT_CODE_OK
                   : program_fail(get->program, WEIR_NO_MEMORY, "out of memory");
    }
    char start[WEIR_SEQUENCE_NUMBER_BYTES];
    tail_sequence_number(shard, shard->commit, start);
    struct weir_reader_options from = get->from;
    from.from = WEIR_AT_SEQUENCE_NUMBER;
    from.sequence_number = start;
    return strcmp(shard->state, "WAITING") == 0 ? EXIT_CODE_OK : begin(get, shard->number, &from);
}

static int print_tail(struct get *get, const struct weir_stream *stream, uint32_t first)
{
    struct tail tail = {
        .program = get->program, .stream = stream, .pick = &get->pick, .wanted = get->tail};
    uint32_t end = get->one_shard ? first + 1 : stream->shard_count;
    int code = EXIT_CODE_OK;
    for (uint32_t i = end; code == EXIT_CODE_OK && i > first; i--) {
        code = tail_read_shard(&tail, i - 1);
    }
    for (size_t i = 0; code == EXIT_CODE_OK && i < tail.count && get->left > 0; i++) {
        const struct tail_record *kept = &tail.records[i];
        code = print_if_wanted(get, stream->shards[kept->record.position.shard].id, &kept->record,
                               kept->has_details ? &kept->details : NULL);
    }
    tail_release(&tail);
    code = code == EXIT_CODE_OK ? write_out(get) : code;
    for (uint32_t i = first; code == EXIT_CODE_OK && get->program->follow && i < end; i++) {
        code = begin_after_tail(get, &stream->shards[i]);
    }
    return code;
}

static int make_shards(struct get *get, uint32_t shard)
{
    struct weir_error error;
    struct weir_stream *stream = NULL;
    int code = EXIT_CODE_OK;
    if (get->has_tail) {
        code = tail_describe(get->program, get->stream, get->one_shard ? &shard : NULL, &stream);
    } else if (weir_stream_describe(get->program->client, get->stream, false,
                                    get->program->timeout_ms, &stream, &error) != WEIR_OK) {
        code = program_error(get->program, &error);
    }
    if (stream == NULL) {
        return code;
    }
    if (get->one_shard &&
        (shard >= stream->shard_count || strcmp(stream->shards[shard].state, "DELETED") == 0)) {
        code = program_fail(get->program, WEIR_NOT_FOUND, "'%s' has no shard %u: it has %u",
                            get->stream, shard, stream->shard_count);
    } else if (get->has_tail) {
        code = print_tail(get, stream, shard);
    } else {
        code = get->one_shard ? begin(get, shard, &get->from) : begin_all(get, stream);
    }
    weir_stream_free(stream);
    return code;
}

static void get_release(struct get *get)
{
    while (get->shards != NULL) {
        struct shard_get *shard = get->shards;
        get->shards = shard->next;
        free(shard);
    }
    free(get->ended);
    pick_close(&get->pick);
    json_release(&get->json);
}

int run_get(struct program *program, const char *const *words)
{
    struct get get = {.program = program, .stream = words[0]};
    struct error bad;
    uint32_t shard = 0;
    int code = range_read(program, get.stream, &get.range, &get.from, &shard, &get.one_shard);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (take_options(&get, program, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    get.from.confirm_tip = !program->follow || get.from.until_ms != 0;
    get.from.confirm_after_ms = program->follow ? CONFIRM_AFTER_MS : 0;
    get.from.deaggregate = program->deaggregate;
    list_init(&get.arrived);
    (void)pthread_mutex_init(&get.lock, NULL);
    (void)pthread_cond_init(&get.news, NULL);
    get.progress = isatty(STDERR_FILENO) != 0 && isatty(STDOUT_FILENO) == 0 && !program->quiet;
    get.begin_ms = get.tips_ms = clock_steady_ms();
    code = make_shards(&get, shard);
    if (code != EXIT_CODE_OK) {
        get.left = 0; /* what was begun comes, and is closed */
    }
    int last = get_all(&get);
    code = code != EXIT_CODE_OK ? code : last;
    program_progress_end();
    if (get.progress) {
        (void)fprintf(stderr, "%" PRIu64 " records\n", get.printed);
    }
    get_release(&get);
    return code;
}
