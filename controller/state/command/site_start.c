/* SITE: a standby, and the steps by which a site starts over (docs/internals/archive.md, A70 to A75). The
 * active controller decides in controller/active/site/standby.c.
 *
 * Each change is made in shallow copies of the settings, which borrow from the command. */
#include <inttypes.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/core/site/site.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/place.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/site_rules.h"

struct site_change {
    struct db *db;
    Weir__ClusterSettings settings;
    Weir__ArchiveSettings archive;
    Weir__Site site;
    Weir__SiteHome home;
    Weir__SiteStart next, began;
    Weir__SiteDrill drill;
    Weir__Origin origin;
};

static void site_change_begin(struct site_change *x, struct db *db,
                              const Weir__ClusterSettings *settings)
{
    *x = (struct site_change){.db = db, .settings = *settings, .site = WEIR__SITE__INIT};
    x->site = settings->site != NULL ? *settings->site : x->site;
    x->settings.site = &x->site;
    if (settings->archive != NULL) {
        x->archive = *settings->archive;
        x->settings.archive = &x->archive;
    }
    if (x->site.home != NULL) {
        x->home = *x->site.home;
        x->site.home = &x->home;
    }
}

/* ---- the first entry of the new metadata ---- */

/* Gives the target of that name the site's own address and keys. */
static void site_put_target(struct db *db, const Weir__SiteStart *start, const char *name)
{
    Weir__Definition *own = weir__definition__unpack(NULL, start->target.len, start->target.data);
    Weir__Definition *old = db_definition_find(db, TARGET_KIND, name);
    if (own == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else {
        Weir__Definition row = old != NULL ? *old : *own;
        row.id = old != NULL ? old->id : db_lease_number_take(db);
        row.version = old != NULL ? old->version + 1 : 1;
        row.secrets = own->secrets;
        row.n_secrets = own->n_secrets;
        row.changed_ms = db_meta(db)->time_ms;
        db_definition_put(db, &row);
        db_definition_body_put(db, row.id, row.version,
                               bytes_of(start->target_body.data, start->target_body.len));
    }
    weir__definition__free_unpacked(own, NULL);
    weir__definition__free_unpacked(old, NULL);
}

static void site_begin_with(struct site_change *x, const Weir__SiteStart *start, const char *target)
{
    site_put_target(x->db, start, target);
    x->home = *start->home;
    x->home.target = (char *)(uintptr_t)target;
    x->site.home = &x->home;
    x->began = *start;
    x->began.home = NULL;
    x->began.target = x->began.target_body = (ProtobufCBinaryData){0};
    x->site.began = &x->began;
    x->settings.definitions_revision++;
}

const Weir__SiteStart *site_prepared_start(const Weir__ClusterSettings *settings)
{
    const Weir__SiteStart *next = settings->site != NULL ? settings->site->next : NULL;
    return next != NULL && next->target_body.len > 0 ? next : NULL;
}

static void site_tell_arrival(struct db *db, const Weir__SiteStart *start)
{
    db_events_begin(db, ""); /* no command has begun yet */
    db_event(db, DB_TOPIC_SETTING, "", "site %.64s %s, from the state %.64s", start->home->name,
             start->kind == START_KIND(DRILL) ? "has begun a drill" : "has taken over",
             start->state);
    db_events_end(db);
}

void site_arrive(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL || settings->site == NULL) {
        return;
    }
    const Weir__SiteStart *start = site_prepared_start(settings);
    struct site_change x;
    site_change_begin(&x, db, settings);
    x.site.home = NULL; /* these three were of other machines */
    x.site.next = x.site.began = NULL;
    x.archive.is_taken_over = start != NULL && start->kind == START_KIND(TAKEOVER);
    x.archive.cuts_all = start != NULL && start->at_ms != 0;
    if (start != NULL) {
        site_begin_with(&x, start, x.archive.target);
        x.archive.bucket = start->home->bucket;
        x.archive.prefix = start->home->prefix;
        x.archive.fewer_zones = start->fewer_zones;
        x.archive.line = x.site.line = start->line;
        x.site.is_restored = true;
        x.site.has_arrived = start->is_planned && start->line == x.site.arrival;
        x.site.number = x.site.highest_number = start->claim_number;
        x.site.stage = x.archive.is_taken_over ? SITE_STAGE(FINAL) : SITE_STAGE(UNCLAIMED);
        enum site_event event =
            x.archive.is_taken_over ? SITE_RESTORED_FOR_TAKEOVER : SITE_RESTORED_FOR_DRILL;
        site_store_role(&x.site, site_role_after(&x.site, event));
        if (x.archive.cuts_all) {
            archive_keep_as_then(db, start->asked_ms - min_u64(start->asked_ms, start->at_ms));
        }
        site_tell_arrival(db, start);
    }
    db_settings_put(db, &x.settings);
}

