/* A lane's requests to the object store, directly and through the cache. */
#include <stdio.h>

#include "apps/archivist/server/worker.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "lib/archive/local.h"

enum {
    RETRIED_WITHIN_MS = 30000,
    STUCK_WITHIN_MS = 5000,
    UNREADABLE_MS = 15000, /* an object that has given server errors for so long is withheld */
};

/* ---- failures ---- */

/* With the lock. A read that succeeds says nothing of a store that may only be read, and a small
 * write nothing of one that is nearly full, unless the large one is no longer tried. */
static bool ends_failure(const struct worker *worker, enum store_method method, uint64_t put_bytes)
{
    if (method != STORE_PUT) {
        return method == worker->failing_method && worker->failed_bytes == 0;
    }
    return put_bytes >= worker->failed_bytes ||
           clock_steady_ms() > worker->failed_ms + RETRIED_WITHIN_MS;
}

void store_note(struct worker *worker, enum store_method method, uint64_t put_bytes,
                enum status status, const struct error *error)
{
    bool has_failed = status != STATUS_OK && status != STATUS_CANCELLED;
    atomic_fetch_add(&worker->failures, has_failed);
    if (has_failed) {
        worker_suspect(worker->process, ALL_SHARDS, "store");
    }
    worker_lock(worker);
    bool was_failing = worker->failing_since_ms != 0;
    if (has_failed) {
        (void)snprintf(worker->store_error, sizeof(worker->store_error), "%s", error->text);
        worker->failing_since_ms = was_failing ? worker->failing_since_ms : clock_steady_ms();
        worker->failing_method = method;
        worker->failed_ms = clock_steady_ms();
        worker->failed_bytes = max_u64(worker->failed_bytes, put_bytes);
    } else if (status == STATUS_OK && ends_failure(worker, method, put_bytes)) {
        bool awaits_read = method == STORE_PUT && worker->failing_method == STORE_GET;
        worker->failing_since_ms = awaits_read ? worker->failing_since_ms : 0;
        worker->failed_bytes = 0;
    }
    bool is_failing = worker->failing_since_ms != 0;
    worker_unlock(worker);
    if (is_failing != was_failing) {
        trace(has_failed ? TRACE_WARNING : TRACE_INFO, "store", "%s",
              has_failed ? error->text : "requests succeed again");
    }
}

static void trouble_note(struct trouble *trouble, const char *name, bool is_same,
                         const struct error *error)
{
    trouble->last_ms = clock_steady_ms();
    trouble->first_ms = is_same && trouble->first_ms != 0 ? trouble->first_ms : trouble->last_ms;
    trouble->error = *error;
    (void)snprintf(trouble->name.text, sizeof(trouble->name.text), "%s", name);
}

static bool trouble_is_recent(const struct trouble *trouble, uint64_t within_ms)
{
    return trouble->first_ms != 0 && clock_steady_ms() < trouble->last_ms + within_ms;
}

void store_note_stuck(struct worker *worker, const struct error *error)
{
    struct trouble *stuck = &worker->stuck_job;
    trouble_note(stuck, "", trouble_is_recent(stuck, STUCK_WITHIN_MS), error);
}

void store_report(const struct worker *worker, Weir__ArchiveSync *out)
{
    if (worker->failing_since_ms != 0) {
        memcpy(out->error, worker->store_error, ERROR_TEXT_BYTES);
        out->failing_ms = clock_steady_ms() - worker->failing_since_ms;
    } else if (trouble_is_recent(&worker->stuck_job, STUCK_WITHIN_MS)) {
        memcpy(out->error, worker->stuck_job.error.text, ERROR_TEXT_BYTES);
        out->failing_ms = worker->stuck_job.last_ms - worker->stuck_job.first_ms;
        out->is_withheld = worker->is_withheld;
    }
    if (trouble_is_recent(&worker->undeleted, 2 * worker->view.keep_ms + STUCK_WITHIN_MS)) {
        memcpy(out->delete_error, worker->undeleted.error.text, ERROR_TEXT_BYTES);
    }
}

