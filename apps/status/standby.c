#include "apps/status/standby.h"

#include <inttypes.h>
#include <stdio.h>

#include "apps/status/rules.h"
#include "base/date.h"
#include "lib/archive/ready.h"
#include "proto/schema/site_rules.h"

#define SITE_STATUS_COMMAND "weirctl site status"

/* ---- words ---- */

const char *standby_role_name(const Weir__SiteReport *report)
{
    return report->role == SITE_ROLE(STANDBY)       ? "standby"
           : report->role == SITE_ROLE(DRILL)       ? "drill"
           : report->role == SITE_ROLE(TAKING_OVER) ? "taking over"
                                                    : "former primary";
}

void standby_state_text(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                        char out[SITE_TEXT_BYTES])
{
    char age[SITE_TEXT_BYTES];
    const struct readiness readiness = standby_readiness(status, report);
    if ((readiness.troubles & STANDBY_SILENT) != 0) {
        judge_duration(status->time_ms - report->time_ms, age);
        (void)snprintf(out, SITE_TEXT_BYTES, "it has not looked at the store for %.40s", age);
    } else if (!readiness.can_take_over) {
        (void)snprintf(out, SITE_TEXT_BYTES, "not ready: %.300s",
                       (readiness.troubles & STANDBY_OBSTACLE) != 0 ? report->obstacle
                                                                    : readiness.why);
    } else if (readiness.troubles != 0 && report->role == SITE_ROLE(STANDBY)) {
        char lacks[STANDBY_LACKS_BYTES];
        standby_lacks_text(report, lacks);
        (void)snprintf(out, SITE_TEXT_BYTES, "not ready%s: %.280s",
                       lacks[0] != '\0' ? "" : " for a switch",
                       lacks[0] != '\0' ? lacks : readiness.why);
    } else {
        (void)snprintf(out, SITE_TEXT_BYTES, "%s",
                       report->role == SITE_ROLE(STANDBY) ? "ready to take over"
                       : report->role == SITE_ROLE(DRILL)
                           ? "weirctl site follow there ends the drill"
                       : report->role == SITE_ROLE(TAKING_OVER)
                           ? "its processes are about to start over"
                           : "weirctl site follow there makes it a standby again");
    }
}

void standby_drill_text(const Weir__SiteDrill *drill, char out[SITE_TEXT_BYTES])
{
    char when[DATE_ISO_BYTES], took[SITE_TEXT_BYTES];
    if (drill == NULL) {
        (void)snprintf(out, SITE_TEXT_BYTES, "none");
        return;
    }
    date_write(when, sizeof(when), DATE_ISO, drill->time_ms);
    judge_duration(drill->took_ms + 999, took);
    if (drill->failure[0] == '\0') {
        (void)snprintf(out, SITE_TEXT_BYTES, "passed in %.40s at %s", took, when);
    } else {
        (void)snprintf(out, SITE_TEXT_BYTES, "failed at %s: %.250s", when, drill->failure);
    }
}

/* ---- JSON ---- */

static void standby_write_drill(const Weir__SiteDrill *drill, struct json *json)
{
    if (drill == NULL) {
        json_null(json, "last_drill");
        return;
    }
    json_object_begin(json, "last_drill");
    json_bool(json, "has_passed", drill->failure[0] == '\0');
    json_number(json, "time_ms", drill->time_ms);
    json_number(json, "took_ms", drill->took_ms);
    json_number(json, "shards", drill->shards);
    json_number(json, "queues", drill->queues);
    json_string(json, "failure", drill->failure);
    json_object_end(json);
}

static void standby_write_report(const Weir__ArchiveStatus *status, const char *key,
                                 const Weir__SiteReport *report, struct json *json)
{
    char text[SITE_TEXT_BYTES];
    json_object_begin(json, key);
    json_string(json, "name", report->name);
    json_string(json, "role", standby_role_name(report));
    standby_state_text(status, report, text);
    json_string(json, "state", text);
    const struct readiness readiness = standby_readiness(status, report);
    unsigned troubles = readiness.troubles;
    json_bool(json, "is_ready", troubles == 0);
    json_bool(json, "is_silent", (troubles & STANDBY_SILENT) != 0);
    json_bool(json, "is_behind", report->is_behind);
    json_bool(json, "is_too_old", report->is_too_old);
    json_string(json, "obstacle", report->obstacle);
    standby_lacks_text(report, text);
    json_string(json, "lacks", text);
    json_number(json, "behind_ms", report->line != 0 ? readiness.loss_ms : 0);
    json_number(json, "reported_ms", report->time_ms);
    json_number(json, "proven_ms", report->proven_ms);
    json_string(json, "release", report->release);
    json_string(json, "primary_release", report->primary_release);
    (void)snprintf(text, sizeof(text), "%016" PRIx64, report->line);
    json_string(json, "followed_line", report->line != 0 ? text : "");
    standby_write_drill(report->drill, json);
    json_object_end(json);
}

