/* What the archive's settings mean for the rest of a cluster (docs/internals/archive.md). Pure.
 * `archive` is NULL in a cluster without one; times are cluster time in Unix milliseconds. */
#pragma once

#include <stdbool.h>

#include "proto/schema/metadata.pb-c.h"

/* As `before` of a RECOVER_SHARD: all records are given up, and the shard starts empty. */
#define ARCHIVE_BEFORE_ALL UINT64_MAX

/* A shard that comes back empty begins at the offset `generation << ARCHIVE_EMPTY_SHIFT`. */
enum { ARCHIVE_EMPTY_SHIFT = 40 };

/* A90: workers encrypt all that they upload. */
static inline bool archive_is_encrypted(const Weir__ArchiveSettings *archive)
{
    return archive != NULL && archive->n_keys > 0;
}

/* NULL: the archive has no key with that ID. */
static inline const Weir__ArchiveKey *archive_find_key(const Weir__ArchiveSettings *archive,
                                                       uint32_t id)
{
    for (size_t i = 0; i < archive->n_keys; i++) {
        if (archive->keys[i]->id == id) {
            return archive->keys[i];
        }
    }
    return NULL;
}
/* A100: a recovery key's public half is this, 64 hexadecimal digits, and 8 more that detect a typing error. */
#define RECOVERY_PUBLIC_PREFIX "weir-public-"

/* Before version 9 of commands, only a stream under `covers_all` can be marked as excepted. For others
 * a definition of this kind says so, whose name is the stream's id. Finishing the upgrade turns it into
 * the mark. */
#define ARCHIVE_EXCEPTION_KIND "archive-exception"

/* Streams with plaintext may be archived: the store cannot read them, or the operator allows it. */
static inline bool archive_takes_plaintext(const Weir__ArchiveSettings *archive)
{
    return archive_is_encrypted(archive) || (archive != NULL && archive->allows_clear);
}

/* A50: the stream is not archived, and the archive is to have it. */
static inline bool archive_would_cover(const Weir__ArchiveSettings *archive,
                                       const Weir__StreamAttributes *stream)
{
    return archive != NULL && archive->covers_all && stream->archive_local_s == 0 &&
           !stream->archive_is_off && !stream->lacks_archive &&
           (stream->encrypted || archive_takes_plaintext(archive));
}

/* Values of max_behind_ms. Auto is stored as 0, and so is off before version 9 of commands. */
#define ARCHIVE_MAX_BEHIND_AUTO UINT64_C(1) /* only in a SET */
#define ARCHIVE_MAX_BEHIND_OFF  UINT64_MAX

/* 0: it is auto or off. */
static inline uint64_t archive_max_behind_ms(const Weir__ArchiveSettings *archive)
{
    return archive->max_behind_ms != ARCHIVE_MAX_BEHIND_OFF ? archive->max_behind_ms : 0;
}

/* It uses a setting that release 1.2 lacked, so it may rely on more: on a store that lets it list the
 * claims, and on a worker after a restart (A42). */
static inline bool archive_needs_claims(const Weir__ArchiveSettings *archive)
{
    return archive->covers_all || archive_max_behind_ms(archive) != 0;
}

/* A retention by size needs brokers that hold all records, since only they count the bytes. */
static inline bool archive_forbids_size(const Weir__StreamAttributes *stream)
{
    return (stream->archive_local_s != 0 && !stream->archive_is_implied) || stream->lacks_archive;
}

/* For how many hours records must not be deleted. That is more than the stream's retention `hours`
 * while its shortening can be undone. */
static inline uint32_t archive_kept_hours(const Weir__ArchiveSettings *archive,
                                          const Weir__StreamAttributes *stream, uint32_t hours,
                                          uint64_t now_ms)
{
    return archive != NULL && stream->archive_former_hours > hours &&
                   now_ms < stream->archive_shortened_ms + archive->keep_ms
               ? stream->archive_former_hours
               : hours;
}

/* A26: a living original uploads a state every five times `lag`, perhaps 15 s late, and workers look
 * for one in each `lag`. */
static inline uint64_t archive_watch_ms(const Weir__ArchiveSettings *archive)
{
    return 6 * archive->longest_lag_ms + 15000;
}

/* The original may not have shown itself yet. The clocks may be behind the restored state. */
static inline bool archive_restore_is_recent(const Weir__ArchiveSettings *archive, uint64_t now_ms)
{
    uint64_t watch_ms = archive_watch_ms(archive);
    return now_ms < archive->restored_ms + watch_ms && archive->restored_ms < now_ms + watch_ms;
}

/* The cluster was restored as a whole within the last day. */
static inline bool archive_restore_is_of_today(const Weir__ArchiveSettings *archive,
                                               uint64_t now_ms)
{
    return archive->is_from_archive && now_ms < archive->restored_ms + UINT64_C(24) * 3600 * 1000;
}

/* The cluster was restored as a whole, and calls no subscriber: it is recent, or not adopted. */
static inline bool archive_may_be_drill(const Weir__ArchiveSettings *archive, uint64_t now_ms)
{
    if (archive == NULL || !archive->is_from_archive || archive->generation == 0 ||
        archive->n_old_lines == 0 || archive->is_taken_over) {
        return false;
    }
    return !archive->owns_old_lines || archive_restore_is_recent(archive, now_ms);
}
