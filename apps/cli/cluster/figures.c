#include "apps/cli/cluster/figures.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/status/prom.h"
#include "base/array.h"

enum { ANSWER_MS = 2000, METRIC_BYTES = 64 };

struct figure {
    char metric[METRIC_BYTES], name[PROM_LABEL_BYTES];
    bool is_kcl;
    double value;
};

static int compare_figures(const void *one, const void *other)
{
    const struct figure *a = one, *b = other;
    int order = strcmp(a->name, b->name);
    order = order != 0 ? order : strcmp(a->metric, b->metric);
    return order != 0 ? order : a->is_kcl - b->is_kcl;
}

void figures_read(struct figures *figures, const char *text, const char *prefix, const char *label)
{
    for (const char *line = text; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        struct figure one = {0};
        char kind[PROM_LABEL_BYTES];
        const char *at = line, *again = line;
        size_t size = strcspn(line, " {\n");
        if (size >= METRIC_BYTES || strncmp(line, prefix, strlen(prefix)) != 0) {
            continue;
        }
        memcpy(one.metric, line, size);
        if (prom_next(&at, one.metric, label, one.name, &one.value) &&
            prom_next(&again, one.metric, "kind", kind, &one.value) &&
            (kind[0] == '\0' || strcmp(kind, "kcl") == 0) &&
            ARRAY_ROOM(figures->all, figures->count, figures->capacity)) {
            one.is_kcl = kind[0] != '\0';
            figures->all[figures->count++] = one;
        }
    }
    if (figures->count > 0) {
        qsort(figures->all, figures->count, sizeof(*figures->all), compare_figures);
    }
}

void figures_open(struct figures *figures, struct program *program, const char *prefix,
                  const char *label)
{
    struct weir_error error;
    struct weir_cluster *cluster;
    char name[WEIR_NODE_NAME_BYTES];
    *figures = (struct figures){0};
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
        figures_read(figures, answer->text, prefix, label);
    }
}

void figures_close(struct figures *figures)
{
    processes_release(&figures->processes);
    free(figures->all);
    *figures = (struct figures){0};
}

bool figures_find(const struct figures *figures, const char *metric, const char *name, double *out)
{
    return figures_find_application(figures, metric, name, false, out);
}

bool figures_find_application(const struct figures *figures, const char *metric, const char *name,
                              bool is_kcl, double *out)
{
    struct figure wanted = {.is_kcl = is_kcl};
    (void)snprintf(wanted.metric, sizeof(wanted.metric), "%s", metric);
    (void)snprintf(wanted.name, sizeof(wanted.name), "%s", name);
    const struct figure *found =
        figures->count == 0
            ? NULL
            : bsearch(&wanted, figures->all, figures->count, sizeof(wanted), compare_figures);
    if (found != NULL) {
        *out = found->value;
    }
    return found != NULL;
}
