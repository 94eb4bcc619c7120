/* With each poll of its definitions, weir-delivery tells the controller whether a planned switch must
 * still wait for it (lib/archive/handover.h). The struct is the body of a report of this definition. */
#pragma once

#include <stdint.h>

#define REST_DEFINITION (UINT64_MAX - 2)

struct rest_report {
    char process[32]; /* its id */
    uint8_t rests;    /* 1: it runs no delivery, and has left all topics */
};
