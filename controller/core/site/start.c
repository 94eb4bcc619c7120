#include "base/formats.h"
#include "base/limits.h"
#include "controller/core/site/site.h"
#include "lib/archive/mutant.h"
#include "proto/schema/site_rules.h"

const char *site_obstacle(const Weir__SiteSurvey *survey, uint32_t brokers)
{
    if (survey == NULL) {
        return "no weir-archivist of the standby has looked at the store";
    }
    if (survey->primary_commands > FORMAT_COMMAND) {
        return "its release cannot read the primary's state: upgrade it";
    }
    if (survey->error[0] != '\0') {
        return survey->error;
    }
    if (brokers < REPLICAS_PER_SHARD) {
        return SITE_LACKS_BROKERS;
    }
    return survey->is_proven || ARCHIVE_MUTANT(READY_UNPROVEN)
               ? ""
               : "its controllers have not checked a state yet";
}

/* The number between is for the second claim of a takeover under way. */
uint64_t site_claim_number(uint64_t highest_number)
{
    return highest_number + (ARCHIVE_MUTANT(CLAIM_WITHOUT_GAP) ? 1 : 2);
}

bool site_start_is_stored(uint32_t stored, uint32_t members)
{
    return 2 * stored > members || (ARCHIVE_MUTANT(DECIDED_BY_MINORITY) && stored > 0);
}

bool site_start_may_advance(const Weir__SiteStart *next, const Weir__SiteStart *step)
{
    if (next == NULL || next->line != step->line) {
        return false;
    }
    if (step->step == START_STEP(DECIDED) && step->id != next->id) {
        return false;
    }
    return step->step > next->step ||
           (step->step == START_STEP(CHOSEN) && next->step == START_STEP(CHOSEN));
}

void site_give_up(const Weir__ClusterSettings *settings, struct site_given_up *room,
                  Weir__SiteHome *home)
{
    size_t count = 1;
    weir__given_up__init(&room->newest);
    room->newest.origin = settings->origin;
    room->newest.keeps_data = site_is_replaced(settings) && !ARCHIVE_MUTANT(REPLACED_DATA_DELETED);
    room->list[0] = &room->newest;
    for (; count < SITE_GIVEN_UP_MAX && count <= home->n_given_up; count++) {
        room->list[count] = home->given_up[count - 1];
    }
    home->given_up = room->list;
    home->n_given_up = ARCHIVE_MUTANT(ORIGINS_FORGOTTEN) ? 1 : count;
    if (site_fence(settings) == SITE_FENCE(DRILL)) {
        home->drill_line = settings->site->line;
    }
}