static bool site_found(struct site_change *x, const Weir__SiteStart *start)
{
    enum site_role role = site_role_after(&x->site, SITE_FOLLOWS);
    if (role == ROLE_NONE || x->site.began != NULL || x->settings.origin != NULL) {
        return false;
    }
    site_begin_with(x, start, start->home->target);
    weir__origin__init(&x->origin);
    x->origin.founding = start->id;
    x->settings.origin = &x->origin;
    site_store_role(&x->site, role);
    if (start->then_takes_over) {
        role = site_role_after(&x->site, SITE_ASKED_TO_TAKE_OVER);
        weir__site_start__init(&x->next);
        x->next.kind = START_KIND(TAKEOVER);
        x->next.asked_ms = db_meta(x->db)->time_ms;
        x->next.line = start->line;
        x->site.next = &x->next;
        site_store_role(&x->site, role);
    }
    db_event(x->db, DB_TOPIC_SETTING, "", "site %.64s has started over as a standby",
             start->home->name);
    return true;
}

/* ---- before a start ---- */

static bool site_follow(struct site_change *x, const Weir__SiteStart *start)
{
    enum site_role role = site_role_after(&x->site, SITE_FOLLOWS);
    if (role == ROLE_NONE || x->settings.archive != NULL) {
        return false;
    }
    x->site.home = start->home;
    x->site.next = NULL;
    site_store_role(&x->site, role);
    x->settings.definitions_revision++;
    db_event(x->db, DB_TOPIC_SETTING, "",
             "site %.64s is a standby of the archive at target %.60s, bucket '%.60s'",
             start->home->name, start->home->target, start->home->bucket);
    return true;
}

static bool site_ask(struct site_change *x, const Weir__SiteStart *start)
{
    enum site_event event = start->kind == START_KIND(FOLLOW)     ? SITE_ASKED_TO_FOLLOW
                            : start->kind == START_KIND(TAKEOVER) ? SITE_ASKED_TO_TAKE_OVER
                                                                  : SITE_ASKED_TO_DRILL;
    enum site_role role = site_role_after(&x->site, event);
    if (role == ROLE_NONE) {
        return false;
    }
    x->next = *start;
    x->site.next = &x->next;
    site_store_role(&x->site, role);
    db_event(x->db, DB_TOPIC_SETTING, "", "the site is to %s",
             start->kind == START_KIND(DRILL) ? "run a drill"
             : start->kind == START_KIND(TAKEOVER) || start->then_takes_over
                 ? "take over"
                 : "start over as a standby");
    return true;
}

static bool site_advance(struct site_change *x, const Weir__SiteStart *start)
{
    if (!site_start_may_advance(x->site.next, start)) {
        return false;
    }
    x->next = *start;
    if (start->step == START_STEP(CHOSEN)) {
        x->next.fewer_zones = place_has_few_zones(x->db);
    }
    x->site.next = &x->next;
    return true;
}

/* ---- after a start ---- */

