/* A101: the object with the cluster's keys is in the store before any state that needs them. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { RECOVERY_CHECK_LAGS = 600, RECOVERY_CHECK_MS_MAX = 3600 * 1000 };

bool recovery_take_reply(struct worker *worker, const Weir__ArchiveSyncReply *reply)
{
    struct recovery_view *view = &worker->recovery;
    struct recovery_key key;
    if (reply->recovery_digest == view->digest) {
        return true;
    }
    view->digest = 0;
    view->body.size = 0;
    if (reply->recovery_digest == 0) {
        return true;
    }
    if (reply->recovery.len == 0 ||
        !recovery_public_read(bytes_of_string(reply->settings->recovery_key), &key) ||
        buf_append(&view->body, reply->recovery.data, reply->recovery.len) != STATUS_OK) {
        return false;
    }
    recovery_key_id(&key, view->key_id);
    view->digest = reply->recovery_digest;
    return true;
}

struct recovery_search {
    char ending[2 * RECOVERY_ID_BYTES + 1];
    struct archive_name found;
    uint64_t newest_ms;
};

static enum status find_recovery(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct recovery_search *search = context;
    search->newest_ms = max_u64(search->newest_ms, archive_name_time(name));
    if (strstr(name, search->ending) != NULL && strcmp(name, search->found.text) > 0) {
        (void)snprintf(search->found.text, sizeof(search->found.text), "%s", name);
    }
    return STATUS_OK;
}

/* An old object stays the older one, although a drill or a restored backup still has its keys. */
static enum status store_recovery(struct archive_job *job, struct recovery_search *search,
                                  struct bytes body)
{
    const struct archive_io *io = job->io;
    enum status status = io->list(io->context, RECOVERY_FOLDER, find_recovery, search, &job->error);
    if (status == STATUS_OK && search->found.text[0] != '\0') {
        AUTO(buf_release) struct buf stored = {0};
        status = io->get(io->context, search->found.text, 0, body.size + 1, &stored, &job->error);
        if (status == STATUS_OK && bytes_equal(buf_bytes(&stored), body)) {
            return STATUS_OK;
        }
        bool is_lost =
            status == STATUS_NOT_FOUND || status == STATUS_DENIED || status == STATUS_CORRUPT;
        status = is_lost ? STATUS_OK : status;
    }
    char name[ARCHIVE_NAME_BYTES];
    (void)snprintf(name, sizeof(name), RECOVERY_FOLDER "%013" PRIu64 "%s",
                   max_u64(job->view.now_ms, search->newest_ms + 1), search->ending);
    return status == STATUS_OK ? archive_put(job, name, body) : status;
}

enum status recovery_upload(struct worker *worker, struct archive_job *job)
{
    struct recovery_view *view = &worker->recovery;
    const struct recovery_stored now = {view->digest, job->view.line, worker->location_version,
                                        worker->packs_forgotten};
    uint64_t now_ms = clock_steady_ms();
    if (view->digest == 0 ||
        (memcmp(&now, &view->stored, sizeof(now)) == 0 && now_ms < view->check_ms)) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf body = {0};
    if (buf_append(&body, view->body.data, view->body.size) != STATUS_OK) {
        return error_set(&job->error, STATUS_NO_MEMORY, "out of memory");
    }
    struct recovery_search search = {0};
    (void)snprintf(search.ending, sizeof(search.ending), "-%s-%016" PRIx64, view->key_id,
                   view->digest);
    worker_unlock(worker);
    enum status status = store_recovery(job, &search, buf_bytes(&body));
    worker_lock(worker);
    if (status == STATUS_OK) {
        view->stored = now;
        view->check_ms =
            now_ms + min_u64(RECOVERY_CHECK_LAGS * job->view.lag_ms, RECOVERY_CHECK_MS_MAX);
    }
    return status;
}
