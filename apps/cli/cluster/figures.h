/* What the active controller counts of streams and applications: its metrics. */
#pragma once

#include "apps/cli/cluster/processes.h"

struct figures {
    struct processes processes;
    struct figure *all; /* sorted; none if the controller has not answered */
    size_t count, capacity;
};

/* Reads the samples of the metrics whose names begin with `prefix`, by the value of their `label`. */
void figures_open(struct figures *figures, struct program *program, const char *prefix,
                  const char *label);
/* The same from this text, into zeroed figures. */
void figures_read(struct figures *figures, const char *text, const char *prefix, const char *label);
void figures_close(struct figures *figures);

/* The value of that metric for this value of the label; false: there is none. */
bool figures_find(const struct figures *figures, const char *metric, const char *name, double *out);
/* The same for an application: a native one and a KCL application may have the same name. */
bool figures_find_application(const struct figures *figures, const char *metric, const char *name,
                              bool is_kcl, double *out);
