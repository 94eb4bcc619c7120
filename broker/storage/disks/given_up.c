/* A broker leaves its data behind when its site has started over (docs/internals/archive.md, A71).
 *
 * The running broker writes the file `given-up`, which names a subdirectory. Its next start moves the
 * files of all groups there. It marks all groups before it moves any, and moves all before it removes a
 * mark, so that no crash leaves a broker with some old disks and some new ones. */
#include "broker/storage/disks/given_up.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/set_aside.h"
#include "base/text_file.h"
#include "base/trace.h"

#define GIVEN_UP_MARK      "given-up"
#define GIVEN_UP_DISCARDED "discarded"

enum { GIVEN_UP_NAME_BYTES = 40 };

/* All that a broker stores, but for its audit log. Other files may be somebody else's. */
static const char *const given_up_files[] = {
    "identity", "boot",      "origin",    "roster",      "journal", "epochs",
    "shards",   "bulk",      "trash",     "quarantine",  "escrow",  "scrub",
    "restored", "displaced", "duplicate", "accept-copy", "wiped",   NULL};

static enum status given_up_mark(const char *path, const char *aside, struct error *error)
{
    AUTO(close_fd) int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return dir < 0 ? error_set(error, STATUS_NOT_FOUND, "cannot open %s", path)
                   : text_file_store(dir, path, GIVEN_UP_MARK, aside, error);
}

enum status disks_give_up(const struct disks *disks, enum set_aside_kind kind, struct error *error)
{
    char aside[GIVEN_UP_NAME_BYTES] = GIVEN_UP_DISCARDED;
    if (kind != SET_ASIDE_DISCARDED) {
        (void)snprintf(aside, sizeof(aside), SET_ASIDE_PREFIX "%" PRIu64 "%s",
                       clock_unix_ms() / 1000, kind == SET_ASIDE_AS_SPARE ? SET_ASIDE_SPARE : "");
    }
    enum status status = STATUS_IO;
    for (uint32_t i = 0; i < disks->count && status != STATUS_OK; i++) {
        status = given_up_mark(disks->disk[i].path, aside, error);
    }
    return status;
}

/* False: no group has a mark. */
static bool given_up_find(const struct disks *disks, char out[GIVEN_UP_NAME_BYTES])
{
    for (uint32_t i = 0; i < disks->total; i++) {
        char path[DISK_PATH_BYTES + sizeof(GIVEN_UP_MARK)];
        struct error ignored;
        (void)snprintf(path, sizeof(path), "%s/" GIVEN_UP_MARK, disks->disk[i].path);
        AUTO(text_file_free) char *text = text_file_read(path, &ignored);
        if (text != NULL && strchr(text, '/') == NULL &&
            (strcmp(text, GIVEN_UP_DISCARDED) == 0 ||
             strncmp(text, SET_ASIDE_PREFIX, strlen(SET_ASIDE_PREFIX)) == 0)) {
            (void)snprintf(out, GIVEN_UP_NAME_BYTES, "%s", text);
            return true;
        }
    }
    return false;
}

static enum status given_up_unmark(const char *path, struct error *error)
{
    AUTO(close_fd) int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return dir >= 0 && unlinkat(dir, GIVEN_UP_MARK, 0) == 0 && fsync(dir) == 0
               ? STATUS_OK
               : error_set(error, STATUS_IO, "cannot remove %s/" GIVEN_UP_MARK, path);
}

enum status disks_leave_given_up(const struct disks *disks, struct error *error)
{
    char aside[GIVEN_UP_NAME_BYTES];
    bool is_marked[DISKS_MAX] = {false};
    if (!given_up_find(disks, aside)) {
        return STATUS_OK;
    }
    for (uint32_t i = 0; i < disks->total; i++) { /* one that has failed stays as it is */
        is_marked[i] = given_up_mark(disks->disk[i].path, aside, error) == STATUS_OK;
    }
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < disks->total && status == STATUS_OK; i++) {
        status = is_marked[i] ? set_aside_files(disks->disk[i].path, given_up_files, aside, error)
                              : STATUS_OK;
    }
    for (uint32_t i = 0; i < disks->total && status == STATUS_OK; i++) {
        if (strcmp(aside, GIVEN_UP_DISCARDED) == 0) {
            set_aside_discard(disks->disk[i].path, aside);
        } else if (is_marked[i]) {
            trace(TRACE_WARNING, "disks", "the former data is in %s/%s", disks->disk[i].path,
                  aside);
        }
        status = is_marked[i] ? given_up_unmark(disks->disk[i].path, error) : STATUS_OK;
    }
    return status;
}
