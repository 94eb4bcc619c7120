#include "apps/status/site.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/status/rules.h"
#include "apps/status/standby.h"
#include "base/date.h"
#include "client/admin/whole.h"
#include "lib/archive/ready.h"
#include "lib/archive/role.h"
#include "proto/schema/site_rules.h"

enum { SITE_NAMES_BYTES = 64 }; /* of one kind in a sentence */

/* ---- words ---- */

static void site_append(char out[SITE_TEXT_BYTES], const char *separator, const char *text)
{
    size_t size = strlen(out);
    (void)snprintf(out + size, SITE_TEXT_BYTES - size, "%s%s", size > 0 ? separator : "", text);
}

/* "3 queues (a, b, c)", with as many names as fit. */
static void site_append_names(char out[SITE_TEXT_BYTES], const char *noun, char *const *names,
                              size_t count)
{
    char list[SITE_TEXT_BYTES] = "", text[SITE_TEXT_BYTES];
    size_t shown = 0;
    while (shown < count && strlen(list) + strlen(names[shown]) < SITE_NAMES_BYTES) {
        site_append(list, ", ", names[shown++]);
    }
    if (shown < count) {
        site_append(list, ", ", "...");
    }
    if (count > 0) {
        (void)snprintf(text, sizeof(text), "%zu %s%s (%.80s)", count, noun, count == 1 ? "" : "s",
                       list);
        site_append(out, ", ", text);
    }
}

void site_holdings_text(const Weir__Holdings *holdings, char out[SITE_TEXT_BYTES])
{
    out[0] = '\0';
    if (holdings == NULL) {
        return;
    }
    site_append_names(out, "stream", holdings->streams, holdings->n_streams);
    site_append_names(out, "queue", holdings->queues, holdings->n_queues);
    site_append_names(out, "topic", holdings->topics, holdings->n_topics);
    if (holdings->internal_streams > 0) {
        site_append(out, ", ", "the state of SQL and deliveries");
    }
    if (holdings->has_more) {
        site_append(out, ", and ", "others that are not listed");
    }
}

void site_unprotected_text(const struct weir_archive *archive, char out[SITE_TEXT_BYTES])
{
    site_holdings_text(whole_archive_status(archive)->unprotected, out);
}

static Weir__Site__Fence site_fence_of(const Weir__ArchiveStatus *status)
{
    return status->site != NULL ? status->site->fence : SITE_FENCE(OPEN);
}

uint64_t site_cut_off_ms(const Weir__ArchiveStatus *status)
{
    const Weir__SiteServices *services = status->site != NULL ? status->site->services : NULL;
    return status->settings != NULL ? standby_cut_off_ms(status->settings, services) : 0;
}

const char *site_role_name(const Weir__ArchiveStatus *status)
{
    return site_shown_role(status->site, status->settings).name;
}

void site_role_text(const Weir__ArchiveStatus *status, char out[SITE_TEXT_BYTES])
{
    const char *text = site_fence_text(site_fence_of(status));
    if (status->own_report != NULL) {
        standby_state_text(status, status->own_report, out);
        return;
    }
    if (site_fence_of(status) == SITE_FENCE(REPLACED)) {
        char when[DATE_ISO_BYTES];
        date_write(when, sizeof(when), DATE_ISO, status->site->replaced_ms);
        (void)snprintf(out, SITE_TEXT_BYTES,
                       "the cluster of line %016" PRIx64 " has replaced this one at %s",
                       status->site->replaced_by, when);
        return;
    }
    if (text == NULL && !site_is_unconfirmed(status->site, status->settings)) {
        text = status->site != NULL && status->site->stage == SITE_STAGE(FINAL)
                   ? "its adoption is final, and the old cluster stops if it returns"
                   : "no restored cluster is known to have replaced it";
    } else if (text == NULL && !status->settings->owns_old_lines) {
        text = "it is not adopted, so the old cluster would go on if it returned";
    } else if (text == NULL) {
        text =
            status->living_line != 0 && status->site != NULL && !status->site->overrides_others
                ? "its adoption is not final while another restored cluster runs: stop that, or repeat weirctl archive adopt with --accept-loss"
                : "its adoption becomes final when the old cluster has stayed silent for six times the archive's lag";
    }
    (void)snprintf(out, SITE_TEXT_BYTES, "%s", text);
}

