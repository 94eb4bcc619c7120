/* weirctl site status. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/archive/show.h"
#include "apps/status/archive.h"
#include "apps/status/site.h"
#include "client/admin/whole.h"

static int print_site(const struct program *program, const struct weir_archive *archive)
{
    (void)program;
    const Weir__ArchiveStatus *status = whole_archive_status(archive);
    char text[SITE_TEXT_BYTES], loss[ARCHIVE_TEXT_BYTES];
    site_role_text(status, text);
    (void)printf("role         %s: %s\nline         %016" PRIx64 "\n", site_role_name(status), text,
                 archive->line);
    if (status->site == NULL || status->site->fence != WEIR__SITE__FENCE__REPLACED) {
        archive_loss_text(archive, loss);
        site_holdings_text(status->unprotected, text);
        (void)printf("behind       %s\nunprotected  %s\n", loss,
                     status->unprotected == NULL ? "not known"
                     : text[0] != '\0'           ? text
                                                 : "nothing");
    }
    return EXIT_CODE_OK;
}

int run_site_status(struct program *program, const char *const *words)
{
    (void)words;
    return archive_show(program, print_site);
}
