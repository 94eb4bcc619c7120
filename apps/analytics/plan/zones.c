/* Time zones by name, which a plan loads once and owns. */
#include <stdio.h>

#include "apps/analytics/plan/call.h"
#include "lib/delivery/name/zone.h"

struct plan_zone {
    struct plan_zone *next;
    struct zone *zone;
};

void plan_release_zones(struct plan *plan)
{
    for (; plan->zones; plan->zones = plan->zones->next) {
        zone_free(plan->zones->zone);
    }
}

/* NULL: an error was added, or memory is short. */
static struct zone *zone_named(struct call *call, const char *name)
{
    static const char hint[] =
        "write a name such as 'Europe/Berlin' or 'UTC', or an offset such as '+02:00'";
    struct planner *planner = call->binder->planner;
    for (struct plan_zone *known = planner->plan->zones; known; known = known->next) {
        if (strcmp(zone_name(known->zone), name) == 0) {
            return known->zone;
        }
    }
    struct plan_zone *loaded = plan_take(planner, sizeof(*loaded));
    struct error error = {.text = "this is no name of a time zone"};
    if (!loaded || !zone_name_is_good(name) ||
        zone_load(name, &loaded->zone, &error) != STATUS_OK) {
        plan_error(planner, call->node->arguments.list[1]->place, hint, "%s", error.text);
        return NULL;
    }
    loaded->next = planner->plan->zones;
    planner->plan->zones = loaded;
    return loaded->zone;
}

struct expression *call_time_zone(struct call *call, int64_t to_local)
{
    union cell name;
    if (!type_is_text(call->arguments[1]->type) || !constant_of(call->arguments[1], &name)) {
        return call_refuse(call,
                           "write t AT TIME ZONE 'Europe/Berlin'; choose among zones with CASE",
                           "the time zone must be a constant");
    }
    call->count = 1;
    struct expression *e =
        call_as(call, 0, type_of(TYPE_TIMESTAMP), "this")
            ? call_scalar(call, type_of(TYPE_TIMESTAMP),
                          to_local ? scalar_to_local_time : scalar_from_local_time)
            : NULL;
    if (!e) {
        return NULL;
    }
    char text[160];
    int64_t midnight_ms;
    (void)snprintf(text, sizeof(text), "1970-01-01 00:00 %.*s", NAME_ARGUMENTS(name.text));
    if (time_parse(TYPE_TIMESTAMP, bytes_of_string(text), &midnight_ms)) {
        return call_with(e, -midnight_ms);
    }
    (void)snprintf(text, sizeof(text), "%.*s", NAME_ARGUMENTS(name.text));
    e->memory = zone_named(call, text);
    return e->memory ? e : NULL;
}
