#include "lib/identity/identity.h"

#include "tests/support/test.h"

/* Broker 1 starts for the fifth time, on a disk that everybody remembers as it is. */
struct facts {
    struct disk_claim claim;
    struct disk_memory memory;
    struct disk_start starts[2];
};

static void begin(struct facts *f)
{
    const struct origin origin = {.founding = 77};
    *f = (struct facts){.claim = {.broker = 1,
                                  .boot = 5,
                                  .previous_boot = 4,
                                  .stamp = 900,
                                  .origin = origin,
                                  .version = 50,
                                  .highest_stream = 9,
                                  .has_replicas = true},
                        .memory = {.roster_boot = 4,
                                   .owner = 1,
                                   .boot = 4,
                                   .starts = f->starts,
                                   .start_count = 2,
                                   .stamp = 900,
                                   .has_metadata = true,
                                   .origin = origin,
                                   .version = 50,
                                   .next_stream = 10},
                        .starts = {{.boot = 4, .stamp = 700}, {.boot = 3, .stamp = 600}}};
}

/* Changes the facts so that this reason applies, whatever was done for the reasons after it. */
static void provoke(struct facts *f, enum disk_reason reason)
{
    struct disk_claim *claim = &f->claim;
    struct disk_memory *memory = &f->memory;
    switch (reason) {
    case DISK_ACCEPTED_COPY:
        claim->marks |= DISK_MARK_ACCEPT_COPY;
        break;
    case DISK_MARKED_DISPLACED:
        claim->marks |= DISK_MARK_DISPLACED;
        break;
    case DISK_BEHIND_ROSTER:
        memory->roster_boot = 5;
        break;
    case DISK_MARKED_DUPLICATE:
        claim->marks |= DISK_MARK_DUPLICATE;
        break;
    case DISK_OF_LATER_RESTORE:
        claim->origin = (struct origin){.founding = 77, .restore = 3000};
        break;
    case DISK_OF_OTHER_ORIGIN:
        claim->origin.founding = 78;
        break;
    case DISK_BEFORE_UNASKED_RESTORE:
        claim->origin.restore = 1000;
        memory->origin.restore = 2000;
        memory->is_unasked_restore = true;
        break;
    case DISK_AHEAD_OF_METADATA:
        claim->version = 51;
        break;
    case DISK_PLACE_TAKEN:
        memory->is_place_taken = true;
        break;
    case DISK_UNKNOWN:
        memory->owner = 0;
        memory->roster_boot = 0;
        break;
    case DISK_OF_OTHER_BROKER:
        memory->owner = 2;
        break;
    case DISK_AHEAD_OF_COPY:
        memory->boot = f->starts[0].boot = 6;
        break;
    case DISK_GIVEN_UP:
        memory->is_given_up = true;
        break;
    case DISK_OLDER_BOOT:
        memory->boot = 6;
        break;
    case DISK_REUSED_BOOT:
        memory->boot = 5;
        break;
    case DISK_OLDER_STAMP:
        claim->stamp = 899;
        break;
    case DISK_CONTINUES:
    case DISK_REASONS:
        break;
    }
}

static enum disk_reason reason_of(const struct facts *f)
{
    return disk_judge(&f->claim, &f->memory).reason;
}