/* ---- JSON ---- */

static void site_write_names(const char *key, char *const *names, size_t count, struct json *json)
{
    json_array_begin(json, key);
    for (size_t i = 0; i < count; i++) {
        json_string(json, NULL, names[i]);
    }
    json_array_end(json);
}

static void site_write_holdings(const char *key, const Weir__Holdings *holdings, struct json *json)
{
    if (holdings == NULL) {
        json_null(json, key);
        return;
    }
    json_object_begin(json, key);
    site_write_names("streams", holdings->streams, holdings->n_streams, json);
    site_write_names("queues", holdings->queues, holdings->n_queues, json);
    site_write_names("topics", holdings->topics, holdings->n_topics, json);
    json_number(json, "internal_streams", holdings->internal_streams);
    json_bool(json, "has_more", holdings->has_more);
    json_object_end(json);
}

void site_write(const Weir__ArchiveStatus *status, struct json *json)
{
    json_string(json, "role", site_role_name(status));
    standby_write(status, json);
    json_number(json, "max_behind_ms", site_cut_off_ms(status));
    site_write_holdings("unprotected", status->unprotected, json);
    site_write_holdings("came_back_empty", status->emptied, json);
    json_array_begin(json, "first_new_offsets");
    for (size_t i = 0; i < status->n_restored_topics; i++) {
        const Weir__ArchiveStatus__Topic *topic = status->restored_topics[i];
        for (size_t k = 0; k < topic->n_offsets; k++) {
            json_object_begin(json, NULL);
            json_string(json, "topic", topic->name);
            json_number(json, "partition", k);
            json_number(json, "offset", topic->offsets[k]);
            json_object_end(json);
        }
    }
    json_array_end(json);
}

/* ---- findings ---- */

static void judge_fence(struct judge *judge, const Weir__ArchiveStatus *status)
{
    char text[SITE_TEXT_BYTES];
    Weir__Site__Fence fence = site_fence_of(status);
    if (fence == SITE_FENCE(REPLACED)) {
        site_role_text(status, text);
        judge_add(
            judge, ABOUT(CODE(site_replaced), "cluster", "", "weirctl site lost"), OUTAGE,
            "send all clients to the new cluster; weirctl site lost shows what only this one has",
            "%s: this cluster can be read, but acknowledges, delivers and deletes nothing", text);
    } else if (fence == SITE_FENCE(STARTING)) {
        judge_add(judge, ABOUT(CODE(site_starting), "cluster", "", "weirctl archive status"),
                  OUTAGE, "start a weir-archivist, or wait: this takes at most 30 s",
                  "writes are refused: %s", site_fence_text(fence));
    } else if (fence == SITE_FENCE(SWITCHING)) {
        bool is_handed = site_was_handed_over(&(Weir__ClusterSettings){.site = status->site});
        judge_add(
            judge, ABOUT(CODE(site_switching), "cluster", "", "weirctl archive status"), OUTAGE,
            is_handed
                ? "if this lasts, repair the way to the store, or run weirctl site takeover at the standby"
                : "wait: the switch succeeds or is given up within 60 s",
            "writes are refused, because the cluster is switching to its standby");
    } else if (fence == SITE_FENCE(BEHIND) && status->settings->max_behind_ms == 0) {
        judge_add(
            judge, ABOUT(CODE(site_too_far_behind), "cluster", "", "weirctl archive status"),
            OUTAGE,
            "repair the store or its workers; or, if the standby has not taken over: weirctl archive set --max-behind off",
            "writes are refused, because no worker reaches the store, and the standby may have taken over");
    } else if (fence == SITE_FENCE(BEHIND)) {
        judge_duration(site_cut_off_ms(status), text);
        judge_add(
            judge, ABOUT(CODE(site_too_far_behind), "cluster", "", "weirctl archive status"),
            OUTAGE,
            "repair the store or its workers; or accept the risk: weirctl archive set --max-behind off",
            "writes are refused, because the archive is more than %s behind", text);
    }
}

