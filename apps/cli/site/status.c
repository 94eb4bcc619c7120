/* weirctl site status. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/archive/show.h"
#include "apps/cli/common/text.h"
#include "apps/status/archive.h"
#include "apps/status/standby.h"
#include "client/admin/whole.h"
#include "lib/archive/ready.h"
#include "proto/schema/site_rules.h"

static void site_print_following(const Weir__ArchiveStatus *status, const Weir__SiteReport *report)
{
    char behind[TEXT_DURATION_BYTES], when[TEXT_TIME_BYTES];
    if (report->line != 0) {
        const struct readiness readiness = standby_readiness(status, report);
        char unprotected[SITE_TEXT_BYTES];
        text_duration(readiness.loss_ms, behind);
        site_holdings_text(status->unprotected, unprotected);
        (void)printf("follows      line %016" PRIx64 ", of release %s\n", report->line,
                     report->primary_release);
        if (readiness.lacks_upload) {
            (void)printf("behind       not known: some shard's first upload has not ended\n");
        } else if ((readiness.troubles & STANDBY_OUTDATED) != 0) {
            (void)printf("behind       not known: a takeover could lose the last %s\n", behind);
        } else {
            (void)printf("behind       a takeover would lose at most the last %s%s\n", behind,
                         unprotected[0] != '\0' ? ", and all that is unprotected" : "");
        }
    }
    if (report->release[0] != '\0') {
        (void)printf("release      %s%s\n", report->release,
                     report->is_too_old ? ", which is older than the primary's" : "");
    }
    if (report->proven_ms != 0) {
        text_time(report->proven_ms, when);
        (void)printf("checked      %s\n", when);
    }
}

static void site_print_other(const Weir__ArchiveStatus *status, const Weir__SiteReport *report)
{
    char text[SITE_TEXT_BYTES];
    standby_state_text(status, report, text);
    (void)printf("\nsite         %s\nrole         %s: %s\n", report->name,
                 standby_role_name(report), text);
    site_print_following(status, report);
    standby_drill_text(report->drill, text);
    (void)printf("last drill   %s\n", text);
}

static void site_print_primary(const Weir__ArchiveStatus *status,
                               const struct weir_archive *archive)
{
    char text[SITE_TEXT_BYTES], loss[ARCHIVE_TEXT_BYTES];
    (void)printf("line         %016" PRIx64 "\n", archive->line);
    if (status->site == NULL || status->site->fence != SITE_FENCE(REPLACED)) {
        archive_loss_text(archive, loss);
        site_holdings_text(status->unprotected, text);
        (void)printf("behind       %s\nunprotected  %s\n", loss,
                     status->unprotected == NULL ? "not known"
                     : text[0] != '\0'           ? text
                                                 : "nothing");
    }
}

static int print_site(const struct program *program, const struct weir_archive *archive)
{
    (void)program;
    const Weir__ArchiveStatus *status = whole_archive_status(archive);
    char text[SITE_TEXT_BYTES];
    const Weir__SiteHome *home = status->site != NULL ? status->site->home : NULL;
    bool is_replaced = status->site != NULL && status->site->fence == SITE_FENCE(REPLACED);
    if (home != NULL) {
        (void)printf("site         %s\n", home->name);
    }
    site_role_text(status, text);
    (void)printf("role         %s: %s\n", site_role_name(status), text);
    if (status->own_report != NULL) {
        site_print_following(status, status->own_report);
    } else {
        site_print_primary(status, archive);
    }
    if (home != NULL) {
        standby_drill_text(home->drill, text);
        (void)printf("last drill   %s\n", text);
    }
    for (size_t i = 0; i < status->n_reports && !is_replaced; i++) {
        site_print_other(status, status->reports[i]);
    }
    return EXIT_CODE_OK;
}

int run_site_status(struct program *program, const char *const *words)
{
    (void)words;
    return archive_show(program, true, print_site);
}
