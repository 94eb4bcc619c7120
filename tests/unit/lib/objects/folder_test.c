/* Objects as files. */
#include "lib/objects/folder.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/inotify.h>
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

TEST(an_unfinished_file_is_hidden_also_when_the_name_is_as_long_as_can_be)
{
    struct target target = {.path = "/tmp/weir-folder-XXXXXX"};
    char name[256] = "";
    union {
        struct inotify_event event;
        char room[1024];
    } created;
    struct error error;
    memset(name, 'a', sizeof(name) - 1);
    const struct object object = {.bucket = "", .key = bytes_of_string(name)};
    assert_non_null(mkdtemp(target.path));
    int watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    assert_true(inotify_add_watch(watch, target.path, IN_CREATE) >= 0);
    assert_true(folder_lacks(&target, &object));
    assert_int_equal(folder_put(&target, &object, &error), STATUS_OK);
    assert_false(folder_lacks(&target, &object));
    assert_true(read(watch, &created, sizeof(created)) > (ssize_t)sizeof(created.event));
    assert_memory_equal(created.room + sizeof(created.event), ".aaa", 4);
    assert_int_equal(close(watch), 0);
    assert_int_equal(folder_delete(&target, &object, &error), STATUS_OK);
    assert_int_equal(rmdir(target.path), 0);
}

TEST(a_trial_leaves_no_folder_behind_and_a_key_is_rejected)
{
    struct target target = {.path = "/tmp/weir-folder-XXXXXX"};
    struct object object = {.bucket = "raw", .key = bytes_of_string("a/b/c")};
    struct error error;
    assert_non_null(mkdtemp(target.path));
    assert_int_equal(folder_try(&target, &object, &error), STATUS_OK);
    object.kms_key = "key";
    assert_int_equal(folder_put(&target, &object, &error), STATUS_INVALID);
    assert_int_equal(rmdir(target.path), 0);
}

TEST(the_last_deletion_prunes_directories_up_to_the_given_part_of_the_key)
{
    struct target target = {.path = "/tmp/weir-folder-XXXXXX"};
    const struct object head = {
        .bucket = "", .key = bytes_of_string("line/7/0/heads/a"), .prune_from = strlen("line/")};
    struct object piece = head;
    struct error error;
    char line[sizeof(target.path) + sizeof("/line")];
    piece.key = bytes_of_string("line/7/1/b");
    assert_non_null(mkdtemp(target.path));
    assert_int_equal(folder_put(&target, &head, &error), STATUS_OK);
    assert_int_equal(folder_put(&target, &piece, &error), STATUS_OK);
    assert_int_equal(folder_delete(&target, &head, &error), STATUS_OK);
    assert_false(folder_lacks(&target, &piece));
    assert_int_equal(folder_delete(&target, &piece, &error), STATUS_OK);
    (void)snprintf(line, sizeof(line), "%s/line", target.path);
    assert_int_equal(rmdir(line), 0);
    assert_int_equal(rmdir(target.path), 0);
}

static enum status reject_directory(void *context, struct error *error)
{
    const struct target *target = context;
    assert_int_equal(rmdir(target->path), -1); /* the unfinished file is there */
    assert_true(folder_lacks(target, &(struct object){.bucket = "", .key = bytes_of_string("a")}));
    return error_set(error, STATUS_UNAVAILABLE, "an old copy");
}

TEST(a_directory_is_confirmed_between_the_write_and_the_rename)
{
    struct target target = {.path = "/tmp/weir-folder-XXXXXX"};
    const struct object object = {
        .bucket = "", .key = bytes_of_string("a"), .confirm = reject_directory, .context = &target};
    struct error error;
    assert_non_null(mkdtemp(target.path));
    assert_int_equal(folder_put(&target, &object, &error), STATUS_UNAVAILABLE);
    assert_int_equal(rmdir(target.path), 0);
}
