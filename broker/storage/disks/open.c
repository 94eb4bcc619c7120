/* A start in three steps: read all identities and rosters, raise the boot id of each usable group
 * and recover it, then write the rosters. No roster is ever ahead of a disk, so a crash at any point
 * makes none look restored. */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/trace.h"
#include "broker/storage/disks/fit.h"
#include "broker/storage/disks/given_up.h"
#include "broker/storage/disks/roster.h"
#include "lib/identity/identity.h"

/* ---- which directories ---- */

static int note_group(void *context, const char *name)
{
    bool *exists = context;
    uint32_t number = number_behind(name, "group-");
    char expected[32];
    (void)snprintf(expected, sizeof(expected), "group-%u", number);
    if (number <= DISKS_MAX && strcmp(name, expected) == 0) {
        exists[number] = true;
    }
    return 0;
}

static int note_use(void *context, const char *name)
{
    bool *is_used = context;
    *is_used = strcmp(name, "identity") == 0 || strcmp(name, "shards") == 0 ||
               number_behind(name, "group-") > 1;
    return *is_used;
}

/* A directory that cannot be listed may be in use. */
static bool is_unused(const struct disks *disks, const char *dir)
{
    bool is_used = false;
    int result = disks->files->list(disks->files->context, dir, note_use, &is_used);
    return !is_used && (result >= 0 || result == -ENOENT);
}

static bool is_inside(const char *path, const char *dir)
{
    return strncmp(path, dir, strlen(dir)) == 0 && path[strlen(dir)] == '/';
}

/* The inner one could be taken for a group of the outer, and would be emptied with it. */
NODISCARD static enum status check_separate(const struct disks *disks, const char *dir,
                                            struct error *error)
{
    for (uint32_t i = 0; i < disks->total; i++) {
        const char *other = disks->disk[i].path;
        if (strcmp(other, dir) == 0) {
            return error_set(error, STATUS_INVALID, "data-dir names %s twice", dir);
        }
        if (is_inside(dir, other) || is_inside(other, dir)) {
            return error_set(error, STATUS_INVALID,
                             "data-dir: %s and %s must not be inside one another", other, dir);
        }
    }
    return STATUS_OK;
}

NODISCARD static enum status add_group(struct disks *disks, const char *dir, uint32_t number,
                                       struct error *error)
{
    if (disks->total == DISKS_MAX) {
        return error_set(error, STATUS_INVALID,
                         "data-dir and groups-per-dir: a broker has at most %d groups", DISKS_MAX);
    }
    char *path = disks->disk[disks->total].path;
    (void)(number == 1 ? snprintf(path, DISK_PATH_BYTES, "%s", dir)
                       : snprintf(path, DISK_PATH_BYTES, "%s/group-%u", dir, number));
    disks->total++;
    return STATUS_OK;
}

/* Lowering groups-per-dir on all brokers must not lose the replicas of the higher groups. */
NODISCARD static enum status add_directory(struct disks *disks, const char *name, size_t length,
                                           uint32_t groups, uint32_t new_groups,
                                           struct error *error)
{
    enum { NAME_BYTES_MAX = 200 };
    if (length == 0 || length > NAME_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "the data directory needs a name of 1 to %d bytes",
                         NAME_BYTES_MAX);
    }
    char dir[NAME_BYTES_MAX + 1] = "";
    memcpy(dir, name, length);
    if ((dir[0] == '"' || dir[0] == '\'') && access(dir, F_OK) != 0) {
        return error_set(error, STATUS_INVALID, "data-dir: write %s without quotes", dir);
    }
    bool exists[DISKS_MAX + 1] = {false};
    (void)disks->files->list(disks->files->context, dir, note_group, exists);
    enum status status = check_separate(disks, dir, error);
    groups = new_groups > groups && is_unused(disks, dir) ? new_groups : groups;
    for (uint32_t n = 1; status == STATUS_OK && (n <= groups || n <= DISKS_MAX); n++) {
        if (n <= groups || exists[n]) {
            status = add_group(disks, dir, n, error);
        }
    }
    return status;
}

