/* After every entry, the sums that the database has kept must be those of its rows. */
#pragma once

#include "controller/state/db/internal.h"
#include "tests/support/test.h"

static inline void mix_disk_load(const struct db_disk_load *load, void *context)
{
    const uint32_t values[] = {load->broker, load->disk_gen, load->replicas, load->preferred};
    for (size_t i = 0; i < 4; i++) {
        *(uint64_t *)context = db_mixed(*(uint64_t *)context + values[i]);
    }
}

static inline void check_counts(struct db *db)
{
    uint64_t open = db_shards_open(db), on_demand = db_streams_on_demand(db), kept = 0, counted = 0;
    db_disk_load_each(db, mix_disk_load, &kept);
    db_counts_forget(db);
    db_disk_load_each(db, mix_disk_load, &counted);
    assert_int_equal(kept, counted);
    assert_int_equal(open, db_shards_open(db));
    assert_int_equal(on_demand, db_streams_on_demand(db));
}
