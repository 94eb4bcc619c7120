/* topic import and topic export: subscriptions from and to a file.
 *
 * An import reads its file twice. First it checks every line and notes its fingerprint. Then it sends
 * the lines in that order, in which the controllers write a few pages for a call and not two for a row. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apps/cli/common/input.h"
#include "apps/cli/topic/topic.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/text.h"
#include "client/admin/admin.h"
#include "lib/topics/subscription_line.h"
#include "proto/schema/fingerprint.h"

enum {
    CALL_ROWS_MAX = 1000,
    CALL_ROWS_MIN = 125,
    CALL_BYTES = 256 * 1024, /* of lines, and one more */
    SLOW_CALL_MS = 300,      /* the controllers do nothing else while they apply one */
    LINE_BYTES_MAX = 1024 * 1024,
    TERMINAL_EVERY_MS = 250,
    LOG_EVERY_MS = 5000,
};

struct bulk {
    struct topic_calls calls;
    struct subscription_scope scope;
    const char *path;
    FILE *file;
    bool is_on_terminal;
    uint64_t shown_ms;
    struct arena arena; /* of one line or call */
};

static int bulk_open(struct bulk *b, const struct program *program, const char *const *words)
{
    int code = topic_calls_open(&b->calls, program, words[0]);
    if (code == EXIT_CODE_OK) {
        b->scope =
            (struct subscription_scope){b->calls.identity->region, b->calls.identity->account,
                                        weir_queue_kind_of(b->calls.name) == WEIR_QUEUE_FIFO};
    }
    b->path = words[1];
    b->is_on_terminal = isatty(STDERR_FILENO) != 0;
    b->shown_ms = clock_steady_ms();
    return code;
}

static void bulk_release(struct bulk *b)
{
    if (b->file != NULL) {
        (void)fclose(b->file);
    }
    arena_release(&b->arena);
    topic_calls_release(&b->calls);
}

static void show_progress(struct bulk *b, const char *verb, uint64_t done, uint64_t all,
                          const char *noun)
{
    uint64_t now_ms = clock_steady_ms();
    char text[ERROR_TEXT_BYTES];
    if (b->calls.program->quiet ||
        now_ms < b->shown_ms + (b->is_on_terminal ? TERMINAL_EVERY_MS : LOG_EVERY_MS)) {
        return;
    }
    b->shown_ms = now_ms;
    (void)snprintf(text, sizeof(text), "%s %" PRIu64 " of %" PRIu64 " %s", verb, done, all, noun);
    if (b->is_on_terminal) {
        program_progress("%s", text);
    } else {
        (void)fprintf(stderr, "%s\n", text);
    }
}

static int fail_with_file(const struct bulk *b)
{
    return program_fail(b->calls.program, errno == ENOENT ? WEIR_NOT_FOUND : WEIR_IO, "%s: %s",
                        b->path, strerror(errno));
}

static void *unpack_reply(struct bytes body)
{
    return weir__topic_control_reply__unpack(NULL, body.size, body.data);
}

static void reply_free(Weir__TopicControlReply **reply)
{
    weir__topic_control_reply__free_unpacked(*reply, NULL);
}

static enum weir_status ask_controller(struct bulk *b, Weir__TopicControl *control,
                                       Weir__TopicControlReply **out)
{
    const struct program *program = b->calls.program;
    const struct admin_question question = {.method = RPC_TOPIC_CONTROL,
                                            .body = &control->base,
                                            .changes = control->action ==
                                                       WEIR__TOPIC_CONTROL__ACTION__IMPORT,
                                            .take = unpack_reply};
    control->name = admin_text(b->calls.name);
    return admin_ask(program->client, &question,
                     ADMIN_WAIT(program->timeout_ms, out, &b->calls.error));
}

/* ---- import ---- */

struct import {
    struct bulk bulk;
    const char *base_url;
    struct entry {
        uint64_t fingerprint, offset;
        uint32_t size, line;
    } * entries;
    size_t count, capacity, sent;
    uint64_t added, differing, differing_line;
};

static void import_release(struct import *im)
{
    free(im->entries);
    bulk_release(&im->bulk);
}

