/* One listening socket for all loops of a pool. */
#include <stdlib.h>
#include <unistd.h>

#include "proto/net/acceptor.h"
#include "proto/net/pool_member.h"
#include "proto/net/session.h"

struct net_port {
    struct acceptor acceptor;
    struct net_pool *pool;
    net_connection_fn *on_connection;
    void *context;
    uint32_t next;   /* loops with equally many connections take turns */
    uint32_t spared; /* the first so many loops get none */
};

struct handover {
    struct net_mail mail;
    struct pool_member *to;
    net_connection_fn *on_connection;
    void *context;
    int fd;
};

static void on_handover(struct net_mail *mail)
{
    struct handover *handover = CONTAINER_OF(mail, struct handover, mail);
    handover->on_connection(handover->context, handover->to->index, handover->fd);
    pool_count_connection(handover->to->loop, -1);
    free(handover);
}

static struct pool_member *least_connected(struct net_port *port)
{
    struct pool_member *members = port->pool->members + port->spared;
    uint32_t count = port->pool->count - port->spared;
    struct pool_member *best = &members[port->next % count];
    for (uint32_t i = 1; i < count; i++) {
        struct pool_member *member = &members[(port->next + i) % count];
        best = member->connections < best->connections ? member : best;
    }
    port->next = best->index - port->spared + 1;
    return best;
}

void session_mark_light(struct session *session)
{
    pool_count_connection(session->conn.loop, session->conn.is_counted ? -1 : 0);
    session->conn.is_counted = false;
}

static void on_connected(struct acceptor *acceptor, int fd)
{
    struct net_port *port = CONTAINER_OF(acceptor, struct net_port, acceptor);
    if (port->pool->members == NULL) {
        port->on_connection(port->context, 0, fd);
        return;
    }
    struct handover *handover = malloc(sizeof(*handover));
    if (handover == NULL) {
        (void)close(fd);
        return;
    }
    *handover = (struct handover){.mail.run = on_handover,
                                  .to = least_connected(port),
                                  .on_connection = port->on_connection,
                                  .context = port->context,
                                  .fd = fd};
    pool_count_connection(handover->to->loop, 1);
    net_post(acceptor->loop, handover->to->loop, &handover->mail);
}

static void on_closed(struct acceptor *acceptor)
{
    free(CONTAINER_OF(acceptor, struct net_port, acceptor));
}

enum status net_port_open(struct net_pool *pool, const char *host, uint16_t port,
                          net_connection_fn *on_connection, void *context, struct net_port **out,
                          struct error *error)
{
    struct net_port *p = malloc(sizeof(*p));
    if (p == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    *p = (struct net_port){
        .acceptor = {.loop = pool->owner, .connected = on_connected, .closed = on_closed},
        .pool = pool,
        .on_connection = on_connection,
        .context = context};
    enum status status = acceptor_open(&p->acceptor, host, port, error);
    if (status == STATUS_OK) {
        *out = p;
    }
    return status;
}

void net_port_spare_loops(struct net_port *port, uint32_t count)
{
    CHECK(count < port->pool->count);
    port->spared = count;
}

uint16_t net_port_number(const struct net_port *port)
{
    return acceptor_port(&port->acceptor);
}

void net_port_close(struct net_port *port)
{
    if (port != NULL) {
        acceptor_close(&port->acceptor);
    }
}
