#include "lib/flow/flaws.h"

#include "base/clauses.h"

static void add_clauses(char to[FLOW_REASON_BYTES], const char *from)
{
    char clean[FLOW_REASON_BYTES];
    flow_reason_copy(clean, from);
    clauses_add(to, FLOW_REASON_BYTES, clean);
}

void flow_flaws_add(struct flow_flaws *to, const Weir__TableFlaws *from)
{
    if (from == NULL) {
        return;
    }
    if (from->dropped_values > 0) {
        flow_reason_copy(to->dropped_fields, from->dropped_fields);
        flow_reason_copy(to->remedy, from->remedy);
    }
    if (from->rejected_changes > 0 && to->rejected_changes == 0) {
        flow_reason_copy(to->rejected_change, from->rejected_change);
    }
    if (to->since_unix_ms == 0 || from->since_unix_ms < to->since_unix_ms) {
        to->since_unix_ms = from->since_unix_ms;
    }
    add_clauses(to->sibling, from->sibling);
    add_clauses(to->outdated, from->outdated);
    to->dropped_values += from->dropped_values;
    to->rejected_changes += from->rejected_changes;
    to->has_keys = from->has_keys;
}

Weir__TableFlaws *flow_flaws_message(struct flow_flaws *flaws, Weir__TableFlaws *room)
{
    weir__table_flaws__init(room);
    room->dropped_values = flaws->dropped_values;
    room->dropped_fields = flaws->dropped_fields;
    room->remedy = flaws->remedy;
    room->rejected_changes = flaws->rejected_changes;
    room->rejected_change = flaws->rejected_change;
    room->since_unix_ms = flaws->since_unix_ms;
    room->has_keys = flaws->has_keys;
    room->sibling = flaws->sibling;
    room->outdated = flaws->outdated;
    bool has_notice = flaws->sibling[0] != '\0' || flaws->outdated[0] != '\0';
    return has_notice || (flaws->dropped_values | flaws->rejected_changes) != 0 ? room : NULL;
}
