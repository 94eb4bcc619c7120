#include "broker/stream/shard/spill.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/producer_rows.h"
#include "broker/stream/shard/token_filter.h"

enum {
    RESIDENT_TOKENS = TOKENS_ENCODED_MIN, /* stay in the table */
    CHUNK_TOKENS = 8192,
    CHUNK_BYTES = CHUNK_TOKENS * TOKEN_ENCODED_BYTES,
    CHUNKS_MAX = (TOKENS_MAX - RESIDENT_TOKENS) / CHUNK_TOKENS,
    SEARCHES_MAX = 256,
    RESULT_HOLD_MS = 1000,  /* longer than a broker's pause before it sends a put again */
    RESULT_AGE_MAX = 8,     /* a result is kept until so many chunks have come or gone */
    SPILL_RETRY_MS = 10000, /* of log time, after a failed write */
    WARNING_PAUSE_MS = 60000,
    FAILURE_SHOWN_MS = 10 * 60000,
};
static_assert((int)CHUNKS_MAX < (int)TOKEN_FILTER_SLOTS, "a slot is free for the next chunk");

struct spill_chunk {
    uint64_t base, end;   /* offsets; a truncation lowers the end */
    struct log_time time; /* of its newest token */
    uint32_t slot, crc;
};

/* Searches run on the store's reading thread, and other jobs on the one that syncs. Each completes
 * its tasks in order, and `closing` passes through both, so this struct outlives all jobs. A search
 * whose slot was used again meanwhile fails by the checksum, and is repeated. */
struct spill {
    struct task closing;
    struct shard *shard;
    struct store *store;
    int fd; /* set by the first write, before any read; negative: none */
    struct token_filter *filter;
    struct spill_chunk chunks[TOKEN_FILTER_SLOTS]; /* a ring */
    uint32_t first, count;
    struct list jobs; /* oldest first: those under way, and results */
    uint32_t pending;
    uint64_t retry_ms;
    uint64_t next_warning_ms, failing_until_ms;
    bool is_writing;
};

enum spill_job_type { SPILL_WRITE, SPILL_SEARCH, SPILL_SNAPSHOT, SPILL_ENCODE };

struct spill_job {
    struct task task;
    struct list node;
    struct spill *spill;
    enum spill_job_type type;
    enum status status;
    bool is_done, is_cancelled;
    uint32_t age;
    uint64_t held_until_ms;              /* SEARCH: it failed, or its call has not come back */
    uint64_t base, end;                  /* a truncation below `end` cancels the job */
    struct buf bytes;                    /* the chunk to write, or a snapshot */
    uint64_t kept;                       /* WRITE: the slots that stay in the filter */
    struct token_filter *filter;         /* WRITE: the new one */
    uint8_t call[CALL_TOKEN_CALL_BYTES]; /* SEARCH */
    struct token_table tokens;           /* what was read */
    uint32_t chunk_count;
    struct spill_chunk chunks[]; /* oldest first */
};

/* ---- on the store's threads ---- */

NODISCARD static enum status write_chunk(struct spill_job *job)
{
    struct spill *spill = job->spill;
    struct spill_chunk *chunk = &job->chunks[0];
    if (spill->fd < 0) {
        spill->fd = store_open_scratch(spill->store);
    }
    if (spill->fd < 0) {
        return disk_status(spill->fd);
    }
    job->filter = token_filter_with(spill->filter, job->kept, chunk->slot, buf_bytes(&job->bytes));
    if (job->filter == NULL) {
        return STATUS_NO_MEMORY;
    }
    chunk->crc = crc32c(0, job->bytes.data, CHUNK_BYTES);
    return disk_write_all(store_disk(spill->store), spill->fd, job->bytes.data, CHUNK_BYTES,
                          (uint64_t)chunk->slot * CHUNK_BYTES);
}