static bool site_settle(struct site_change *x)
{
    if (!site_is_taking_over(&x->settings)) {
        return false;
    }
    x->archive.owns_old_lines = true;
    x->settings.definitions_revision++;
    x->site.number++;
    x->site.highest_number = max_u64(x->site.highest_number, x->site.number);
    db_event(x->db, DB_TOPIC_SETTING, "",
             "the takeover has restored all shards, with claim %" PRIu64, x->site.number);
    return true;
}

static bool site_note_drill(struct site_change *x, const Weir__SiteDrill *drill)
{
    if (x->site.fence != SITE_FENCE(DRILL) || x->site.began == NULL || drill == NULL) {
        return false;
    }
    const Weir__SiteDrill *last = x->home.drill;
    uint64_t asked_ms = x->site.began->asked_ms, now_ms = db_meta(x->db)->time_ms;
    x->drill = *drill;
    x->drill.time_ms = asked_ms;
    x->drill.took_ms = last != NULL && last->time_ms == asked_ms && last->failure[0] == '\0'
                           ? last->took_ms
                           : now_ms - min_u64(now_ms, asked_ms);
    x->home.drill = &x->drill;
    db_event(x->db, DB_TOPIC_SETTING, "", "the drill has %s%.150s",
             drill->failure[0] == '\0' ? "passed" : "failed: ", drill->failure);
    return true;
}

static bool site_tidy(struct site_change *x, const Weir__CmdSite *in)
{
    if (x->site.home == NULL) {
        return false;
    }
    x->site.aside_expired_ms = max_u64(x->site.aside_expired_ms, in->aside_expired_ms);
    x->site.aside_dismissed_ms = max_u64(x->site.aside_dismissed_ms, in->aside_dismissed_ms);
    if (in->aside_dismissed_ms != 0) {
        db_event(x->db, DB_TOPIC_SETTING, "",
                 "the lost records in the directories that were set aside are dismissed");
    }
    return true;
}

static bool site_change_apply(struct site_change *x, const Weir__CmdSite *in)
{
    const Weir__SiteStart *start = in->start;
    bool has_home = start != NULL && start->home != NULL;
    switch ((int)in->action) {
    case WEIR__CMD_SITE__ACTION__FOLLOW:
        return has_home && site_follow(x, start);
    case WEIR__CMD_SITE__ACTION__FOUND:
        return has_home && site_found(x, start);
    case WEIR__CMD_SITE__ACTION__ASK:
        return start != NULL && site_ask(x, start);
    case WEIR__CMD_SITE__ACTION__ADVANCE:
        return start != NULL && site_advance(x, start);
    case WEIR__CMD_SITE__ACTION__SETTLE:
        return site_settle(x);
    case WEIR__CMD_SITE__ACTION__DRILLED:
        return site_note_drill(x, in->drill);
    case WEIR__CMD_SITE__ACTION__CLEANED:
        x->home.drill_line = x->home.drill_line == in->line ? 0 : x->home.drill_line;
        return x->site.home != NULL;
    case WEIR__CMD_SITE__ACTION__SERVE:
        x->site.services = in->services;
        return x->site.line != 0 && x->site.fence == SITE_FENCE(OPEN);
    case WEIR__CMD_SITE__ACTION__TIDY:
        return site_tidy(x, in);
    case WEIR__CMD_SITE__ACTION__ENDS:
        if (!x->site.lacks_ends || in->claim == NULL || in->claim->line != x->site.replaced_by) {
            return false;
        }
        site_note_ends(x->db, in->content);
        x->site.lacks_ends = false;
        return true;
    default:
        return false;
    }
}

void site_start_command(struct db *db, const Weir__CmdSite *in,
                        const Weir__ClusterSettings *settings)
{
    struct site_change x;
    site_change_begin(&x, db, settings);
    if (site_change_apply(&x, in)) {
        db_settings_put(db, &x.settings);
    }
}