void standby_write(const Weir__ArchiveStatus *status, struct json *json)
{
    const Weir__SiteHome *home = status->site != NULL ? status->site->home : NULL;
    json_string(json, "site", home != NULL ? home->name : "");
    standby_write_drill(home != NULL ? home->drill : NULL, json);
    if (status->own_report != NULL) {
        standby_write_report(status, "standby", status->own_report, json);
    } else {
        json_null(json, "standby");
    }
    json_array_begin(json, "sites");
    for (size_t i = 0; i < status->n_reports; i++) {
        standby_write_report(status, NULL, status->reports[i], json);
    }
    json_array_end(json);
}

/* ---- findings ---- */

/* A standby's trouble costs the primary's clients nothing yet, so there it is only a warning. */
static void judge_standby(struct judge *judge, const Weir__ArchiveStatus *status,
                          const Weir__SiteReport *report, enum severity severity)
{
    char text[SITE_TEXT_BYTES];
    const char *name = report->name;
    const struct readiness readiness = standby_readiness(status, report);
    if ((readiness.troubles & STANDBY_UNREAD) != 0) {
        /* If no worker reaches the store at all, a finding about them names the cause. */
        if (status->time_ms > report->silent_ms && standby_reads_store(status)) {
            judge_add(judge, ABOUT(CODE(standby_silent), "cluster", "", SITE_STATUS_COMMAND),
                      severity, "let this site's keys list and read the folder sites/ in the store",
                      "the report of the standby %s cannot be read", name);
        }
        return;
    }
    if ((readiness.troubles & STANDBY_SILENT) != 0) {
        judge_duration(status->time_ms - report->time_ms, text);
        judge_add(
            judge, ABOUT(CODE(standby_silent), "cluster", "", SITE_STATUS_COMMAND), severity,
            "check its controllers, its weir-archivist and their way to the store; if it is gone for good: weirctl site forget NAME",
            "the standby %s has not reported for %s", name, text);
        return;
    }
    if ((readiness.troubles & STANDBY_TOO_OLD) != 0) {
        judge_add(judge, ABOUT(CODE(standby_too_old), "cluster", "", SITE_STATUS_COMMAND), severity,
                  "upgrade the standby, and in future upgrade it first",
                  "the standby %s runs release %s, and the primary %s", name, report->release,
                  report->primary_release);
    }
    if (!readiness.can_take_over) {
        judge_add(judge, ABOUT(CODE(standby_not_ready), "cluster", "", SITE_STATUS_COMMAND),
                  severity, "remove the cause: the standby checks again by itself",
                  "the standby %s could not take over: %s", name, report->obstacle);
    } else if ((readiness.troubles & STANDBY_SERVES_LESS) != 0 &&
               report->role == SITE_ROLE(STANDBY)) {
        standby_lacks_text(report, text);
        judge_add(judge, ABOUT(CODE(standby_not_ready), "cluster", "", SITE_STATUS_COMMAND),
                  severity, "give it what the primary has. In a disaster it can take over without",
                  "the standby %s would serve less than the primary: %s", name, text);
    } else if (readiness.troubles == STANDBY_OTHER_LINE) {
        judge_add(judge, ABOUT(CODE(standby_not_ready), "cluster", "", SITE_STATUS_COMMAND),
                  severity, "wait: the standby looks for a newer line with each check of a state",
                  "the standby %s is not ready for a switch: %s", name, readiness.why);
    }
    if (report->is_behind) {
        judge_duration(readiness.loss_ms, text);
        judge_add(
            judge, ABOUT(CODE(standby_behind), "cluster", "", SITE_STATUS_COMMAND), severity,
            "check the primary and its archive; if the primary is lost: weirctl site takeover at the standby",
            "the standby %s finds %s%s%s in the archive", name,
            readiness.lacks_upload ? "some shard's first upload unfinished"
                                   : "nothing complete that is newer than ",
            readiness.lacks_upload ? "" : text, readiness.lacks_upload ? "" : " ago");
    }
    if (report->drill != NULL && report->drill->failure[0] != '\0') {
        judge_add(judge, ABOUT(CODE(standby_drill_failed), "cluster", "", SITE_STATUS_COMMAND),
                  WARNING, "remove the cause, and run weirctl site drill at the standby again",
                  "the last drill of the standby %s has failed: %s", name, report->drill->failure);
    }
}

void judge_standbys(struct judge *judge, const Weir__ArchiveStatus *status)
{
    Weir__Site__Fence fence = status->site != NULL ? status->site->fence : SITE_FENCE(OPEN);
    if (fence == SITE_FENCE(DRILL)) {
        judge_add(judge, ABOUT(CODE(site_in_drill), "cluster", "", SITE_STATUS_COMMAND), WARNING,
                  "when you have seen enough: weirctl site follow",
                  "this standby runs a drill: it takes no writes, and delivers nothing");
    }
    if (status->own_report != NULL) {
        judge_standby(judge, status, status->own_report, PROBLEM);
        return;
    }
    for (size_t i = 0; i < status->n_reports && fence != SITE_FENCE(REPLACED); i++) {
        if (status->reports[i]->role != SITE_ROLE(PRIMARY)) {
            judge_standby(judge, status, status->reports[i], WARNING);
        }
    }
}