/* ---- objects ---- */

struct object store_object(const struct lane *lane, const char *name, char key[STORE_KEY_BYTES])
{
    (void)snprintf(key, STORE_KEY_BYTES, "%s%s", lane->location.root, name);
    return (struct object){.bucket = lane->location.bucket, .key = bytes_of_string(key)};
}

static enum status count(struct lane *lane, enum store_method method, uint64_t put_bytes,
                         enum status status, struct error *error)
{
    bool is_absent = method == STORE_GET && status == STATUS_NOT_FOUND;
    atomic_fetch_add(&lane->worker->requests[method], 1);
    store_note(lane->worker, method, put_bytes, is_absent ? STATUS_OK : status, error);
    bool seems_damage =
        status == STATUS_NOT_FOUND || status == STATUS_DENIED || status == STATUS_CORRUPT;
    return seems_damage && !is_absent ? (error->status = STATUS_UNAVAILABLE) : status;
}

static enum status put(void *context, const char *name, struct bytes body, struct error *error)
{
    struct lane *lane = context;
    char key[STORE_KEY_BYTES];
    struct object object = store_object(lane, name, key);
    object.body = body;
    object.confirm = presence_confirm_current;
    object.context = lane;
    enum status status = site_permit(lane, STORE_PUT, error);
    status = status == STATUS_OK ? presence_confirm(lane, false, error) : status;
    status = status == STATUS_OK ? encryption_put(lane, name, &object, error) : status;
    atomic_fetch_add(&lane->worker->uploaded_bytes, status == STATUS_OK ? body.size : 0);
    return count(lane, STORE_PUT, body.size, status, error);
}

static bool is_answer_or_ours(enum status status)
{
    return status == STATUS_OK || status == STATUS_NOT_FOUND || status == STATUS_CANCELLED ||
           status == STATUS_NO_MEMORY;
}

static enum status get_once(struct lane *lane, const char *name, struct objects_range range,
                            struct buf *out, struct error *error)
{
    char key[STORE_KEY_BYTES];
    const struct object object = store_object(lane, name, key);
    size_t before = out->size;
    enum status status =
        objects_get_range(lane->objects, &lane->location.target, &object, range, out, error);
    atomic_fetch_add(&lane->worker->fetched_bytes, out->size - before);
    out->size = status == STATUS_OK ? out->size : before;
    return status;
}

/* Notes whether the object has failed while the store served others. True: it has for long. */
static bool stays_unread(struct worker *worker, const char *name, bool fails_alone,
                         const struct error *error)
{
    struct trouble *unread = &worker->unread[archive_worker_hash(name) % UNREAD_MAX];
    worker_lock(worker);
    bool is_same = strcmp(unread->name.text, name) == 0;
    if (fails_alone) {
        trouble_note(unread, name, is_same, error);
    } else if (is_same) {
        unread->first_ms = 0;
    }
    bool is_long = fails_alone && unread->last_ms >= unread->first_ms + UNREADABLE_MS;
    worker_unlock(worker);
    return is_long;
}

/* An object is withheld if it fails before and after the marker is read. */
static enum status get(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error)
{
    struct lane *lane = context;
    const struct objects_range plain = {from, size}, range = encryption_range(name, plain);
    size_t before = out->size;
    struct error why;
    if (size == 0 || (lane->spool != NULL && spool_get(lane->spool, name, from, size, out))) {
        return STATUS_OK;
    }
    enum status status = get_once(lane, name, range, out, error);
    bool fails_alone = !is_answer_or_ours(status) && presence_serves_reads(lane);
    if (fails_alone) {
        status = get_once(lane, name, range, out, error);
        fails_alone = !is_answer_or_ours(status);
    }
    if (stays_unread(lane->worker, name, fails_alone, error) ||
        (fails_alone && status != STATUS_UNAVAILABLE)) {
        why = *error;
        atomic_fetch_add(&lane->worker->failures, 1);
        (void)count(lane, STORE_GET, 0, STATUS_OK, error);
        return error_set(error, STATUS_DENIED, "the store withholds the object %s: %s", name,
                         why.text);
    }
    if (status == STATUS_NOT_FOUND && presence_confirm(lane, true, &why) != STATUS_OK) {
        *error = why;
        status = why.status;
    }
    status = count(lane, STORE_GET, 0, status, error);
    return status == STATUS_OK ? encryption_open(lane, name, plain, out, before, error) : status;
}

