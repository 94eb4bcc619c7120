/* Links to the console. It verifies signatures here too, so the user `dev` gets a real access key. */
#include <fcntl.h>
#include <stdio.h>

#include <weir/keys.h>

#include "apps/cli/console/link.h"
#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/dev_cluster.h"

enum { RETRY_MS = 50 };

bool dev_console_key(const struct dev_cluster *cluster, struct weir_key *out)
{
    FILE *file = fopen(cluster->access_key_file, "re");
    if (file == NULL) {
        return false;
    }
    bool is_read = fscanf(file, "%32s %64s", out->id, out->secret) == 2;
    (void)fclose(file);
    return is_read;
}

void dev_console_make_key(const struct dev *dev, struct weir_client *client, uint32_t timeout_ms)
{
    struct weir_key key;
    if (dev_console_key(&dev->cluster, &key)) {
        status_ignore((enum status)weir_key_delete(client, key.id, timeout_ms, NULL),
                      "it may be gone");
    }
    AUTO(close_fd)
    int fd = open(dev->cluster.access_key_file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0 && weir_key_create(client, DEV_USER, timeout_ms, &key, NULL) == WEIR_OK) {
        (void)dprintf(fd, "%s %s\n", key.id, key.secret);
    }
}

enum status dev_console_link(const struct dev_cluster *cluster, uint32_t timeout_ms,
                             char link[CONSOLE_LINK_BYTES], struct error *error)
{
    struct weir_key key;
    if (cluster->console[0] == '\0') {
        return error_set(error, STATUS_UNSUPPORTED, "weir-console is not installed beside weir");
    }
    if (!dev_console_key(cluster, &key)) {
        return error_set(error, STATUS_IO, "no access key could be created for the user " DEV_USER);
    }
    const struct console_site site = {.url = cluster->console, .timeout_ms = timeout_ms};
    const struct weir_credentials credentials = {.access_key_id = key.id,
                                                 .secret_access_key = key.secret};
    const uint64_t end_ms = clock_steady_ms() + timeout_ms;
    enum status status;
    while ((status = console_link(&site, &credentials, link, error)) == STATUS_UNAVAILABLE &&
           clock_steady_ms() < end_ms) {
        clock_sleep_ms(RETRY_MS);
    }
    return status;
}
