/* The one place where duties begin and end, and where their timers are. */
#include <stdlib.h>

#include "base/check.h"
#include "controller/active/duty.h"

#define DECLARE(ID, name) extern const struct duty name##_duty;
CONTROLLER_DUTIES(DECLARE)
#undef DECLARE

static const struct duty *const table[DUTY_COUNT] = {
#define ENTRY(ID, name) [DUTY_##ID] = &name##_duty,
    CONTROLLER_DUTIES(ENTRY)
#undef ENTRY
};

struct place {
    struct net_timer timer;
    struct controller *controller;
    enum duty_id id;
    void *state;
};

struct duties {
    bool begun;
    struct place place[DUTY_COUNT];
};

bool duties_open(struct controller *c)
{
    c->duties = calloc(1, sizeof(*c->duties));
    bool good = c->duties != NULL;
    for (size_t i = 0; good && i < DUTY_COUNT; i++) {
        struct place *place = &c->duties->place[i];
        place->controller = c;
        place->id = (enum duty_id)i;
        place->state = calloc(1, table[i]->state_bytes + 1);
        good = place->state != NULL && (table[i]->make == NULL || table[i]->make(c));
    }
    return good;
}

void duties_close(struct controller *c)
{
    for (size_t i = 0; c->duties != NULL && i < DUTY_COUNT; i++) {
        if (c->duties->place[i].state != NULL && table[i]->release != NULL) {
            table[i]->release(c);
        }
        free(c->duties->place[i].state);
    }
    free(c->duties);
    c->duties = NULL;
}

void *duty_state(const struct controller *c, enum duty_id id)
{
    return c->duties->place[id].state;
}

/* ---- timers ---- */

static void fired(struct net_timer *timer)
{
    struct place *place = CONTAINER_OF(timer, struct place, timer);
    duty_now(place->controller, place->id);
}

void duty_at(struct controller *c, enum duty_id id, uint64_t at_ms)
{
    struct net_timer *timer = &c->duties->place[id].timer;
    if (!c->duties->begun || at_ms == UINT64_MAX) {
        net_timer_stop(c->options.loop, timer);
        return;
    }
    status_ignore(net_timer_start(c->options.loop, timer, at_ms, fired),
                  "out of memory: the next change that concerns the duty starts it");
}

void duty_by(struct controller *c, enum duty_id id, uint64_t at_ms)
{
    if (!net_timer_is_set(&c->duties->place[id].timer)) {
        duty_at(c, id, at_ms);
    }
}

void duty_now(struct controller *c, enum duty_id id)
{
    uint64_t next_ms = table[id]->tick(c);
    if (next_ms != 0) {
        duty_at(c, id, next_ms);
    }
}

/* ---- all of them ---- */

#define TELL_ALL(member, ...)                 \
    for (size_t i = 0; i < DUTY_COUNT; i++) { \
        if (table[i]->member != NULL) {       \
            table[i]->member(__VA_ARGS__);    \
        }                                     \
    }

void duties_begin(struct controller *c)
{
    CHECK(c->active && !c->duties->begun);
    c->duties->begun = true;
    for (size_t i = 0; i < DUTY_COUNT; i++) {
        uint64_t first_ms = table[i]->begin == NULL ? 0 : table[i]->begin(c);
        if (first_ms != 0) {
            duty_at(c, (enum duty_id)i, first_ms);
        }
    }
}

void duties_end(struct controller *c)
{
    CHECK(!c->active);
    bool begun = c->duties->begun;
    c->duties->begun = false; /* from here on no timer starts any more */
    for (size_t i = DUTY_COUNT; begun && i > 0; i--) {
        net_timer_stop(c->options.loop, &c->duties->place[i - 1].timer);
        if (table[i - 1]->end != NULL) {
            table[i - 1]->end(c);
        }
    }
}

void duties_applied(struct controller *c, const struct db_changes *changes)
{
    TELL_ALL(applied, c, changes)
}

void duties_flush(struct controller *c)
{
    for (size_t i = 0; c->duties->begun && i < DUTY_COUNT; i++) {
        if (table[i]->flush != NULL) {
            table[i]->flush(c);
        }
    }
}

void duties_metrics(const struct controller *c, struct metrics *m)
{
    TELL_ALL(metrics, c, m)
}

void duties_shard_reported(struct controller *c, const struct db_shard *shard, uint64_t bytes)
{
    TELL_ALL(shard_reported, c, shard, bytes)
}

void duties_ledger_reported(struct controller *c, const Weir__QueueLoads__Ledger *report)
{
    TELL_ALL(ledger_reported, c, report)
}

void duties_resealed(struct controller *c)
{
    TELL_ALL(resealed, c)
}
