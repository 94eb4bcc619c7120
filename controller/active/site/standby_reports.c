/* What a site reports of itself, and knows of the others (docs/internals/archive.md, A70). */
#include <string.h>

#include "base/cleanup.h"
#include "base/config.h"
#include "base/formats.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/site/internal.h"
#include "controller/core/site/site.h"

enum { STANDBY_FIRST_LOOK_MS = 15000 };

uint32_t standby_live_brokers(const struct controller *c)
{
    uint32_t count = 0;
    LIST_FOR_EACH (node, &c->clients) {
        count += CONTAINER_OF(node, struct client, node)->broker != 0;
    }
    return count;
}

Weir__SiteReport standby_own_report(const struct controller *c)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    Weir__SiteReport report = WEIR__SITE_REPORT__INIT;
    const Weir__SiteSurvey *survey = standby_survey(c, &report.time_ms);
    report.name = site->home->name;
    report.drill = site->home->drill;
    report.role = site_shown_role(site, archive_settings(c)).reported;
    report.silent_ms = report.time_ms + (survey != NULL ? survey->pause_ms : STANDBY_FIRST_LOOK_MS);
    report.release = survey != NULL ? survey->release : report.release;
    report.has = site_services_now(c);
    report.needs = site->fence == SITE_FENCE(DRILL) ? site->services
                   : survey != NULL                 ? survey->needs
                                                    : NULL;
    if (site->fence != SITE_FENCE(STANDBY)) {
        return report;
    }
    bool is_silent = controller_clock_ms(c) > report.silent_ms;
    report.obstacle =
        (char *)(uintptr_t)site_obstacle(is_silent ? NULL : survey, standby_live_brokers(c));
    if (survey != NULL && survey->line != 0) {
        const Weir__ArchiveSettings archive = {.longest_lag_ms = survey->lag_ms};
        report.line = survey->line;
        report.behind_ms = report.time_ms - min_u64(report.time_ms, survey->safe_ms);
        report.is_behind = report.behind_ms > archive_watch_ms(&archive);
        report.primary_release = survey->primary_release;
        report.is_too_old = survey->primary_commands > FORMAT_COMMAND ||
                            strverscmp(survey->release, survey->primary_release) < 0;
        report.proven_ms = survey->is_proven ? report.time_ms - survey->proof_age_ms : 0;
    }
    return report;
}

struct readiness standby_own_readiness(const struct controller *c)
{
    const Weir__SiteReport own = standby_own_report(c);
    return standby_judge(&(Weir__ArchiveStatus){.time_ms = controller_clock_ms(c)}, &own, true);
}

/* A primary finds the report that it wrote as a standby. But its own standby may have the same name, as
 * when the primary b gets a new standby with the default name. */
bool standby_is_own(const struct controller *c, const Weir__SiteReport *report)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__Site *site = settings->site;
    if (site == NULL || site->home == NULL || strcmp(site->home->name, report->name) != 0) {
        return false;
    }
    bool drills_since = report->role == SITE_ROLE(DRILL) && site->began != NULL &&
                        report->time_ms > site->began->asked_ms;
    return site_is_standby(settings) || settings->archive == NULL ||
           !(report->line == settings->archive->line || drills_since);
}

const Weir__SiteReport *standby_report(const struct controller *c, const char *name)
{
    const Weir__SiteSurvey *survey = standby_survey(c, &(uint64_t){0});
    for (size_t i = 0; survey != NULL && i < survey->n_reports; i++) {
        if (strcmp(survey->reports[i]->name, name) == 0) {
            return survey->reports[i];
        }
    }
    return NULL;
}

