/* What the store still has of an erasure's records. It goes by listings and not by rows, so that it also
 * finds orphans, old lines, and objects whose deletion the store has refused. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/archivist/core/internal.h"
#include "base/cleanup.h"

enum { LATE_PACK_MS = 3600 * 1000 }; /* a worker that was frozen may write one so late */

struct remains_search {
    struct archive_job *job;
    const struct archive_erased *erased;
};

static enum status report_remains(struct archive_job *job, const char *name)
{
    return error_set(&job->error, STATUS_EXISTS,
                     "it deletes objects such as %s after one to three times --keep", name);
}

static enum status look_at_piece(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    const struct remains_search *s = context;
    struct archive_name whole;
    enum archive_kind kind;
    struct archive_object object;
    const char *own = archive_name_unfinished(name, &whole) ? whole.text : name;
    uint64_t shard = archive_name_shard(own);
    return archive_name_parse(own, shard, &kind, &object) && kind == ARCHIVE_PIECE &&
                   object.begin < s->erased->below(s->erased->context, shard)
               ? report_remains(s->job, name)
               : STATUS_OK;
}

/* One that is unfinished or cannot be read may have anything. */
static enum status look_at_pack(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    const struct remains_search *s = context;
    AUTO(buf_release) struct buf directory = {0};
    struct archive_name whole;
    bool is_unfinished = archive_name_unfinished(name, &whole);
    uint64_t time_ms = archive_name_time(is_unfinished ? whole.text : name);
    if (time_ms == 0 || time_ms > s->erased->time_ms + (is_unfinished ? 0 : LATE_PACK_MS)) {
        return STATUS_OK;
    }
    enum status status =
        is_unfinished ? STATUS_CORRUPT : pack_get_directory(s->job, name, &directory);
    const struct archive_fragment *fragments = (const void *)directory.data;
    for (size_t i = 0; status == STATUS_OK && i < directory.size / sizeof(*fragments); i++) {
        if (fragments[i].bytes > 0 &&
            fragments[i].begin < s->erased->below(s->erased->context, fragments[i].shard)) {
            return report_remains(s->job, name);
        }
    }
    return job_is_damage(status) ? report_remains(s->job, name) : status;
}

enum status archive_find_remains(struct archive_job *job, const struct archive_erased *erased)
{
    struct remains_search s = {job, erased};
    const struct archive_io *io = job->io;
    enum status status = STATUS_OK;
    for (size_t i = 0; i <= erased->stream_count && status == STATUS_OK; i++) {
        bool of_packs = i == erased->stream_count;
        char folder[16] = "packs";
        if (!of_packs) {
            (void)snprintf(folder, sizeof(folder), "%" PRIu32, erased->streams[i]);
        }
        for (size_t age = 0; age <= job->view.old_line_count && status == STATUS_OK; age++) {
            status = io->list(io->context,
                              archive_line_prefix(job_line(&job->view, age), folder, "").text,
                              of_packs ? look_at_pack : look_at_piece, &s, &job->error);
        }
    }
    return status;
}
