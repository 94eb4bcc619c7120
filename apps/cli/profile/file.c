#include "apps/cli/profile/file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/text_file.h"

#define CURRENT_FILE "current-profile"

/* NULL if it is empty. */
static const char *path_in(const char *variable)
{
    const char *value = getenv(variable);
    return value == NULL || value[0] == '\0' ? NULL : value;
}

void profile_config_path(const char *folder, const char *name, char out[PATH_MAX])
{
    const char *config = path_in("XDG_CONFIG_HOME"), *home = path_in("HOME");
    (void)snprintf(out, PATH_MAX, "%s%s/weir/%s%s",
                   config != NULL ? config
                   : home != NULL ? home
                                  : "/nonexistent",
                   config != NULL ? "" : "/.config", folder, name);
}

bool profile_is_name(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.");
    return size > 0 && size < PROFILE_NAME_BYTES && name[size] == '\0' && name[0] != '.' &&
           strcmp(name, "none") != 0;
}

enum status profile_path(const char *name, char out[PATH_MAX], struct error *error)
{
    profile_config_path("profiles/", name, out);
    return profile_is_name(name)
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "a profile's name has up to %d letters, digits, '-', '_' and '.', and "
                           "is not 'none'",
                           PROFILE_NAME_BYTES - 1);
}

char *profile_read(const char *name, struct error *error)
{
    char path[PATH_MAX];
    if (profile_path(name, path, error) != STATUS_OK) {
        return NULL;
    }
    char *text = text_file_read(path, error);
    if (text == NULL && error->status == STATUS_NOT_FOUND) {
        status_ignore(error_set(error, STATUS_NOT_FOUND,
                                "there is no profile '%s' (see 'weir profile list')", name),
                      "*error has it");
    } else if (text != NULL && text_file_value(text, "", "bootstrap").size == 0) {
        status_ignore(
            error_set(error, STATUS_INVALID, "%s has no line 'bootstrap = HOST:PORT'", path),
            "*error has it");
        text_file_free(&text);
        return NULL;
    }
    return text;
}

/* Creates the missing directories of the path too. */
NODISCARD static enum status write_file(char *path, const char *text, struct error *error)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    return text_file_write(path, text, error);
}

enum status profile_write(const char *name, const char *text, struct error *error)
{
    char path[PATH_MAX];
    return profile_path(name, path, error) == STATUS_OK ? write_file(path, text, error)
                                                        : error->status;
}

enum status profile_choose(const char *name, struct error *error)
{
    char path[PATH_MAX];
    profile_config_path("", CURRENT_FILE, path);
    return write_file(path, name, error);
}

bool profile_current(char out[PROFILE_NAME_BYTES])
{
    char path[PATH_MAX];
    profile_config_path("", CURRENT_FILE, path);
    AUTO(text_file_free) char *text = text_file_read(path, &(struct error){0});
    (void)snprintf(out, PROFILE_NAME_BYTES, "%s", text == NULL ? "" : text);
    out[strcspn(out, " \r\n")] = '\0';
    return out[0] != '\0';
}

enum status profile_choose_none(struct error *error)
{
    char path[PATH_MAX];
    profile_config_path("", CURRENT_FILE, path);
    return unlink(path) == 0 || errno == ENOENT
               ? STATUS_OK
               : error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}
