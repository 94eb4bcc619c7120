/* Logs can only be read forwards, so each shard is read in growing windows from its end towards its
 * start, until older records can no longer be among the last ones. */
#include "apps/cli/data/tail.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

enum { FIRST_WINDOW = 256, RETRY_MS = 200 };

void tail_sequence_number(const struct weir_shard *shard, uint64_t offset,
                          char out[WEIR_SEQUENCE_NUMBER_BYTES])
{
    struct weir_position position;
    enum weir_status status = weir_sequence_number_parse(shard->first_sequence_number, &position);
    CHECK(status == WEIR_OK);
    position.offset = offset;
    weir_sequence_number(&position, out);
}

/* Children have higher numbers than their parents, so equal times keep the order of each key. */
static int by_arrival(const void *left, const void *right)
{
    const struct weir_read_record *a = left, *b = right;
    const uint64_t keys[][2] = {{a->position.arrival_ms, b->position.arrival_ms},
                                {a->position.shard, b->position.shard},
                                {a->position.offset, b->position.offset},
                                {a->sub_sequence, b->sub_sequence}};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return 0;
}

static void keep_newest(struct tail *tail, size_t most)
{
    if (tail->count == 0) {
        return;
    }
    qsort(tail->records, tail->count, sizeof(*tail->records), by_arrival);
    size_t extra = tail->count > most ? tail->count - most : 0;
    for (size_t i = 0; i < extra; i++) {
        free((void *)(uintptr_t)tail->records[i].record.key);
    }
    tail->count -= extra;
    memmove(tail->records, tail->records + extra, tail->count * sizeof(*tail->records));
}

/* Returns where the copy begins, and moves *next behind it. */
static const uint8_t *copy_bytes(uint8_t **next, const void *bytes, size_t size)
{
    if (size > 0) {
        memcpy(*next, bytes, size);
    }
    *next += size;
    return *next - size;
}

/* Returns false if memory ran out. */
static bool add_copy(struct tail *tail, const struct weir_read_record *record,
                     const struct weir_record_details *details)
{
    if (tail->count >= 2 * tail->wanted) {
        keep_newest(tail, tail->wanted);
    }
    if (tail->count == tail->capacity) {
        size_t capacity = 2 * tail->capacity + 16;
        struct tail_record *grown = realloc(tail->records, capacity * sizeof(*grown));
        if (grown == NULL) {
            return false;
        }
        tail->records = grown;
        tail->capacity = capacity;
    }
    struct tail_record copy = {.record = *record, .has_details = details != NULL};
    copy.details = details != NULL ? *details : copy.details;
    uint8_t *next = malloc(record->key_size + record->data_size + copy.details.key_size +
                           copy.details.headers_size + 1);
    if (next == NULL) {
        return false;
    }
    copy.record.key = copy_bytes(&next, record->key, record->key_size);
    copy.record.data = copy_bytes(&next, record->data, record->data_size);
    copy.details.headers = copy_bytes(&next, copy.details.headers, copy.details.headers_size);
    if (copy.details.key != NULL) {
        copy.details.key = copy_bytes(&next, copy.details.key, copy.details.key_size);
    }
    tail->records[tail->count++] = copy;
    return true;
}

struct window {
    const struct weir_shard *shard;
    uint64_t begin, end;           /* offsets */
    struct weir_read_record first; /* its position only; arrival_ms 0: the window has no record */
    bool done;
};

static int add_records(struct tail *tail, struct window *window, const struct weir_records *records)
{
    window->done = records->at_tip || records->ended || records->next_offset >= window->end;
    if (records->count == 0 && !window->done) {
        return program_fail(tail->program, records->damaged ? WEIR_CORRUPT : WEIR_UNAVAILABLE,
                            "%s: %s", window->shard->id,
                            records->damaged ? "records are damaged on every reachable replica"
                            : records->archive_error != NULL ? records->archive_error
                                                             : "no broker responded in time");
    }
    int code = EXIT_CODE_OK;
    for (size_t i = 0; code == EXIT_CODE_OK && i < records->count &&
                       records->records[i].position.offset < window->end;
         i++) {
        const struct weir_read_record *record = &records->records[i];
        if (window->first.position.arrival_ms == 0) {
            window->first.position = record->position;
        }
        const struct weir_record_details *details = weir_records_details(records, i);
        struct shown_record shown;
        if (pick_wants(tail->program, tail->pick, record, details, &shown, &code) &&
            !add_copy(tail, record, details)) {
            return program_fail(tail->program, WEIR_NO_MEMORY, "out of memory");
        }
    }
    return code;
}

static int read_window(struct tail *tail, struct window *window)
{
    const struct program *program = tail->program;
    char start[WEIR_SEQUENCE_NUMBER_BYTES];
    tail_sequence_number(window->shard, window->begin, start);
    const struct weir_reader_options options = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                                .sequence_number = start,
                                                .confirm_tip = true,
                                                .deaggregate = program->deaggregate};
    struct weir_reader *reader = NULL;
    struct weir_error error = {0};
    if ((tail->pick->needs_details ? weir_reader_open_detailed : weir_reader_open)(
            program->client, tail->stream->name, window->shard->number, &options,
            program->timeout_ms, &reader, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    while (code == EXIT_CODE_OK && !window->done) {
        struct weir_records *records = NULL;
        code = weir_reader_get(reader, program->timeout_ms, &records, &error) == WEIR_OK
                   ? add_records(tail, window, records)
                   : program_error(program, &error);
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return code;
}

int tail_read_shard(struct tail *tail, uint32_t number)
{
    const struct weir_shard *shard = &tail->stream->shards[number];
    uint64_t size = tail->wanted < FIRST_WINDOW ? tail->wanted : FIRST_WINDOW;
    for (uint64_t end = shard->commit; size > 0 && end > shard->log_start; size *= 2) {
        struct window window = {.shard = shard, .end = end};
        window.begin = end - shard->log_start > size ? end - size : shard->log_start;
        int code = read_window(tail, &window);
        keep_newest(tail, tail->wanted);
        bool rest_is_too_old = tail->count == tail->wanted &&
                               window.first.position.arrival_ms != 0 &&
                               by_arrival(&window.first, &tail->records[0].record) <= 0;
        if (code != EXIT_CODE_OK || rest_is_too_old) {
            return code;
        }
        end = window.begin;
    }
    return EXIT_CODE_OK;
}

void tail_release(struct tail *tail)
{
    keep_newest(tail, 0);
    free(tail->records);
}

static bool has_offsets(const struct weir_shard *shard)
{
    return strcmp(shard->state, "DELETED") == 0 || strcmp(shard->state, "WAITING") == 0 ||
           (shard->status_known && (shard->open || !shard->takes_records));
}

int tail_describe(const struct program *program, const char *name, const uint32_t *only,
                  struct weir_stream **out)
{
    uint64_t until_ms = clock_steady_ms() + program->timeout_ms;
    for (;;) {
        struct weir_error error;
        if (weir_stream_describe(program->client, name, true, program->timeout_ms, out, &error) !=
            WEIR_OK) {
            return program_error(program, &error);
        }
        uint32_t i = 0, count = (*out)->shard_count;
        while (i < count && ((only != NULL && i != *only) || has_offsets(&(*out)->shards[i]))) {
            i++;
        }
        if (i == count) {
            return EXIT_CODE_OK;
        }
        weir_stream_free(*out);
        *out = NULL;
        if (clock_steady_ms() >= until_ms) {
            return program_fail(program, WEIR_UNAVAILABLE, "shard %u has no leader that responds",
                                i);
        }
        (void)poll(NULL, 0, RETRY_MS);
    }
}
