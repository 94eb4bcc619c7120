/* Cuts (lib/archive/cut.h). Each is an empty object whose name has its time, and the least index of
 * a state that belongs to it. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/archivist/core/internal.h"

enum status archive_cut_write(struct archive_job *job, uint64_t time_ms, uint64_t index,
                              bool is_ahead)
{
    char rest[64];
    (void)snprintf(rest, sizeof(rest), "%013" PRIu64 "-%" PRIu64 "%s", time_ms, index,
                   is_ahead ? ARCHIVE_STATE_AHEAD : "");
    return archive_put(job, archive_line_prefix(job->view.line, "cuts", rest).text,
                       bytes_of_string(""));
}

/* A cut from before the state would lose what that state's checkpoints have passed. */
bool archive_cut_is_better(const char *name, const char *than, const char *state)
{
    uint64_t time_ms = archive_name_time(name);
    return time_ms > archive_name_time(than) &&
           (time_ms >= archive_name_time(state) || ARCHIVE_MUTANT(CUT_BEFORE_STATE)) &&
           (archive_name_index(name) <= archive_name_index(state) ||
            ARCHIVE_MUTANT(CUT_WITHOUT_STATE));
}

static uint64_t restored_cut(const struct archive_view *view, uint64_t line)
{
    for (size_t i = 0; i < view->restored_cut_count; i++) {
        if (view->restored_cuts[i].line == line) {
            return view->restored_cuts[i].time_ms;
        }
    }
    return UINT64_MAX;
}

/* Repairs keep to it too: after a forced recovery beyond the cut, the old line has other records at the
 * offsets of the new one. After a restore of only the controllers (A22), several lines have the same
 * log, so a restore applies its own cut to those that have none. */
uint64_t cut_of_line(const struct archive_job *job, uint64_t line)
{
    const struct archive_view *view = &job->view;
    if (!view->is_own_log || view->old_line_count == 0 || line == view->line) {
        return UINT64_MAX;
    }
    uint64_t cut_ms = restored_cut(view, line);
    return cut_ms == UINT64_MAX && job->row.state == ARCHIVE_RESTORING
               ? restored_cut(view, view->old_lines[0])
               : cut_ms;
}

/* A restore goes on at the offsets that it has given up, and so do later ones. Two lines may thus have
 * a LINEAGE with the same offsets, and different records after it. */
bool cut_is_passed(const struct archive_job *job, uint64_t line, const struct archive_tip *tip)
{
    return tip->last_ms > cut_of_line(job, line) && !ARCHIVE_MUTANT(END_OF_PASSED_LINE);
}
