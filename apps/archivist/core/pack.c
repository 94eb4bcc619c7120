/* Packs: the newest batches of many quiet shards in one object, so that `lag` holds for them without
 * a request each. They need no lease, since whatever is committed is true (A1). */
#include <stdlib.h>

#include "apps/archivist/core/internal.h"
#include "base/array.h"

enum {
    DIRECTORY_GUESS_BYTES = 64 * 1024,
    CACHED_BYTES_MAX = 32 * 1024 * 1024,
    ROUND_MS_MAX = 3600 * 1000, /* a pack has no batch from so long after the time in its name */
};

/* ---- writing ---- */

void archive_pack_release(struct archive_pack *pack)
{
    buf_release(&pack->fragments);
    buf_release(&pack->batches);
}

static size_t fragment_count(const struct archive_pack *pack)
{
    return pack->fragments.size / sizeof(struct archive_fragment);
}

uint64_t archive_pack_bytes(const struct archive_pack *pack)
{
    size_t count = fragment_count(pack);
    return count == 0 ? 0 : archive_directory_bytes(count) + pack->batches.size;
}

static enum status add_fragment(struct archive_job *job, struct archive_pack *pack, uint64_t begin,
                                const struct chain *chain)
{
    const struct archive_fragment fragment = {.shard = job->row.shard,
                                              .begin = begin,
                                              .end = chain->tip.end,
                                              .bytes = chain->batches.size};
    uint64_t bytes = archive_directory_bytes(fragment_count(pack) + 1) + pack->batches.size;
    if (bytes + fragment.bytes > ARCHIVE_OBJECT_BYTES) {
        return STATUS_MORE;
    }
    enum status status = buf_reserve(&pack->fragments, sizeof(fragment));
    if (status == STATUS_OK) {
        status = buf_append(&pack->batches, chain->batches.data, chain->batches.size);
    }
    if (status == STATUS_OK) {
        status = buf_append(&pack->fragments, &fragment, sizeof(fragment));
    }
    return job_fail(job, status, "a pack");
}

enum status archive_pack_add(struct archive_job *job, struct archive_pack *pack,
                             struct archive_pack_cursor *cursor)
{
    const struct archive_row *row = &job->row;
    if (row->tip.is_sealed) {
        return STATUS_OK;
    }
    if (row->state != ARCHIVE_ACTIVE || row->chain_ms == 0 || !job_parents_are_archived(job)) {
        return STATUS_BUSY;
    }
    AUTO(chain_release) struct chain chain = {.tip = row->tip};
    if (cursor->chain_ms == row->chain_ms && cursor->end > row->tip.end) {
        chain.tip.end = cursor->end;
        chain.tip.crc = cursor->crc;
    }
    uint64_t begin = chain.tip.end;
    for (size_t from = 0;; from = chain.batches.size) {
        enum status status =
            job->io->fetch(job->io->context, row->shard, ARCHIVE_LEADER, chain.tip.end,
                           ARCHIVE_PIECE_BYTES_MIN, &chain.batches, &job->error);
        if (status != STATUS_OK) {
            return status;
        }
        size_t fetched = chain.batches.size - from;
        if (chain_take(&chain, row->shard, from, UINT64_MAX) != STATUS_OK || chain.is_full ||
            chain.batches.size >= ARCHIVE_PIECE_BYTES_MIN) {
            return STATUS_BUSY;
        }
        if (fetched == 0 || chain.tip.last_ms > job->view.now_ms) {
            break;
        }
    }
    enum status status =
        chain.tip.end == begin ? STATUS_OK : add_fragment(job, pack, begin, &chain);
    if (status == STATUS_OK) {
        *cursor = (struct archive_pack_cursor){row->chain_ms, chain.tip.end, chain.tip.crc};
    }
    return status;
}

enum status archive_pack_write(struct archive_job *job, struct archive_pack *pack, uint64_t worker,
                               uint64_t attempt)
{
    AUTO(archive_pack_release) struct archive_pack taken = *pack;
    *pack = (struct archive_pack){0};
    if (taken.fragments.size == 0) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf body = {0};
    const struct archive_name name =
        archive_pack_name(job->view.line, job->view.now_ms, worker, attempt);
    enum status status =
        archive_directory_encode((const void *)taken.fragments.data, fragment_count(&taken), &body);
    status =
        status == STATUS_OK ? buf_append(&body, taken.batches.data, taken.batches.size) : status;
    if (status != STATUS_OK) {
        return job_fail(job, status, name.text);
    }
    status = job->io->await_state(job->io->context, &job->error);
    return status == STATUS_OK ? archive_put(job, name.text, buf_bytes(&body)) : status;
}

/* ---- checking ---- */

struct census {
    uint64_t line, worker;
    const struct archive_pack_receipt *receipts;
    size_t count, found;
};

