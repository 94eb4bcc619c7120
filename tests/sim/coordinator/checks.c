/* What must hold. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "tests/sim/coordinator/world.h"

/* A generation is given out once, also through failovers. */
void check_join(struct world *w, const struct client *c, const Weir__KafkaGroup *group)
{
    CHECK(group->generation < GENERATIONS_MAX);
    uint64_t *known = &w->groups[c->group].roster[group->generation];
    uint32_t roster = 1;
    for (size_t i = 0; i < group->n_members; i++) {
        roster = crc32c(roster, group->members[i]->id, strlen(group->members[i]->id));
        if (group->members[i]->n_protocols != 1) {
            violate(w, "%s does not offer the group's protocol", group->members[i]->id);
        }
    }
    if (group->n_members > 0 && *known != 0 && *known != roster) {
        violate(w, "generation %d has had other members", group->generation);
    }
    w->generations += group->n_members > 0 && *known == 0;
    *known = group->n_members > 0 ? roster : *known;
}

/* In a generation, a partition has one owner. */
void check_sync(struct world *w, const struct client *c, const struct claim *claim)
{
    const char *name = c->instance[0] != '\0' ? c->instance : claim->id;
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        char *owner = w->groups[c->group].owner[claim->generation][p];
        if ((claim->partitions >> p & 1) == 0) {
            continue;
        }
        if (owner[0] != '\0' && strcmp(owner, name) != 0) {
            violate(w, "%s and %s own partition %u in generation %d", owner, name, p,
                    claim->generation);
        }
        (void)snprintf(owner, ID_BYTES, "%s", name);
    }
}

/* No acknowledged commit is lost. */
void check_fetch(struct world *w, const struct client *c, const struct claim *claim)
{
    struct group_facts *g = &w->groups[c->group];
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        if ((claim->partitions >> p & 1) == 0) {
            continue;
        }
        if (claim->positions[p] < g->acknowledged[p]) {
            violate(w, "partition %u is at %lld, but %lld was acknowledged", p,
                    (long long)claim->positions[p], (long long)g->acknowledged[p]);
        }
        g->reader[p] = claim->granted > g->reader[p].granted ? *claim : g->reader[p];
    }
}

/* Once a partition's new owner has read its offset, no former owner changes that. */
void check_commit(struct world *w, const struct entry *applied)
{
    const struct group_facts *g = &w->groups[applied->group];
    const struct claim *claim = &applied->claim;
    if (applied->client == NULL && g->stored_members > 0) {
        violate(w, "an outsider has committed to a group with members");
    }
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        const struct claim *reader = &g->reader[p];
        if ((claim->partitions >> p & 1) != 0 && reader->granted > claim->granted &&
            (reader->generation != claim->generation || strcmp(reader->id, claim->id) != 0)) {
            violate(w, "%s of generation %d has committed partition %u after %s of %d read it",
                    claim->id, claim->generation, p, reader->id, reader->generation);
        }
    }
}

/* Without faults, the group consists of its living clients, and they own all partitions. */
int32_t check_stable(struct world *w, uint32_t group)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct group_facts *g = &w->groups[group];
    const Weir__KafkaGroup *held = coordinator_describe(w->core, g->name, false, &arena);
    uint32_t living = 0, owned = 0;
    for (const struct client *c = w->clients; c < w->clients + CLIENTS; c++) {
        if (c->group != group || c->phase == CLIENT_DOWN) {
            continue;
        }
        /* As in Kafka, a failover forgets which followers of a stable group have yet to sync. */
        bool is_excused = c->flaw == FLAW_NEVER_SYNCS && c->phase == CLIENT_SYNCS;
        if (held == NULL || held->state != GROUP_STATE(STABLE) ||
            (c->phase != CLIENT_CONSUMES && !is_excused) ||
            c->claim.generation != held->generation) {
            violate(w, "client %u is in no stable group", c->number);
        }
        living++;
        owned |= is_excused ? (1U << PARTITIONS) - 1 : c->claim.partitions;
    }
    if (living != (held == NULL ? 0 : held->member_count) || living != g->stored_members) {
        violate(w, "group %s has other members than its %u living clients", g->name, living);
    }
    if (living > 0 && owned != (1U << PARTITIONS) - 1) {
        violate(w, "a partition of group %s has no owner", g->name);
    }
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        if (controller_offset(w, group, p) < g->acknowledged[p]) {
            violate(w, "a commit to partition %u of group %s is lost", p, g->name);
        }
    }
    return held == NULL ? 0 : held->generation;
}