/* A directory that was never used gets `new_groups`. */
NODISCARD static enum status list_groups(struct disks *disks, const struct disks_options *options,
                                         uint32_t new_groups, struct error *error)
{
    const char *at = options->data_dirs;
    disks->total = 0;
    struct stat existing; /* earlier releases allowed commas in the name */
    if (strchr(at, ',') == NULL || stat(at, &existing) == 0) {
        return add_directory(disks, at, strlen(at), options->groups_per_dir, new_groups, error);
    }
    for (;;) {
        at += strspn(at, " \t");
        size_t end = strcspn(at, ","), length = end;
        while (length > 1 && strchr(" \t/", at[length - 1]) != NULL) {
            length--;
        }
        if (length == 0) {
            return error_set(error, STATUS_INVALID, "data-dir: a comma too many in '%s'",
                             options->data_dirs);
        }
        enum status status =
            add_directory(disks, at, length, options->groups_per_dir, new_groups, error);
        if (status != STATUS_OK || at[end] == '\0') {
            return status;
        }
        at += end + 1;
    }
}

/* The groups that are listed for the directory whose first group is at `first`. */
static uint32_t groups_from(const struct disks *disks, uint32_t first)
{
    uint32_t end = first + 1;
    while (end < disks->total && is_inside(disks->disk[end].path, disks->disk[first].path)) {
        end++;
    }
    return end - first;
}

/* Every group gets equally many replicas, so all new directories get the same number of groups. Beside
 * directories that are in use, that is at most the number of the one with the fewest. */
static uint32_t fit_new_directories(const struct disks *disks, const struct disks_options *options)
{
    uint32_t unused = 0, fewest = DISKS_MAX, room = DISKS_MAX;
    for (uint32_t i = 0; i < disks->total; i += groups_from(disks, i)) {
        if (is_unused(disks, disks->disk[i].path)) {
            unused++;
        } else {
            fewest = (uint32_t)min_u64(fewest, groups_from(disks, i));
            room -= groups_from(disks, i);
        }
    }
    if (unused == 0) {
        return 1;
    }
    uint32_t groups = room == DISKS_MAX ? options->fitted_groups / unused
                                        : (uint32_t)min_u64(fewest, room / unused);
    for (uint32_t i = 0; i < disks->total; i += groups_from(disks, i)) {
        if (is_unused(disks, disks->disk[i].path)) {
            groups = fit_to_disk(disks->files, disks->disk[i].path, &options->store, groups);
        }
    }
    return groups;
}

/* ---- what they were ---- */

/* An accepted copy must not reuse a boot ID of its original. If that was started more often, the
 * controllers reject the copy again, and the next start goes further. */
enum { COPY_BOOT_JUMP = 1 << 20 };

NODISCARD static enum status read_identities(struct disks *disks, struct store_options options,
                                             struct roster *roster, struct error *error)
{
    for (uint32_t i = 0; i < disks->total; i++) {
        struct group_disk *disk = &disks->disk[i];
        struct store_info info;
        options.dir = disk->path;
        if (!store_peek(&options, &info)) {
            continue;
        }
        for (uint32_t j = 0; j < i; j++) {
            if (memcmp(disks->disk[j].id, info.disk_id, DISK_ID_BYTES) == 0) {
                return error_set(error, STATUS_INVALID,
                                 "%s and %s are the same directory, or one is a copy of the other",
                                 disks->disk[j].path, disk->path);
            }
        }
        memcpy(disk->id, info.disk_id, DISK_ID_BYTES);
        disk->is_accepted_copy = rejection_is_marked(disks->files, disk->path, ACCEPT_COPY);
        disk->previous_boot = info.boot_id + (disk->is_accepted_copy ? COPY_BOOT_JUMP : 0);
        roster_merge(roster, disks->files, disk->path);
    }
    return STATUS_OK;
}

/* ---- opening ---- */

/* The name of a new directory must be as durable as the records in it. */
NODISCARD static enum status sync_parent(const struct disks *disks, struct group_disk *disk)
{
    char parent[DISK_PATH_BYTES];
    memcpy(parent, disk->path, sizeof(parent));
    enum status status =
        disk_status(disks->files->sync_dir(disks->files->context, dirname(parent)));
    return status != STATUS_IO
               ? STATUS_OK /* a parent need not be readable */
               : error_set(&disk->error, status, "cannot sync the directory above %s", disk->path);
}

/* The journal of a new group must not take the reserve of its directory's first group, which would
 * then reject records. */
