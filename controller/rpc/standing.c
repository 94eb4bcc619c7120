#include "controller/rpc/standing.h"

#include "controller/state/db/db.h"
#include "proto/schema/origin.h"

/* Raft takes a loaded backup for committed, so `a` would acknowledge b's entries and drop them. */
static bool has_newer_backup(const Weir__Standing *a, const Weir__Standing *b)
{
    return origin_from_message(a->origin).restore == ORIGIN_RESTORING &&
           origin_from_message(b->origin).restore != ORIGIN_RESTORING && b->applied != 0 &&
           a->applied > b->applied;
}

bool standing_has_given_up(const Weir__Standing *a, const Weir__Standing *b)
{
    return origin_given_up(origin_from_message(b->origin), a->given_up, a->n_given_up) != NULL;
}

bool standing_is_foreign(const Weir__Standing *a, const Weir__Standing *b)
{
    if (has_newer_backup(a, b) || has_newer_backup(b, a) || standing_has_given_up(a, b) ||
        standing_has_given_up(b, a)) {
        return true;
    }
    if (a->is_recorded && b->is_recorded) {
        return !origin_equal(origin_from_message(a->origin), origin_from_message(b->origin));
    }
    /* Each restore skips that many indexes. */
    return a->applied != 0 && b->applied != 0 &&
           a->applied / DB_RENEW_ENTRIES != b->applied / DB_RENEW_ENTRIES;
}

bool standing_lacks_start(const Weir__Standing *standing, const struct start *seen)
{
    for (size_t i = 0; i < standing->n_boots && i < standing->n_processes; i++) {
        if (standing->boots[i] == seen->boot) {
            return standing->processes[i] != seen->process;
        }
    }
    /* An emptied one may have been restarted more often than it remembers. */
    return standing->applied == 0 && standing->n_boots == STARTS_MAX && standing->log_at_start <= 1;
}

bool standing_supersedes(const Weir__Standing *leader, const Weir__Standing *other)
{
    struct origin ours = origin_from_message(leader->origin);
    struct origin theirs = origin_from_message(other->origin);
    if (standing_has_given_up(leader, other) || standing_has_given_up(other, leader)) {
        return standing_has_given_up(leader, other);
    }
    if (!other->has_brokers) {
        return true;
    }
    if (theirs.restore == ORIGIN_RESTORING) {
        return leader->has_brokers; /* it has only what its restore-file has */
    }
    return leader->has_brokers && origin_accepts(theirs, ours) &&
           !(leader->is_unconfirmed && ours.restore > theirs.restore) &&
           (ours.restore > theirs.restore || leader->applied >= other->applied);
}
