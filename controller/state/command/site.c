/* SITE: the cluster's claim and its fence (docs/internals/archive.md, A40 to A43). The active controller
 * decides in controller/active/site/site.c. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/core/site/site.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "lib/archive/handover.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"

#define SITE_ACTION(name) WEIR__CMD_SITE__ACTION__##name

/* Gives the settings a site if they have none. NULL: out of memory, and the entry has failed. */
static Weir__Site *site_made(struct db *db, Weir__ClusterSettings *settings)
{
    bool is_new = site_is_new(settings);
    if (settings->site == NULL) {
        settings->site = malloc(sizeof(*settings->site));
        if (settings->site == NULL) {
            db_abort(db, STATUS_NO_MEMORY, "out of memory");
            return NULL;
        }
        weir__site__init(settings->site);
        /* Controllers from a backup of release 1.2 must recognize the claim that their cluster has
         * made after that backup, under the line that it had then. */
        const Weir__ArchiveSettings *archive = settings->archive;
        if (!is_new && archive != NULL) {
            settings->site->line = archive->n_old_lines > 0 ? archive->old_lines[0] : archive->line;
        }
    }
    return settings->site;
}

/* For an event that needs no other field. Workers get their deliveries as paused while the cluster is
 * fenced. */
static void site_take_event(Weir__ClusterSettings *settings, enum site_event event)
{
    site_store_role(settings->site, site_role_after(settings->site, event));
    settings->definitions_revision++;
}

void site_start_over(struct db *db, Weir__ClusterSettings *settings)
{
    if (settings->command_version >= COMMAND_VERSION_8 && site_made(db, settings) != NULL) {
        enum site_role role = site_role_after(settings->site, SITE_RESET);
        settings->definitions_revision += settings->site->fence != site_role_fence(role);
        uint64_t saved = handover_take_saved(settings);
        const Weir__Site old = *settings->site;
        weir__site__init(settings->site);
        settings->site->home = old.home;
        settings->site->began = old.began;
        settings->site->services = old.services;
        settings->site->arrival = saved;
        site_store_role(settings->site, role);
        settings->site->next = old.next; /* of a restored state, until site_arrive() */
    }
}

void site_note_restart(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (site_handover(settings) != NULL) {
        handover_fail(db, settings, HANDOVER_INTERRUPTED);
        db_settings_put(db, settings);
    }
    if (settings != NULL && settings->archive != NULL && settings->archive->has_objects &&
        settings->archive->line != 0 && !site_is_new(settings) &&
        site_role_after(settings->site, SITE_RESTARTS) != ROLE_NONE &&
        site_made(db, settings) != NULL) {
        site_take_event(settings, SITE_RESTARTS);
        db_settings_put(db, settings);
    }
}

void site_tell_restore(struct db *db)
{
    db_event(db, DB_TOPIC_MEMBER, "",
             "cluster was restored from its archive: all earlier brokers and controllers are gone, "
             "with their audit logs");
}

static void site_begin(const Weir__CmdSite *in, const Weir__ArchiveSettings *archive,
                       Weir__Site *site)
{
    if (site->line == 0 && in->line == archive->line) {
        site->line = in->line;
        site->known_number = in->claim != NULL ? in->claim->number : 0;
        site->known_line = in->claim != NULL ? in->claim->line : 0;
        site->highest_number = in->highest_number;
        site->is_restored = archive->is_from_archive && archive->n_old_lines > 0;
    }
}

