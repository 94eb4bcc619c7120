/* A27: an empty store is not believed. A target that names another place, or a directory that is not
 * mounted, would take uploads that no restore finds, and make every object look missing.
 *
 * Uploads go on for a moment after a bucket was emptied, so new objects prove nothing. Each line has
 * a marker, which is written again only beside an old object. Reading it also tells a store that
 * withholds one object from one that serves nothing.
 *
 * One path can name a different directory on each machine, and an old copy has a marker too. So in a
 * directory, every look must also find the newest state that any worker has reported. */
#include <stdio.h>

#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { UPLOAD_MS = 60000 }; /* a pack or a state may be named so long before it arrives */

#define MARKER_TEXT "weir-archivist looks for this object to know that the store is there.\n"

/* ---- requests, which are not noted as failures ---- */

static enum status list_below(struct lane *lane, const char *prefix, bool only_folders,
                              archive_visit *visit, void *context, struct error *error)
{
    char key[STORE_KEY_BYTES];
    const struct objects_listing listing = {.bucket = store_object(lane, prefix, key).bucket,
                                            .prefix = key,
                                            .only_folders = only_folders,
                                            .visit = visit,
                                            .context = context};
    atomic_fetch_add(&lane->worker->requests[STORE_LIST], 1);
    enum status status = objects_each(lane->objects, &lane->location.target, &listing, error);
    return status == STATUS_NOT_FOUND ? (error->status = STATUS_UNAVAILABLE) : status;
}

static enum status read_object(struct lane *lane, const char *name, struct error *error)
{
    char key[STORE_KEY_BYTES];
    const struct object object = store_object(lane, name, key);
    AUTO(buf_release) struct buf body = {0};
    atomic_fetch_add(&lane->worker->requests[STORE_GET], 1);
    return objects_get_range(lane->objects, &lane->location.target, &object,
                             (struct objects_range){0, 1}, &body, error);
}

/* And reads it back. */
static enum status write_object(struct lane *lane, const char *name, struct error *error)
{
    char key[STORE_KEY_BYTES];
    struct object object = store_object(lane, name, key);
    object.body = bytes_of_string(MARKER_TEXT);
    atomic_fetch_add(&lane->worker->requests[STORE_PUT], 1);
    enum status status = objects_put(lane->objects, &lane->location.target, &object, error);
    return status == STATUS_OK ? read_object(lane, name, error) : status;
}

/* ---- looking. A visitor returns MORE when it has found something ---- */

static enum status find_any(void *context, const char *key, uint64_t bytes)
{
    (void)context, (void)key, (void)bytes;
    return STATUS_MORE;
}

/* One that was there at the last look. */
static enum status find_old(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    struct lane *lane = context;
    struct worker *worker = lane->worker;
    const char *name = key + strnlen(key, strlen(lane->location.root));
    uint64_t shard = archive_name_shard(name), time_ms = archive_name_time(name);
    enum archive_kind kind;
    struct archive_object object;
    worker_lock(worker);
    const struct slot *slot = slot_find(worker, shard);
    bool is_old = archive_name_parse(name, shard, &kind, &object)
                      ? slot != NULL && object.end <= slot->confirmed_end
                      : time_ms != 0 && time_ms + UPLOAD_MS < worker->presence.cluster_ms;
    worker_unlock(worker);
    return is_old ? STATUS_MORE : STATUS_OK;
}

/* ---- old copies of a directory ---- */

/* A state with at least this index and time. */
struct state_search {
    uint64_t index, time_ms;
    size_t root_bytes;
    struct archive_name found;
};

static enum status find_state(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    struct state_search *search = context;
    if (archive_name_index(key) < search->index || archive_name_time(key) < search->time_ms) {
        return STATUS_OK;
    }
    (void)snprintf(search->found.text, sizeof(search->found.text), "%s",
                   key + strnlen(key, search->root_bytes));
    return STATUS_MORE;
}

/* With the lock: the row with the newest record, of those with a head in this line. NULL: none.
 * It is searched for once, since each request needs it. */
static const struct archive_row *newest_row(struct worker *worker, uint64_t line)
{
    const struct slot *known = slot_find(worker, worker->presence.newest_shard);
    if (known != NULL && known->row.head.line == line) {
        return &known->row;
    }
    const struct archive_row *newest = NULL;
    IDMAP_FOR_EACH (node, &worker->slots) {
        const struct archive_row *row = &CONTAINER_OF(node, struct slot, by_shard)->row;
        if (row->head.line == line && (newest == NULL || row->tip.last_ms > newest->tip.last_ms)) {
            newest = row;
            worker->presence.newest_shard = row->shard;
        }
    }
    return newest;
}