NODISCARD static enum status read_chunk(struct spill_job *job, const struct spill_chunk *chunk)
{
    AUTO(free_pointer) uint8_t *data = malloc(CHUNK_BYTES);
    if (data == NULL) {
        return STATUS_NO_MEMORY;
    }
    size_t got = 0;
    enum status status = disk_read_all(store_disk(job->spill->store), job->spill->fd, data,
                                       CHUNK_BYTES, (uint64_t)chunk->slot * CHUNK_BYTES, &got);
    if (status == STATUS_OK && (got != CHUNK_BYTES || crc32c(0, data, got) != chunk->crc)) {
        return STATUS_CORRUPT;
    }
    for (size_t at = 0; at < CHUNK_BYTES && status == STATUS_OK; at += TOKEN_ENCODED_BYTES) {
        if (job->type == SPILL_SEARCH && !call_token_is_alike(data + at, job->call)) {
            continue;
        }
        struct reader reader = reader_of(bytes_of(data + at, TOKEN_ENCODED_BYTES));
        struct batch_header h = {0};
        status = token_decode(&reader, &h);
        if (status == STATUS_OK && batch_end(&h) <= min_u64(chunk->end, job->end)) {
            status = token_table_add(&job->tokens, &h);
        }
    }
    if (job->type == SPILL_SEARCH && job->tokens.count > TOKENS_ALIKE_MAX) {
        token_table_drop(&job->tokens, job->tokens.count - TOKENS_ALIKE_MAX);
    }
    return status;
}

static void spill_job_run(struct task *task)
{
    struct spill_job *job = CONTAINER_OF(task, struct spill_job, task);
    if (job->type == SPILL_WRITE) {
        job->status = write_chunk(job);
        return;
    }
    job->status = STATUS_OK;
    for (uint32_t i = 0; i < job->chunk_count && job->status == STATUS_OK; i++) {
        job->status = read_chunk(job, &job->chunks[i]);
    }
    if (job->type != SPILL_SEARCH && job->status == STATUS_OK) {
        job->status = producer_snapshot_extend(&job->bytes, &job->tokens, job->base, job->end);
    }
}

static void close_spill_file(struct task *task)
{
    struct spill *spill = CONTAINER_OF(task, struct spill, closing);
    if (spill->fd >= 0) {
        const struct disk *disk = store_disk(spill->store);
        (void)disk->close(disk->context, spill->fd);
        spill->fd = -1;
    }
}

/* ---- jobs ---- */

static struct spill_chunk *chunk_at(struct spill *spill, uint32_t index)
{
    return &spill->chunks[(spill->first + index) % TOKEN_FILTER_SLOTS];
}

static uint64_t spill_now_ms(const struct spill *spill)
{
    const struct shards_hooks *hooks = &spill->shard->set->hooks;
    return hooks->now_ms(hooks->context);
}

/* One that is under way is freed when it is done. */
static void spill_job_drop(struct spill_job *job)
{
    list_remove(&job->node);
    job->is_cancelled = true;
    if (job->is_done) {
        buf_release(&job->bytes);
        token_table_clear(&job->tokens);
        free(job->filter);
        free(job);
    }
}

static void age_results(struct spill *spill)
{
    LIST_FOR_EACH_SAFE (node, &spill->jobs) {
        struct spill_job *job = CONTAINER_OF(node, struct spill_job, node);
        if (job->is_done && ++job->age > RESULT_AGE_MAX) {
            spill_job_drop(job);
        }
    }
}

/* Only now do the tokens leave the table, so a search always finds each of them once. */
static void add_written_chunk(struct spill *spill, struct spill_job *job)
{
    struct token_table *tokens = &spill->shard->producers->tokens;
    if (job->status != STATUS_OK) {
        spill->retry_ms = tokens->time.passed_ms + SPILL_RETRY_MS;
        return;
    }
    free(spill->filter);
    spill->filter = job->filter;
    job->filter = NULL;
    *chunk_at(spill, spill->count++) = job->chunks[0];
    token_table_drop(tokens, token_table_count_below(tokens, job->end));
    age_results(spill);
}

/* Also after a failed read: the snapshot still has the producers and the newest tokens. */
static void put_extended_snapshot(struct shard *shard, const struct spill_job *job)
{
    struct log_segment segment;
    if (!shard->set->out && shard_log_segment(shard->log, job->end, &segment) &&
        segment.base == job->end) {
        status_ignore(shard_log_put_producers(shard->log, job->end, buf_bytes(&job->bytes)),
                      "without it the next start reads more of the log");
        shards_schedule(shard->set);
    }
}

static bool has_read_a_dropped_chunk(const struct spill_job *job)
{
    return job->chunk_count > 0 &&
           (job->spill->count == 0 || job->chunks[0].base < chunk_at(job->spill, 0)->base);
}

