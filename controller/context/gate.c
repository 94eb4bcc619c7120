#include "controller/context/gate.h"

#include <stddef.h>
#include <stdio.h>

#include "base/check.h"
#include "proto/schema/command_version.h"

void gate_init(struct gate *gate, uint32_t self)
{
    *gate = (struct gate){.self = self, .reached = OLDEST_PEER_COMMANDS};
}

static struct gate_member *member_find(struct gate *gate, uint32_t id)
{
    for (uint32_t i = 0; i < gate->count; i++) {
        if (gate->member[i].id == id) {
            return &gate->member[i];
        }
    }
    return NULL;
}

void gate_follow(struct gate *gate, const uint32_t *ids, uint32_t count)
{
    CHECK(count <= RAFT_NODE_SERVERS_MAX);
    struct gate old = *gate;
    gate->count = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct gate_member *known = member_find(&old, ids[i]);
        gate->member[i] = known == NULL ? (struct gate_member){.id = ids[i]} : *known;
    }
}

void gate_heard(struct gate *gate, uint32_t id, uint32_t version)
{
    struct gate_member *member = member_find(gate, id);
    if (member != NULL) {
        member->version = version;
    }
}

void gate_note_hold(struct gate *gate, uint32_t id, bool holds)
{
    struct gate_member *member = member_find(gate, id);
    if (member != NULL) {
        member->holds = holds;
    }
}

void gate_reach(struct gate *gate, uint32_t version)
{
    gate->reached = version > gate->reached ? version : gate->reached;
}

bool gate_is_older(const struct gate *gate, const struct gate_member *member, uint32_t version)
{
    uint32_t known = member->version == 0 ? gate->reached : member->version;
    return member->id != gate->self && known < version;
}

const struct gate_member *gate_holder(const struct gate *gate, uint32_t version)
{
    for (uint32_t i = 0; i < gate->count; i++) {
        if (gate_is_older(gate, &gate->member[i], version)) {
            return &gate->member[i];
        }
    }
    if (version <= gate->reached) {
        return NULL;
    }
    for (uint32_t i = 0; i < gate->count; i++) {
        if (gate->member[i].holds) {
            return &gate->member[i];
        }
    }
    return &gate->member[0];
}

void gate_text(const struct gate *gate, uint32_t version, char out[GATE_TEXT_BYTES])
{
    const struct gate_member *holder = gate_holder(gate, version);
    CHECK(holder != NULL);
    bool is_older = gate_is_older(gate, holder, version);
    if (!is_older && !holder->holds) {
        (void)snprintf(out, GATE_TEXT_BYTES,
                       "this waits for the end of the upgrade: see 'weirctl upgrade check', and "
                       "then run 'weirctl upgrade finish'");
    } else if (!is_older) {
        (void)snprintf(out, GATE_TEXT_BYTES,
                       "this waits for 'weirctl upgrade finish': controller-%u has hold-upgrade, "
                       "which keeps the earlier release's formats",
                       holder->id);
    } else if (holder->version == 0) {
        (void)snprintf(
            out, GATE_TEXT_BYTES,
            "controller-%u has not connected yet and may run an older version: start it, or "
            "remove it",
            holder->id);
    } else {
        (void)snprintf(out, GATE_TEXT_BYTES,
                       "controller-%u runs an older version, which does not know this change: "
                       "upgrade it first",
                       holder->id);
    }
}