/* No repair makes use of these again, so their deletion may be repeated at any time. */
static bool is_garbage_for_good(const char *name)
{
    return strstr(name, "/heads/") != NULL || strstr(name, "/state/") != NULL ||
           strstr(name, "/cuts/") != NULL;
}

static void note_deletion(struct worker *worker, const char *name, const struct error *rejection)
{
    struct trouble *undeleted = &worker->undeleted;
    worker_lock(worker);
    bool is_new = undeleted->first_ms == 0;
    if (rejection != NULL &&
        (is_new || is_garbage_for_good(name) || !is_garbage_for_good(undeleted->name.text))) {
        trouble_note(undeleted, name, true, rejection);
    } else if (rejection == NULL && strcmp(name, undeleted->name.text) == 0) {
        *undeleted = (struct trouble){0};
    }
    worker_unlock(worker);
    if (rejection != NULL && is_new) {
        trace(TRACE_WARNING, "store", "cannot delete %s: %s", name, rejection->text);
    }
}

/* Where the stream's ID begins in the key of a shard's object; 0 for other objects. */
static size_t stream_id_at(const struct lane *lane, const char *name)
{
    const char *slash = strchr(name, '/');
    bool is_of_shard = slash != NULL && slash[1] >= '0' && slash[1] <= '9';
    return is_of_shard ? strlen(lane->location.root) + (size_t)(slash + 1 - name) : 0;
}