static void spill_job_done(struct task *task)
{
    struct spill_job *job = CONTAINER_OF(task, struct spill_job, task);
    struct spill *spill = job->spill;
    spill->pending--;
    spill->is_writing = spill->is_writing && job->type != SPILL_WRITE;
    if (job->is_cancelled) {
        job->is_done = true;
        spill_job_drop(job);
        return;
    }
    if (job->status != STATUS_OK && !has_read_a_dropped_chunk(job)) {
        spill->failing_until_ms = spill_now_ms(spill) + FAILURE_SHOWN_MS;
    }
    if (job->status != STATUS_OK && spill_now_ms(spill) >= spill->next_warning_ms) {
        spill->next_warning_ms = spill_now_ms(spill) + WARNING_PAUSE_MS;
        trace(TRACE_WARNING, "shards", "shard %s: cannot %s its temporary file of call tokens: %s",
              SHARD_NAME(spill->shard->id), job->type == SPILL_WRITE ? "write" : "read",
              status_text(job->status));
    }
    if (job->type == SPILL_WRITE) {
        add_written_chunk(spill, job);
    } else if (job->type == SPILL_SNAPSHOT) {
        put_extended_snapshot(spill->shard, job);
    }
    job->is_done = true;
    job->held_until_ms = spill_now_ms(spill) + RESULT_HOLD_MS;
    bool has_result = job->type == SPILL_ENCODE || job->type == SPILL_SEARCH;
    if (!has_result) {
        spill_job_drop(job);
        spill_advance(spill->shard);
    }
}

/* With the chunks in `slots`, and room for one more. NULL: out of memory. */
static struct spill_job *spill_job_new(struct spill *spill, enum spill_job_type type,
                                       uint64_t slots)
{
    size_t room = (size_t)__builtin_popcountll(slots) + 1;
    struct spill_job *job = calloc(1, sizeof(*job) + room * sizeof(struct spill_chunk));
    if (job == NULL) {
        return NULL;
    }
    job->task = (struct task){.run = spill_job_run, .done = spill_job_done};
    job->spill = spill;
    job->type = type;
    job->status = STATUS_CANCELLED;
    for (uint32_t i = 0; i < spill->count; i++) {
        if ((slots >> chunk_at(spill, i)->slot & 1) != 0) {
            job->chunks[job->chunk_count++] = *chunk_at(spill, i);
        }
    }
    return job;
}

static void spill_job_submit(struct spill_job *job, uint64_t end)
{
    job->end = end;
    job->spill->pending++;
    list_push(&job->spill->jobs, &job->node);
    if (job->type == SPILL_SEARCH) {
        store_submit_read(job->spill->store, &job->task);
    } else {
        store_submit(job->spill->store, &job->task);
    }
}

bool spill_is_idle(const struct shard *shard)
{
    return shard->spill == NULL || shard->spill->pending == 0;
}

bool shard_token_file_has_failed(const struct shard *shard)
{
    return shard->spill != NULL && spill_now_ms(shard->spill) < shard->spill->failing_until_ms;
}

/* ---- changes ---- */

static void begin_chunk(struct spill *spill, const struct token_table *tokens)
{
    struct store_status disk;
    store_status(spill->store, &disk);
    const struct token_batch last = token_table_at(tokens, CHUNK_TOKENS - 1);
    uint64_t end = last.base + last.count;
    uint32_t count = 0;
    struct buf bytes = {0};
    bool is_ready = !disk.out && !disk.full &&
                    token_table_encode(tokens, end, TOKENS_MAX, &bytes, &count) == STATUS_OK &&
                    count == CHUNK_TOKENS;
    struct spill_job *job = is_ready ? spill_job_new(spill, SPILL_WRITE, 0) : NULL;
    if (job == NULL) {
        buf_release(&bytes);
        spill->retry_ms = tokens->time.passed_ms + SPILL_RETRY_MS;
        return;
    }
    job->bytes = bytes;
    job->chunks[0] =
        (struct spill_chunk){.base = tokens->oldest.base,
                             .end = end,
                             .time = token_table_time_at(tokens, CHUNK_TOKENS - 1),
                             .slot = (spill->first + spill->count) % TOKEN_FILTER_SLOTS};
    for (uint32_t i = spill->count == CHUNKS_MAX ? 1 : 0; i < spill->count; i++) {
        job->kept |= UINT64_C(1) << chunk_at(spill, i)->slot;
    }
    spill->is_writing = true;
    spill_job_submit(job, end);
}

static struct spill *spill_new(struct shard *shard)
{
    struct spill *spill = calloc(1, sizeof(*spill));
    if (spill != NULL) {
        spill->shard = shard;
        spill->store = shard->set->store;
        spill->fd = -1;
        list_init(&spill->jobs);
    }
    return spill;
}

