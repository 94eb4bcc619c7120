/* weirctl site follow, takeover and forget. Each asks once, and then only watches: the site goes on by
 * itself (docs/internals/archive.md, A71). */
#include <stdio.h>
#include <unistd.h>

#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/cli/site/site.h"
#include "apps/status/site.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "client/admin/admin.h"
#include "lib/archive/location.h"
#include "lib/archive/ready.h"
#include "proto/schema/site_rules.h"

enum {
    SITE_POLL_US = 250 * 1000,
    SITE_POLL_CALL_MS = 2000,
    SITE_WAIT_MS = 3600 * 1000,
    SITE_TELL_MS = 2000, /* what is awaited is printed when it has stayed the same for so long */
    SITE_FIRST_SURVEY_MS = 60000,
    SITE_FIRST_CHECK_MS = 8000, /* a new standby's obstacle counts when it has lasted so long */
    SITE_BROKERS_MS = 60000,    /* and so much later if it is the brokers, which start again */
};

const Weir__ArchiveStatus *site_ask_status(struct program *program, uint32_t timeout_ms,
                                           struct arena *arena, struct weir_error *error)
{
    Weir__Empty empty = WEIR__EMPTY__INIT;
    struct admin_read call = {RPC_ARCHIVE_STATUS, &empty.base, &weir__archive_status__descriptor,
                              arena, NULL};
    return admin_read(program->client, &call, timeout_ms, error) == WEIR_OK ? call.reply : NULL;
}

int site_control(struct program *program, Weir__SiteControl *request)
{
    AUTO(arena_release) struct arena arena = {0};
    struct admin_read call = {RPC_SITE_CONTROL, &request->base, &weir__empty__descriptor, &arena,
                              NULL};
    struct weir_error error;
    return admin_read(program->client, &call, program->timeout_ms, &error) == WEIR_OK
               ? EXIT_CODE_OK
               : program_error(program, &error);
}

/* ---- waiting ---- */

/* A client stays with the metadata that it has seen. */
static void site_connect_again(struct program *program)
{
    struct weir_client *client = NULL;
    if (program_connect(program, &client, &(struct weir_error){0}) == WEIR_OK) {
        weir_client_close(program->client);
        program->client = client;
    }
}

int site_await(struct program *program, site_condition *is_met, const void *context)
{
    uint64_t until_ms =
        program->until_ms != 0 ? program->until_ms : clock_steady_ms() + SITE_WAIT_MS;
    uint64_t tell_ms = UINT64_MAX;
    struct error last = {0};
    while (clock_steady_ms() < until_ms) {
        AUTO(arena_release) struct arena arena = {0};
        struct error progress = {0};
        struct weir_error error;
        const Weir__ArchiveStatus *status =
            site_ask_status(program, SITE_POLL_CALL_MS, &arena, &error);
        if (status != NULL && is_met(status, context, &progress)) {
            site_connect_again(program);
            return EXIT_CODE_OK;
        }
        if (status == NULL) {
            (void)error_set(&progress, STATUS_BUSY, "no controller is active");
            site_connect_again(program);
        }
        if (progress.status != STATUS_BUSY) {
            return program_fail(program, (enum weir_status)progress.status, "%s", progress.text);
        }
        tell_ms =
            strcmp(progress.text, last.text) != 0 ? clock_steady_ms() + SITE_TELL_MS : tell_ms;
        last = progress;
        if (clock_steady_ms() >= tell_ms) {
            (void)fprintf(stderr, "waiting: %s\n", last.text);
            tell_ms = UINT64_MAX;
        }
        (void)usleep(SITE_POLL_US);
    }
    return program_fail(program, WEIR_TIMEOUT, "the site goes on by itself, and is not done: %s",
                        last.text);
}

static bool site_is_starting(const Weir__ArchiveStatus *status, struct error *progress)
{
    const Weir__SiteStart *next = status->site != NULL ? status->site->next : NULL;
    const char *obstacle = status->own_report != NULL ? status->own_report->obstacle : "";
    if (status->site != NULL && status->site->home != NULL && next == NULL) {
        return false;
    }
    (void)error_set(progress, STATUS_BUSY, "%s",
                    obstacle[0] != '\0' ? obstacle
                    : next != NULL && next->step == START_STEP(NUMBERED)
                        ? "the primary has twice the archive's lag to see the claim"
                        : "the site starts over, for which it needs a weir-archivist");
    return true;
}

