#include "base/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/text.h"

char *text_file_read(const char *path, struct error *error)
{
    struct stat about;
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &about) != 0) {
        (void)error_set(error, errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO, "cannot read %s: %s",
                        path, strerror(errno));
        return NULL;
    }
    if (!S_ISREG(about.st_mode) || about.st_size > TEXT_FILE_BYTES_MAX) {
        (void)error_set(error, STATUS_IO, "%s is not a regular file of at most 2 MiB", path);
        return NULL;
    }
    char *text = calloc((size_t)about.st_size + 1, 1);
    if (text == NULL || read(fd, text, (size_t)about.st_size) < 0) {
        (void)error_set(error, text == NULL ? STATUS_NO_MEMORY : STATUS_IO, "cannot read %s: %s",
                        path, strerror(errno));
        text_file_free(&text);
    }
    return text;
}

void text_file_free(char **text)
{
    if (*text != NULL) {
        explicit_bzero(*text, strlen(*text));
        free(*text);
        *text = NULL;
    }
}

enum status text_file_write(const char *path, const char *text, struct error *error)
{
    char next[PATH_MAX];
    (void)snprintf(next, sizeof(next), "%s.new", path);
    AUTO(close_fd) int fd = open(next, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || dprintf(fd, "%s", text) < 0 || rename(next, path) != 0) {
        return error_set(error, STATUS_IO, "cannot write %s: %s", path, strerror(errno));
    }
    return STATUS_OK;
}

enum status text_file_store(int dir, const char *dir_path, const char *name, const char *text,
                            struct error *error)
{
    char next[NAME_MAX + 1];
    (void)snprintf(next, sizeof(next), "%s.new", name);
    AUTO(close_fd) int fd = openat(dir, next, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || dprintf(fd, "%s", text) < 0 || fsync(fd) != 0) {
        return error_set(error, STATUS_IO, "%s/%s: cannot write: %s", dir_path, next,
                         strerror(errno));
    }
    if (renameat(dir, next, dir, name) != 0 || fsync(dir) != 0) {
        return error_set(error, STATUS_IO, "%s/%s: cannot replace: %s", dir_path, name,
                         strerror(errno));
    }
    return STATUS_OK;
}

static struct bytes trimmed(const char *from, const char *end)
{
    while (from < end && strchr(" \t", *from) != NULL) {
        from++;
    }
    while (from < end && strchr(" \t\r", end[-1]) != NULL) {
        end--;
    }
    return bytes_of(from, (size_t)(end - from));
}

struct bytes text_file_value(const char *text, const char *section, const char *key)
{
    bool is_inside = section[0] == '\0';
    const char *line = text == NULL ? "" : text + utf8_mark(bytes_of_string(text));
    while (*line != '\0') {
        line += strspn(line, " \t\r\n");
        const char *mark = line + strcspn(line, "]=\n"), *end = mark + strcspn(mark, "\n");
        if (*line == '[') {
            is_inside = bytes_equal(trimmed(line + 1, mark), bytes_of_string(section));
        } else if (is_inside && *mark == '=' &&
                   bytes_equal(trimmed(line, mark), bytes_of_string(key))) {
            return trimmed(mark + 1, end);
        }
        line = end;
    }
    return (struct bytes){0};
}
