/* The files that weir-archivist fetch-state reads and writes. Private to this folder. */
#pragma once

#include "lib/archive_file/cipher.h"

/* The archive's keys for a cluster-key-file, for cipher_keys_free(). `cluster` begins with the UUID. */
NODISCARD enum status fetch_read_keys(const char *path, const char *cluster,
                                      struct cipher_keys **out, struct error *error);
/* Durably, whole or not at all, and with mode 600. IO. */
NODISCARD enum status fetch_write_file(const char *out, struct bytes body, struct error *error);
