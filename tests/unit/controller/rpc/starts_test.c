/* Which starts of the other controllers are known, and which boot ids come again. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "controller/rpc/starts.h"
#include "tests/support/test.h"

static enum starts_verdict note(struct starts *starts, uint32_t id, uint64_t boot, uint64_t process)
{
    return starts_note(starts, &(struct start){.id = id, .boot = boot, .process = process});
}

TEST(a_boot_id_belongs_to_one_process)
{
    struct starts starts = {.count = 0};
    assert_int_equal(note(&starts, 2, 5, 77), STARTS_NEW);
    assert_int_equal(note(&starts, 2, 5, 77), STARTS_KNOWN);
    assert_int_equal(note(&starts, 3, 1, 78), STARTS_NEW);
    assert_int_equal(note(&starts, 2, 6, 79), STARTS_NEW);
    assert_int_equal(note(&starts, 2, 5, 80), STARTS_AGAIN); /* restored */
    assert_int_equal(note(&starts, 2, 6, 81), STARTS_AGAIN); /* restored and started as often */
    assert_int_equal(note(&starts, 2, 1, 82), STARTS_AGAIN); /* emptied */
    assert_int_equal(note(&starts, 2, 6, 79), STARTS_KNOWN); /* the real one is heard */
    assert_int_equal(note(&starts, 2, 7, 83), STARTS_NEW);
}

TEST(older_versions_have_no_number_for_a_process)
{
    struct starts starts = {.count = 0};
    assert_int_equal(note(&starts, 2, 5, 0), STARTS_NEW);
    assert_int_equal(note(&starts, 2, 5, 0), STARTS_KNOWN);
    assert_int_equal(note(&starts, 2, 4, 0), STARTS_AGAIN);
    assert_int_equal(note(&starts, 2, 5, 9), STARTS_NEW);
    assert_int_equal(note(&starts, 2, 5, 0), STARTS_KNOWN);
}

TEST(of_too_many_the_lowest_id_is_forgotten)
{
    struct starts starts = {.count = 0};
    for (uint32_t id = 1; id <= STARTS_MAX + 1; id++) {
        assert_int_equal(note(&starts, id, UINT64_MAX >> 1, UINT64_MAX), STARTS_NEW);
    }
    assert_int_equal(starts.count, STARTS_MAX);
    assert_int_equal(note(&starts, 2, 1, 1), STARTS_AGAIN);
    assert_int_equal(note(&starts, 1, 1, 1), STARTS_NEW);
}

TEST(they_are_kept_in_a_file)
{
    char dir[] = "/tmp/weir-starts-XXXXXX", path[64];
    char kept[STARTS_TEXT_BYTES], found[STARTS_TEXT_BYTES];
    struct starts starts = {.count = 0}, loaded;
    assert_non_null(mkdtemp(dir));
    starts_load(dir, "starts", &loaded);
    assert_int_equal(loaded.count, 0);
    for (uint32_t id = 1; id <= STARTS_MAX; id++) {
        (void)note(&starts, 99999999 + id, INT64_MAX, UINT64_MAX - id);
    }
    assert_int_equal(starts_save(dir, "starts", &starts), STATUS_OK);
    starts_load(dir, "starts", &loaded);
    assert_int_equal(loaded.count, STARTS_MAX);
    starts_print(&starts, kept);
    starts_print(&loaded, found);
    assert_string_equal(found, kept);
    (void)snprintf(path, sizeof(path), "%s/starts", dir);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(starts_save("/nowhere", "starts", &starts), STATUS_IO);
    starts_parse("garbage\n3 4 00000000000000ff\n\n5 x\n6-1 0000000000000001\n", &loaded);
    assert_int_equal(loaded.count, 1);
    assert_int_equal(loaded.start[0].process, 255);
    assert_int_equal(rmdir(dir), 0);
}
