/* Objects as files. */
#include "apps/delivery/sink/folder.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/support/test.h"

static void write_text(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void expect_text(const char *path, const char *text)
{
    char found[64] = "";
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    assert_int_equal(fread(found, 1, sizeof(found) - 1, file), strlen(text));
    assert_int_equal(fclose(file), 0);
    assert_string_equal(found, text);
}

TEST(what_another_writer_has_begun_is_neither_cut_nor_taken)
{
    char dir[] = "/tmp/weir-folder-XXXXXX", object[64], part[64];
    assert_non_null(mkdtemp(dir));
    (void)snprintf(object, sizeof(object), "%s/2026/a", dir);
    (void)snprintf(part, sizeof(part), "%s/2026/a.part", dir);
    struct target target = {0};
    (void)snprintf(target.path, sizeof(target.path), "%s", dir);
    const struct object first = {
        .bucket = "", .key = bytes_of_string("2026/a"), .body = bytes_of_string("one")};
    struct object second = first;
    struct error error;
    second.body = bytes_of_string("one again");
    assert_int_equal(folder_put(&target, &first, &error), STATUS_OK);
    expect_text(object, "one");
    write_text(part, "begun");
    assert_int_equal(folder_put(&target, &second, &error), STATUS_OK);
    expect_text(object, "one again");
    expect_text(part, "begun");
    assert_int_equal(unlink(part), 0);
    assert_int_equal(folder_delete(&target, &first, &error), STATUS_OK);
    object[strlen(object) - 2] = '\0';
    assert_int_equal(rmdir(object), 0); /* nothing else is left */
    assert_int_equal(rmdir(dir), 0);
}
