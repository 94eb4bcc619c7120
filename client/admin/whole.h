/* What results have beyond their public structs, whose layout is fixed. */
#pragma once

#include <weir/admin.h>
#include <weir/archive.h>

struct whole_archive {
    struct weir_archive archive;
    bool is_withheld;
};

/* Around weir_cluster.brokers, so that a copy of the struct has it too. */
struct whole_brokers {
    uint32_t *awaited; /* IDs */
    size_t awaited_count;
    struct weir_broker_status brokers[];
};
