/* Whether a cluster can still go back to its earlier release, and which step ends that. */
#pragma once

#include "apps/cli/common/program.h"

enum way_back_end {
    WAY_BACK_CLOSED,          /* the cluster writes the newest formats */
    WAY_BACK_LAST_CONTROLLER, /* upgrading the last controller ends it */
    WAY_BACK_FINISH,          /* weirctl upgrade finish ends it */
};

struct way_back {
    enum way_back_end end;
    const char *release; /* whose formats the cluster writes, such as "1.2"; NULL: not known */
    uint32_t controller; /* with WAY_BACK_FINISH, the ID of one that has hold-upgrade */
};

/* Asks the active controller, and blocks. */
NODISCARD enum weir_status way_back_get(const struct program *program, struct way_back *out,
                                        struct weir_error *error);

/* One line on standard output. */
void way_back_print(const struct way_back *way);

/* The member "way_back" of the open object. */
void way_back_write(const struct way_back *way, struct json *json);
