/* `stream erase` and `stream erasures` (docs/internals/erasure.md). */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/program.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/text.h"
#include "client/admin/admin.h"
#include "proto/schema/erasure.pb-c.h"
#include "proto/wire/erased_keys.h"

enum { ERASURE_POLL_MS = 500 };

enum erasure_status { ERASURE_RUNNING, ERASURE_UNREADABLE, ERASURE_ERASED };
static const char *const erasure_words[] = {"running", "unreadable", "erased"};

static const char always_beyond[] =
    "what consumers, queues and SQL have made of the records, and copies of disks";
static const char versions_beyond[] =
    "the old versions in the archive's bucket, which has versioning or Object Lock: the bytes stay "
    "until those expire";

static enum erasure_status status_of_erasure(const Weir__Erasure *e)
{
    return e->stage < WEIR__ERASURE__STAGE__WIPE                           ? ERASURE_RUNNING
           : e->stage < WEIR__ERASURE__STAGE__ENDED || e->has_old_versions ? ERASURE_UNREADABLE
                                                                           : ERASURE_ERASED;
}

/* ---- keys ---- */

static enum status add_erased_key(struct bytes line, bool is_base64, struct buf *digests)
{
    AUTO(buf_release) struct buf key = {0};
    enum status status = buf_reserve(&key, line.size);
    if (status == STATUS_OK && is_base64 && base64_decode(line, key.data, &key.size) != BASE64_OK) {
        return STATUS_INVALID;
    }
    status = status == STATUS_OK ? buf_reserve(digests, ERASED_KEY_BYTES) : status;
    if (status == STATUS_OK) {
        erased_key_digest(is_base64 ? buf_bytes(&key) : line, digests->data + digests->size);
        digests->size += ERASED_KEY_BYTES;
    }
    return status;
}

/* Also the no-break and zero-width spaces that are copied from mails and web pages. */
static bool has_outer_space(struct bytes line)
{
    static const char *const spaces[] = {" ", "\t", "\xc2\xa0", "\xe2\x80\x8b"};
    bool has_space = false;
    for (size_t i = 0; i < sizeof(spaces) / sizeof(*spaces); i++) {
        const size_t size = strlen(spaces[i]);
        has_space |=
            line.size >= size && (memcmp(line.data, spaces[i], size) == 0 ||
                                  memcmp(line.data + line.size - size, spaces[i], size) == 0);
    }
    return has_space;
}

/* A key that is not what was meant would be reported as erased. So a line is taken as it is, but for its
 * end and a byte order mark, and one that is in doubt is refused. */
static enum status take_key_line(struct bytes line, size_t number, bool is_base64,
                                 struct buf *digests, struct error *error)
{
    line = utf8_unmarked(line); /* in any line, since files are joined */
    line.size -= line.size > 0 && line.data[line.size - 1] == '\n';
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    if (line.size == 0) {
        return STATUS_OK;
    }
    if (!utf8_is_valid(line) || memchr(line.data, '\0', line.size) != NULL ||
        memchr(line.data, '\r', line.size) != NULL) {
        return error_set(error, STATUS_INVALID,
                         "line %zu is not text: save the keys as UTF-8, or give them with --base64",
                         number);
    }
    if (has_outer_space(line)) {
        return error_set(
            error, STATUS_INVALID,
            "line %zu begins or ends with a space: remove it, or give such keys with --base64",
            number);
    }
    if (digests->size == (size_t)ERASED_KEYS_MAX * ERASED_KEY_BYTES) {
        return error_set(error, STATUS_INVALID, "there are more than %d keys: split the file",
                         ERASED_KEYS_MAX);
    }
    enum status status = add_erased_key(line, is_base64, digests);
    return status == STATUS_OK ? status
           : status == STATUS_NO_MEMORY
               ? error_set(error, status, "out of memory")
               : error_set(error, STATUS_INVALID, "line %zu is not base64", number);
}

static enum status read_erased_keys(const char *path, bool is_base64, struct buf *digests,
                                    struct error *error)
{
    FILE *in = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (in == NULL) {
        return error_set(error, STATUS_INVALID, "it cannot be opened: %s", strerror(errno));
    }
    AUTO(free_pointer) char *line = NULL;
    size_t capacity = 0, number = 0;
    enum status status = STATUS_OK;
    for (ssize_t size; status == STATUS_OK && (size = getline(&line, &capacity, in)) >= 0;) {
        status = take_key_line(bytes_of(line, (size_t)size), ++number, is_base64, digests, error);
    }
    if (status == STATUS_OK && (ferror(in) != 0 || feof(in) == 0)) {
        status = error_set(error, STATUS_INVALID, "it cannot be read: %s", strerror(errno));
    }
    if (in != stdin) {
        (void)fclose(in);
    }
    digests->size = erased_keys_sort(digests->data, digests->size);
    return status == STATUS_OK && digests->size == 0
               ? error_set(error, STATUS_INVALID, "it has no key")
               : status;
}

