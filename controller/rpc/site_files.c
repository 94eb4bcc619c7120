#include "controller/rpc/site_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/set_aside.h"
#include "base/text_file.h"
#include "base/trace.h"
#include "proto/schema/site_rules.h"

#define SITE_FILE_NEXT    "site-next"
#define SITE_FILE_DECIDED "site-decided"
#define SITE_FILE_START   "site-start"
#define SITE_FILE_REVOKED "site-revoked"

static void site_files_state_path(const char *dir, uint64_t id, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/site-%016" PRIx64 ".state", dir, id);
}

/* *out is NULL if there is no such file. */
static enum status site_files_unpack(const char *dir, const char *name,
                                     const ProtobufCMessageDescriptor *type, ProtobufCMessage **out,
                                     struct error *error)
{
    char path[PATH_MAX];
    struct error why;
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    AUTO(text_file_free) char *text = text_file_read(path, &why);
    *out = NULL;
    if (text == NULL) {
        return why.status == STATUS_NOT_FOUND ? STATUS_OK
                                              : error_set(error, STATUS_IO, "%s", why.text);
    }
    size_t size = strlen(text) / 2;
    AUTO(free_pointer) uint8_t *packed = malloc(size + 1);
    if (packed != NULL && hex_read(text, size, packed)) {
        *out = protobuf_c_message_unpack(type, NULL, size, packed);
    }
    return *out != NULL ? STATUS_OK
                        : error_set(error, STATUS_CORRUPT, "%s: cannot be understood", path);
}

static enum status site_files_pack(const char *dir, const char *name,
                                   const ProtobufCMessage *message, struct error *error)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    AUTO(free_pointer) uint8_t *packed = malloc(size + 1);
    AUTO(free_pointer) char *text = calloc(1, 2 * size + 1);
    AUTO(close_fd) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (packed == NULL || text == NULL || fd < 0) {
        return error_set(error, STATUS_IO, "%s/%s: %s", dir, name, strerror(errno));
    }
    hex_write(packed, protobuf_c_message_pack(message, packed), text);
    return text_file_store(fd, dir, name, text, error);
}

/* *out is NULL if there is no such file. */
static enum status site_files_read(const char *dir, const char *name, Weir__SiteStart **out,
                                   struct error *error)
{
    ProtobufCMessage *message = NULL;
    enum status status =
        site_files_unpack(dir, name, &weir__site_start__descriptor, &message, error);
    *out = (Weir__SiteStart *)message;
    if (*out != NULL && (*out)->home == NULL) {
        weir__site_start__free_unpacked(*out, NULL);
        *out = NULL;
        return error_set(error, STATUS_CORRUPT, "%s/%s: cannot be understood", dir, name);
    }
    return status;
}

static enum status site_files_rename(const char *dir, const char *from, const char *to,
                                     struct error *error)
{
    AUTO(close_fd) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && renameat(fd, from, fd, to) == 0 && fsync(fd) == 0
               ? STATUS_OK
               : error_set(error, STATUS_IO, "%s/%s: cannot rename: %s", dir, from,
                           strerror(errno));
}

/* Deletes the state of the start in that file, if there is one. */
static void site_files_drop_state(const char *dir, const char *name, uint64_t kept_id)
{
    Weir__SiteStart *start = NULL;
    struct error ignored;
    if (site_files_read(dir, name, &start, &ignored) == STATUS_OK && start != NULL &&
        start->id != kept_id) {
        char path[PATH_MAX];
        site_files_state_path(dir, start->id, path);
        (void)unlink(path);
    }
    weir__site_start__free_unpacked(start, NULL);
}

enum status site_files_stage(const char *dir, const Weir__SiteStart *start, const char *state,
                             struct error *error)
{
    char path[PATH_MAX];
    AUTO(close_fd) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    site_files_state_path(dir, start->id, path);
    if (fd < 0 || (state != NULL && (rename(state, path) != 0 || fsync(fd) != 0))) {
        return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
    }
    site_files_drop_state(dir, SITE_FILE_NEXT, start->id);
    return site_files_pack(dir, SITE_FILE_NEXT, &start->base, error);
}

uint64_t site_files_staged_id(const char *dir)
{
    Weir__SiteStart *start = NULL;
    struct error ignored;
    uint64_t id =
        site_files_read(dir, SITE_FILE_NEXT, &start, &ignored) == STATUS_OK && start != NULL
            ? start->id
            : 0;
    weir__site_start__free_unpacked(start, NULL);
    return id;
}

enum status site_files_decide(const char *dir, struct error *error)
{
    return site_files_rename(dir, SITE_FILE_NEXT, SITE_FILE_DECIDED, error);
}

enum status site_files_store_revoked(const char *dir, const Weir__CmdRights *rows,
                                     struct error *error)
{
    char path[PATH_MAX];
    if (rows->n_rows > 0) {
        return site_files_pack(dir, SITE_FILE_REVOKED, &rows->base, error);
    }
    (void)snprintf(path, sizeof(path), "%s/" SITE_FILE_REVOKED, dir);
    return unlink(path) == 0 || errno == ENOENT
               ? STATUS_OK
               : error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}

enum status site_files_read_revoked(const char *dir, Weir__CmdRights **out, struct error *error)
{
    ProtobufCMessage *message = NULL;
    enum status status =
        site_files_unpack(dir, SITE_FILE_REVOKED, &weir__cmd_rights__descriptor, &message, error);
    *out = (Weir__CmdRights *)message;
    return status;
}

static enum status site_files_leave_log(const char *dir, const Weir__SiteStart *start,
                                        struct error *error)
{
    static const char *const log[] = {
        "raft.*", "state.db*",  "snapshot-[0-9]*", "restore.db*", "restored", "restored-from",
        "starts", "own-starts", "stamps",          "rejoin",      "rejoined", SITE_FILE_START,
        NULL};
    char aside[40];
    (void)snprintf(aside, sizeof(aside), SET_ASIDE_PREFIX "%" PRIu64 "%s", start->asked_ms / 1000,
                   start->loses_nothing ? SET_ASIDE_SPARE : "");
    site_files_drop_state(dir, SITE_FILE_START, start->id);
    enum status status = set_aside_files(dir, log, aside, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (start->home->n_given_up > 0 && start->home->given_up[0]->keeps_data) {
        trace(TRACE_WARNING, "server", "the former metadata is in %s/%s", dir, aside);
    } else {
        set_aside_discard(dir, aside);
    }
    return site_files_rename(dir, SITE_FILE_DECIDED, SITE_FILE_START, error);
}

enum status site_files_open(const char *dir, Weir__SiteStart **out, struct error *error)
{
    enum status status = site_files_read(dir, SITE_FILE_DECIDED, out, error);
    if (status != STATUS_OK) {
        return status;
    }
    return *out != NULL ? site_files_leave_log(dir, *out, error)
                        : site_files_read(dir, SITE_FILE_START, out, error);
}

void site_files_free(Weir__SiteStart *start)
{
    weir__site_start__free_unpacked(start, NULL);
}

bool site_files_find_state(const char *dir, const Weir__SiteStart *start, char out[PATH_MAX])
{
    site_files_state_path(dir, start->id, out);
    return start->kind != START_KIND(FOLLOW);
}