static int read_row(struct bulk *b, struct bytes text, uint32_t line, Weir__SubscriptionRow **out)
{
    struct error error;
    enum status status =
        text.size > LINE_BYTES_MAX
            ? error_set(&error, STATUS_INVALID, "a line has at most 1 MiB")
            : subscription_line_read(utf8_unmarked(text), b->scope, &b->arena, out, &error);
    return status == STATUS_OK ? EXIT_CODE_OK
                               : program_fail(b->calls.program, (enum weir_status)status,
                                              "%s, line %u: %s", b->path, line, error.text);
}

static int by_fingerprint(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (x->fingerprint != y->fingerprint) {
        return x->fingerprint < y->fingerprint ? -1 : 1;
    }
    return (x->line > y->line) - (x->line < y->line);
}

/* Only the controllers know the fingerprint of a URL with a password, so those come in any order. */
static int check_line(struct import *im, struct bytes text, struct entry entry)
{
    Weir__SubscriptionRow *row = NULL;
    arena_reuse(&im->bulk.arena);
    int code = read_row(&im->bulk, text, entry.line, &row);
    if (code != EXIT_CODE_OK || row == NULL) {
        return code;
    }
    if (!ARRAY_ROOM(im->entries, im->count, im->capacity)) {
        return program_fail(im->bulk.calls.program, WEIR_NO_MEMORY, "out of memory");
    }
    entry.size = (uint32_t)text.size;
    entry.fingerprint = subscription_fingerprint(row, bytes_of_string(""));
    im->entries[im->count++] = entry;
    return EXIT_CODE_OK;
}

static int check_file(struct import *im)
{
    struct bulk *b = &im->bulk;
    struct stat facts;
    if (stat(b->path, &facts) == 0 && !S_ISREG(facts.st_mode)) {
        return program_fail(b->calls.program, WEIR_INVALID,
                            "%s is not a regular file, and an import reads it twice", b->path);
    }
    struct error error;
    if (input_open_text(b->calls.program, b->path, &b->file, &error) != STATUS_OK) {
        return error.status == STATUS_NOT_FOUND
                   ? fail_with_file(b)
                   : program_fail(b->calls.program, (enum weir_status)error.status, "%s",
                                  error.text);
    }
    if (fstat(fileno(b->file), &facts) != 0) {
        return fail_with_file(b);
    }
    AUTO(free_pointer) char *text = NULL;
    size_t capacity = 0;
    struct entry entry = {.line = 1};
    int code = EXIT_CODE_OK;
    for (ssize_t size; code == EXIT_CODE_OK && (size = getline(&text, &capacity, b->file)) > 0;
         entry.line++) {
        if (strspn(text, " \t\r\n") < (size_t)size) {
            code = check_line(im, bytes_of(text, (size_t)size), entry);
        }
        entry.offset += (uint64_t)size;
        show_progress(b, "checked", entry.offset >> 20, (uint64_t)facts.st_size >> 20, "MiB");
    }
    return code == EXIT_CODE_OK && feof(b->file) == 0 ? fail_with_file(b) : code;
}

/* Fills the call with up to `most` of the next rows. */
static int read_again(struct import *im, size_t most, Weir__TopicImport *call)
{
    struct bulk *b = &im->bulk;
    int code = EXIT_CODE_OK;
    for (size_t bytes = 0; code == EXIT_CODE_OK && im->sent + call->n_rows < im->count &&
                           call->n_rows < most && bytes < CALL_BYTES;) {
        const struct entry *entry = &im->entries[im->sent + call->n_rows];
        uint8_t *text = arena_take_bytes(&b->arena, entry->size);
        errno = text == NULL ? ENOMEM : EIO; /* or it has become shorter */
        if (text == NULL ||
            pread(fileno(b->file), text, entry->size, (off_t)entry->offset) != entry->size) {
            return fail_with_file(b);
        }
        code = read_row(b, bytes_of(text, entry->size), entry->line, &call->rows[call->n_rows++]);
        call->lines[call->n_lines++] = entry->line;
        bytes += entry->size;
    }
    return code;
}

