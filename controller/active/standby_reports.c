/* What a site reports of itself, and knows of the others (docs/internals/archive.md, A70). */
#include <string.h>

#include "base/config.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "controller/active/standby.h"

enum { STANDBY_FIRST_LOOK_MS = 15000 };

uint32_t standby_live_brokers(const struct controller *c)
{
    uint32_t count = 0;
    LIST_FOR_EACH (node, &c->clients) {
        count += CONTAINER_OF(node, struct client, node)->broker != 0;
    }
    return count;
}

static const char *standby_obstacle(const struct controller *c, const Weir__SiteSurvey *survey,
                                    bool is_silent)
{
    if (survey == NULL || is_silent) {
        return "no weir-archivist of the standby has looked at the store";
    }
    if (survey->primary_commands > FORMAT_COMMAND) {
        return "its release cannot read the primary's state: upgrade it";
    }
    if (survey->error[0] != '\0') {
        return survey->error;
    }
    if (standby_live_brokers(c) < REPLICAS_PER_SHARD) {
        return "fewer than three of its brokers run";
    }
    return survey->is_proven ? "" : "its controllers have not checked a state yet";
}

Weir__SiteReport standby_own_report(const struct controller *c)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    Weir__SiteReport report = WEIR__SITE_REPORT__INIT;
    const Weir__SiteSurvey *survey = standby_survey(c, &report.time_ms);
    bool takes_over = site->next != NULL &&
                      (site->next->kind == START_KIND(TAKEOVER) || site->next->then_takes_over);
    report.name = site->home->name;
    report.drill = site->home->drill;
    report.role = takes_over                           ? SITE_ROLE(TAKING_OVER)
                  : site->fence == SITE_FENCE(DRILL)   ? SITE_ROLE(DRILL)
                  : site->fence != SITE_FENCE(STANDBY) ? SITE_ROLE(PRIMARY)
                  : site->next != NULL                 ? SITE_ROLE(DRILL)
                                                       : SITE_ROLE(STANDBY);
    report.silent_ms = report.time_ms + (survey != NULL ? survey->pause_ms : STANDBY_FIRST_LOOK_MS);
    report.release = survey != NULL ? survey->release : report.release;
    if (site->fence != SITE_FENCE(STANDBY)) {
        return report;
    }
    report.obstacle =
        (char *)(uintptr_t)standby_obstacle(c, survey, controller_clock_ms(c) > report.silent_ms);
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

static bool standby_is_own(const struct controller *c, const Weir__SiteReport *report)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    return site != NULL && site->home != NULL && strcmp(site->home->name, report->name) == 0;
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
    uint64_t read_ms = 0;
    const Weir__SiteSurvey *survey = standby_survey(c, &read_ms);
    size_t count = survey != NULL ? survey->n_reports : 0;
    Weir__SiteReport *reports = arena_take(arena, (count + 1) * sizeof(*reports));
    out->reports = arena_take(arena, (count + 1) * sizeof(Weir__SiteReport *));
    out->site = settings->site;
    out->time_ms = controller_clock_ms(c);
    if (arena->failed) {
        return;
    }
    if (site_is_standby(settings) && settings->site->home != NULL) {
        reports[count] = standby_own_report(c);
        out->own_report = &reports[count];
    }
    for (size_t i = 0; i < count; i++) {
        reports[i] = *survey->reports[i];
        /* If this site's own archivist has stopped, the store may have a newer report. */
        reports[i].silent_ms += out->time_ms - min_u64(out->time_ms, read_ms);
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
