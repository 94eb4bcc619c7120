/* The file DIR/escrow: packed EscrowPages, each after its size and its CRC-32C (u32, little-endian).
 * It counts up to its last page with a head. A new copy replaces it only when it has one.
 *
 * Every function blocks. One thread at a time. */
#pragma once

#include "base/arena.h"
#include "proto/schema/escrow.pb-c.h"

struct escrow_file {
    const char *directory;       /* of the copy; borrowed */
    const char *target;          /* that is written to. The copy moves there with its first head */
    Weir__EscrowHead head;       /* that is durable; version 0: there is no copy */
    uint64_t bytes, first_bytes; /* written to this copy; up to its first head, or 0 */
};

/* Finds the head. What is missing or damaged does not count. */
void escrow_file_open(struct escrow_file *file, const char *directory);
/* Reads the page at *offset and moves on. NULL: the end, damage, or no memory. */
Weir__EscrowPage *escrow_file_read(const struct escrow_file *file, uint64_t *offset,
                                   struct arena *arena);
/* Returns 0 or an errno. After opening and after an error, the next page must be number 0. */
int escrow_file_write(struct escrow_file *file, const Weir__EscrowPage *page);
/* Deletes the copy in this directory, if it can. */
void escrow_file_remove(const char *directory);