/* The directory must have the object `proof`, which may be "", or else such a state. */
static enum status require_state(struct lane *lane, const char *proof, struct state_search search,
                                 struct error *error)
{
    struct worker *worker = lane->worker;
    if ((search.index == 0 && search.time_ms == 0) ||
        (proof[0] != '\0' && read_object(lane, proof, error) == STATUS_OK)) {
        return STATUS_OK;
    }
    search.root_bytes = strlen(lane->location.root);
    const struct archive_name states = archive_line_prefix(lane->line, "state", "");
    enum status status = list_below(lane, states.text, false, find_state, &search, error);
    if (status == STATUS_OK) {
        return error_set(error, STATUS_UNAVAILABLE,
                         "the directory lacks the newest uploads. All workers must share "
                         "one directory: check their mounts. If it is a copy, add the original's "
                         "newer files to it. Only if those are lost: "
                         "weirctl archive reinitialize --accept-loss");
    }
    if (status != STATUS_MORE) {
        return status;
    }
    worker_lock(worker);
    worker->presence.state = search.found;
    worker_unlock(worker);
    return STATUS_OK;
}

/* After a restart, the newest head stands for what was uploaded since the last state. */
enum status presence_confirm_current(void *context, struct error *error)
{
    struct lane *lane = context;
    struct worker *worker = lane->worker;
    if (!target_traits(&lane->location.target)->is_local) {
        return STATUS_OK;
    }
    struct state_search reported = {0}, after_head = {0};
    struct archive_name head = {0};
    worker_lock(worker);
    const struct archive_name known = worker->presence.state;
    bool has_report = worker->state.line == lane->line;
    reported.index = max_u64(has_report ? worker->state.index : 0,
                             worker->view.line == lane->line ? worker->stored_index : 0);
    const struct archive_row *row = has_report ? NULL : newest_row(worker, lane->line);
    if (row != NULL) {
        head = archive_name_of(row->shard, ARCHIVE_HEAD, &row->head);
        after_head.time_ms = row->tip.last_ms;
    }
    worker_unlock(worker);
    bool is_newest = archive_name_line(known.text) == lane->line &&
                     archive_name_index(known.text) >= reported.index;
    enum status status = require_state(lane, is_newest ? known.text : "", reported, error);
    return status == STATUS_OK ? require_state(lane, head.text, after_head, error) : status;
}

/* ---- the whole check ---- */

struct look {
    struct presence known;
    bool is_empty, had_marker, has_marker;
};

static enum status take_look(struct lane *lane, bool is_in_doubt, struct look *look,
                             struct error *error)
{
    const struct archive_name marker = archive_marker_name(lane->line);
    if (!is_in_doubt && look->known.marked_line == lane->line) { /* a listing costs more */
        enum status read = read_object(lane, marker.text, error);
        look->had_marker = look->has_marker = read == STATUS_OK;
        if (read == STATUS_OK || read == STATUS_UNAVAILABLE || read == STATUS_CANCELLED) {
            return read;
        }
    }
    enum status status = list_below(lane, "", true, find_any, NULL, error);
    if (status == STATUS_MORE) {
        status = read_object(lane, marker.text, error);
        look->had_marker = look->has_marker = status == STATUS_OK;
        if (status == STATUS_OK || status == STATUS_UNAVAILABLE || status == STATUS_CANCELLED) {
            return status;
        }
        status = status == STATUS_NOT_FOUND && look->known.marked_line == lane->line
                     ? list_below(lane, "", false, find_old, lane, error)
                     : STATUS_MORE;
    }
    if (status == STATUS_MORE) { /* a store that may only be read is present all the same */
        look->has_marker = write_object(lane, marker.text, &(struct error){0}) == STATUS_OK;
        return STATUS_OK;
    }
    look->is_empty = status == STATUS_OK;
    return !look->is_empty
               ? status
               : error_set(error, STATUS_UNAVAILABLE,
                           "the store has none of this cluster's objects, or was emptied. Check "
                           "the target's address or mount; if they are lost: weirctl archive "
                           "reinitialize");
}

