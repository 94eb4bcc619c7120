/* Whether a process's certificates would still work after a restart, which open connections hide.
 * On the thread that reloads them. */
#pragma once

#include "base/metrics.h"
#include "proto/net/net.h"

/* Fails as net_tls_reload() would, and changes nothing. Cheap while the files are those in use. */
NODISCARD enum status net_tls_check_files(const struct net_tls *tls, struct error *error);

/* Whether these files open, and are those of that server. Errors as net_tls_open(). */
NODISCARD enum status net_tls_check_server(const char *ca_file, const char *cert_file,
                                           const char *key_file, enum rpc_role role, uint32_t id,
                                           struct error *error);

/* The CAs above our certificate, and those that we trust, each by a hash of its public key. A peer
 * accepts us if it trusts one of the former. */
void net_tls_write_authorities(const struct net_tls *tls, struct metrics *m);

/* When the first CA above our certificate expires, in Unix seconds; INT64_MAX: none is known. On any
 * thread. */
int64_t net_tls_issuer_end_s(const struct net_tls *tls);
