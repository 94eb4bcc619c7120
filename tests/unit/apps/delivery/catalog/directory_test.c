/* A table in a directory whose syncs fail. */
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "apps/delivery/catalog/catalog.h"
#include "base/cleanup.h"
#include "tests/support/test.h"

static char failing[TARGET_PATH_BYTES + 32]; /* the directory that cannot be synced */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
    struct stat bad, own;
    if (stat(failing, &bad) == 0 && fstat(fd, &own) == 0 && bad.st_ino == own.st_ino) {
        errno = EIO;
        return -1;
    }
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *place)
{
    (void)about;
    (void)kind;
    (void)place;
    return remove(path);
}

TEST(what_a_failed_sync_has_left_is_not_trusted)
{
    static struct target root = {.type = TARGET_FOLDER, .path = "/tmp/weir-table-XXXXXX"};
    static struct guard guard;
    static atomic_bool stop;
    AUTO(columns_release) struct columns columns = {0};
    AUTO(iceberg_creation_release) struct iceberg_creation creation = {0};
    AUTO(iceberg_metadata_release) struct iceberg_metadata table = {0};
    struct error error = {0};
    const struct catalog catalog = {
        .target = &root,
        .table = "db.t",
        .storage = {.objects = objects_new(&guard, &stop), .store = &root}};
    assert_non_null(mkdtemp(root.path));
    assert_int_equal(columns_parse("n int", &columns, &error), STATUS_OK);
    assert_int_equal(iceberg_creation_make(&columns, "", "", &creation, &error), STATUS_OK);

    (void)snprintf(failing, sizeof(failing), "%s/db", root.path);
    for (int attempt = 0; attempt < 2; attempt++) { /* the second finds db/t */
        assert_int_equal(catalog_create(&catalog, &creation, &error), STATUS_IO);
    }

    (void)snprintf(failing, sizeof(failing), "%s/db/t/metadata", root.path);
    assert_int_equal(catalog_create(&catalog, &creation, &error), STATUS_UNCERTAIN);
    for (int attempt = 0; attempt < 2; attempt++) {
        assert_int_equal(catalog_load(&catalog, &table, &error), STATUS_IO);
    }

    failing[0] = '\0';
    assert_int_equal(catalog_load(&catalog, &table, &error), STATUS_OK);
    objects_free(catalog.storage.objects);
    assert_int_equal(nftw(root.path, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}
