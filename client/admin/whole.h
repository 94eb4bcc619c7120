/* What results have beyond their public structs, whose layout is fixed. */
#pragma once

#include <weir/admin.h>
#include <weir/archive.h>

#include "proto/schema/archive.pb-c.h"

struct whole_archive {
    struct weir_archive archive;
    bool is_withheld;
    const Weir__ArchiveStatus *status; /* as the controller has sent it */
};

/* `archive` must be a result of weir_archive_status(). */
static inline const Weir__ArchiveStatus *whole_archive_status(const struct weir_archive *archive)
{
    return ((const struct whole_archive *)archive)->status;
}

/* weir_archive_control() for which a SET also has the settings of `more`, which may be NULL. */
WEIR_NODISCARD enum weir_status admin_archive_control(struct weir_client *client,
                                                      const struct weir_archive_change *change,
                                                      const Weir__ArchiveSettings *more,
                                                      uint32_t timeout_ms,
                                                      struct weir_error *error);

/* Around weir_cluster.brokers, so that a copy of the struct has it too. */
struct whole_brokers {
    uint32_t *awaited; /* IDs */
    size_t awaited_count;
    struct weir_broker_status brokers[];
};
