/* The stages of a planned switch at the primary, and its arrival at the cluster that is restored from the
 * final state (docs/internals/archive.md, A80 to A83). controller/active/site/site_switch.c decides. */
#include <stdlib.h>
#include <string.h>

#include "controller/core/site/site.h"
#include "controller/state/command/archive.h"
#include "lib/archive/handover.h"
#include "proto/schema/site_rules.h"

static void handover_forget(Weir__Site *site)
{
    if (site->handover != NULL) {
        weir__site_handover__free_unpacked(site->handover, NULL);
        site->handover = NULL;
    }
}

static void handover_begin(struct db *db, const Weir__SiteHandover *in,
                           Weir__ClusterSettings *settings)
{
    enum site_role role = site_role_after(settings->site, SITE_SWITCH_BEGINS);
    if (role == ROLE_NONE) {
        return;
    }
    Weir__SiteHandover *handover = malloc(sizeof(*handover));
    char *to = strdup(in->to);
    if (handover == NULL || to == NULL) {
        free(handover);
        free(to);
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    weir__site_handover__init(handover);
    handover->id = in->id;
    handover->to = to;
    handover->stage = SITE_HANDOVER(PAUSING);
    handover_forget(settings->site);
    settings->site->handover = handover;
    site_store_role(settings->site, role);
    settings->definitions_revision++; /* workers get their deliveries as paused */
    db_event(db, DB_TOPIC_SETTING, "", "a switch to the site %s begins", to);
}

void handover_fail(struct db *db, Weir__ClusterSettings *settings, uint32_t failure)
{
    Weir__Site *site = settings->site;
    enum site_role role = site_role_after(site, SITE_SWITCH_FAILS);
    if (role == ROLE_NONE) {
        return;
    }
    site->handover->stage = SITE_HANDOVER(NONE);
    site->handover->failure = failure;
    site_store_role(site, role);
    settings->definitions_revision++;
    db_event(db, DB_TOPIC_SETTING, "", "the switch to the site %s is given up: %s",
             site->handover->to, handover_failure_text((enum handover_failure)failure));
}

static void handover_note_ends(struct db *db, const Weir__CmdSite *in)
{
    for (size_t i = 0; i < in->n_logs; i++) {
        struct archive_row row;
        if (db_archive_get(db, in->logs[i]->shard, &row)) {
            row.frozen_end = in->logs[i]->end;
            db_archive_put(db, &row);
        }
    }
}

void handover_move(struct db *db, const Weir__CmdSite *in, Weir__ClusterSettings *settings)
{
    const Weir__SiteHandover *next = in->handover, *current = site_handover(settings);
    Weir__Site *site = settings->site;
    if (next == NULL || site_was_handed_over(settings)) {
        return;
    }
    if (current == NULL) {
        bool is_repeated = site->handover != NULL && site->handover->id == next->id;
        if (next->stage == SITE_HANDOVER(PAUSING) && !is_repeated) {
            handover_begin(db, next, settings);
        }
        return;
    }
    if (current->id != next->id || current->stage != in->from_stage) {
        return;
    }
    if (next->stage != current->stage + 1) {
        handover_fail(db, settings, next->failure);
        return;
    }
    bool is_last = next->stage == SITE_HANDOVER(HANDED);
    enum site_role role = site_role_after(site, is_last ? SITE_SWITCH_ENDS : SITE_SWITCH_GOES_ON);
    site->handover->stage = next->stage;
    site_store_role(site, role);
    handover_note_ends(db, in);
    if (is_last) {
        db_event(db, DB_TOPIC_SETTING, "",
                 "the archive has everything, and the cluster is handed over to the site %s",
                 current->to);
    }
}

uint64_t handover_take_saved(Weir__ClusterSettings *settings)
{
    uint64_t id = site_handover_has_reached(settings, SITE_HANDOVER(SAVING))
                      ? site_handover(settings)->id
                      : 0;
    if (settings->site != NULL) {
        handover_forget(settings->site);
    }
    return id;
}
