/* Reads the handover that an update has stored in the definition. It needs neither plan. */
#include "apps/analytics/live/handover.h"

/* For so long after an update, a position may still be the old text's. */
enum { NOTICE_MS = 5 * MS_MINUTE };

struct position handover_position(const struct handover *handover, struct position stored)
{
    struct position position = stored;
    if (stored.time_ms == 0) {
        return stored;
    }
    if (handover->rewind_ms != 0 && stored.time_ms < handover->rewind_ms + NOTICE_MS) {
        int64_t held = (handover->holds_open ? stored.from_ms : stored.time_ms) - handover->held_ms;
        position.time_ms = held > TRAIL_BEGINNING ? held : TRAIL_BEGINNING;
        /* The windows of that moment need about as much input as the present ones. */
        position.from_ms -= stored.time_ms - position.time_ms;
        position.from_ms = position.from_ms > FROM_MS_DRAINING ? position.from_ms : 0;
    }
    if (handover->reread_ms != 0 && stored.time_ms < handover->reread_ms + NOTICE_MS) {
        position.from_ms = 0;
    }
    return position;
}

void handover_adopt(struct handover *handover, const struct transition *transition)
{
    const struct handover *needs = &transition->needs;
    if (needs->reread_ms > handover->reread_ms) {
        handover->reread_ms = needs->reread_ms;
    }
    if (needs->rewind_ms == 0 || needs->rewind_ms > handover->rewind_ms) {
        handover->rewind_ms = needs->rewind_ms;
    }
    handover->held_ms = needs->held_ms;
    handover->holds_open = needs->holds_open;
}

int64_t handover_mixed_until(const struct handover *handover)
{
    return handover->mixed_ms != 0 ? handover->mixed_ms + NOTICE_MS : 0;
}

int64_t handover_rewound_until(const struct handover *handover)
{
    return handover->rewind_ms != 0 ? handover->rewind_ms + NOTICE_MS : 0;
}

uint32_t handover_generation(struct bytes generations, size_t output)
{
    uint32_t number = 0;
    for (size_t i = 0, at = 0; i < generations.size && at <= output; i++) {
        if (generations.data[i] == ',') {
            at++;
        } else if (at == output) {
            number = number * 10 + (uint32_t)(generations.data[i] - '0');
        }
    }
    return number;
}