/* ---- the status ---- */

static void write_erasure(const Weir__Erasure *e, struct json *json)
{
    json_object_begin(json, NULL);
    json_number(json, "id", e->id);
    json_string(json, "stream", e->stream_name);
    json_string(json, "status", erasure_words[status_of_erasure(e)]);
    json_bool(json, "has_ended", e->stage == WEIR__ERASURE__STAGE__ENDED);
    json_number(json, "keys", e->keys);
    if (status_of_erasure(e) != ERASURE_RUNNING) {
        json_number(json, "records", e->records);
        json_number(json, "rejected_records", e->rejected_records);
        json_number(json, "unreadable_ms", e->unreadable_ms);
    }
    if (status_of_erasure(e) == ERASURE_ERASED) {
        json_number(json, "erased_ms", e->stage_ms);
    }
    json_array_begin(json, "waits_for");
    for (size_t i = 0; i < e->n_waits; i++) {
        json_string(json, NULL, e->waits[i]);
    }
    json_array_end(json);
    json_array_begin(json, "cannot_reach");
    if (e->has_old_versions) {
        json_string(json, NULL, versions_beyond);
    }
    for (size_t i = 0; i < e->n_beyond; i++) {
        json_string(json, NULL, e->beyond[i]);
    }
    json_string(json, NULL, always_beyond);
    json_array_end(json);
    json_object_end(json);
}

static void print_erasure(const Weir__Erasure *e)
{
    char since[DATE_ISO_BYTES];
    enum erasure_status status = status_of_erasure(e);
    (void)date_write(since, sizeof(since), DATE_ISO,
                     status == ERASURE_RUNNING      ? e->id
                     : status == ERASURE_UNREADABLE ? e->unreadable_ms
                                                    : e->stage_ms);
    (void)printf("erasure       %" PRIu64 "\nstatus        %s, since %s\nkeys          %u\n", e->id,
                 erasure_words[status], since, e->keys);
    if (status != ERASURE_RUNNING) {
        (void)printf("records       %" PRIu64 ", and %" PRIu64 " rejected%s\n", e->records,
                     e->rejected_records,
                     e->records + e->rejected_records == 0
                         ? ": no record had exactly such a partition key"
                         : "");
    }
    for (size_t i = 0; i < e->n_waits; i++) {
        (void)printf("waits for     %s\n", e->waits[i]);
    }
    if (e->has_old_versions) {
        (void)printf("cannot reach  %s\n", versions_beyond);
    }
    for (size_t i = 0; i < e->n_beyond; i++) {
        (void)printf("cannot reach  %s\n", e->beyond[i]);
    }
    (void)printf("cannot reach  %s\n", always_beyond);
}

struct erasure_watch {
    const char *stream;
    uint64_t id; /* 0: all */
    enum erasure_status wanted;
};

static int print_erasures(const struct program *program, const struct erasure_watch *watch,
                          const Weir__Erasures *all)
{
    struct json json = {0};
    if (program->json && watch->id == 0) {
        json_object_begin(&json, NULL);
        json_array_begin(&json, "erasures");
    }
    for (size_t i = 0; i < all->n_erasures; i++) {
        if (program->json) {
            write_erasure(all->erasures[i], &json);
        } else {
            (void)fputs(i > 0 ? "\n" : "", stdout);
            print_erasure(all->erasures[i]);
        }
    }
    if (program->json && watch->id == 0) {
        json_array_end(&json);
        json_object_end(&json);
    } else if (all->n_erasures == 0) {
        (void)printf("stream %s has had no erasure\n", watch->stream);
    }
    return program->json ? program_print_json(program, &json) : EXIT_CODE_OK;
}

/* NULL: it has failed. */
static Weir__Erasures *call_erase(const struct program *program, Weir__Erase *request,
                                  struct arena *arena, struct weir_error *error)
{
    struct admin_read call = {.method = RPC_ERASE,
                              .body = &request->base,
                              .reply_type = &weir__erasures__descriptor,
                              .arena = arena};
    return admin_read(program->client, &call, program->timeout_ms, error) == WEIR_OK ? call.reply
                                                                                     : NULL;
}