TEST(every_reason_has_its_kind_and_its_way_out)
{
    static const struct {
        enum disk_kind kind;
        const char *advice; /* NULL: the disk serves */
    } table[DISK_REASONS] = {
        [DISK_ACCEPTED_COPY] = {DISK_OLD_COPY, NULL},
        [DISK_MARKED_DISPLACED] = {DISK_DISPLACED, "accept-copy"},
        [DISK_BEHIND_ROSTER] = {DISK_OLD_COPY, "mount the newer disk"},
        [DISK_MARKED_DUPLICATE] = {DISK_DUPLICATE, "empty it"},
        [DISK_OF_LATER_RESTORE] = {DISK_FOREIGN, "the restored ones"},
        [DISK_OF_OTHER_ORIGIN] = {DISK_FOREIGN, "former directories"},
        [DISK_BEFORE_UNASKED_RESTORE] = {DISK_FOREIGN, "touch the file"},
        [DISK_AHEAD_OF_METADATA] = {DISK_FOREIGN, "newest directories"},
        [DISK_PLACE_TAKEN] = {DISK_DUPLICATE, "its own ID"},
        [DISK_UNKNOWN] = {DISK_NEW, NULL},
        [DISK_OF_OTHER_BROKER] = {DISK_FOREIGN, "a directory of its own"},
        [DISK_AHEAD_OF_COPY] = {DISK_DISPLACED, "accept-copy"},
        [DISK_GIVEN_UP] = {DISK_OLD_COPY, "an empty data directory"},
        [DISK_OLDER_BOOT] = {DISK_OLD_COPY, "mount the newer disk"},
        [DISK_REUSED_BOOT] = {DISK_OLD_COPY, "mount the newer disk"},
        [DISK_OLDER_STAMP] = {DISK_OLD_COPY, "mount the newer disk"},
        [DISK_CONTINUES] = {DISK_SOUND, NULL},
    };
    for (int reason = 0; reason < DISK_REASONS; reason++) {
        struct facts f;
        begin(&f);
        provoke(&f, (enum disk_reason)reason);
        const struct disk_verdict verdict = disk_judge(&f.claim, &f.memory);
        assert_int_equal(verdict.reason, reason);
        assert_int_equal(verdict.kind, table[reason].kind);
        if (table[reason].advice == NULL) {
            assert_null(verdict.way_out);
        } else {
            assert_non_null(strstr(verdict.way_out, table[reason].advice));
        }
    }
}

TEST(in_every_combination_the_first_reason_decides)
{
    for (uint32_t set = 1; set < 1U << DISK_REASONS; set++) {
        struct facts f;
        int first = DISK_REASONS;
        begin(&f);
        for (int reason = DISK_REASONS - 1; reason >= 0; reason--) {
            if ((set >> reason & 1) != 0) {
                provoke(&f, (enum disk_reason)reason);
                first = reason;
            }
        }
        assert_int_equal(reason_of(&f), first);
    }
}

TEST(facts_that_nobody_knows_raise_no_objection)
{
    struct facts f;
    begin(&f);
    f.memory = (struct disk_memory){0};
    assert_int_equal(reason_of(&f), DISK_UNKNOWN);
    f.memory.roster_boot = 4;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
    f.claim.marks = DISK_MARK_RESTORED;
    assert_int_equal(reason_of(&f), DISK_BEHIND_ROSTER);
}

TEST(a_process_that_connects_again_is_no_copy)
{
    struct facts f;
    begin(&f);
    f.memory.boot = f.starts[0].boot = 5;
    f.memory.stamp = 950;
    f.memory.is_same_process = true;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
}

TEST(a_disk_counts_its_own_boots_and_not_those_of_its_process)
{
    struct facts f;
    begin(&f);
    f.claim.boot = 10;
    f.memory.boot = 9;
    assert_int_equal(reason_of(&f), DISK_OLDER_BOOT);
}

TEST(a_copy_from_before_a_later_boot_has_not_been_displaced)
{
    struct facts f;
    begin(&f);
    f.memory.boot = 5;
    f.starts[0] = (struct disk_start){.boot = 5, .stamp = 900};
    assert_int_equal(reason_of(&f), DISK_REUSED_BOOT);
    f.claim.stamp = 901;
    assert_int_equal(reason_of(&f), DISK_AHEAD_OF_COPY);
}

TEST(stamps_count_only_if_both_sides_have_a_current_one)
{
    struct facts f;
    begin(&f);
    f.claim.stamp = 0;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
    f.claim.stamp = 1;
    f.starts[0].boot = 3;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
}

TEST(a_disk_follows_a_restore_of_its_cluster_and_an_unused_one_follows_any)
{
    struct facts f;
    begin(&f);
    f.claim.highest_stream = 10;
    assert_int_equal(reason_of(&f), DISK_AHEAD_OF_METADATA);
    f.memory.origin.restore = 1000;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
    f.claim.origin.restore = 1000;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
    f.memory.was_ahead = true;
    assert_int_equal(reason_of(&f), DISK_AHEAD_OF_METADATA);
    f.memory.origin = (struct origin){.founding = 78, .restore = 2000};
    assert_int_equal(reason_of(&f), DISK_OF_OTHER_ORIGIN);
    f.claim.has_replicas = false;
    assert_int_equal(reason_of(&f), DISK_CONTINUES);
}
