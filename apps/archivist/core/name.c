/* The names of objects (object.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/archivist/core/object.h"
#include "lib/archive/claim.h"
#include "lib/archive/site_name.h"

#define HEX_DIGITS "0123456789abcdef"

enum { LINE_DIGITS = 16, TIME_DIGITS = 13 };

struct archive_name archive_shard_prefix(uint64_t line, uint64_t shard, const char *rest)
{
    struct archive_name name;
    (void)snprintf(name.text, sizeof(name.text), "%016" PRIx64 "/%" PRIu32 "/%" PRIu32 "/%.100s",
                   line, (uint32_t)(shard >> 32), (uint32_t)shard, rest);
    return name;
}

struct archive_name archive_line_prefix(uint64_t line, const char *folder, const char *rest)
{
    struct archive_name name;
    (void)snprintf(name.text, sizeof(name.text), "%016" PRIx64 "/%.16s/%.100s", line, folder, rest);
    return name;
}

struct archive_name archive_name_of(uint64_t shard, enum archive_kind kind,
                                    const struct archive_object *object)
{
    char begin[24] = "heads/", rest[100];
    if (kind != ARCHIVE_HEAD) {
        (void)snprintf(begin, sizeof(begin), "%012" PRIx64 "-", object->begin);
    }
    (void)snprintf(rest, sizeof(rest), "%s%012" PRIx64 "-%" PRIx64 "-%" PRIx64 ".%s", begin,
                   object->end, object->lease, object->attempt,
                   kind == ARCHIVE_PIECE  ? "piece"
                   : kind == ARCHIVE_PAGE ? "page"
                                          : "head");
    return archive_shard_prefix(object->line, shard, rest);
}

struct archive_name archive_pack_name(uint64_t line, uint64_t time_ms, uint64_t worker,
                                      uint64_t attempt)
{
    char rest[100];
    (void)snprintf(rest, sizeof(rest), "%013" PRIu64 "-%016" PRIx64 "-%" PRIx64, time_ms, worker,
                   attempt);
    return archive_line_prefix(line, "packs", rest);
}

/* It sorts after all other packs, so a listing of the newest ones has it too. */
struct archive_name archive_joined_name(uint64_t line, uint64_t time_ms, uint64_t worker,
                                        uint64_t attempt, uint64_t first, uint64_t last)
{
    char rest[100];
    (void)snprintf(rest, sizeof(rest),
                   "joined/%013" PRIu64 "-%016" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64, time_ms,
                   worker, attempt, first, last);
    return archive_line_prefix(line, "packs", rest);
}

struct archive_name archive_state_name(uint64_t line, uint64_t time_ms, uint64_t index)
{
    char rest[100];
    (void)snprintf(rest, sizeof(rest), "%013" PRIu64 "-%" PRIu64, time_ms, index);
    return archive_line_prefix(line, "state", rest);
}

/* It sorts last, and stores are emptied in order. */
struct archive_name archive_marker_name(uint64_t line)
{
    struct archive_name name;
    (void)snprintf(name.text, sizeof(name.text), "%016" PRIx64 "/weir-marker", line);
    return name;
}

bool archive_name_unfinished(const char *name, struct archive_name *out)
{
    enum { ENDING_BYTES = sizeof(".01234567.part") - 1 };
    const char *file = strrchr(name, '/');
    size_t length = file == NULL ? 0 : strlen(file);
    if (length <= 2 + ENDING_BYTES || file[1] != '.' || strcmp(file + length - 5, ".part") != 0) {
        return false;
    }
    (void)snprintf(out->text, sizeof(out->text), "%.*s%.*s", (int)(file + 1 - name), name,
                   (int)(length - 2 - ENDING_BYTES), file + 2);
    return true;
}

uint64_t archive_name_line(const char *name)
{
    bool is_line = strspn(name, HEX_DIGITS) == LINE_DIGITS &&
                   (name[LINE_DIGITS] == '/' || name[LINE_DIGITS] == '\0');
    return is_line ? strtoull(name, NULL, 16) : 0;
}

uint64_t archive_name_shard(const char *name)
{
    const char *slash = strchr(name, '/');
    char *end = NULL;
    uint64_t stream = slash == NULL ? 0 : strtoull(slash + 1, &end, 10);
    return end == NULL || *end != '/' ? 0 : stream << 32 | (uint32_t)strtoull(end + 1, NULL, 10);
}

