/* Where a session comes from. */
#include <string.h>

#include "proto/net/session.h"

_Static_assert((int)NET_SOURCE_BYTES >= (int)CONN_SOURCE_BYTES, "an address fits");

void session_source(const struct session *session, char out[NET_SOURCE_BYTES])
{
    out[0] = '\0';
    if (session != NULL && session->acting.user != NULL) {
        memcpy(out, session->acting.user->source, NET_SOURCE_BYTES);
    } else if (session != NULL) {
        memcpy(out, session->conn.source, sizeof(session->conn.source));
    }
}

static bool name_reached(const struct session *session, char out[CONN_SOURCE_BYTES])
{
    memcpy(out, session->reached, CONN_SOURCE_BYTES);
    return session->pipe != NULL ? out[0] != '\0' : conn_name_here(&session->conn, out);
}

const struct door *session_door(const struct session *session, const struct doors *doors)
{
    char here[CONN_SOURCE_BYTES];
    return doors->count > 0 && session != NULL && name_reached(session, here)
               ? doors_at(doors, here)
               : NULL;
}
