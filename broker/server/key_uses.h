/* Tells the active controller which access keys have signed requests at one loop (KEY_USES), for
 * GetAccessKeyLastUsed. A busy key is reported once a minute, so requests wait for nothing.
 * Private to the folder; on the loop's thread. */
#pragma once

#include "base/idmap.h"
#include "proto/net/net.h"

/* Zeroed at first. */
struct key_uses {
    struct idmap keys; /* those of the last minute, and those that no controller has confirmed */
    uint32_t rest;     /* calls of key_uses_run() before the next report */
    bool is_asked;
    struct session_request request;
};

/* A key that has been verified, with its session token if it has one. `service` is static. */
void key_uses_note(struct key_uses *uses, const char *access_key, struct bytes token,
                   const char *service, uint64_t cluster_ms);
/* Once a second. `controller` may be NULL. */
void key_uses_run(struct key_uses *uses, struct session *controller, uint64_t cluster_ms);
void key_uses_release(struct key_uses *uses);
