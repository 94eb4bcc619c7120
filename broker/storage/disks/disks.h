/* The disks of a broker: opens them, and describes them to the controllers.
 *
 * Each group of a broker has a directory with an identity, a journal and segments of its own, which
 * the cluster knows as a disk. The first group of a data directory is the directory itself, and
 * further ones are its subdirectories group-2, group-3 and so on (docs/operating/disks.md).
 *
 * One home thread, that of the link to the controllers. Each store belongs to its group's thread. */
#pragma once

#include "base/disk_set.h"
#include "base/set_aside.h"
#include "broker/storage/log/log.h"
#include "proto/schema/control.pb-c.h"

enum { DISK_PATH_BYTES = 256 };

struct disks_options {
    const char *data_dirs;      /* separated by commas */
    uint32_t groups_per_dir;    /* at least 1; further groups that exist are opened too */
    struct store_options store; /* for every group; cache_bytes is divided among them */
    /* Above 1: the groups of all directories together may be raised to so many, but only in new
     * directories, and only if their disks are large and fast enough (fit.h). */
    uint32_t fitted_groups;
};

struct group_disk {
    char path[DISK_PATH_BYTES];
    struct store *store;     /* the caller closes it */
    uint32_t disk_gen;       /* before the registration that of its replicas, or 0 */
    uint64_t previous_boot;  /* 0: it was empty */
    uint64_t stamp;          /* as in DiskStatus; kept by the link to the controllers */
    uint64_t reported_stamp; /* the last one while a controller was active */
    uint64_t synced;         /* store_synced() at the last heartbeat; set by the caller */

    /* Private. */
    uint8_t id[DISK_ID_BYTES];
    bool is_accepted_copy; /* at this start */
    uint64_t filesystem;   /* its device number */
    struct error error;    /* why it is unusable */
    Weir__BrokerBeat beat; /* the last one of its group */
    Weir__RegisteredDisk registered;
    Weir__DiskStatus status;
};

struct disks {
    uint64_t boot;           /* of the process, and of every open store */
    uint32_t count;          /* the first so many are open: at least 1 */
    uint32_t total;          /* the rest are unusable */
    uint32_t highest_stream; /* ID among the replicas at the start; 0: there were none */
    struct group_disk disk[DISKS_MAX];

    /* Private. */
    const struct disk *files;
    Weir__RegisteredDisk *registered[DISKS_MAX];
    uint64_t stamps[DISKS_MAX], reported_stamps[DISKS_MAX];
    Weir__DiskStatus *statuses[DISKS_MAX];
};

/* For fitted_groups: the groups that a broker's loops and memory are enough for, 1 to 16. For example,
 * 8 loops get 8 groups with 8 GiB, and 3 with 2 GiB. Pure. */
uint32_t disks_fit_to_machine(uint32_t loops, uint64_t memory_bytes, uint64_t ring_bytes);

/* Opens every group under one new boot id. Blocks. A group that is damaged, inaccessible or restored
 * from a copy is logged and left out, unless no other one opens. Errors are those of store_open(),
 * and STALE for a restored directory. Release *out with free(). */
NODISCARD enum status disks_open(const struct disks_options *options, struct disks **out,
                                 struct error *error);

/* Both messages borrow from `disks`. All of *beat is overwritten. */
void disks_fill_registration(struct disks *disks, Weir__RegisterBroker *message);
void disks_fill_beat(struct disks *disks, Weir__BrokerBeat *beat);

/* Sets every disk_gen. UNSUPPORTED: the controller does not know groups. */
NODISCARD enum status disks_take_registration(struct disks *disks,
                                              const Weir__RegisterBrokerReply *reply,
                                              struct error *error);

/* The registration was rejected with this hint, which may be NULL. Marks the directories that it
 * names as restored or as those of a duplicate, so that no later start uses them. Blocks. */
void disks_on_rejected(const struct disks *disks, const char *hint);
/* Whether one had the file `accept-copy` at this start. */
bool disks_has_accepted_copy(const struct disks *disks);

/* After the first registration, on the thread of the group. */
void disks_on_registered(const struct disks *disks, uint32_t group);

/* Copies what a group reports of itself. Its disk_state must have static storage. */
void disks_note_beat(struct disks *disks, uint32_t group, const Weir__BrokerBeat *beat);
/* By its last beat. */
bool disks_is_out(const struct disks *disks, uint32_t group);

/* Has the next start begin with empty directories. `kind` says what becomes of their files.
 * Blocks. IO. */
NODISCARD enum status disks_give_up(const struct disks *disks, enum set_aside_kind kind,
                                    struct error *error);