void spill_advance(struct shard *shard)
{
    const struct token_table *tokens = &shard->producers->tokens;
    bool is_due = tokens->count >= RESIDENT_TOKENS + CHUNK_TOKENS;
    if (shard->spill == NULL && is_due) {
        shard->spill = spill_new(shard);
    }
    struct spill *spill = shard->spill;
    if (spill == NULL) {
        return;
    }
    while (spill->count > CHUNKS_MAX ||
           (spill->count > 0 &&
            chunk_at(spill, 0)->time.passed_ms + TOKEN_EXPIRY_MS < tokens->time.passed_ms)) {
        spill->first++;
        spill->count--;
        age_results(spill);
    }
    if (is_due && !spill->is_writing && tokens->time.passed_ms >= spill->retry_ms) {
        begin_chunk(spill, tokens);
    } else if (!is_due && spill->count == 0 && spill->pending == 0) {
        spill_close(shard);
    }
}

static void drop_jobs_above(struct spill *spill, uint64_t end)
{
    LIST_FOR_EACH_SAFE (node, &spill->jobs) {
        struct spill_job *job = CONTAINER_OF(node, struct spill_job, node);
        if (job->end > end) {
            spill_job_drop(job);
        }
    }
}

void spill_truncate(struct shard *shard, uint64_t end)
{
    struct spill *spill = shard->spill;
    if (spill == NULL || end == 0) {
        spill_close(shard);
        return;
    }
    drop_jobs_above(spill, end);
    while (spill->count > 0 && chunk_at(spill, spill->count - 1)->base >= end) {
        spill->count--;
    }
    if (spill->count > 0) {
        struct spill_chunk *last = chunk_at(spill, spill->count - 1);
        last->end = min_u64(last->end, end);
    }
}

static void spill_closed(struct task *task)
{
    struct spill *spill = CONTAINER_OF(task, struct spill, closing);
    close_spill_file(task); /* a store that closes has not run it */
    CHECK(spill->pending == 0);
    free(spill->filter);
    free(spill);
}

static void follow_searches(struct task *task)
{
    (void)task;
}

static void searches_ended(struct task *task)
{
    struct spill *spill = CONTAINER_OF(task, struct spill, closing);
    spill->closing = (struct task){.run = close_spill_file, .done = spill_closed};
    store_submit(spill->store, &spill->closing);
}

void spill_close(struct shard *shard)
{
    struct spill *spill = shard->spill;
    if (spill != NULL) {
        drop_jobs_above(spill, 0);
        shard->spill = NULL;
        spill->closing = (struct task){.run = follow_searches, .done = searches_ended};
        store_submit_read(spill->store, &spill->closing);
    }
}

/* ---- searching ---- */

/* False: there are too many searches. If new ones displaced results that are still awaited, a
 * storm of retries would never get one. */
static bool make_search_room(struct spill *spill)
{
    struct spill_job *spare = NULL;
    uint64_t now_ms = spill_now_ms(spill);
    uint32_t count = 0;
    LIST_FOR_EACH (node, &spill->jobs) {
        struct spill_job *job = CONTAINER_OF(node, struct spill_job, node);
        if (job->type == SPILL_SEARCH) {
            count++;
            spare = spare == NULL && job->is_done && job->held_until_ms <= now_ms ? job : spare;
        }
    }
    if (count == SEARCHES_MAX && spare != NULL) {
        spill_job_drop(spare);
        count--;
    }
    return count < SEARCHES_MAX;
}

/* Sets *out to the spilled tokens of the same call, or to NULL. */
NODISCARD static enum status recall(const struct shard *shard, const uint8_t *token,
                                    const struct token_table **out)
{
    struct spill *spill = shard->spill;
    uint64_t slots = spill != NULL ? token_filter_slots(spill->filter, token) : 0;
    uint64_t end = 0; /* of the newest chunk that may have it: an earlier result lacks that one */
    for (uint32_t i = 0; slots != 0 && i < spill->count; i++) {
        end = (slots >> chunk_at(spill, i)->slot & 1) != 0 ? chunk_at(spill, i)->end : end;
    }
    *out = NULL;
    if (end == 0) {
        return STATUS_OK;
    }
    LIST_FOR_EACH (node, &spill->jobs) {
        struct spill_job *job = CONTAINER_OF(node, struct spill_job, node);
        if (job->type == SPILL_SEARCH && job->end == end && call_token_is_alike(job->call, token)) {
            if (job->is_done && job->status != STATUS_OK) {
                if (spill_now_ms(spill) < job->held_until_ms) {
                    return STATUS_BUSY;
                }
                spill_job_drop(job);
                break;
            }
            job->held_until_ms = 0;
            *out = job->is_done ? &job->tokens : NULL;
            return job->is_done ? STATUS_OK : STATUS_BUSY;
        }
    }
    struct spill_job *search =
        make_search_room(spill) ? spill_job_new(spill, SPILL_SEARCH, slots) : NULL;
    if (search != NULL) {
        memcpy(search->call, token, sizeof(search->call));
        spill_job_submit(search, end);
    }
    return STATUS_BUSY;
}

