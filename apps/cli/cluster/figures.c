#include "apps/cli/cluster/figures.h"

#include <stdio.h>
#include <string.h>

#include "apps/status/prom.h"

enum { ANSWER_MS = 2000 };

void figures_open(struct figures *figures, struct program *program)
{
    struct weir_error error;
    struct weir_cluster *cluster;
    char name[WEIR_NODE_NAME_BYTES];
    *figures = (struct figures){.text = ""};
    if (weir_cluster_status(program->client, program->timeout_ms, &cluster, &error) != WEIR_OK) {
        return;
    }
    (void)snprintf(name, sizeof(name), "controller-%u", cluster->active_controller);
    weir_cluster_free(cluster);
    if (processes_ask(program, WEIR_PROCESS_METRICS, name, NULL, ANSWER_MS, &figures->processes,
                      &error) != WEIR_OK) {
        figures->processes = (struct processes){0};
        return;
    }
    const struct weir_process_answer *answer = processes_answer(&figures->processes, name);
    if (answer != NULL && answer->text != NULL) {
        figures->text = answer->text;
    }
}

void figures_close(struct figures *figures)
{
    processes_release(&figures->processes);
    figures->text = "";
}

bool figures_find(const struct figures *figures, const char *metric, const char *label,
                  const char *name, double *out)
{
    char found[PROM_LABEL_BYTES];
    double value = 0;
    for (const char *at = figures->text; prom_next(&at, metric, label, found, &value);) {
        if (strcmp(found, name) == 0) {
            *out = value;
            return true;
        }
    }
    return false;
}

bool figures_find_application(const struct figures *figures, const char *metric, const char *name,
                              bool is_kcl, double *out)
{
    char found[PROM_LABEL_BYTES], kind[PROM_LABEL_BYTES];
    double value = 0;
    const char *at = figures->text, *again = at;
    while (prom_next(&at, metric, "application", found, &value) &&
           prom_next(&again, metric, "kind", kind, &value)) {
        if (strcmp(found, name) == 0 && strcmp(kind, is_kcl ? "kcl" : "") == 0) {
            *out = value;
            return true;
        }
    }
    return false;
}
