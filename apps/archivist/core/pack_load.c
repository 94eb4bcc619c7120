/* Finds the fragments in packs. A repair looks into all packs. A restore leaves out those that a joined
 * pack has replaced, and has the others fetched once (A63). */
#include <stdlib.h>

#include "apps/archivist/core/internal.h"
#include "base/array.h"

enum {
    DIRECTORY_GUESS_BYTES = 64 * 1024,
    ROUND_MS_MAX = 3600 * 1000, /* a pack has no batch from so long after the time in its name */
};

/* ---- one pack ---- */

static enum status derive_directory(struct archive_job *job, const char *name, struct buf *out)
{
    AUTO(buf_release) struct buf body = {0};
    struct archive_fragment *last = NULL;
    struct batch_header h;
    enum status status =
        job->io->get(job->io->context, name, 0, ARCHIVE_OBJECT_BYTES, &body, &job->error);
    for (size_t place = 0; status == STATUS_OK && archive_batch_find(buf_bytes(&body), &place, &h);
         place += batch_bytes(&h)) {
        if (last == NULL || last->shard != h.shard || h.base_offset < last->end) {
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

enum status pack_read_directory(struct archive_job *job, const char *name, struct buf *body,
                                struct buf *out)
{
    const struct archive_io *io = job->io;
    enum status status = io->get(io->context, name, 0, DIRECTORY_GUESS_BYTES, body, &job->error);
    uint64_t bytes = body->size < 4 ? 0 : archive_directory_bytes(get_u32(body->data));
    if (status == STATUS_OK && bytes > body->size && body->size == DIRECTORY_GUESS_BYTES &&
        bytes <= ARCHIVE_OBJECT_BYTES) {
        status = io->get(io->context, name, body->size, bytes - body->size, body, &job->error);
    }
    return status == STATUS_OK ? job_fail(job, archive_directory_decode(buf_bytes(body), out), name)
                               : status;
}

enum status pack_get_directory(struct archive_job *job, const char *name, struct buf *out)
{
    AUTO(buf_release) struct buf body = {0};
    enum status status = pack_read_directory(job, name, &body, out);
    return status == STATUS_CORRUPT ? derive_directory(job, name, out) : status;
}

enum status pack_get_fragment(struct archive_job *job, const struct archive_packs *packs,
                              const struct archive_packed *packed, struct buf *out)
{
    const struct archive_pack_ref *pack = &packs->packs[packed->pack];
    uint64_t from = min_u64(packed->fragment.place, pack->bytes);
    uint64_t size = min_u64(packed->fragment.bytes, pack->bytes - from);
    return job->io->get(job->io->context, pack->name.text, from, size, out, &job->error);
}

/* ---- all packs ---- */

void archive_packs_release(struct archive_packs *packs)
{
    free(packs->packs);
    free(packs->fragments);
    *packs = (struct archive_packs){0};
}

struct listed_pack {
    struct archive_pack_ref ref;
    uint64_t line;
    struct archive_pack_span span; /* zeros: its name tells none */
};

struct loading {
    struct archive_job *job;
    struct archive_packs *out;
    bool is_restore;
    struct listed_pack *listed;
    size_t count, capacity;
    struct buf blocks; /* of struct archive_block: what is to be held next */
};

static void loading_release(struct loading *loading)
{
    free(loading->listed);
    buf_release(&loading->blocks);
}

static enum status note_pack(void *context, const char *name, uint64_t bytes)
{
    struct loading *loading = context;
    if (archive_name_time(name) == 0 || strlen(name) >= ARCHIVE_NAME_BYTES) {
        return STATUS_OK;
    }
    if (!ARRAY_ROOM(loading->listed, loading->count, loading->capacity)) {
        return job_fail(loading->job, STATUS_NO_MEMORY, name);
    }
    struct listed_pack *pack = &loading->listed[loading->count++];
    *pack = (struct listed_pack){.ref.bytes = bytes, .line = archive_name_line(name)};
    memcpy(pack->ref.name.text, name, strlen(name));
    if (!archive_name_span(name, &pack->span)) {
        pack->span = (struct archive_pack_span){0};
    }
    return upload_during_repair(loading->job);
}

/* A joined pack comes before all that it replaces. */
static int compare_listed_packs(const void *left, const void *right)
{
    const struct listed_pack *a = left, *b = right;
    const uint64_t keys[][2] = {{a->line, b->line},
                                {a->span.worker, b->span.worker},
                                {a->span.first, b->span.first},
                                {b->span.last, a->span.last}};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return strcmp(a->ref.name.text, b->ref.name.text);
}

/* `joined` comes before `pack`, or is NULL. */
static bool is_replaced_by(const struct listed_pack *pack, const struct listed_pack *joined)
{
    return joined != NULL && joined->span.is_joined && joined->line == pack->line &&
           joined->span.worker == pack->span.worker && pack->span.last <= joined->span.last;
}

static void want_block(struct loading *loading, const struct listed_pack *pack, uint64_t from,
                       uint64_t end)
{
    struct archive_block block = {.from = from, .size = end - from};
    memcpy(block.name, pack->ref.name.text, sizeof(block.name));
    status_ignore(buf_append(&loading->blocks, &block, sizeof(block)), "it is fetched when read");
}

static void hold_blocks(struct loading *loading)
{
    const struct archive_io *io = loading->job->io;
    if (loading->is_restore && io->hold != NULL && loading->blocks.size > 0) {
        io->hold(io->context, (const void *)loading->blocks.data,
                 loading->blocks.size / sizeof(struct archive_block));
    }
    loading->blocks.size = 0;
}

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

static enum status add_fragments(struct loading *loading, const struct listed_pack *pack,
                                 struct bytes directory)
{
    struct archive_packs *all = loading->out;
    if (!ARRAY_ROOM(all->packs, all->pack_count, all->pack_capacity)) {
        return job_fail(loading->job, STATUS_NO_MEMORY, pack->ref.name.text);
    }
    all->packs[all->pack_count++] = pack->ref;
    const struct archive_fragment *fragments = (const void *)directory.data;
    uint64_t from = UINT64_MAX, end = 0;
    for (size_t i = 0; i < directory.size / sizeof(*fragments); i++) {
        if (!is_lacked(loading, &fragments[i])) {
            continue;
        }
        if (!ARRAY_ROOM(all->fragments, all->fragment_count, all->fragment_capacity)) {
            return job_fail(loading->job, STATUS_NO_MEMORY, pack->ref.name.text);
        }
        all->fragments[all->fragment_count++] =
            (struct archive_packed){.fragment = fragments[i], .pack = all->pack_count - 1};
        if (fragments[i].bytes > 0) {
            from = min_u64(from, fragments[i].place);
            end = fragments[i].place + fragments[i].bytes;
        }
    }
    if (end > DIRECTORY_GUESS_BYTES) {
        want_block(loading, pack, from, end);
    }
    return STATUS_OK;
}

/* `status` is that of pack_read_directory(). Damage takes a whole chunk of an encrypted pack, and so
 * with the directory also batches of which nothing else tells. */
static bool has_lost_batches(const char *name, enum status status)
{
    return status == STATUS_CORRUPT && archive_name_cipher(name) == ARCHIVE_ENCRYPTED;
}

/* *out_is_sound: its directory could be read. */
static enum status load_pack(struct loading *loading, const struct listed_pack *pack,
                             bool *out_is_sound)
{
    struct archive_job *job = loading->job;
    struct archive_name *withheld = loading->out->withheld;
    const char *name = pack->ref.name.text;
    AUTO(buf_release) struct buf body = {0};
    AUTO(buf_release) struct buf directory = {0};
    enum status status = pack_read_directory(job, name, &body, &directory);
    *out_is_sound = status == STATUS_OK;
    bool has_sources = pack + 1 < loading->listed + loading->count &&
                       is_replaced_by(pack + 1, pack) && pack[1].span.first == pack->span.first;
    bool is_incomplete = has_lost_batches(name, status) && !has_sources;
    status = status == STATUS_CORRUPT ? derive_directory(job, name, &directory) : status;
    if ((status == STATUS_DENIED || is_incomplete) && job_knows_line(job, pack->line)) {
        loading->out->withheld_count++;
        if (archive_name_time(name) > archive_name_time(withheld[0].text)) {
            withheld[1] = withheld[0];
            withheld[0] = pack->ref.name;
        } else if (archive_name_time(name) > archive_name_time(withheld[1].text)) {
            withheld[1] = pack->ref.name;
        }
    }
    return status == STATUS_OK     ? add_fragments(loading, pack, buf_bytes(&directory))
           : job_is_damage(status) ? STATUS_OK
                                   : status;
}

static enum status load_listed(struct loading *loading)
{
    array_sort(loading->listed, loading->count, sizeof(*loading->listed), compare_listed_packs);
    const struct listed_pack *joined = NULL;
    for (size_t i = 0; i < loading->count && loading->is_restore; i++) {
        if (!is_replaced_by(&loading->listed[i], joined)) {
            joined = &loading->listed[i];
            want_block(loading, joined, 0, DIRECTORY_GUESS_BYTES);
        }
    }
    hold_blocks(loading);
    joined = NULL;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < loading->count && status == STATUS_OK; i++) {
        const struct listed_pack *pack = &loading->listed[i];
        bool is_sound = false;
        if (!loading->is_restore || !is_replaced_by(pack, joined)) {
            status = load_pack(loading, pack, &is_sound);
            joined = is_sound || ARCHIVE_MUTANT(DAMAGED_JOIN_HIDES) ? pack : joined;
        }
        status = status == STATUS_OK ? upload_during_repair(loading->job) : status;
    }
    if (status == STATUS_OK) {
        hold_blocks(loading);
    }
    return status;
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
    return io->list(io->context, archive_line_prefix(line, "packs", "").text, note_pack, loading,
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
    AUTO(loading_release)
    struct loading loading = {.job = job, .out = out, .is_restore = is_restore};
    enum status status = STATUS_OK;
    for (size_t i = 0; i <= job->view.old_line_count && status == STATUS_OK; i++) {
        status = load_line(&loading, job_line(&job->view, i));
    }
    if (status == STATUS_OK && is_restore && job->view.old_line_count > 0) {
        status = job->io->list_lines(job->io->context, load_foreign_line, &loading, &job->error);
    }
    status = status == STATUS_OK ? load_listed(&loading) : status;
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
    bool is_in[2] = {false}; /* then its last batches there lie behind the damage */
    uint64_t newest_ms = row->tip.last_ms;
    ARRAY_SEARCH(size_t, first, packs->fragment_count,
                 packs->fragments[first].fragment.shard < row->shard);
    size_t end = first;
    for (; end < packs->fragment_count && packs->fragments[end].fragment.shard == row->shard;
         end++) {
        const char *name = packs->packs[packs->fragments[end].pack].name.text;
        is_in[0] |= strcmp(name, packs->withheld[0].text) == 0;
        is_in[1] |= strcmp(name, packs->withheld[1].text) == 0;
    }
    if (is_in[0] && is_in[1] && packs->withheld_count == 2) {
        return STATUS_OK;
    }
    const char *withheld = packs->withheld[is_in[0]].text;
    for (size_t at = first; at < end; at++) {
        const char *name = packs->packs[packs->fragments[at].pack].name.text;
        if (archive_name_line(name) == archive_name_line(withheld)) {
            newest_ms = max_u64(newest_ms, archive_name_time(name));
        }
    }
    if (withheld[0] == '\0' || row->tip.is_sealed || job->view.packed_end != 0 ||
        (archive_name_time(withheld) + ROUND_MS_MAX < newest_ms && newest_ms <= job->view.now_ms)) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf body = {0};
    AUTO(buf_release) struct buf directory = {0};
    job->io->forget(job->io->context, withheld);
    enum status status = pack_read_directory(job, withheld, &body, &directory);
    if (has_lost_batches(withheld, status)) {
        return error_set(&job->error, STATUS_DENIED,
                         "the object %s is damaged: put it back, or delete it to go on without its "
                         "records",
                         withheld);
    }
    status = status == STATUS_CORRUPT ? derive_directory(job, withheld, &directory) : status;
    return status == STATUS_OK || status == STATUS_NOT_FOUND || status == STATUS_CORRUPT
               ? error_set(&job->error, STATUS_STALE, "the object %s is not withheld any more",
                           withheld)
               : status;
}
