/* Between the files of this folder. */
#pragma once

#include "broker/gateway/services.h"

struct services {
    struct services_options options;
    const struct service *registered[SERVICES_MAX];
    uint32_t count;
    struct list requests; /* service_request.node */
    uint32_t forwarded;   /* under way at the active controller */
    bool closing;
};

/* Goes on with `step` after VERIFY_WAIT_MS, or answers when that cannot be. */
void service_wait(struct service_request *r, void (*step)(struct service_request *r));

/* ---- forward.c ---- */

/* "iam", "sts" or "kms". */
bool forward_is_for(struct bytes service);
void forward_request(struct service_request *r);