void judge_site(struct judge *judge, const Weir__ArchiveStatus *status)
{
    char text[SITE_TEXT_BYTES];
    judge_standbys(judge, status);
    if (status->settings == NULL) {
        return;
    }
    judge_fence(judge, status);
    if (status->doubtful_claim[0] != '\0') {
        judge_add(
            judge, ABOUT(CODE(site_claim_doubtful), "cluster", "", "weirctl archive status"),
            PROBLEM,
            "if a restored cluster has replaced this one, stop this one; otherwise delete the object",
            "the archive's object %s says that this cluster is replaced, but no cluster key here confirms it",
            status->doubtful_claim);
    }
    if (status->settings != NULL && status->lack == WEIR__ARCHIVE_STATUS__LACK__RECOVERY_KEY) {
        judge_add(
            judge,
            ABOUT(CODE(archive_without_recovery_key), "cluster", "", "weirctl archive status"),
            WARNING,
            "weirctl archive key create recovery.key; then weirctl archive set --recovery-key recovery.key",
            "the archive has no recovery key, so it cannot be restored if the cluster key is lost with the site");
    } else if (status->lack == WEIR__ARCHIVE_STATUS__LACK__PRESENT_CA) {
        judge_add(
            judge, ABOUT(CODE(archive_has_former_ca), "cluster", "", "weirctl archive status"),
            WARNING,
            "weirctl archive set --ca-dir DIR, with the directory of the present CA; or --no-ca",
            "a restore from the archive would bring back a CA that this cluster no longer trusts");
    }
    site_holdings_text(status->is_loss_open ? status->emptied : NULL, text);
    if (text[0] != '\0') {
        judge_add(
            judge, ABOUT(CODE(restored_empty), "cluster", "", "weirctl archive restore status"),
            WARNING,
            "weirctl archive restore status lists them; tell their owners, then weirctl acknowledge restore",
            "these were not archived, and came back empty in the restore: %s", text);
    }
    if (status->watch_left_ms > 0) {
        judge_duration(status->watch_left_ms + 999, text);
        judge_add(
            judge, ABOUT(CODE(restore_watching), "cluster", "", "weirctl site status"), WARNING,
            "wait: they begin by themselves",
            "deliveries and subscribers wait for another %s, in case the old cluster still runs",
            text);
    }
}

static bool judge_is_site_effect(const struct judge_finding *finding, bool is_fenced)
{
    static const char *const waits[] = {CODE(flow_without_worker), CODE(flow_failing),
                                        CODE(flow_stalled),        CODE(flow_behind),
                                        CODE(delivery_failing),    CODE(subscriber_behind),
                                        CODE(topics_late),         CODE(topics_without_worker)};
    bool is_held = is_fenced || strcmp(finding->kind, "delivery") == 0 ||
                   finding->code == CODE(subscriber_behind);
    for (size_t i = 0; is_held && i < sizeof(waits) / sizeof(waits[0]); i++) {
        if (finding->code == waits[i]) {
            return true;
        }
    }
    return false;
}

void judge_without_site_effects(struct judge *judge)
{
    bool is_replaced = judge_has(judge, CODE(site_replaced), "");
    bool is_fenced = is_replaced || judge_has(judge, CODE(site_starting), "") ||
                     judge_has(judge, CODE(site_too_far_behind), "") ||
                     judge_has(judge, CODE(site_switching), "") ||
                     judge_has(judge, CODE(site_in_drill), "");
    if (!is_fenced && !judge_has(judge, CODE(restore_watching), "")) {
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < judge->count; i++) {
        const struct judge_finding *finding = &judge->finding[i];
        if (!judge_is_site_effect(finding, is_fenced) &&
            !(is_replaced && finding->code == CODE(archive_behind))) {
            judge->finding[kept++] = *finding;
        }
    }
    judge->count = kept;
}
