/* Detects a directory that was restored from a copy, before it serves anything. Private.
 *
 * Every group of a broker with several has the file `roster`: for each disk, a boot id that is known
 * to be durable there. A disk with a lower one has gone back in time. The file is part of the
 * `directory` format, and is ignored if it is damaged:
 *   0 u32 magic "WROS"   4 u32 crc of the rest   8 entries: 16 B disk id, u64 boot id
 *
 * The empty file `restored` records the same finding of the controllers, and `duplicate` that
 * the directory was started beside a running broker with its ID. `displaced` says that an older copy
 * has run in its place. With the file `accept-copy`, an operator overrides all of these,
 * until the broker has registered. */
#pragma once

#include "broker/storage/disks/disks.h"

#define ACCEPT_COPY "accept-copy"

enum { ROSTER_ENTRIES_MAX = 4 * DISKS_MAX /* then the longest absent disks are forgotten */ };

struct roster {
    uint32_t count;
    struct roster_entry {
        uint8_t disk_id[DISK_ID_BYTES];
        uint64_t boot;
    } entry[ROSTER_ENTRIES_MAX];
};

/* Never lowers a disk's boot id. */
void roster_note(struct roster *roster, const uint8_t disk_id[DISK_ID_BYTES], uint64_t boot);
/* 0: the disk is not listed. */
uint64_t roster_boot_of(const struct roster *roster, const uint8_t disk_id[DISK_ID_BYTES]);
uint64_t roster_highest_boot(const struct roster *roster);

/* Notes all entries of the directory's file. */
void roster_merge(struct roster *roster, const struct disk *files, const char *dir);
NODISCARD enum status roster_write(const struct roster *roster, const struct disk *files,
                                   const char *dir);

NODISCARD enum status rejection_mark(const struct disk *files, const char *dir, const char *name);
/* Durably. False: the file may still be there. */
bool rejection_unmark(const struct disk *files, const char *dir, const char *name);
bool rejection_is_marked(const struct disk *files, const char *dir, const char *name);
