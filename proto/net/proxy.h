/* Sessions that a controller opens to another one on behalf of a client
 * (docs/decisions/0131-forwarding-to-the-active-controller.md).
 *
 * The listener must accept the dialler by its handler `trusts_proxy`. It then sees the client's role,
 * name, user, address and door, so permissions are as on a direct session. On the loop's thread. */
#pragma once

#include "proto/net/net.h"

/* Whether an accepted session is a client's own: not a broker's, a controller's or a proxy's. */
bool session_can_be_proxied(const struct session *client);

/* As session_dial() to controller `id`. It borrows `client`, and must be closed in that session's
 * `closed` at the latest. `doors` are those of this machine. */
struct session *session_dial_proxy(const struct session_options *options, const char *host,
                                   uint16_t port, uint32_t id, const struct session *client,
                                   const struct doors *doors);
