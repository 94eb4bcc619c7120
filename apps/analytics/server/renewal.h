/* Keeps the reference tables that lie in streams from passing their retention: a thread of the
 * coordinator looks at them once a day, also at those of applications that are stopped. */
#pragma once

#include "apps/analytics/server/server.h"

struct renewal {
    struct server *server;
    pthread_t thread;
    atomic_bool stop;
};

/* False: the thread cannot be started. */
bool renewal_start(struct renewal *renewal, struct server *server);
void renewal_stop(struct renewal *renewal); /* waits for its end */