static int send_rows(struct import *im, size_t most)
{
    struct bulk *b = &im->bulk;
    Weir__SubscriptionRow *rows[CALL_ROWS_MAX];
    uint32_t lines[CALL_ROWS_MAX];
    Weir__TopicImport call = WEIR__TOPIC_IMPORT__INIT;
    Weir__TopicControl control = WEIR__TOPIC_CONTROL__INIT;
    AUTO(reply_free) Weir__TopicControlReply *reply = NULL;
    call.rows = rows;
    call.lines = lines;
    arena_reuse(&b->arena);
    int code = read_again(im, most, &call);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    call.principal = admin_text(b->calls.identity->arn);
    call.base_url = admin_text(im->base_url);
    call.before = (uint32_t)im->sent;
    call.after = (uint32_t)(im->count - im->sent - call.n_rows);
    control.action = WEIR__TOPIC_CONTROL__ACTION__IMPORT;
    control.bulk.data = arena_take_bytes(&b->arena, weir__topic_import__get_packed_size(&call) + 1);
    if (control.bulk.data == NULL) {
        return program_fail(b->calls.program, WEIR_NO_MEMORY, "out of memory");
    }
    control.bulk.len = weir__topic_import__pack(&call, control.bulk.data);
    if (ask_controller(b, &control, &reply) != WEIR_OK) {
        code = program_fail(b->calls.program, b->calls.error.status, "%.256s: %s", b->calls.name,
                            b->calls.error.text);
    } else if (reply->imported != NULL) {
        im->added += reply->imported->added;
        im->differing += reply->imported->differing;
        im->differing_line = max_u64(im->differing_line, reply->imported->differing_line);
    }
    im->sent += code == EXIT_CODE_OK ? call.n_rows : 0;
    return code;
}

static int send_all_rows(struct import *im)
{
    size_t most = CALL_ROWS_MIN;
    int code;
    array_sort(im->entries, im->count, sizeof(*im->entries), by_fingerprint);
    do {
        uint64_t began_ms = clock_steady_ms();
        code = send_rows(im, most);
        most = clock_steady_ms() - began_ms > SLOW_CALL_MS
                   ? max_u64(most / 2, CALL_ROWS_MIN)
                   : min_u64(most + CALL_ROWS_MIN, CALL_ROWS_MAX);
        show_progress(&im->bulk, "imported", im->sent, im->count, "subscriptions");
    } while (code == EXIT_CODE_OK && im->sent < im->count);
    program_progress_end();
    if (code != EXIT_CODE_OK && im->sent > 0) {
        (void)fprintf(stderr, "%zu of %zu are imported; the same command continues\n", im->sent,
                      im->count);
    }
    return code;
}

static int print_imported(const struct import *im)
{
    const struct program *program = im->bulk.calls.program;
    uint64_t existed = im->count - im->added - im->differing;
    const struct program_total totals[] = {
        {"added", im->added}, {"existed", existed}, {"differing", im->differing}, {0}};
    int code = program_print_totals(program, totals);
    if (!program->json && !program->quiet) {
        (void)printf("%" PRIu64 " added, %" PRIu64 " existed\n", im->added, existed);
    }
    return im->differing == 0 ? code
                              : program_fail(program, WEIR_EXISTS,
                                             "%s, line %" PRIu64
                                             ": that subscription exists with other attributes, "
                                             "and stays as it is (%" PRIu64 " in all)",
                                             im->bulk.path, im->differing_line, im->differing);
}

int run_topic_import(struct program *program, const char *const *words)
{
    AUTO(import_release) struct import im = {0};
    struct values values = {.program = program};
    const char *url = values_text(&values, "--endpoint-url");
    url = url != NULL
              ? url
              : getenv("AWS_ENDPOINT_URL"); /* NOLINT(concurrency-mt-unsafe): none sets it */
    im.base_url = url != NULL ? url : "";
    values_require(&values,
                   im.base_url[0] == '\0' ||
                       strncmp(im.base_url, "http://", strlen("http://")) == 0 ||
                       strncmp(im.base_url, "https://", strlen("https://")) == 0,
                   "--endpoint-url must begin with http:// or https://");
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? bulk_open(&im.bulk, program, words) : code;
    code = code == EXIT_CODE_OK ? check_file(&im) : code;
    code = code == EXIT_CODE_OK ? send_all_rows(&im) : code;
    return code == EXIT_CODE_OK ? print_imported(&im) : code;
}