bool site_is_restored(const Weir__ArchiveStatus *status, const void *context,
                      struct error *progress)
{
    Weir__SiteStart__Kind kind = *(const Weir__SiteStart__Kind *)context;
    if (site_is_starting(status, progress)) {
        return false;
    }
    const Weir__Site *site = status->site;
    if (site->began == NULL || site->began->kind != kind || status->settings == NULL ||
        site->fence == SITE_FENCE(REPLACED)) {
        (void)error_set(progress, STATUS_IN_USE,
                        "another command has changed the site's role: see weirctl site status");
        return false;
    }
    const char *cause = status->restore_error;
    for (size_t i = 0; i < status->n_workers && cause[0] == '\0'; i++) {
        cause = status->workers[i]->error;
    }
    (void)error_set(progress, STATUS_BUSY, "%u shards are being restored%s%s",
                    status->shards_restoring, cause[0] != '\0' ? ": " : "", cause);
    return status->shards_restoring == 0 &&
           (kind == START_KIND(DRILL) ||
            (site->number > site->began->claim_number && site->fence != SITE_FENCE(STARTING)));
}

/* The context is the steady time until which an obstacle may pass, which begins with the first survey. */
static bool site_follows(const Weir__ArchiveStatus *status, const void *context,
                         struct error *progress)
{
    uint64_t *until_ms = *(uint64_t *const *)context;
    const Weir__SiteReport *own = status->own_report;
    if (site_is_starting(status, progress) || own == NULL) {
        progress->status = STATUS_BUSY;
        return false;
    }
    /* On a busy machine, the archivist's restart and first survey can take most of a minute. */
    bool has_looked =
        own->release[0] != '\0' || status->time_ms > own->silent_ms + SITE_FIRST_SURVEY_MS;
    *until_ms = *until_ms == 0 && has_looked ? clock_steady_ms() + SITE_FIRST_CHECK_MS : *until_ms;
    uint64_t longer_ms = strcmp(own->obstacle, SITE_LACKS_BROKERS) == 0 ? SITE_BROKERS_MS : 0;
    bool is_final = *until_ms != 0 && clock_steady_ms() > *until_ms + longer_ms;
    (void)error_set(progress, is_final ? STATUS_UNAVAILABLE : STATUS_BUSY,
                    "this cluster is a standby, but could not take over: %s", own->obstacle);
    return standby_readiness(status, own).can_take_over;
}

static bool site_is_forgotten(const Weir__ArchiveStatus *status, const void *context,
                              struct error *progress)
{
    (void)error_set(progress, STATUS_BUSY, "the report stays: that site may still run");
    for (size_t i = 0; i < status->n_reports; i++) {
        if (strcmp(status->reports[i]->name, context) == 0) {
            return false;
        }
    }
    return true;
}

/* ---- the commands ---- */

/* Sets accept_loss and loses_nothing if a replaced cluster has nothing of its own. */
static int site_check_discard(struct program *program, Weir__SiteControl *request)
{
    AUTO(arena_release) struct arena arena = {0};
    struct weir_error error;
    const Weir__ArchiveStatus *status =
        site_ask_status(program, program->timeout_ms, &arena, &error);
    if (status == NULL) {
        return program_error(program, &error);
    }
    if (status->site == NULL || status->site->fence != SITE_FENCE(REPLACED) ||
        status->site->next != NULL) {
        return EXIT_CODE_OK;
    }
    const Weir__ClusterSettings settings = {.site = status->site};
    char text[SITE_TEXT_BYTES];
    site_holdings_text(status->unprotected, text);
    if (request->accept_loss) {
        request->loses_nothing =
            site_was_handed_over(&settings) ? text[0] == '\0' : site_has_lost_nothing(program);
        return EXIT_CODE_OK;
    }
    request->accept_loss = request->loses_nothing = true;
    if (!site_was_handed_over(&settings)) {
        return site_require_nothing_lost(program);
    }
    return text[0] == '\0' ? EXIT_CODE_OK
                           : program_fail(program, WEIR_IN_USE,
                                          "these were not archived, so only this site has their "
                                          "contents: %s. To give them up, pass --discard",
                                          text);
}

int run_site_follow(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct archive_location location = {0};
    struct error bad = {0};
    Weir__SiteControl request = WEIR__SITE_CONTROL__INIT;
    Weir__SiteHome home = WEIR__SITE_HOME__INIT;
    enum status status = archive_location_read(values_text(&values, "--bucket"),
                                               values_text(&values, "--prefix"), &location, &bad);
    values_require(&values, status == STATUS_OK, "%s", bad.text);
    home.name = admin_text(values_text(&values, "--name"));
    home.target = admin_text(values_text(&values, "--target"));
    home.bucket = location.bucket;
    home.prefix = location.prefix;
    request.action = WEIR__SITE_CONTROL__ACTION__FOLLOW;
    request.home = &home;
    request.accept_loss = values_text(&values, "--discard") != NULL;
    uint64_t until_ms = 0, *context = &until_ms;
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? site_check_discard(program, &request) : code;
    code = code == EXIT_CODE_OK ? site_control(program, &request) : code;
    code = code == EXIT_CODE_OK ? site_await(program, site_follows, (const void *)&context) : code;
    return code == EXIT_CODE_OK ? run_site_status(program, words) : code;
}

