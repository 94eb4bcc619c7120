/* Applies the site's real commands (controller/state/command) to settings that the caller keeps, so
 * one database in memory serves any number of sites. Link it with --wrap=db_event. One thread. */
#pragma once

#include "base/bytes.h"
#include "proto/schema/command.pb-c.h"

enum { SITE_RIG_EVENTS_BYTES = 1024 };

/* What the last call has told, one event in each line. */
extern char site_rig_events[SITE_RIG_EVENTS_BYTES];

void site_rig_open(void);
void site_rig_close(void);
/* The caller frees it with site_rig_free(). */
Weir__ClusterSettings *site_rig_copy(const Weir__ClusterSettings *settings);
void site_rig_free(Weir__ClusterSettings *settings);
/* A value for SiteStart.target. */
ProtobufCBinaryData site_rig_target(void);

/* Each of these frees *settings, and replaces them by the result. */
void site_rig_command(Weir__ClusterSettings **settings, const Weir__CmdSite *command);
/* The first broker registers after all have restarted. */
void site_rig_restart(Weir__ClusterSettings **settings);
/* The archive moves to a place where it has that line; 0: it is removed. */
void site_rig_set_archive(Weir__ClusterSettings **settings, uint64_t line);
/* They are a state that is restored as a whole: for that start, or else by hand, to `line`. */
void site_rig_restore(Weir__ClusterSettings **settings, const Weir__SiteStart *start,
                      uint64_t line);
