/* The machines of a directory of weirctl certificates, and their IDs. A host keeps its IDs whatever
 * its position in a later list, and no ID is given twice. They are stored in authority/machines. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/status.h"

enum { MACHINES_MAX = 4096 /* former ones included */, FIRST_CONTROLLERS = 3 };

struct machine {
    char host[HOST_BYTES];
    uint32_t id;         /* of its broker, workers and console */
    uint32_t controller; /* 0: it has none */
    /* In this run. */
    bool is_listed, is_new, has_new_controller;
};

struct machines {
    struct machine all[MACHINES_MAX];
    size_t count;
    bool are_renumbered;
};

/* Into a zeroed struct. For a directory of an earlier release, from its configuration files. All
 * functions fail with INVALID or IO, and a message. */
NODISCARD enum status machines_load(struct machines *machines, const char *dir,
                                    struct error *error);
/* Marks the hosts of a list, and gives IDs to new ones. With `renumber`, or if the list is a whole
 * cluster of new hosts, the others are forgotten and IDs start at 1. */
NODISCARD enum status machines_select(struct machines *machines, const char *hosts, bool renumber,
                                      struct error *error);
/* After that. Fails if a new host has settings with another ID, which would be kept. */
NODISCARD enum status machines_check_new(const struct machines *machines, const char *dir,
                                         struct error *error);
/* "4=HOST": that listed host runs this controller from now on. */
NODISCARD enum status machines_add_controller(struct machines *machines, const char *text,
                                              struct error *error);
NODISCARD enum status machines_store(const struct machines *machines, const char *dir,
                                     struct error *error);
/* Replaces *keys, which may be NULL, by the newest cluster-key file of the authority or any machine, for
 * text_file_free(). */
NODISCARD enum status machines_find_cluster_keys(const struct machines *machines, const char *dir,
                                                 char **keys, struct error *error);