static bool lacks_space(const struct disks *disks, const struct group_disk *disk,
                        uint64_t journal_bytes)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        const struct group_disk *first = &disks->disk[i];
        struct disk_space space;
        if (is_inside(disk->path, first->path) && disk->previous_boot == 0 &&
            access(disk->path, F_OK) != 0 &&
            disks->files->space(disks->files->context, first->path, &space) >= 0) {
            struct store_status status;
            store_status(first->store, &status);
            return space.free_bytes < status.reserve_bytes + journal_bytes;
        }
    }
    return false;
}

static unsigned marks_of(const struct disks *disks, const struct group_disk *disk)
{
    unsigned marks = disk->is_accepted_copy ? DISK_MARK_ACCEPT_COPY : 0;
    marks |= rejection_is_marked(disks->files, disk->path, "displaced") ? DISK_MARK_DISPLACED : 0;
    marks |= rejection_is_marked(disks->files, disk->path, "restored") ? DISK_MARK_RESTORED : 0;
    marks |= rejection_is_marked(disks->files, disk->path, "duplicate") ? DISK_MARK_DUPLICATE : 0;
    return marks;
}

NODISCARD static enum status refuse_group(struct group_disk *disk, struct disk_verdict verdict,
                                          uint32_t broker)
{
    if (verdict.kind == DISK_DISPLACED) {
        return error_set(&disk->error, STATUS_STALE,
                         "%s is newer than a copy that has run in its place: %s", disk->path,
                         verdict.way_out);
    }
    if (verdict.kind == DISK_DUPLICATE) {
        return error_set(&disk->error, STATUS_STALE,
                         "%s was started while another broker-%u ran: %s", disk->path, broker,
                         verdict.way_out);
    }
    return error_set(
        &disk->error, STATUS_STALE,
        "%s was restored from a copy: %s. The only or newest copy needs the file " ACCEPT_COPY,
        disk->path, verdict.way_out);
}

/* With the cause in disk->error. */
NODISCARD static enum status open_group(const struct disks *disks, struct group_disk *disk,
                                        struct store_options options, const struct roster *roster)
{
    const struct disk_claim claim = {.previous_boot = disk->previous_boot,
                                     .marks = marks_of(disks, disk)};
    const struct disk_verdict verdict =
        disk_judge(&claim, &(struct disk_memory){.roster_boot = roster_boot_of(roster, disk->id)});
    if (verdict.way_out != NULL) {
        return refuse_group(disk, verdict, options.broker);
    }
    if (verdict.reason == DISK_ACCEPTED_COPY) {
        trace(TRACE_WARNING, "disks", "%s is an accepted copy: its replicas count as damaged",
              disk->path);
        disk->previous_boot = disks->boot - 1;
        options.is_old_copy = true;
    }
    if (lacks_space(disks, disk, JOURNAL_FILES_MIN * options.journal_file_bytes)) {
        return error_set(
            &disk->error, STATUS_DISK_FULL,
            "a new journal would leave less than disk-reserve: free space, or lower groups-per-dir");
    }
    options.dir = disk->path;
    options.boot_min = disks->boot;
    options.cache_bytes /= disks->total;
    struct store *store = NULL;
    enum status status = store_open(&options, &store, &disk->error);
    if (status != STATUS_OK) {
        return status;
    }
    struct store_info info;
    store_info(store, &info);
    bool is_as_read =
        info.boot_id == disks->boot && roster_boot_of(roster, info.disk_id) <= disk->previous_boot;
    status = is_as_read
                 ? sync_parent(disks, disk)
                 : error_set(&disk->error, STATUS_IO, "%s changed while it was opened", disk->path);
    if (status != STATUS_OK) {
        store_close(store);
        return status;
    }
    const struct shard_log *any = store_next_shard(store, NULL);
    struct stat about;
    disk->store = store;
    disk->disk_gen = any == NULL ? 0 : shard_log_disk_gen(any);
    disk->filesystem = stat(disk->path, &about) == 0 ? about.st_dev : 0;
    disk->error = (struct error){0};
    memcpy(disk->id, info.disk_id, DISK_ID_BYTES);
    weir__broker_beat__init(&disk->beat);
    return STATUS_OK;
}

/* Anything else is a mistake in the configuration, or concerns the whole process. */
static bool is_fault_of_disk(enum status status)
{
    return status == STATUS_IO || status == STATUS_CORRUPT || status == STATUS_STALE ||
           status == STATUS_NOT_FOUND || status == STATUS_DENIED || status == STATUS_DISK_FULL;
}

