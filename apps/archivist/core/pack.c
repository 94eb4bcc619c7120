/* Packs: the newest batches of many quiet shards in one object, so that `lag` holds for them without
 * a request each. They need no lease, since whatever is committed is true (A1). */
#include "apps/archivist/core/internal.h"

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