/* Leaves only those that are watched. Returns one that is not as far as is wanted, or NULL. */
static const Weir__Erasure *find_unfinished_erasure(const struct erasure_watch *watch,
                                                    Weir__Erasures *all)
{
    const Weir__Erasure *behind = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < all->n_erasures; i++) {
        Weir__Erasure *e = all->erasures[i];
        if (watch->id == 0 || e->id == watch->id) {
            all->erasures[kept++] = e;
            behind = status_of_erasure(e) < watch->wanted ? e : behind;
        }
    }
    all->n_erasures = kept;
    return behind;
}

static int watch_erasures(struct program *program, const struct erasure_watch *watch)
{
    for (;; clock_sleep_ms(ERASURE_POLL_MS)) {
        AUTO(arena_release) struct arena arena = {0};
        struct weir_error error;
        Weir__Erase request = WEIR__ERASE__INIT;
        request.stream = (char *)(uintptr_t)watch->stream;
        Weir__Erasures *all = call_erase(program, &request, &arena, &error);
        if (all == NULL) {
            return program_error(program, &error);
        }
        const Weir__Erasure *behind = find_unfinished_erasure(watch, all);
        if (watch->id != 0 && all->n_erasures == 0) {
            return program_fail(
                program, WEIR_NOT_FOUND,
                "the controllers were restored, and have lost the erasure: ask for it again");
        }
        bool has_ended = behind != NULL && behind->stage == WEIR__ERASURE__STAGE__ENDED;
        if (behind != NULL && !has_ended && program_left_ms(program) > 0) {
            if (isatty(STDERR_FILENO) != 0) { /* a line that wraps could not be taken away */
                program_progress("%s: %.64s", erasure_words[status_of_erasure(behind)],
                                 behind->n_waits > 0 ? behind->waits[0] : "");
            }
            continue;
        }
        program_progress_end();
        int code = print_erasures(program, watch, all);
        return behind == NULL ? code
               : has_ended ? program_fail(program, WEIR_UNSUPPORTED, "the erasure cannot reach %s",
                                          versions_beyond)
                           : program_fail(program, WEIR_TIMEOUT,
                                          "the records are not %s yet, and the erasure goes on",
                                          erasure_words[watch->wanted]);
    }
}

/* False: the option is wrong, which it has reported. */
static bool read_wanted_status(const struct program *program, enum erasure_status *out)
{
    const char *word = args_given(&program->args, "--wait", 0);
    *out = word == NULL                      ? ERASURE_RUNNING
           : strcmp(word, "unreadable") == 0 ? ERASURE_UNREADABLE
                                             : ERASURE_ERASED;
    if (word != NULL && strcmp(word, erasure_words[*out]) != 0) {
        (void)program_fail(program, WEIR_INVALID, "--wait takes unreadable or erased");
        return false;
    }
    return true;
}

int run_stream_erasures(struct program *program, const char *const *words)
{
    struct erasure_watch watch = {.stream = words[0]};
    return read_wanted_status(program, &watch.wanted) ? watch_erasures(program, &watch)
                                                      : EXIT_CODE_USAGE;
}

int run_stream_erase(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(buf_release) struct buf digests = {0};
    struct erasure_watch watch = {.stream = words[0]};
    struct error bad;
    if (!read_wanted_status(program, &watch.wanted)) {
        return EXIT_CODE_USAGE;
    }
    if (program->keys == NULL) {
        return program_fail(program, WEIR_INVALID,
                            "give --keys FILE, with one partition key on each line");
    }
    if (read_erased_keys(program->keys, args_given(&program->args, "--base64", 0) != NULL, &digests,
                         &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s: %s", program->keys, bad.text);
    }
    Weir__Erase request = WEIR__ERASE__INIT;
    request.action = WEIR__ERASE__ACTION__ASK;
    request.stream = (char *)(uintptr_t)watch.stream;
    request.digests = (ProtobufCBinaryData){digests.size, digests.data};
    request.keys = (uint32_t)(digests.size / ERASED_KEY_BYTES);
    if (!program_confirm(program, "Permanently erase the records of %u key%s from stream %s?",
                         request.keys, request.keys == 1 ? "" : "s", watch.stream)) {
        return EXIT_CODE_FAILED;
    }
    struct weir_error error;
    const Weir__Erasures *reply = call_erase(program, &request, &arena, &error);
    if (reply == NULL) {
        return program_error(program, &error);
    }
    watch.id = reply->n_erasures > 0 ? reply->erasures[0]->id : UINT64_MAX;
    return watch_erasures(program, &watch);
}
