/* Reading a connection's socket: when, and how much in one turn of the loop.
 *
 * Journal writes, replication and responses begin at the end of a turn. If a burst were read whole,
 * the disk and the followers would wait for all of it to be decrypted. So a burst's first turn is
 * short. Each further one may read twice as much, which keeps a busy loop from starving it.
 *
 * HTTP clients have no window, and a hundred large requests in one turn would hold up heartbeats and
 * commits. So they wait in their sockets for a turn with room (pace.h), and are then read whole. */
#include <sys/ioctl.h>

#include "proto/net/conn.h"
#include "proto/net/handshakes.h"
#include "proto/net/pace.h"
#include "proto/net/pool_member.h"

enum { FIRST_TURN_READS = 2, DOUBLINGS_MAX = 3 }; /* 256 KiB to 2 MiB */
enum { LARGE_BYTES = 32 * 1024, REQUESTS_PER_TURN = 4 };

static void count_read(struct conn *conn, ssize_t size)
{
    if (conn->is_paced && size >= LARGE_BYTES) {
        conn->has_turn = true;
        pace_spend(conn->loop, (size_t)size);
    }
    if (size == READ_BYTES) {
        conn->full_reads++;
        return;
    }
    conn->full_reads = 0;
    if (size != UV_ENOBUFS) {
        conn->doublings = 0;
    } else if (conn->doublings < DOUBLINGS_MAX) {
        conn->doublings++;
    }
}

static void on_turn(struct net_turn *turn)
{
    struct conn *conn = CONTAINER_OF(turn, struct conn, turn);
    conn->has_turn = true;
    pace_spend(conn->loop, PACE_TURN_BYTES / REQUESTS_PER_TURN);
}

static bool has_much_to_read(const struct conn *conn)
{
    uv_os_fd_t fd;
    int bytes = 0;
    return uv_fileno((const uv_handle_t *)&conn->tcp, &fd) == 0 &&
           ioctl(fd, FIONREAD, &bytes) == 0 && bytes >= LARGE_BYTES;
}

/* False: it waits for one. */
static bool take_turn(struct conn *conn)
{
    if (list_empty(&conn->turn.node) && !conn->has_turn && !pace_has_room(conn->loop) &&
        has_much_to_read(conn)) {
        net_turn_init(&conn->turn, on_turn);
        pace_wait(conn->loop, &conn->turn);
    }
    return list_empty(&conn->turn.node);
}

/* An empty buffer makes libuv report UV_ENOBUFS, and read on in the next turn. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct conn *conn = CONTAINER_OF(handle, struct conn, tcp);
    (void)suggested;
    bool may_read =
        conn->is_paced ? take_turn(conn) : conn->full_reads < FIRST_TURN_READS << conn->doublings;
    *buf = uv_buf_init((char *)conn->loop->read_buffer, may_read ? READ_BYTES : 0);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buf)
{
    struct conn *conn = CONTAINER_OF(stream, struct conn, tcp);
    if (conn->loop->member != NULL) {
        pool_catch_up(conn->loop->member);
    }
    count_read(conn, size);
    if (conn->is_closing || size == 0 || size == UV_ENOBUFS) {
        return;
    }
    if (size < 0 && conn->is_lingering) {
        conn_close(conn);
    } else if (size == UV_EOF) {
        conn_fail(conn, STATUS_UNAVAILABLE, "%s closed the connection", conn->address);
    } else if (size < 0) {
        conn_fail(conn, STATUS_UNAVAILABLE, "%s: connection lost: %s", conn->address,
                  uv_strerror((int)size));
    } else if (!conn->is_lingering) {
        conn->in = bytes_of(buf->base, (size_t)size);
        if (conn->is_relayed && !conn->events->relayed(conn)) {
            conn->in = (struct bytes){0};
            return;
        }
        bool is_asked = conn->ssl != NULL && !conn->is_established && !conn->is_dialer;
        if (!is_asked || !handshakes_hold(conn)) {
            conn_step(conn);
        }
        conn->in = (struct bytes){0};
    }
}

void conn_read_on(struct conn *conn)
{
    int rc = uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read);
    if (rc != 0) {
        conn_fail(conn, STATUS_IO, "%s: cannot read: %s", conn->address, uv_strerror(rc));
    }
}

void conn_pause(struct conn *conn)
{
    if (!conn->is_paused && !conn->is_closing) {
        conn->is_paused = true;
        (void)uv_read_stop((uv_stream_t *)&conn->tcp);
    }
}

void conn_resume(struct conn *conn)
{
    if (conn->is_paused && !conn->is_closing) {
        conn->is_paused = false;
        conn_read_on(conn);
    }
}
