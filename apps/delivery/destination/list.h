#pragma once

#include "apps/delivery/transfer/destination.h"

/* For worker.destinations. */
extern const struct destination *const destination_list[TARGET_TYPES];
