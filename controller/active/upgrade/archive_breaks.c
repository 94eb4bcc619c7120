/* What an archive will upload when the upgrade is finished, because it then covers everything (A50). */
#include <stdio.h>

#include "controller/active/archive/archive.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/upgrade/breaks.h"

enum { ADDED_TEXT_BYTES = 48 };

struct added {
    uint64_t bytes;
    uint32_t logs;
    bool is_incomplete; /* a leader has not reported yet */
};

static const char *added_text(struct added added, char out[ADDED_TEXT_BYTES])
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    double size = (double)added.bytes / 1024;
    size_t unit = 0;
    for (; size >= 1024 && unit + 1 < sizeof(units) / sizeof(units[0]); unit++) {
        size /= 1024;
    }
    (void)snprintf(out, ADDED_TEXT_BYTES, "%s%.1f %s", added.is_incomplete ? "at least " : "", size,
                   units[unit]);
    return out;
}

static bool is_excepted(const struct controller *c, const struct db_stream *stream)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "%u", stream->id);
    Weir__Definition *row = db_definition_find(c->db, ARCHIVE_EXCEPTION_KIND, name);
    bool has_row = row != NULL;
    weir__definition__free_unpacked(row, NULL);
    return has_row || watch_attributes(c->watch, stream->id)->archive_is_off;
}

/* The cluster key will encrypt the archive. */
static bool will_be_added(const struct controller *c, const struct db_stream *stream)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, stream->id);
    return stream->state != DB_STREAM_DELETING && a->archive_local_s == 0 && !a->lacks_archive &&
           (a->encrypted || c->options.secrets != NULL) && !is_excepted(c, stream);
}

static struct added added_by(const struct controller *c, const struct db_stream *stream)
{
    struct added one = {.logs = 1};
    one.is_incomplete = !sizes_of_stream(c, stream, &one.bytes);
    return one;
}

static void add_to(struct added *sum, struct added one)
{
    sum->bytes += one.bytes;
    sum->logs += one.logs;
    sum->is_incomplete |= one.is_incomplete;
}

void archive_coverage_breaks(struct controller *c, struct breaks *found)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    char total[ADDED_TEXT_BYTES], part[ADDED_TEXT_BYTES];
    struct added all = {0}, internal = {0};
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; archive != NULL && i < count; i++) {
        if (will_be_added(c, streams[i])) {
            add_to(&all, added_by(c, streams[i]));
            if (stream_is_internal(streams[i]->name)) {
                add_to(&internal, added_by(c, streams[i]));
            }
        }
    }
    if (archive == NULL || (archive->covers_all && all.logs == 0)) {
        return;
    }
    breaks_add(found, "archive", archive->target,
               "it will cover everything, also what is created later. That adds %s to the store "
               "now, of which %s are queues, topics and SQL's state, and a copy of the audit logs. "
               "The store's key must be allowed to list claims/ below the prefix",
               added_text(all, total), added_text(internal, part));
    for (size_t i = 0; i < count; i++) {
        if (!stream_is_internal(streams[i]->name) && will_be_added(c, streams[i])) {
            breaks_add(found, "stream", streams[i]->name,
                       "it will be archived, which adds %s. To leave it out: weirctl stream "
                       "archive %s --off",
                       added_text(added_by(c, streams[i]), part), streams[i]->name);
        }
    }
}