static enum status count_pack(void *context, const char *name, uint64_t bytes)
{
    struct census *census = context;
    const char *dash = strrchr(name, '-');
    uint64_t attempt = dash == NULL ? 0 : strtoull(dash + 1, NULL, 16);
    ARRAY_SEARCH(size_t, at, census->count, census->receipts[at].attempt < attempt);
    if (at < census->count && census->receipts[at].bytes == bytes) {
        const struct archive_pack_receipt *receipt = &census->receipts[at];
        const struct archive_name wanted =
            archive_pack_name(census->line, receipt->time_ms, census->worker, receipt->attempt);
        census->found += strcmp(name, wanted.text) == 0;
    }
    return STATUS_OK;
}

enum status archive_packs_check(struct archive_job *job, uint64_t worker,
                                const struct archive_pack_receipt *receipts, size_t count)
{
    struct census census = {
        .line = job->view.line, .worker = worker, .receipts = receipts, .count = count};
    const struct archive_name prefix = archive_line_prefix(job->view.line, "packs", "");
    enum status status =
        job->io->list(job->io->context, prefix.text, count_pack, &census, &job->error);
    return status == STATUS_OK && census.found < count
               ? error_set(&job->error, STATUS_NOT_FOUND,
                           "%zu of %zu packs in %s are missing or damaged", count - census.found,
                           count, prefix.text)
               : status;
}

/* ---- reading ---- */

static enum status derive_directory(struct archive_job *job, const char *name, struct buf *out)
{
    AUTO(buf_release) struct buf body = {0};
    struct archive_fragment *last = NULL;
    struct batch_header h;
    enum status status =
        job->io->get(job->io->context, name, 0, ARCHIVE_OBJECT_BYTES, &body, &job->error);
    for (size_t place = 0; status == STATUS_OK && archive_batch_find(buf_bytes(&body), &place, &h);
         place += batch_bytes(&h)) {
        if (last == NULL || last->shard != h.shard) {
            const struct archive_fragment next = {
                .shard = h.shard, .begin = h.base_offset, .place = place};
            if (buf_append(out, &next, sizeof(next)) != STATUS_OK) {
                return job_fail(job, STATUS_NO_MEMORY, name);
            }
            last = (void *)(out->data + out->size - sizeof(next));
        }
        last->end = batch_end(&h);
        last->bytes = place + batch_bytes(&h) - last->place;
    }
    return status;
}

enum status pack_get_directory(struct archive_job *job, const char *name, struct buf *out)
{
    const struct archive_io *io = job->io;
    AUTO(buf_release) struct buf body = {0};
    enum status status = io->get(io->context, name, 0, DIRECTORY_GUESS_BYTES, &body, &job->error);
    uint64_t bytes = body.size < 4 ? 0 : archive_directory_bytes(get_u32(body.data));
    if (status == STATUS_OK && bytes > body.size && body.size == DIRECTORY_GUESS_BYTES &&
        bytes <= ARCHIVE_OBJECT_BYTES) {
        status = io->get(io->context, name, body.size, bytes - body.size, &body, &job->error);
    }
    if (status == STATUS_OK) {
        status = job_fail(job, archive_directory_decode(buf_bytes(&body), out), name);
    }
    return status == STATUS_CORRUPT ? derive_directory(job, name, out) : status;
}

/* Blocks save requests, but are fetched again for each shard unless all fit the cache. */
enum status pack_get_fragment(struct archive_job *job, const struct archive_packs *packs,
                              const struct archive_packed *packed, struct buf *out)
{
    const struct archive_pack_ref *pack = &packs->packs[packed->pack];
    uint64_t from = min_u64(packed->fragment.place, pack->bytes);
    uint64_t size = min_u64(packed->fragment.bytes, pack->bytes - from);
    return job->row.state == ARCHIVE_RESTORING && packs->bytes <= CACHED_BYTES_MAX
               ? read_range(job, pack->name.text, pack->bytes, from, size, out)
               : job->io->get(job->io->context, pack->name.text, from, size, out, &job->error);
}

void archive_packs_release(struct archive_packs *packs)
{
    free(packs->packs);
    free(packs->fragments);
    *packs = (struct archive_packs){0};
}

struct loading {
    struct archive_job *job;
    struct archive_packs *out;
    bool is_restore;
};

static bool is_lacked(const struct loading *loading, const struct archive_fragment *fragment)
{
    const struct archive_job *job = loading->job;
    struct archive_row row;
    if (!loading->is_restore) {
        return fragment->shard == job->row.shard;
    }
    return job->io->find_row(job->io->context, fragment->shard, &row) &&
           row.state == ARCHIVE_RESTORING && fragment->end > row.tip.end;
}

