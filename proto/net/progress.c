/* Tells a slow connection from a silent one. */
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#include "proto/net/session.h"

void conn_note_read(struct conn *conn)
{
    uint64_t now_ms = net_now_ms(conn->loop);
    if (conn->partial_ms != 0 && now_ms > conn->partial_ms) {
        conn->receiving_ms += now_ms - conn->partial_ms;
    }
    conn->partial_ms = conn->is_in_record || conn->rx != NULL ? now_ms : 0;
}

/* The kernel's buffer can hold many seconds of a slow link, so only TCP knows. Behind a partition it
 * gets no acknowledgements, and to a frozen process it soon sends no data. */
bool conn_is_sending(const struct conn *conn, uint64_t position, uint32_t within_ms)
{
    uv_os_fd_t fd;
    int unacknowledged = 0;
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (!conn->is_connected || uv_fileno((const uv_handle_t *)&conn->tcp, &fd) != 0 ||
        ioctl(fd, SIOCOUTQ, &unacknowledged) != 0 || unacknowledged <= 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return false;
    }
    uint64_t written =
        conn->taken - uv_stream_get_write_queue_size((const uv_stream_t *)&conn->tcp);
    return written < position + (uint64_t)unacknowledged && info.tcpi_backoff <= 1 &&
           max_u64(info.tcpi_last_ack_recv, info.tcpi_last_data_sent) < within_ms;
}

uint64_t session_receiving_ms(const struct session *session)
{
    return session->conn.receiving_ms;
}

bool session_is_receiving(const struct session *session, uint32_t within_ms)
{
    return session->conn.partial_ms != 0 &&
           net_now_ms(session->options.loop) < session->conn.partial_ms + within_ms;
}

bool session_is_sending(const struct session *session, uint32_t within_ms)
{
    uint64_t end = conn_position(&session->conn);
    return end > CONN_BULK_BYTES &&
           conn_is_sending(&session->conn, end - CONN_BULK_BYTES, within_ms);
}