uint64_t archive_name_time(const char *name)
{
    const char *last = strrchr(name, '/');
    bool has_time = last != NULL && strspn(last + 1, "0123456789") == TIME_DIGITS &&
                    last[1 + TIME_DIGITS] == '-';
    return has_time ? strtoull(last + 1, NULL, 10) : 0;
}

uint64_t archive_name_index(const char *name)
{
    const char *last = strrchr(name, '/');
    return last == NULL || archive_name_time(name) == 0
               ? 0
               : strtoull(last + 2 + TIME_DIGITS, NULL, 10);
}

bool archive_state_is_encrypted(const char *name)
{
    const char *last = strrchr(name, '/');
    return last != NULL && strstr(last, ARCHIVE_STATE_ENCRYPTED) != NULL;
}

bool archive_state_is_newer(const char *name, const char *than)
{
    if (archive_state_is_encrypted(name) != archive_state_is_encrypted(than) &&
        archive_name_time(name) != 0 && archive_name_time(than) != 0) {
        return archive_state_is_encrypted(name);
    }
    uint64_t index = archive_name_index(name), other = archive_name_index(than);
    return index != other ? index > other : archive_name_time(name) > archive_name_time(than);
}

/* Moves past the number and the character after it. */
static uint64_t take_number(const char **at)
{
    char *end = NULL;
    uint64_t number = strtoull(*at, &end, 16);
    *at = *end == '\0' ? end : end + 1;
    return number;
}

bool archive_name_span(const char *name, struct archive_pack_span *out)
{
    uint64_t line = archive_name_line(name), time_ms = archive_name_time(name);
    if (time_ms == 0) {
        return false;
    }
    const char *at = strrchr(name, '/') + 2 + TIME_DIGITS;
    out->worker = take_number(&at);
    uint64_t attempt = take_number(&at);
    out->is_joined = *at != '\0';
    out->first = out->is_joined ? take_number(&at) : attempt;
    out->last = out->is_joined ? take_number(&at) : attempt;
    const struct archive_name same =
        out->is_joined
            ? archive_joined_name(line, time_ms, out->worker, attempt, out->first, out->last)
            : archive_pack_name(line, time_ms, out->worker, attempt);
    return strcmp(same.text, name) == 0;
}

/* Reads leniently, and then accepts only what would be written the same way. */
bool archive_name_parse(const char *name, uint64_t shard, enum archive_kind *out_kind,
                        struct archive_object *out)
{
    const char *at = strrchr(name, '/'), *ending = strrchr(name, '.');
    if (at == NULL || ending == NULL) {
        return false;
    }
    at++;
    *out_kind = strcmp(ending, ".piece") == 0  ? ARCHIVE_PIECE
                : strcmp(ending, ".page") == 0 ? ARCHIVE_PAGE
                                               : ARCHIVE_HEAD;
    *out = (struct archive_object){.line = archive_name_line(name)};
    out->begin = *out_kind == ARCHIVE_HEAD ? 0 : take_number(&at);
    out->end = take_number(&at);
    out->lease = take_number(&at);
    out->attempt = take_number(&at);
    return out->line != 0 && strcmp(archive_name_of(shard, *out_kind, out).text, name) == 0;
}

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

/* The attempt is the third part of a pack's name, and the last of the others'. */
enum archive_cipher archive_name_cipher(const char *name)
{
    if (begins(name, CLAIM_PREFIX) || begins(name, SITE_REPORT_PREFIX)) {
        return ARCHIVE_SHARED;
    }
    if (archive_name_line(name) == 0 || name[LINE_DIGITS] != '/') {
        return ARCHIVE_PUBLIC;
    }
    const char *folder = name + LINE_DIGITS + 1, *file = strrchr(name, '/'), *dash = NULL;
    if (begins(folder, "state/")) {
        return archive_state_is_encrypted(name) ? ARCHIVE_ENCRYPTED : ARCHIVE_CLEAR;
    }
    if (begins(folder, "packs/")) {
        dash = strchr(file, '-');
        dash = dash != NULL ? strchr(dash + 1, '-') : NULL;
    } else if (folder[0] >= '0' && folder[0] <= '9') {
        dash = strrchr(file, '-');
    } else {
        return ARCHIVE_PUBLIC;
    }
    return dash != NULL && (strtoull(dash + 1, NULL, 16) & ARCHIVE_ATTEMPT_ENCRYPTED) != 0
               ? ARCHIVE_ENCRYPTED
               : ARCHIVE_CLEAR;
}
