/* Whether a standby is ready (docs/internals/archive.md, A70). Status, health, metrics, the console, a
 * drill, a takeover and a switch all ask standby_judge(). Pure. */
#pragma once

#include <stdbool.h>

#include "proto/schema/archive.pb-c.h"

/* Bits. */
enum standby_trouble {
    STANDBY_UNREAD = 1,      /* this site cannot read the store */
    STANDBY_SILENT = 2,      /* the standby has stopped looking at the store */
    STANDBY_OTHER_ROLE = 4,  /* it runs a drill, is taking over, or has done so */
    STANDBY_OBSTACLE = 8,    /* its report says why it could not take over */
    STANDBY_TOO_OLD = 16,    /* its release is older than the primary's */
    STANDBY_OTHER_LINE = 32, /* it follows another line than this site's */
    STANDBY_LACKS = 64,      /* a protocol or a kind of worker that the primary has */
    STANDBY_NO_ROOM = 128,   /* its disks could not hold what the primary's do */
    STANDBY_SERVES_LESS = STANDBY_LACKS | STANDBY_NO_ROOM,
    STANDBY_OUTDATED = STANDBY_UNREAD | STANDBY_SILENT, /* the report tells of no other trouble */
};

struct readiness {
    unsigned troubles;  /* 0: it is ready, also for a switch */
    bool can_take_over; /* or run a drill. These need less, since the primary may be lost */
    const char *why;    /* the first trouble, or ""; static, or borrowed from the report */
    uint64_t loss_ms;   /* the most that a takeover would lose now, if the report has a line */
    bool lacks_upload; /* the store has never had all shards up to one time, so that says nothing */
};

/* `status` is what the asking site knows: its time_ms, site, settings, lag_ms and reports_are_old.
 * `report` is its own or another site's. `reads_store`: one of its archivists works. */
struct readiness standby_judge(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                               bool reads_store);
/* These two: for a status as clients get it, which lists the archivists. */
bool standby_reads_store(const Weir__ArchiveStatus *status);
struct readiness standby_readiness(const Weir__ArchiveStatus *status,
                                   const Weir__SiteReport *report);

enum { STANDBY_LACKS_BYTES = 280 };

/* All that is behind STANDBY_SERVES_LESS, or "". For example: "it lacks Kafka's protocol
 * (kafka-listen-port), a weir-analyst". */
void standby_lacks_text(const Weir__SiteReport *report, char out[STANDBY_LACKS_BYTES]);

/* A44: after how many ms without a look at the claims a primary with these services refuses writes.
 * 0: never. `services` may be NULL. */
uint64_t standby_cut_off_ms(const Weir__ArchiveSettings *archive,
                            const Weir__SiteServices *services);