enum status spill_find(const struct shard *shard, const struct batch_header *h,
                       struct token_batch *out)
{
    const struct token_table *older;
    enum status status = recall(shard, h->dedup_token, &older);
    if (status != STATUS_OK) {
        return status;
    }
    token_table_index(&shard->producers->tokens);
    *out = token_table_find_with(&shard->producers->tokens, older, h);
    return out->count > 0 ? STATUS_EXISTS : STATUS_OK;
}

/* ---- snapshots ---- */

/* The chunks that a snapshot of the segment from `base` to `end` may need. */
static uint64_t snapshot_slots(const struct shard *shard, uint64_t base, uint64_t end)
{
    if (shard->spill == NULL) {
        return 0;
    }
    uint64_t slots = 0;
    uint32_t tokens = token_table_count_below(&shard->producers->tokens, end);
    for (uint32_t i = shard->spill->count; i > 0; i--) {
        const struct spill_chunk *chunk = chunk_at(shard->spill, i - 1);
        /* One chunk more, because only a part of the newest may lie below the end. */
        if (chunk->base < end &&
            (chunk->end > base || tokens < TOKENS_ENCODED_MAX + CHUNK_TOKENS)) {
            slots |= UINT64_C(1) << chunk->slot;
            tokens += CHUNK_TOKENS;
        }
    }
    return slots;
}

static bool begin_snapshot(struct shard *shard, enum spill_job_type type, uint64_t base,
                           uint64_t end, struct buf *snapshot)
{
    uint64_t slots = snapshot_slots(shard, base, end);
    struct spill_job *job = slots != 0 ? spill_job_new(shard->spill, type, slots) : NULL;
    if (job == NULL) {
        return false;
    }
    job->base = base;
    job->bytes = *snapshot;
    *snapshot = (struct buf){0};
    spill_job_submit(job, end);
    return true;
}

bool spill_put_snapshot(struct shard *shard, uint64_t base, uint64_t end, struct buf *snapshot)
{
    /* The marks of named producers must be stored before the previous segment can be trimmed. Their
     * snapshots have room for few more tokens anyway. */
    bool is_urgent = producers_have_named(shard->producers) &&
                     token_table_count_below(&shard->producers->tokens, end) >= RESIDENT_TOKENS;
    return !is_urgent && begin_snapshot(shard, SPILL_SNAPSHOT, base, end, snapshot);
}

enum status spill_encode(struct shard *shard, uint64_t end, struct buf *out)
{
    out->size = 0;
    if (snapshot_slots(shard, end, end) == 0) {
        return producer_table_encode(shard->producers, end, out);
    }
    LIST_FOR_EACH (node, &shard->spill->jobs) {
        struct spill_job *job = CONTAINER_OF(node, struct spill_job, node);
        if (job->type != SPILL_ENCODE || job->end != end) {
            continue;
        }
        if (!job->is_done) {
            return STATUS_BUSY;
        }
        enum status status = buf_append(out, job->bytes.data, job->bytes.size);
        spill_job_drop(job);
        return status;
    }
    bool has_begun = producer_table_encode(shard->producers, end, out) == STATUS_OK &&
                     begin_snapshot(shard, SPILL_ENCODE, end, end, out);
    return has_begun ? STATUS_BUSY : STATUS_NO_MEMORY;
}

uint64_t spill_copy_limit(const struct shard *shard, uint64_t now_ms)
{
    uint64_t limit = UINT64_MAX;
    uint32_t valid = 0;
    for (uint32_t i = 0; shard->spill != NULL && i < shard->spill->count; i++) {
        const struct spill_chunk *chunk = chunk_at(shard->spill, i);
        if (chunk->time.append_ms + TOKEN_EXPIRY_MS >= now_ms &&
            valid + CHUNK_TOKENS <= TOKENS_ENCODED_MIN) {
            valid += CHUNK_TOKENS;
            limit = chunk->end;
        }
    }
    return limit;
}
