#include "lib/aws/services.h"

#include <string.h>

const char *const signing_services[SIGNING_SERVICES] = {
#define SERVICE(id, folder, name) [SIGNING_##id] = (name),
#include "lib/aws/services.def"
#undef SERVICE
    [SIGNING_KAFKA] = SIGNING_KAFKA_NAME,
};

enum signing_service signing_service_of(const char *name)
{
    enum signing_service service = SIGNING_KINESIS;
    while (service < SIGNING_SERVICES && strcmp(name, signing_services[service]) != 0) {
        service++;
    }
    return service;
}