void standby_describe(const struct controller *c, struct arena *arena, Weir__ArchiveStatus *out)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    uint64_t survey_ms = 0;
    const Weir__SiteSurvey *survey = standby_survey(c, &survey_ms);
    size_t count = survey != NULL ? survey->n_reports : 0;
    Weir__SiteReport *reports = arena_take(arena, (count + 1) * sizeof(*reports));
    out->reports = arena_take(arena, (count + 1) * sizeof(Weir__SiteReport *));
    out->site = settings->site;
    out->settings = settings->archive;
    out->time_ms = controller_clock_ms(c);
    out->reports_are_old =
        survey != NULL && (survey->error[0] != '\0' || out->time_ms > survey_ms + survey->pause_ms);
    if (arena->failed) {
        return;
    }
    if (site_is_standby(settings) && settings->site->home != NULL) {
        reports[count] = standby_own_report(c);
        out->own_report = &reports[count];
    }
    for (size_t i = 0; i < count; i++) {
        reports[i] = *survey->reports[i];
        if (!site_is_secondary(settings) && settings->site != NULL) {
            reports[i].needs = settings->site->services; /* it may have seen only an older state */
        }
        if (!site_is_standby(settings) && c->options.spec != NULL &&
            reports[i].release[0] != '\0' &&
            strverscmp(reports[i].release, c->options.spec->version) < 0) {
            reports[i].is_too_old = true; /* it may not have seen a state of this release yet */
            reports[i].primary_release = (char *)(uintptr_t)c->options.spec->version;
        }
        /* Only the primary can tell that another site's takeover is history. */
        if (!standby_is_own(c, &reports[i]) &&
            (reports[i].role != SITE_ROLE(PRIMARY) || !site_is_secondary(settings))) {
            out->reports[out->n_reports++] = &reports[i];
        }
    }
}

/* ---- metrics ---- */

enum standby_gauge { GAUGE_SILENT, GAUGE_BEHIND, GAUGE_UNFIT, STANDBY_GAUGES };

/* What a silent standby has last said of itself no longer counts. */
static bool standby_gauge(const Weir__SiteReport *report, unsigned troubles,
                          enum standby_gauge gauge)
{
    return gauge == GAUGE_SILENT ? (troubles & STANDBY_SILENT) != 0
           : gauge == GAUGE_BEHIND
               ? report->is_behind && (troubles & STANDBY_OUTDATED) == 0
               : (troubles & (STANDBY_OBSTACLE | STANDBY_TOO_OLD | STANDBY_SERVES_LESS)) != 0;
}

void standby_metrics(const struct controller *c, struct metrics *m)
{
    static const struct {
        const char *name, *help;
    } families[STANDBY_GAUGES] = {
        {"weir_standby_silent", "1: that standby has stopped looking at the store."},
        {"weir_standby_behind", "1: that standby finds nothing recent in the archive."},
        {"weir_standby_unfit",
         "1: that standby could not take over, would serve less, or is of too old a release."},
    };
    AUTO(arena_release) struct arena arena = {0};
    Weir__ArchiveStatus status = WEIR__ARCHIVE_STATUS__INIT;
    bool is_replaced = c->active && site_is_replaced(watch_settings(c->watch));
    metrics_one(m, "weir_site_replaced", METRIC_GAUGE,
                "1: another site has replaced this one, which refuses writes for good.",
                is_replaced ? 1 : 0);
    if (c->active && !is_replaced) {
        standby_describe(c, &arena, &status);
    }
    Weir__SiteReport **reports = status.own_report != NULL ? &status.own_report : status.reports;
    size_t count = status.own_report != NULL ? 1 : status.n_reports;
    for (enum standby_gauge gauge = 0; gauge < STANDBY_GAUGES; gauge++) {
        metrics_family(m, families[gauge].name, METRIC_GAUGE, families[gauge].help);
        for (size_t i = 0; i < count; i++) {
            unsigned troubles =
                standby_judge(&status, reports[i], archive_has_working_worker(c)).troubles;
            if (reports[i]->role != SITE_ROLE(PRIMARY)) {
                metrics_put(m, standby_gauge(reports[i], troubles, gauge) ? 1 : 0, "standby",
                            reports[i]->name, NULL);
            }
        }
    }
    m->failed |= arena.failed;
}
