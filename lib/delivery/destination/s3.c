/* An object store with the API of S3. */
#include "lib/delivery/spec/target.h"

static enum status check_store(const struct target *target, struct error *error)
{
    if (target->region[0] == '\0') {
        return error_set(error, STATUS_INVALID,
                         "an object store needs a region, such as us-east-1");
    }
    if (target->access_key[0] == '\0' && !target->worker_credentials) {
        return error_set(error, STATUS_INVALID, "an object store needs an access key");
    }
    return target_check_url(target->url, false, error);
}

const struct target_traits s3_traits = {.has_objects = true,
                                        .has_buckets = true,
                                        .adds_columns = TARGET_ADDS_COLUMNS,
                                        .check = check_store};
