/* Whether the targets certainly have nothing of a part, so that it can move to a corrected definition. */
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"

static bool lacks_object(const struct sending *s, const struct target *target, enum place_role role,
                         const struct group *group)
{
    AUTO(made_object_release) struct made_object made = {0};
    const struct parcel *parcel = &s->transfer->parcel;
    enum status status = object_name(parcel->delivery, s->plan, &parcel->origin, group, &made.name);
    const struct object object = object_of(s, role, &made);
    return status == STATUS_TOO_LARGE ||
           (status == STATUS_OK && objects_lacks(sink_objects(s->sink), target, &object));
}

static bool lacks_objects(struct transfer *t)
{
    const struct sending s = {.transfer = t, .sink = t->sink, .plan = t->plan};
    enum place_role role = role_of(&s, t->part);
    struct error error;
    struct place *place = place_of(&s, role, &error);
    bool lacks = place != NULL;
    for (size_t i = 0; i < t->group_count && lacks; i++) {
        struct group group = t->bundle->groups[i];
        if (!group_is_in(&group, t->part)) {
            continue;
        }
        lacks = lacks_object(&s, &place->target, role, &group);
        if (lacks && group.has_digest) {
            group.has_digest = false; /* the name of release 1.0 */
            lacks = lacks_object(&s, &place->target, role, &group);
        }
    }
    place_drop(place);
    return lacks;
}

bool transfer_is_untouched(struct transfer *t)
{
    int failure = atomic_load(&t->failure);
    /* An earlier worker may have committed to a table that this one has not come to yet. */
    bool has_unseen_tables = t->is_repeated && t->part == WINDOW_DATA && t->plan->table_count > 0;
    if (atomic_load(&t->has_written) || has_unseen_tables) {
        return false;
    }
    if (!atomic_load(&t->is_uncertain) || failure == OBJECTS_IMPOSSIBLE) {
        return true;
    }
    return (failure == OBJECTS_REJECTED || failure == OBJECTS_REJECTED_LAST) && lacks_objects(t);
}
