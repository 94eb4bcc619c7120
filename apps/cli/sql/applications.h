/* The SQL applications of a cluster, and what their workers say of them. */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "apps/cli/common/program.h"

struct application {
    char name[132];
    const char *state;
    uint32_t version;
    struct definition_report report;
    uint64_t behind_s;
};

struct applications {
    size_t count;
    struct application *rows;
};

enum weir_status applications_take(struct program *program, uint32_t timeout_ms,
                                   struct applications *out, struct weir_error *error);
void applications_release(struct applications *applications);

/* `row`: of `list`, which has the reports. */
struct application application_of(const struct weir_definitions *list,
                                  const struct weir_definition *row);
void application_write(const struct application *application, struct json *json);
void applications_write(const struct applications *applications, struct json *json);
