/* A state as fetch-state has it in memory: a backup of the controllers, which is a head of text lines
 * and a database (controller/raft/backup.h). Thread: any. */
#pragma once

#include "lib/archive_file/cipher.h"

enum { STATE_HEAD_BYTES = 1024 };

/* Replaces an object of the store by the state in it, and checks its hash. CORRUPT, which sets no
 * error; NO_MEMORY. The other functions need a state that has passed this one. */
NODISCARD enum status state_file_open(struct buf *state, struct error *error);
/* The same for an encrypted object. DENIED: the set lacks its key. */
NODISCARD enum status state_file_decrypt(struct cipher_keys *keys, const char *name,
                                         struct buf *state, struct error *error);
/* Gives a state that is ahead of its records the consumers' positions of the other. CORRUPT. */
NODISCARD enum status state_file_rewind(struct buf *ahead, const struct buf *consistent,
                                        struct error *error);
struct bytes state_file_database(const struct buf *state);
/* Gives the head the size and the hash of a changed database. CORRUPT. */
NODISCARD enum status state_file_rehash(struct buf *state, struct error *error);
/* Adds the time up to which Weir's own logs are to be restored. CORRUPT. */
NODISCARD enum status state_file_add_cut(struct buf *state, uint64_t cut_ms, struct error *error);
