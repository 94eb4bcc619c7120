/* For weirctl archive undo. Any thread. Blocks. */
#pragma once

#include <weir/archive.h>

#include "base/arena.h"
#include "proto/schema/archive.pb-c.h"

/* As weir_archive_undo(), with the whole request. *out_undone is in the arena; NULL from the controllers
 * of release 1.3. */
WEIR_NODISCARD enum weir_status admin_archive_undo(struct weir_client *client,
                                                   Weir__ArchiveControl *body, unsigned flags,
                                                   uint32_t timeout_ms, struct arena *arena,
                                                   struct weir_archive_recovered *out,
                                                   const Weir__ArchiveUndos__Item **out_undone,
                                                   struct weir_error *error);