/* With the lock. */
static void note_marker(struct lane *lane, uint64_t now_ms)
{
    struct worker *worker = lane->worker;
    if (worker->presence.marked_line == lane->line &&
        now_ms < worker->presence.marked_ms + worker->view.lag_ms) {
        return;
    }
    worker->presence.marked_line = lane->line;
    worker->presence.marked_ms = now_ms;
    worker->presence.cluster_ms = worker->view.now_ms;
    IDMAP_FOR_EACH (node, &worker->slots) {
        struct slot *slot = CONTAINER_OF(node, struct slot, by_shard);
        slot->confirmed_end = slot->row.tip.end;
    }
}

enum status presence_confirm(struct lane *lane, bool is_in_doubt, struct error *error)
{
    struct worker *worker = lane->worker;
    struct presence *presence = &worker->presence;
    uint64_t now_ms = clock_steady_ms();
    worker_lock(worker);
    struct look look = {.known = *presence};
    bool is_confirmed = !is_in_doubt && !target_traits(&lane->location.target)->is_local &&
                        presence->version == lane->location_version &&
                        now_ms < presence->confirmed_ms + worker->view.lag_ms;
    bool is_needless = !worker_has_state(worker) || is_confirmed;
    worker_unlock(worker);
    if (is_needless) {
        return STATUS_OK;
    }
    enum status status = take_look(lane, is_in_doubt, &look, error);
    status = status == STATUS_OK ? presence_confirm_current(lane, error) : status;
    bool was_marker_lost =
        look.has_marker && !look.had_marker && look.known.marked_line == lane->line;
    worker_lock(worker);
    if ((look.is_empty && presence->version != 0) || was_marker_lost) {
        rounds_forget_packs(worker);
    }
    presence->version = status == STATUS_OK ? lane->location_version
                        : look.is_empty     ? 0
                                            : presence->version;
    presence->confirmed_ms = status == STATUS_OK ? now_ms : presence->confirmed_ms;
    if (look.has_marker) {
        note_marker(lane, now_ms);
    }
    worker_unlock(worker);
    return status;
}

bool presence_serves_reads(struct lane *lane)
{
    const struct archive_name marker = archive_marker_name(lane->line);
    struct error why;
    return read_object(lane, marker.text, &why) == STATUS_OK ||
           (presence_confirm(lane, true, &why) == STATUS_OK &&
            read_object(lane, marker.text, &why) == STATUS_OK);
}

/* ---- probes ---- */

/* Where deletions are denied, each process leaves one object at most. */
static enum status try_write(struct lane *lane, struct error *error)
{
    char name[sizeof("probe-") + WORKER_ID_BYTES], key[STORE_KEY_BYTES];
    struct error ignored;
    (void)snprintf(name, sizeof(name), "probe-%s", lane->worker->process->id);
    const struct object object = store_object(lane, name, key);
    enum status status = write_object(lane, name, error);
    if (status == STATUS_OK) {
        atomic_fetch_add(&lane->worker->requests[STORE_DELETE], 1);
        status_ignore(objects_delete(lane->objects, &lane->location.target, &object, &ignored),
                      "uploads do not depend on it");
    }
    return status;
}

enum status presence_find_versions(struct lane *lane, bool *out, struct error *error)
{
    char key[STORE_KEY_BYTES];
    struct object object = store_object(lane, "probe-versions", key);
    const struct target *target = &lane->location.target;
    *out = false;
    if (!target_traits(target)->has_buckets) {
        return STATUS_OK;
    }
    object.body = bytes_of_string(MARKER_TEXT);
    atomic_fetch_add(&lane->worker->requests[STORE_PUT], 1);
    enum status status = objects_put(lane->objects, target, &object, error);
    if (status == STATUS_OK) {
        *out = objects_got_version(lane->objects);
        atomic_fetch_add(&lane->worker->requests[STORE_DELETE], 1);
        status = objects_delete(lane->objects, target, &object, error);
        *out = *out || (status == STATUS_OK && objects_got_version(lane->objects));
    }
    return status;
}

enum status presence_probe(void *context, const char *resource, struct error *error)
{
    struct worker *worker = context;
    struct archive_job job;
    struct lane *lane = lane_new(worker);
    if (lane == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    worker_lock(worker);
    bool is_known = lane_begin(lane, NULL, &job);
    worker_unlock(worker);
    enum status status =
        is_known ? presence_confirm(lane, true, error)
                 : error_set(error, STATUS_UNAVAILABLE, "the %s is not known", resource);
    status = status == STATUS_OK ? try_write(lane, error) : status;
    lane_free(lane);
    if (status == STATUS_OK && worker->is_yielding) { /* it makes no other request */
        store_note(worker, STORE_PUT, UINT64_MAX, status, error);
        store_note(worker, STORE_GET, 0, status, error);
    }
    return status;
}
