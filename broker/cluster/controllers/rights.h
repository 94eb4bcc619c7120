/* Fetches users, groups, roles, policies and the tags and aliases of keys from the active controller,
 * when the image has another version of them. They change all at once, between two requests.
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/cluster/controllers/view.h"
#include "proto/net/net.h"
#include "proto/route/route.h"

/* Embedded in who watches the controllers; zeroed but for the first five. */
struct rights_fetch {
    struct net_loop *loop;
    struct rights *rights;
    const struct route *route;
    struct view_writer writer;
    void (*taken)(struct rights_fetch *fetch); /* what the controllers wait for is there */

    struct session_request request;
    bool asking, is_told;
    uint64_t keys_asked, keys_known; /* versions of the rows of keys */
    uint64_t not_before_ms;          /* on net_now_ms() */
    Weir__RightsRows **parts;        /* of an answer that is not whole yet */
    size_t part_count, part_capacity;
};

/* Asks at `session`, the active controller's, when it is due; cheap to call again and again. */
void rights_fetch_look(struct rights_fetch *fetch, struct session *session);
void rights_fetch_release(struct rights_fetch *fetch);