static void site_note_resumed(struct db *db, const Weir__ClaimContent__Stream *in)
{
    struct db_stream stream;
    if (in->n_ends != in->n_shards || !db_stream_get(db, in->id, &stream)) {
        return;
    }
    AUTO(attributes_free) Weir__StreamAttributes *stored = db_attributes_get(db, in->id);
    AUTO(free_pointer) Weir__ShardRange *ranges = calloc(in->n_ends + 1, sizeof(*ranges));
    AUTO(free_pointer) void *list = calloc(in->n_ends + 1, sizeof(Weir__ShardRange *));
    if (stored == NULL || ranges == NULL || list == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    Weir__StreamAttributes next = *stored;
    next.resumed = list;
    next.n_resumed = in->n_ends;
    for (size_t i = 0; i < in->n_ends; i++) {
        weir__shard_range__init(&ranges[i]);
        ranges[i].shard = db_shard_id(in->id, in->shards[i]);
        ranges[i].end = in->ends[i];
        next.resumed[i] = &ranges[i];
    }
    db_attributes_put(db, in->id, &next);
}

void site_note_ends(struct db *db, const Weir__ClaimContent *content)
{
    for (size_t i = 0; content != NULL && i < content->n_streams; i++) {
        site_note_resumed(db, content->streams[i]);
    }
}

static void site_replace(struct db *db, const Weir__CmdSite *in, Weir__ClusterSettings *settings)
{
    if (in->claim == NULL || in->content == NULL) {
        return;
    }
    handover_fail(db, settings, HANDOVER_INTERRUPTED);
    site_take_event(settings, SITE_SEES_CLAIM);
    settings->site->replaced_by = in->claim->line;
    settings->site->replaced_ms = in->content->time_ms;
    settings->site->lacks_ends = in->content->lacks_ends;
    site_note_ends(db, in->content);
    db_event(db, DB_TOPIC_SETTING, "",
             "this cluster was replaced by the one of line %016" PRIx64
             ": it acknowledges, delivers and deletes nothing any more",
             in->claim->line);
}

static void site_move_fence(struct db *db, const Weir__CmdSite *in, Weir__ClusterSettings *settings)
{
    if (settings->site->fence != in->from || in->to == in->from) {
        return;
    }
    handover_fail(db, settings, HANDOVER_INTERRUPTED);
    enum site_event event = in->to == SITE_FENCE(BEHIND) ? SITE_FALLS_BEHIND : SITE_OPENS;
    if (site_role_after(settings->site, event) == ROLE_NONE) {
        return;
    }
    site_take_event(settings, event);
    if (event == SITE_FALLS_BEHIND) {
        db_event(db, DB_TOPIC_SETTING, "",
                 "archive: it is further behind than --max-behind, so writes are refused");
    } else if (in->from == SITE_FENCE(BEHIND)) {
        db_event(db, DB_TOPIC_SETTING, "", "archive: writes are accepted again");
    }
}

static void site_advance_claim(struct db *db, const Weir__CmdSite *in, Weir__Site *site)
{
    if (in->action == SITE_ACTION(ANNOUNCE) && site->stage == SITE_STAGE(UNCLAIMED)) {
        site->stage = SITE_STAGE(ANNOUNCED);
        site->number = ++site->highest_number;
    } else if (in->action == SITE_ACTION(FINALIZE) && site->stage == SITE_STAGE(ANNOUNCED)) {
        site->stage = SITE_STAGE(FINAL);
        db_event(db, DB_TOPIC_SETTING, "",
                 "archive: the adoption is final, and claim %" PRIu64
                 " stops the old cluster if it returns",
                 site->number);
    }
}

static void site_tell_loss(struct db *db, const Weir__CmdSite *in, Weir__Site *site)
{
    if (site->loss == WEIR__SITE__LOSS__UNTOLD) {
        site->loss = WEIR__SITE__LOSS__TOLD;
        for (size_t i = 0; i < in->n_events; i++) {
            db_event(db, DB_TOPIC_SETTING, "", "%s", in->events[i]);
        }
    }
}

void command_site(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdSite *in = command->site;
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    if ((in->action >= SITE_ACTION(FOLLOW) && in->action <= SITE_ACTION(CLEANED)) ||
        in->action == SITE_ACTION(SERVE) || in->action == SITE_ACTION(TIDY)) {
        site_start_command(db, in, settings);
        return;
    }
    const Weir__ArchiveSettings *archive = settings->archive;
    bool is_from_earlier_release = settings->site == NULL && site_is_new(settings);
    Weir__Site *site =
        archive == NULL || site_is_replaced(settings) ? NULL : site_made(db, settings);
    if (site == NULL) {
        return;
    }
    if (is_from_earlier_release && archive_restore_is_of_today(archive, db_meta(db)->time_ms)) {
        site_tell_restore(db); /* archive_renew() had to leave it out */
    }
    switch ((int)in->action) {
    case SITE_ACTION(BEGIN):
        site_begin(in, archive, site);
        break;
    case SITE_ACTION(OUTLIVE):
        site->highest_number = max_u64(site->highest_number, in->highest_number);
        break;
    case SITE_ACTION(REPLACE):
        site_replace(db, in, settings);
        break;
    case SITE_ACTION(ANNOUNCE):
    case SITE_ACTION(FINALIZE):
        if (site->is_restored && archive->owns_old_lines) {
            site_advance_claim(db, in, site);
        }
        break;
    case SITE_ACTION(OVERRIDE):
        site->overrides_others = true;
        break;
    case SITE_ACTION(FENCE):
        site_move_fence(db, in, settings);
        break;
    case SITE_ACTION(HAND_OVER):
        handover_move(db, in, settings);
        break;
    case SITE_ACTION(ARRIVE):
        site->has_arrived |=
            in->handover != NULL && site->arrival != 0 && in->handover->id == site->arrival;
        break;
    case SITE_ACTION(TELL):
        site_tell_loss(db, in, site);
        break;
    case SITE_ACTION(ACKNOWLEDGE):
        site_tell_loss(db, in, site);
        site->loss = WEIR__SITE__LOSS__ACKNOWLEDGED;
        break;
    default:
        break;
    }
    db_settings_put(db, settings);
}
