/* Crash points of the start of a broker with several groups (broker/storage/disks).
 *
 * usage: weir-crash-disks [--all | --forget-directories]
 *
 * A broker starts with one group, then with two directories of two groups, without one of them, and
 * with both again. After a power failure at any step, every group must open: none may look restored
 * from a copy. The boot id must be above all that were used, and a group that has served must still
 * be the same disk, with a boot id that the controllers accept. */
#include "broker/storage/disks/disks.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/crash/points.h"
#include "tests/crash/record.h"
#include "tests/crash/turns.h"
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"

enum { GROUPS = 4 };

struct run {
    struct store_fixture f;
    struct trace trace; /* a note: this group has served under this boot id */
    struct points points;
    uint8_t id[GROUPS][DISK_ID_BYTES];
};

static struct disks *start(const struct run *r, uint32_t dirs, uint32_t groups_per_dir)
{
    char names[2 * DISK_PATH_BYTES];
    (void)snprintf(names, sizeof(names), dirs == 1 ? "%s/a" : "%s/a, %s/b", r->f.dir, r->f.dir);
    const struct disks_options options = {names, groups_per_dir, r->f.options, 0};
    struct disks *disks = NULL;
    struct error error;
    if (disks_open(&options, &disks, &error) != STATUS_OK) {
        fail_msg("%s", error.text);
    }
    if (disks->count < disks->total) {
        fail_msg("%s", disks->disk[disks->count].error.text);
    }
    return disks;
}

static void stop(struct disks *disks)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        store_close(disks->disk[i].store);
    }
    free(disks);
}

static void serve(struct run *r, uint32_t dirs, uint32_t groups_per_dir)
{
    struct disks *disks = start(r, dirs, groups_per_dir);
    for (uint32_t i = 0; i < disks->count; i++) {
        memcpy(r->id[i], disks->disk[i].id, DISK_ID_BYTES);
        record_note(i, disks->boot);
    }
    for (uint32_t i = 0; i < disks->count; i++) {
        disks_on_registered(disks, i);
    }
    stop(disks);
}

static uint64_t count_notes(void *context)
{
    const struct run *r = context;
    uint64_t notes = 0;
    for (uint32_t i = 0; i < r->points.medium.at; i++) {
        notes += r->trace.op[i].kind == TRACE_NOTE;
    }
    return notes;
}

static void check_image(void *context, const struct image *image)
{
    const struct run *r = context;
    image_store(image, r->f.dir);
    struct disks *disks = start(r, 2, 2);
    for (uint32_t i = 0; i < r->points.medium.at; i++) {
        const struct trace_op *note = &r->trace.op[i];
        if (note->kind == TRACE_NOTE) {
            assert_memory_equal(disks->disk[note->at].id, r->id[note->at], DISK_ID_BYTES);
            assert_true(disks->disk[note->at].previous_boot >= note->size);
            assert_true(disks->boot > note->size);
        }
    }
    stop(disks);
}

static bool has_option(int argc, char **argv, const char *name)
{
    return argc > 1 && strcmp(argv[1], name) == 0;
}

int main(int argc, char **argv)
{
    static struct run r;
    (void)setenv("TMPDIR", "/dev/shm", 0);
    fixture_init(&r.f);
    r.f.options.journal_file_bytes = 64 * 1024;
    r.f.options.journal_files = 4;
    r.f.options.ring_bytes = 256 * 1024;
    r.f.options.block_bytes = 4096;
    r.f.options.backend = JOURNAL_BACKEND_THREAD;
    r.f.options.buffered = true; /* a write, then a sync: two steps */
    trace_init(&r.trace, NULL);
    record_forget_directories(has_option(argc, argv, "--forget-directories") ? "/a" : NULL);
    record_begin(r.f.dir, &r.trace);
    turns_begin(1);
    serve(&r, 1, 1);
    serve(&r, 2, 2);
    serve(&r, 1, 2);
    serve(&r, 2, 2);
    turns_end();
    record_end();
    record_forget_directories(NULL);
    points_init(&r.points, &r.trace, 1);
    r.points.plain = !has_option(argc, argv, "--all");
    r.points.each = check_image;
    r.points.expected = count_notes;
    r.points.context = &r;
    points_explain_failures(&r.points);
    points_run(&r.points, UINT64_MAX);
    (void)printf("%llu crash points of a start with several groups, %llu of them different\n",
                 (unsigned long long)r.points.count, (unsigned long long)r.points.distinct);
    points_explain_failures(NULL);
    points_release(&r.points);
    trace_release(&r.trace);
    fixture_release(&r.f);
    return 0;
}
