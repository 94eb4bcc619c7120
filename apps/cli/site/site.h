/* What the commands of `weirctl site` share. Functions that return an int return the exit code, and have
 * printed the error. */
#pragma once

#include "apps/cli/common/program.h"
#include "base/arena.h"
#include "proto/schema/archive.pb-c.h"

/* lost.c: fails unless the new primary has all records and messages of this replaced cluster. */
int site_require_nothing_lost(struct program *program);
/* The same as a question. False also if that cannot be told. */
bool site_has_lost_nothing(struct program *program);

/* start.c: NULL: `error` says why. */
const Weir__ArchiveStatus *site_ask_status(struct program *program, uint32_t timeout_ms,
                                           struct arena *arena, struct weir_error *error);
/* Asks the controllers. */
int site_control(struct program *program, Weir__SiteControl *request);
/* Says whether the wait is over. Otherwise `progress` says what is awaited, with BUSY, or why the wait has
 * failed. */
typedef bool site_condition(const Weir__ArchiveStatus *status, const void *context,
                            struct error *progress);
/* Waits through the restarts of the site's processes, until --timeout or else for an hour. It replaces
 * program->client. */
int site_await(struct program *program, site_condition *is_met, const void *context);
/* The condition that a start has restored all shards. The context is the start's kind. */
bool site_is_restored(const Weir__ArchiveStatus *status, const void *context,
                      struct error *progress);