/* Uploads do not depend on deletions, so a rejection is reported apart from other failures. */
static enum status remove_object(void *context, const char *name, struct error *error)
{
    struct lane *lane = context;
    char key[STORE_KEY_BYTES];
    struct object object = store_object(lane, name, key);
    object.prune_from = stream_id_at(lane, name);
    if (worker_is_stopping(lane->worker)) {
        return error_set(error, STATUS_CANCELLED, "the worker is stopping");
    }
    enum status status = site_permit(lane, STORE_DELETE, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = objects_delete(lane->objects, &lane->location.target, &object, error);
    if (!is_answer_or_ours(status) && presence_serves_reads(lane)) {
        status = objects_delete(lane->objects, &lane->location.target, &object, error);
        if (!is_answer_or_ours(status)) {
            atomic_fetch_add(&lane->worker->requests[STORE_DELETE], 2);
            atomic_fetch_add(&lane->worker->failures, 1);
            note_deletion(lane->worker, name, error);
            return error->status = STATUS_DENIED;
        }
    }
    if (status == STATUS_OK) {
        note_deletion(lane->worker, name, NULL);
    }
    return count(lane, STORE_DELETE, 0, status, error);
}

void store_retry_deletion(struct lane *lane)
{
    struct archive_job job;
    worker_lock(lane->worker);
    const struct archive_name name = lane->worker->undeleted.name;
    bool is_due = is_garbage_for_good(name.text) && lane_begin(lane, NULL, &job) &&
                  (archive_name_line(name.text) == job.view.line || job.view.owns_old_lines);
    worker_unlock(lane->worker);
    if (is_due) {
        status_ignore(remove_object(lane, name.text, &job.error), "it is noted");
    }
}

/* ---- listings ---- */

struct visitor {
    archive_visit *visit;
    void *context;
    const char *after; /* as in objects_listing */
    size_t root_bytes;
    bool hides_clear;   /* A93 */
    enum status status; /* its own failure is not the store's */
};

static enum status visit_key(void *context, const char *key, uint64_t bytes)
{
    struct visitor *visitor = context;
    size_t length = strlen(key);
    if (length > visitor->root_bytes && length - visitor->root_bytes < ARCHIVE_NAME_BYTES) {
        const char *name = key + visitor->root_bytes;
        enum archive_cipher cipher = archive_name_cipher(name);
        if (cipher != ARCHIVE_CLEAR || !visitor->hides_clear) {
            bytes = cipher == ARCHIVE_ENCRYPTED ? cipher_plain_bytes(bytes) : bytes;
            visitor->status = visitor->visit(visitor->context, name, bytes);
        }
    }
    return visitor->status;
}

/* A key from the time of release 1.2 may be allowed only the lines. Then it can write no claim either. */
static bool may_lack_claims(struct lane *lane, const char *prefix)
{
    worker_lock(lane->worker);
    bool may_lack = lane->worker->site.may_lack_claims && strcmp(prefix, CLAIM_PREFIX) == 0;
    worker_unlock(lane->worker);
    return may_lack;
}

/* Repairs adopt the objects that they find, and sweeps delete what those replace. */
static enum status walk(struct lane *lane, const char *prefix, bool only_folders,
                        struct visitor *visitor, struct error *error)
{
    char key[STORE_KEY_BYTES];
    const struct objects_listing listing = {.bucket = store_object(lane, prefix, key).bucket,
                                            .prefix = key,
                                            .after = visitor->after,
                                            .only_folders = only_folders,
                                            .must_be_durable = !only_folders,
                                            .visit = visit_key,
                                            .context = visitor};
    visitor->root_bytes = strlen(lane->location.root);
    worker_lock(lane->worker);
    visitor->hides_clear = lane->worker->encryption.refuses_clear;
    worker_unlock(lane->worker);
    enum status status = presence_confirm(lane, false, error);
    if (status == STATUS_OK) {
        status = objects_each(lane->objects, &lane->location.target, &listing, error);
        status = status == STATUS_DENIED && may_lack_claims(lane, prefix) ? STATUS_OK : status;
    }
    return visitor->status != STATUS_OK ? visitor->status
                                        : count(lane, STORE_LIST, 0, status, error);
}

static enum status list(void *context, const char *prefix, archive_visit *visit, void *visitor,
                        struct error *error)
{
    return walk(context, prefix, false, &(struct visitor){.visit = visit, .context = visitor},
                error);
}

static enum status list_after(void *context, const char *prefix, const char *after,
                              archive_visit *visit, void *visitor, struct error *error)
{
    char key[STORE_KEY_BYTES];
    (void)store_object(context, after, key);
    return walk(context, prefix, false,
                &(struct visitor){.visit = visit, .context = visitor, .after = key}, error);
}

static enum status list_lines(void *context, archive_visit *visit, void *visitor,
                              struct error *error)
{
    return walk(context, "", true, &(struct visitor){.visit = visit, .context = visitor}, error);
}

/* ---- through the cache ---- */

static enum status read_block(void *context, const struct archive_block *block, uint64_t at,
                              uint64_t size, struct buf *out, struct error *error)
{
    const struct cache_source source = {.context = context, .get = get};
    return cache_read(((struct lane *)context)->worker->cache, &source, block, at, size, out,
                      error);
}

static void prefetch(void *context, const struct archive_block *block)
{
    cache_prefetch(((struct lane *)context)->worker->cache, block);
}

static void forget(void *context, const char *name)
{
    struct lane *lane = context;
    cache_forget(lane->worker->cache, name);
    lane->spool = NULL; /* others share it, so the rest of this job reads past it */
}

/* Readers retry, so a thread does not repeat itself. */
static void on_damage(void *context, const struct error *why)
{
    static _Thread_local struct error last;
    (void)context;
    if (strcmp(last.text, why->text) != 0) {
        last = *why;
        trace(TRACE_ERROR, "archive", "%s", why->text);
    }
}

void store_connect(struct archive_io *io)
{
    io->put = put;
    io->get = get;
    io->remove = remove_object;
    io->list = list;
    io->list_after = list_after;
    io->list_lines = list_lines;
    io->hold = spool_hold;
    io->read = read_block;
    io->prefetch = prefetch;
    io->forget = forget;
    io->on_damage = on_damage;
}
