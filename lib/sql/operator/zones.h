/* Functions whose last argument is a time zone. A zone's file is read at its first use. On the thread
 * of the plan. */
#pragma once

#include "lib/delivery/name/zone.h"
#include "lib/record/time_pattern.h"
#include "lib/sql/operator/expression.h"

struct loaded_zone; /* a list; NULL is an empty one */
void zones_release(struct loaded_zone **list);

/* The `memory` of such a function's expression. */
struct zone_argument {
    struct loaded_zone **loaded; /* the plan's */
    bool is_constant;            /* the planner has selected it */
    const struct zone *zone;     /* NULL: `fixed` holds at all times */
    struct zone_at fixed;
    enum time_dialect dialect; /* of scalar_format_in_zone() */
};

/* By a name such as "Europe/Berlin", or an offset such as "+02:00". NO_MEMORY: memory or descriptors
 * are short. Any other error: there is no such zone. */
NODISCARD enum status zone_select(struct zone_argument *argument, struct bytes name,
                                  struct error *error);

scalar_fn scalar_to_local_time, scalar_from_local_time; /* (time, zone) */
scalar_fn scalar_floor_in_zone;  /* (time, zone); the parameter is the unit in ms */
scalar_fn scalar_format_in_zone; /* (format, time, zone) */
scalar_fn scalar_parse_in_zone;  /* (format, text, zone); a zone in the text has precedence */