/* The controllers let a takeover wait for what may pass, so that is told first. `out_primary` gets the
 * primary's services, which the takeover replaces, if they are known. */
static void site_tell_hindrance(struct program *program, Weir__SiteServices *out_primary)
{
    AUTO(arena_release) struct arena arena = {0};
    struct weir_error error;
    char lacks[STANDBY_LACKS_BYTES];
    const Weir__ArchiveStatus *status = site_ask_status(program, SITE_POLL_CALL_MS, &arena, &error);
    if (status == NULL) {
        (void)fprintf(stderr, "waiting: %s. A majority of this site's controllers must run\n",
                      error.text);
    } else if (status->own_report != NULL) {
        const struct readiness readiness = standby_readiness(status, status->own_report);
        standby_lacks_text(status->own_report, lacks);
        if (status->own_report->needs != NULL) {
            out_primary->of_some = status->own_report->needs->of_some;
        }
        if (!readiness.can_take_over) {
            (void)fprintf(stderr, "not ready: %s\n",
                          status->own_report->obstacle[0] != '\0' ? status->own_report->obstacle
                                                                  : readiness.why);
        } else if (lacks[0] != '\0') {
            (void)fprintf(stderr, "warning: this site serves less than the primary: %s\n", lacks);
        }
    }
}

/* No site can tell a primary that is lost from one that is cut off from the store. */
static void site_tell_old_primary(struct program *program, const Weir__SiteServices *primary)
{
    AUTO(arena_release) struct arena arena = {0};
    struct weir_error error;
    const Weir__ArchiveStatus *status =
        site_ask_status(program, program->timeout_ms, &arena, &error);
    const Weir__SiteStart *began =
        status != NULL && status->settings != NULL && status->site != NULL ? status->site->began
                                                                           : NULL;
    char when[TEXT_TIME_BYTES], limit[TEXT_DURATION_BYTES];
    if (began != NULL && began->is_planned) {
        return;
    }
    if (began != NULL && began->safe_ms != 0) {
        text_time(began->safe_ms, when);
        (void)fprintf(
            stderr,
            "warning: what the old primary has acknowledged after %s may be missing here.\n", when);
    }
    uint64_t limit_ms = began != NULL ? standby_cut_off_ms(status->settings, primary) : 0;
    text_duration(limit_ms, limit);
    (void)fprintf(stderr,
                  "warning: if the old primary still runs and cannot reach the store, it goes on "
                  "acknowledging writes that never arrive here, %s%s%s. Stop it, or keep clients "
                  "away from it. weirctl site lost there counts what only it has.\n",
                  limit_ms != 0 ? "until about " : "without a limit", limit_ms != 0 ? limit : "",
                  limit_ms != 0 ? " after it last did" : "");
}

int run_site_takeover(struct program *program, const char *const *words)
{
    static const Weir__SiteStart__Kind kind = START_KIND(TAKEOVER);
    const struct values values = {.program = program};
    Weir__SiteControl request = WEIR__SITE_CONTROL__INIT;
    request.action = WEIR__SITE_CONTROL__ACTION__TAKEOVER;
    request.accept_loss = values_text(&values, "--accept-loss") != NULL;
    Weir__SiteServices primary = WEIR__SITE_SERVICES__INIT;
    site_tell_hindrance(program, &primary);
    int code = site_control(program, &request);
    code = code == EXIT_CODE_OK ? site_await(program, site_is_restored, &kind) : code;
    if (code == EXIT_CODE_OK) {
        site_tell_old_primary(program, &primary);
    }
    return code == EXIT_CODE_OK ? run_site_status(program, words) : code;
}

int run_site_forget(struct program *program, const char *const *words)
{
    Weir__SiteControl request = WEIR__SITE_CONTROL__INIT;
    Weir__SiteHome home = WEIR__SITE_HOME__INIT;
    home.name = admin_text(words[0]);
    request.action = WEIR__SITE_CONTROL__ACTION__FORGET;
    request.home = &home;
    program->until_ms =
        program->until_ms != 0 ? program->until_ms : clock_steady_ms() + handle_timeout(0);
    int code = site_control(program, &request);
    code = code == EXIT_CODE_OK ? site_await(program, site_is_forgotten, words[0]) : code;
    return code == EXIT_CODE_OK ? run_site_status(program, words) : code;
}

int run_site_dismiss(struct program *program, const char *const *words)
{
    (void)words;
    const struct values values = {.program = program};
    Weir__SiteControl request = WEIR__SITE_CONTROL__INIT;
    request.action = WEIR__SITE_CONTROL__ACTION__DISMISS;
    request.accept_loss = values_text(&values, "--accept-loss") != NULL;
    return site_control(program, &request);
}
