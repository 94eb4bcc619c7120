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
    STANDBY_OUTDATED = STANDBY_UNREAD | STANDBY_SILENT, /* the report tells of no other trouble */
};

struct readiness {
    unsigned troubles;  /* 0: it is ready, also for a switch */
    bool can_take_over; /* or run a drill. These need less, since the primary may be lost */
    const char *why;    /* the first trouble, or ""; static, or borrowed from the report */
};

/* `status` is what the asking site knows: its time_ms, site and settings. `report` is its own or
 * another site's. `reads_store`: one of its archivists works. */
struct readiness standby_judge(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                               bool reads_store);
/* The same for a status as clients get it, which lists the archivists. */
struct readiness standby_readiness(const Weir__ArchiveStatus *status,
                                   const Weir__SiteReport *report);
