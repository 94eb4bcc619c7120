/* Several event loops in one process, each on its own thread, and what passes between them.
 *
 * A pool has an owner: the loop that created it. The owner may wait for the pool's loops
 * (net_pool_visit()); they never wait for it or for each other, so there is no deadlock. All else is
 * mail. A pool of one loop has no thread: that loop is the owner itself. */
#pragma once

#include "proto/net/net.h"

enum { NET_POOL_MAX = 256 };

struct net_pool;
typedef void net_visit_fn(void *context, uint32_t index);

/* ---- the owner's thread ---- */

/* Starts 1 to NET_POOL_MAX loops. NULL: out of memory, descriptors or threads. */
struct net_pool *net_pool_new(struct net_loop *owner, uint32_t count);

/* Runs `visit` on every loop, in parallel, and returns when all are done. Meanwhile they may read
 * whatever belongs to the owner. Mail that the owner sent before runs first. Once the visit has begun
 * on any loop, no loop handles input from a socket before its own. */
void net_pool_visit(struct net_pool *pool, net_visit_fn *visit, void *context);

/* Whether any loop has been in one turn for `by_ms`, or is that late for a timer. Wakes none. */
bool net_pool_is_late(const struct net_pool *pool, uint32_t by_ms);

/* Everything on the loops and on the owner must be closed. Runs them until the last callbacks and
 * mails have come, frees them and the owner, and then calls `on_freed` on each loop's thread. */
void net_pool_free(struct net_pool *pool, net_visit_fn *on_freed, void *context);

/* A listening socket whose connections go to the loop that has the fewest. `on_connection` runs on
 * that loop and owns `fd`; it may still come after net_port_close(). Errors as net_listener_open(). */
struct net_port;
typedef void net_connection_fn(void *context, uint32_t index, int fd);
NODISCARD enum status net_port_open(struct net_pool *pool, const char *host, uint16_t port,
                                    net_connection_fn *on_connection, void *context,
                                    struct net_port **out, struct error *error);
/* The first `count` loops get no further connections of this port. It is less than their number. */
void net_port_spare_loops(struct net_port *port, uint32_t count);
uint16_t net_port_number(const struct net_port *port);
void net_port_close(struct net_port *port); /* NULL is fine */

/* ---- any loop of the pool, or its owner ---- */

struct net_loop *net_pool_loop(const struct net_pool *pool, uint32_t index);

/* Sends mail to another loop. It leaves at the end of this turn, with all other mail for that loop,
 * which is woken only if it sleeps. Mails from one loop to another keep their order. */
void net_post(struct net_loop *from, struct net_loop *to, struct net_mail *mail);

/* Mails and wake-ups that this loop has sent. */
void net_pool_metrics(const struct net_loop *loop, struct metrics *m);

/* ---- listeners: one on each loop, opened without a host ---- */

/* Where a session is to run. `*listener` is read on that loop, and is NULL once it is closed. */
struct session_home {
    struct net_loop *loop; /* NULL: where it is */
    struct net_listener *const *listener;
};

/* Before any connection: makes it one of `count` listeners with the limits of `first`, which may be
 * itself. `find_home` is asked once for each session, after its HELLO and before `opened`. */
void net_listener_share(struct net_listener *listener, const struct net_listener *first,
                        uint32_t count, struct session_home (*find_home)(struct session *session));
/* Takes an accepted socket. */
void net_listener_adopt(struct net_listener *listener, int fd);
/* An open session that brings little work: it no longer keeps new connections from its loop. */
void session_mark_light(struct session *session);

/* ---- pipes: sessions between two loops ---- */

/* Opens a session whose frames travel as mail, and returns the near end, which is open at once. The
 * far end gets `opened` on its loop. Closing either end closes both. Any method may pass, and
 * `writable` never comes. The far end has the peer, user and addresses of `like`, an accepted
 * session, unless that is NULL. NULL when out of memory. */
struct session *session_pipe(const struct session_options *near, const struct session_options *far,
                             const struct session *like);
/* In the turn that opened the pipe: frames of methods that can wait, and replies to them, wake no
 * loop. They arrive with its next turn, so both loops need a periodic timer. */
void session_pipe_defer(struct session *near, bool (*can_wait)(enum rpc_method method));
/* Gives one end the peer of another session, whose loop must be this one or be waiting. */
void session_pipe_set_peer(struct session *end, const struct session *like);

/* During `called`: repeats the call on another session of this loop, and passes replies and a
 * cancellation on. It is answered in any case; with UNAVAILABLE if `to` is NULL. */
void session_forward(struct session_call *call, struct session *to);

/* The size of a payload's packed body; and that body followed by the attachment. */
size_t session_body_size(struct session_payload payload);
void session_payload_write(struct session_payload payload, uint8_t *out);
