/* Definitions: what a cluster is to run beside its streams (deliveries, their targets, SQL
 * applications), by kind and name. The controllers keep their bodies, version by version; workers
 * fetch and run them, and report how that goes. Only workers get the values of secrets. A user needs
 * permissions for the definition and for all that it reads and writes (docs/reference/policies.md).
 *
 * Errors beside those of <weir/admin.h>: NOT_FOUND, EXISTS, LIMIT (1,000 of a kind), TOO_LARGE (256
 * KiB), STALE (the expected version is not the newest), UNSUPPORTED (secrets without a cluster
 * key). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/client.h>
#include <weir/reader.h>
#include <weir/status.h>

#ifdef __cplusplus
extern "C" {
#endif

struct weir_secret {
    const char *name; /* 1 to 32 of a-z and - */
    const void *value;
    size_t size; /* up to 1,024; 0: it goes, or it is not told */
};

struct weir_definition {
    const char *kind; /* 1 to 32 of a-z and -: "delivery" */
    const char *name; /* 1 to 128 of a-z A-Z 0-9 _ . - */
    const void *body; /* its form is the kind's */
    size_t body_size;
    const struct weir_secret *secrets; /* up to 16 */
    size_t secret_count;
    bool paused;
    /* The controllers' numbers. */
    uint64_t id;      /* no other ever has it */
    uint32_t version; /* of the body: 1, 2, ... */
    uint32_t run;     /* rises when it is told to begin again */
    uint64_t created_ms, changed_ms;
};

/* What a worker last said of a definition, not more than 15 s ago. */
struct weir_report {
    uint64_t definition; /* its id */
    const char *worker;  /* filled in by the controller */
    const void *body;    /* up to 64 KiB */
    size_t body_size;
    uint64_t age_ms;
};

struct weir_definitions {
    uint64_t revision; /* of all definitions: rises with each change */
    const struct weir_definition *definitions;
    size_t count;
    const struct weir_report *reports;
    size_t report_count;
    const char *account, *region; /* of the cluster; "" from controllers of an older version */
};
/* Wipes the secrets. NULL is fine. */
void weir_definitions_free(struct weir_definitions *list);

enum weir_define {
    WEIR_DEFINE_CREATE = 1,
    WEIR_DEFINE_UPDATE = 2, /* a body makes a new version; secrets replace those of their names */
    WEIR_DEFINE_PAUSE = 3,  /* .definition.paused says which way */
    WEIR_DEFINE_REWIND = 4, /* another run; the leases of .application begin at .from */
    WEIR_DEFINE_DELETE = 5, /* with the leases of .application */
    WEIR_DEFINE_LIST = 6,   /* of .definition.kind (NULL: all) */
    WEIR_DEFINE_GET = 7,    /* one, with its body; .definition.version: an older one */
};

/* Zero and NULL: not wanted. */
struct weir_define_options {
    enum weir_define what;
    struct weir_definition definition;
    uint32_t expected_version; /* of changes */
    const char *application;
    enum weir_from from;
    uint64_t timestamp_ms;
    uint64_t since;                    /* LIST: no definitions when this is still the revision */
    bool bodies;                       /* LIST: with them */
    bool want_reports;                 /* LIST: of .definition.id, when that is not 0 */
    const struct weir_report *reports; /* LIST: what the caller has to say */
    size_t report_count;
};

/* Waits for the answer, up to `timeout_ms` (0: 30 s). A change answers with the definition as it is
 * now, without its body. `out` may be NULL. */
WEIR_NODISCARD enum weir_status weir_define(struct weir_client *client,
                                            const struct weir_define_options *options,
                                            uint32_t timeout_ms, struct weir_definitions **out,
                                            struct weir_error *error);

#ifdef __cplusplus
}
#endif
