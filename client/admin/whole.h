/* What results have beyond their public structs, whose layout is fixed. */
#pragma once

#include <weir/admin.h>
#include <weir/archive.h>

struct whole_archive {
    struct weir_archive archive;
    bool is_withheld;
};

/* One for each broker. They follow the array, so that a copy of the struct has them too. */
static inline bool *cluster_awaited_flags(const struct weir_cluster *cluster)
{
    return (bool *)(cluster->brokers + cluster->broker_count);
}