NODISCARD static enum status open_groups(struct disks *disks, const struct store_options *options,
                                         const struct roster *roster, struct error *error)
{
    for (uint32_t i = 0; i < disks->total; i++) {
        disks->boot = max_u64(disks->boot, disks->disk[i].previous_boot);
    }
    disks->boot = max_u64(disks->boot, roster_highest_boot(roster)) + 1;
    for (uint32_t i = 0; i < disks->total; i++) {
        struct group_disk disk = disks->disk[i];
        enum status status = open_group(disks, &disk, *options, roster);
        if (status != STATUS_OK && !is_fault_of_disk(status)) {
            *error = disk.error;
            return status;
        }
        uint32_t at = status == STATUS_OK ? disks->count++ : i;
        memmove(disks->disk + at + 1, disks->disk + at, (i - at) * sizeof(disk));
        disks->disk[at] = disk;
    }
    if (disks->count == 0) {
        *error = disks->disk[0].error;
        return error->status;
    }
    for (uint32_t i = disks->count; i < disks->total; i++) {
        trace(TRACE_ERROR, "disks", "starting without %s: %s", disks->disk[i].path,
              disks->disk[i].error.text);
    }
    return STATUS_OK;
}

/* A disk that is not mounted looks like one that was replaced. Mounting it later hides the replicas
 * that were rebuilt in its place. */
static void warn_of_missing_disks(const struct disks *disks, const struct roster *roster)
{
    uint32_t expected = 0, found = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        expected += roster->entry[i].boot == disks->boot - 1;
    }
    for (uint32_t i = 0; i < disks->total; i++) {
        found += disks->disk[i].previous_boot == disks->boot - 1;
    }
    for (uint32_t i = 0; found < expected && i < disks->count; i++) {
        if (disks->disk[i].previous_boot == 0) {
            trace(TRACE_WARNING, "disks",
                  "%s is empty, and a disk of the last start is missing: unless it was replaced, "
                  "mount it and restart the broker, one broker at a time",
                  disks->disk[i].path);
        } else if (disks->disk[i].previous_boot < disks->boot - 1) {
            trace(TRACE_WARNING, "disks",
                  "%s has returned, and a disk of the last start is missing: if shards stop, "
                  "their replicas may be hidden below its mount",
                  disks->disk[i].path);
        }
    }
}

static void write_rosters(const struct disks *disks, struct roster *roster)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        roster_note(roster, disks->disk[i].id, disks->boot);
    }
    for (uint32_t i = 0; roster->count > 1 && i < disks->count; i++) {
        enum status status = roster_write(roster, disks->files, disks->disk[i].path);
        if (status != STATUS_OK) { /* the controllers check boot ids too */
            trace(TRACE_WARNING, "disks", "cannot write %s/roster: %s", disks->disk[i].path,
                  status_text(status));
        }
    }
}

static void find_highest_stream(struct disks *disks)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        struct store *store = disks->disk[i].store;
        for (struct shard_log *log = NULL; (log = store_next_shard(store, log)) != NULL;) {
            disks->highest_stream =
                (uint32_t)max_u64(disks->highest_stream, shard_log_id(log) >> 32);
        }
    }
}

enum status disks_open(const struct disks_options *options, struct disks **out, struct error *error)
{
    CHECK(options->groups_per_dir >= 1);
    struct disks *disks = calloc(1, sizeof(*disks));
    if (disks == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct roster roster = {0};
    disks->files = options->store.disk != NULL ? options->store.disk : disk_os();
    enum status status = list_groups(disks, options, 1, error);
    if (status == STATUS_OK && options->fitted_groups > 1) {
        status = list_groups(disks, options, fit_new_directories(disks, options), error);
    }
    status = status == STATUS_OK ? disks_leave_given_up(disks, error) : status;
    status = status == STATUS_OK ? read_identities(disks, options->store, &roster, error) : status;
    status = status == STATUS_OK ? open_groups(disks, &options->store, &roster, error) : status;
    if (status != STATUS_OK) {
        for (uint32_t i = 0; i < disks->count; i++) {
            store_close(disks->disk[i].store);
        }
        free(disks);
        return status;
    }
    warn_of_missing_disks(disks, &roster);
    write_rosters(disks, &roster);
    find_highest_stream(disks);
    *out = disks;
    return STATUS_OK;
}
