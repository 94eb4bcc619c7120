/* The AWS services whose requests brokers verify, as lib/aws/services.def lists them.
 *
 * A signing key is valid for one service. Temporary credentials of an access key are derived from
 * its key for Kinesis, and sign for all services. Pure. Any thread. */
#pragma once

enum signing_service {
#define SERVICE(id, folder, name) SIGNING_##id,
#include "lib/aws/services.def"
#undef SERVICE
    SIGNING_SERVICES,
};

/* The names in the credential scope of signatures. */
extern const char *const signing_services[SIGNING_SERVICES];

/* Returns SIGNING_SERVICES if no service has that name. */
enum signing_service signing_service_of(const char *name);
