/* Rows and their changes as messages (proto/schema/archive.proto). Pure. */
#pragma once

#include "base/arena.h"
#include "lib/archive/claim.h"
#include "lib/archive/row.h"
#include "proto/schema/archive.pb-c.h"

/* The messages are in the arena. NULL: it has failed. */
Weir__ArchiveRow *archive_row_message(const struct archive_row *row, struct arena *arena);
Weir__ArchiveChange *archive_change_message(const struct archive_change *change,
                                            struct arena *arena);
Weir__ArchiveTip *archive_tip_message(const struct archive_tip *tip, struct arena *arena);
Weir__ArchiveRange *archive_range_message(const struct archive_range *range, struct arena *arena);

/* False: it is malformed. Numbers that SQLite cannot store count as that. */
NODISCARD bool archive_row_read(const Weir__ArchiveRow *in, struct archive_row *out);
NODISCARD bool archive_change_read(const Weir__ArchiveChange *in, struct archive_change *out);
/* Zero for NULL. */
struct archive_tip archive_tip_read(const Weir__ArchiveTip *in);

/* `site` may be NULL. */
struct claim_standing claim_standing_read(const Weir__Site *site);
