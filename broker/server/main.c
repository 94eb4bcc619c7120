/* weir-broker: reads its configuration, serves, ends. */
#include <stdio.h>
#include <stdlib.h>

#include "base/buf_pool.h"
#include "base/descriptors.h"
#include "base/minmax.h"
#include "broker/server/server.h"
#include "lib/process/memory.h"

/* Requests, batches and frames of a megabyte come and go all the time. */
enum { MAPPED_FROM = 16 * 1024 * 1024, KEPT_FREE = 64 * 1024 * 1024 };

/* Of the buffers of large reads and responses, while there are such. */
enum { POOL_PART = 32, POOL_BYTES_MAX = 512 * 1024 * 1024 };

/* Its directories will not be accepted again, so a supervisor need not restart it. */
enum { EXIT_REJECTED = 76 };

static int fail(const struct error *error)
{
    (void)fprintf(stderr, "weir-broker: %s\n", error->text);
    return error->status == STATUS_STALE ? EXIT_REJECTED : EXIT_FAILURE;
}

int main(int argc, char **argv)
{
    struct server_config config = {0};
    struct error error = {0};
    bool exit_now = false;
    descriptors_keep_standard();
    process_keep_memory(MAPPED_FROM, KEPT_FREE);
    buf_pool_set_limit((size_t)min_u64(process_memory_bytes("") / POOL_PART, POOL_BYTES_MAX));
    if (server_config_load(argc, argv, &config, &exit_now, &error) != STATUS_OK) {
        return fail(&error);
    }
    if (exit_now) {
        return EXIT_SUCCESS;
    }
    struct server *server = NULL;
    enum status status = server_open(&config, &server, &error);
    if (status == STATUS_OK) {
        status = server_run(server, &error);
        server_close(server);
    }
    server_config_release(&config);
    return status == STATUS_OK ? EXIT_SUCCESS : fail(&error);
}