/* ---- export ---- */

struct export_totals {
    uint64_t written, pending, without_password;
};

static bool write_page(struct bulk *b, const Weir__TopicControlReply *page,
                       struct export_totals *totals)
{
    AUTO(json_release) struct json json = {.compact = true};
    for (size_t i = 0; i < page->n_subscriptions; i++) {
        const Weir__SubscriptionRow *row = page->subscriptions[i]->row;
        if (row == NULL || row->settings == NULL || row->pending) {
            totals->pending++; /* an import would confirm it */
            continue;
        }
        subscription_line_write(row, b->scope, &json);
        totals->written++;
        totals->without_password += subscription_hides_password(row);
    }
    errno = ENOMEM;
    return !json.failed && (json.out.size == 0 ||
                            fwrite(json.out.data, 1, json.out.size, b->file) == json.out.size);
}

static int write_pages(struct bulk *b, struct export_totals *totals)
{
    AUTO(reply_free) Weir__TopicControlReply *page = NULL;
    Weir__TopicControl control = WEIR__TOPIC_CONTROL__INIT;
    control.action = WEIR__TOPIC_CONTROL__ACTION__EXPORT;
    control.limit = CALL_ROWS_MAX;
    do {
        Weir__TopicControlReply *next = NULL;
        if (ask_controller(b, &control, &next) != WEIR_OK) {
            return program_fail(b->calls.program, b->calls.error.status, "%.256s: %s",
                                b->calls.name, b->calls.error.text);
        }
        reply_free(&page);
        page = next;
        control.after = page->next;
        if (!write_page(b, page, totals)) {
            return fail_with_file(b);
        }
        show_progress(b, "exported", totals->written,
                      page->topic != NULL ? page->topic->confirmed : 0, "subscriptions");
    } while (page->next.len > 0);
    program_progress_end();
    return fflush(b->file) == 0 && fsync(fileno(b->file)) == 0 ? EXIT_CODE_OK : fail_with_file(b);
}

/* Only its owner may read it, since URLs may have keys in their queries. */
static int write_file(struct bulk *b, struct export_totals *totals)
{
    struct stat old;
    if (stat(b->path, &old) == 0 && !S_ISREG(old.st_mode)) {
        return program_fail(b->calls.program, WEIR_INVALID, "%s is not a regular file", b->path);
    }
    char *partial = (char *)(uintptr_t)arena_format(&b->arena, "%s.new-XXXXXX", b->path).data;
    int fd = b->arena.failed ? -1 : mkstemp(partial);
    if (fd < 0) {
        return fail_with_file(b);
    }
    b->file = fdopen(fd, "w");
    int code = b->file == NULL ? fail_with_file(b) : write_pages(b, totals);
    code = code == EXIT_CODE_OK && rename(partial, b->path) != 0 ? fail_with_file(b) : code;
    if (code != EXIT_CODE_OK) {
        (void)unlink(partial);
    }
    return code;
}

int run_topic_export(struct program *program, const char *const *words)
{
    AUTO(bulk_release) struct bulk b = {0};
    struct export_totals all = {0};
    int code = bulk_open(&b, program, words);
    code = code == EXIT_CODE_OK ? write_file(&b, &all) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!program->json && !program->quiet) {
        (void)printf("%" PRIu64 " exported, %" PRIu64 " left out because they are not confirmed\n",
                     all.written, all.pending);
    }
    if (all.without_password > 0) {
        (void)fprintf(stderr, "URLs with **** in place of their password: %" PRIu64 "\n",
                      all.without_password);
    }
    const struct program_total totals[] = {{"exported", all.written},
                                           {"pending", all.pending},
                                           {"without_password", all.without_password},
                                           {0}};
    return program_print_totals(program, totals);
}
