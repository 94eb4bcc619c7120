/* Reads a zone from the system's tz database. */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "lib/delivery/name/zone.h"

enum status zone_load(const char *name, struct zone **out, struct error *error)
{
    char path[ZONE_NAME_BYTES + 32];
    AUTO(free_pointer) uint8_t *data = malloc(ZONE_FILE_MAX);
    if (data == NULL || strcmp(name, "UTC") == 0) {
        *out = data == NULL ? NULL : zone_utc();
        return *out != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    (void)snprintf(path, sizeof(path), "/usr/share/zoneinfo/%s", name);
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return error_set(error, STATUS_NOT_FOUND,
                         "time zone %s is not installed on this system (Debian package: tzdata)",
                         name);
    }
    size_t size = fread(data, 1, ZONE_FILE_MAX, file);
    (void)fclose(file);
    enum status status = zone_parse(name, bytes_of(data, size), out);
    return status == STATUS_OK ? status : error_set(error, status, "%s is damaged", path);
}