static enum status load_pack(void *context, const char *name, uint64_t bytes)
{
    const struct loading *loading = context;
    struct archive_packs *all = loading->out;
    AUTO(buf_release) struct buf directory = {0};
    enum status status = upload_during_repair(loading->job);
    if (status != STATUS_OK) {
        return status;
    }
    status = archive_name_time(name) == 0 || strlen(name) >= ARCHIVE_NAME_BYTES
                 ? STATUS_NOT_FOUND
                 : pack_get_directory(loading->job, name, &directory);
    if (status == STATUS_DENIED && job_knows_line(loading->job, archive_name_line(name)) &&
        archive_name_time(name) > archive_name_time(all->withheld.text)) {
        memcpy(all->withheld.text, name, strlen(name) + 1);
    }
    if (status != STATUS_OK) {
        return job_is_damage(status) ? STATUS_OK : status;
    }
    if (!ARRAY_ROOM(all->packs, all->pack_count, all->pack_capacity)) {
        return job_fail(loading->job, STATUS_NO_MEMORY, name);
    }
    all->packs[all->pack_count] = (struct archive_pack_ref){.bytes = bytes};
    memcpy(all->packs[all->pack_count++].name.text, name, strlen(name));
    size_t count = all->fragment_count;
    const struct archive_fragment *fragments = (const void *)directory.data;
    for (size_t i = 0; i < directory.size / sizeof(*fragments); i++) {
        if (!is_lacked(loading, &fragments[i])) {
            continue;
        }
        if (!ARRAY_ROOM(all->fragments, all->fragment_count, all->fragment_capacity)) {
            return job_fail(loading->job, STATUS_NO_MEMORY, name);
        }
        all->fragments[all->fragment_count++] =
            (struct archive_packed){.fragment = fragments[i], .pack = all->pack_count - 1};
    }
    all->bytes += all->fragment_count > count ? bytes : 0;
    return STATUS_OK;
}

static int compare_fragments(const void *left, const void *right)
{
    const struct archive_fragment *a = &((const struct archive_packed *)left)->fragment;
    const struct archive_fragment *b = &((const struct archive_packed *)right)->fragment;
    return a->shard != b->shard   ? (a->shard < b->shard ? -1 : 1)
           : a->begin != b->begin ? (a->begin < b->begin ? -1 : 1)
                                  : (a->end > b->end) - (a->end < b->end);
}

static enum status load_line(struct loading *loading, uint64_t line)
{
    const struct archive_io *io = loading->job->io;
    return io->list(io->context, archive_line_prefix(line, "packs", "").text, load_pack, loading,
                    &loading->job->error);
}

/* Controllers that were restored after the state was taken have continued its logs there (A22). */
static enum status load_foreign_line(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct loading *loading = context;
    uint64_t line = archive_name_line(name);
    return line == 0 || job_knows_line(loading->job, line) ? STATUS_OK : load_line(loading, line);
}

static enum status load(struct archive_job *job, bool is_restore, struct archive_packs *out)
{
    struct loading loading = {.job = job, .out = out, .is_restore = is_restore};
    enum status status = STATUS_OK;
    for (size_t i = 0; i <= job->view.old_line_count && status == STATUS_OK; i++) {
        status = load_line(&loading, job_line(&job->view, i));
    }
    if (status == STATUS_OK && is_restore && job->view.old_line_count > 0) {
        status = job->io->list_lines(job->io->context, load_foreign_line, &loading, &job->error);
    }
    if (status != STATUS_OK) {
        archive_packs_release(out);
    }
    array_sort(out->fragments, out->fragment_count, sizeof(*out->fragments), compare_fragments);
    return status;
}

enum status archive_packs_load(struct archive_job *job, struct archive_packs *out)
{
    return load(job, true, out);
}

enum status packs_load_shard(struct archive_job *job, struct archive_packs *out)
{
    return load(job, false, out);
}

/* Below a known end, a withheld pack only leaves a hole, which a repair fills when it is back. */
enum status packs_check_withheld(struct archive_job *job, const struct archive_packs *packs)
{
    const struct archive_row *row = &job->row;
    const char *withheld = packs->withheld.text;
    uint64_t newest_ms = row->tip.last_ms;
    ARRAY_SEARCH(size_t, at, packs->fragment_count,
                 packs->fragments[at].fragment.shard < row->shard);
    for (; at < packs->fragment_count && packs->fragments[at].fragment.shard == row->shard; at++) {
        const char *name = packs->packs[packs->fragments[at].pack].name.text;
        if (archive_name_line(name) == archive_name_line(withheld)) {
            newest_ms = max_u64(newest_ms, archive_name_time(name));
        }
    }
    if (withheld[0] == '\0' || row->tip.is_sealed || job->view.packed_end != 0 ||
        (archive_name_time(withheld) + ROUND_MS_MAX < newest_ms && newest_ms <= job->view.now_ms)) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf directory = {0};
    enum status status = pack_get_directory(job, withheld, &directory);
    return status == STATUS_OK || status == STATUS_NOT_FOUND
               ? error_set(&job->error, STATUS_STALE, "the object %s is not withheld any more",
                           withheld)
               : status;
}
