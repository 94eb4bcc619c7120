/* The AWS services whose requests brokers verify, as lib/aws/services.def lists them.
 *
 * A signing key is valid for one service. Temporary credentials of an access key are derived from
 * its key for Kinesis, and sign for all services. Pure. Any thread. */
#pragma once

enum signing_service {
#define SERVICE(id, folder, name) SIGNING_##id,
#include "lib/aws/services.def"
#undef SERVICE
    SIGNING_KAFKA, /* no service of the gateway: it signs the tokens of Kafka's clients */
    SIGNING_SERVICES,
};

/* Release 557dabd has the first four services and no other. Its session tokens store their keys by
 * position, and its controllers reject a request for the keys of any other. */
enum { SIGNING_FIRST_SERVICES = 4 };
_Static_assert(SIGNING_KINESIS == 0 && SIGNING_DYNAMODB == 1 && SIGNING_CLOUDWATCH == 2 &&
                   SIGNING_FIREHOSE == 3,
               "add new services at the end of lib/aws/services.def");

#define SIGNING_KAFKA_NAME "kafka-cluster"

/* The length of all names together, for the size limits of messages that carry them. */
struct signing_names {
#define SERVICE(id, folder, name) char of_##id[sizeof(name) - 1];
#include "lib/aws/services.def"
#undef SERVICE
    char of_kafka[sizeof(SIGNING_KAFKA_NAME) - 1];
};
enum { SIGNING_NAMES_BYTES = sizeof(struct signing_names) };

/* The names in the credential scope of signatures. */
extern const char *const signing_services[SIGNING_SERVICES];

/* Returns SIGNING_SERVICES if no service has that name. */
enum signing_service signing_service_of(const char *name);
