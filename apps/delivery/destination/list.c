#include "apps/delivery/destination/list.h"

const struct destination folder_destination = {.metric = DESTINATION_METRIC(OBJECTS)};
const struct destination s3_destination = {.metric = DESTINATION_METRIC(OBJECTS)};

#define X(NAME, word, value, help) &word##_destination,
const struct destination *const destination_list[TARGET_TYPES] = {DESTINATIONS(X)};
#undef X
