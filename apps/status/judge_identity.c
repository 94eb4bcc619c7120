/* Findings from a controller's metrics: the processes that it rejects, disks that hang, and a restore-file that was left. */
#include <stdio.h>
#include <string.h>

#include "apps/status/prom.h"
#include "apps/status/rules.h"

enum { RESTORE_FILE_GRACE_S = 3600, STAMPS_GRACE_S = 5 };

static const struct rule {
    const char *reason, *code;
    enum severity severity;
    const char *what, *todo;
} rules[] = {
    {"origin", CODE(other_origin), PROBLEM,
     "its disks belong to other metadata than the controllers have",
     "check all mounts. If streams are missing, keep the brokers' disks, and start the controllers "
     "on their former directories or restore a backup. If none is, move this broker's directories aside"},
    {"outdated", CODE(metadata_outdated), PROBLEM,
     "it has seen changes that the controllers' directories lack",
     "keep the brokers' disks, and check their mounts too. Start the controllers on their newest "
     "directories; if those are lost, restore a backup, which 'weirctl controller backup' can take now"},
    {"repeated", CODE(restore_repeated), PROBLEM,
     "the controllers have started from a restore-file that was left from an earlier restore",
     "keep the brokers' disks, check the controllers' mounts, and start them on their former "
     "directories. If those are lost, touch the file, or put a newer backup there, and restore again"},
    {"duplicate", CODE(duplicate_process), WARNING, "two processes run with this ID",
     "stop the copy, or give its machine its own ID with 'weirctl certificates'"},
    {"foreign", CODE(controller_foreign), WARNING,
     "their directories are of different foundings or restores",
     "wait for it to rejoin. Otherwise check the mounts, and move aside the directory that the "
     "brokers do not belong to"},
    {"forgetful", CODE(controller_forgetful), WARNING,
     "its directory was emptied or restored from a copy",
     "it rejoins by itself while a majority of the controllers is intact. Otherwise start them on "
     "their newest directories, or restore a backup"},
};

/* Several controllers report the same. */
static bool is_new(const struct judge *judge, const struct about *about)
{
    struct judge_finding like = {.code = about->code, .kind = about->kind};
    (void)snprintf(like.name, sizeof(like.name), "%s", about->name);
    return judge_find(judge, &like) == judge->count;
}

static void judge_displaced_disks(struct judge *judge, const char *metrics)
{
    char peer[PROM_LABEL_BYTES], todo[PROM_LABEL_BYTES + 300];
    double value = 0;
    while (prom_next(&metrics, "weir_controller_displaced_disk", "peer", peer, &value)) {
        const struct about *about = ABOUT(CODE(disk_displaced), "broker", peer);
        if (is_new(judge, about)) {
            (void)snprintf(
                todo, sizeof(todo),
                "keep the disk and the copy. If several brokers ran on copies, add the empty file accept-copy to each such disk, and start "
                "their brokers together. If only this one did, or to give up what the copies lack: weirctl acknowledge disks/%s",
                peer);
            judge_add(
                judge, about, PROBLEM, todo,
                "a rejected disk of %s is newer than a copy that has run in its place: records may be missing",
                peer);
        }
    }
}

void judge_identity(struct judge *judge, const char *name, const char *metrics)
{
    char peer[PROM_LABEL_BYTES], reason[PROM_LABEL_BYTES];
    const char *at = metrics, *reason_at = metrics;
    double value = 0;
    while (prom_next(&at, "weir_controller_rejected", "peer", peer, &value) &&
           prom_next(&reason_at, "weir_controller_rejected", "reason", reason, &value)) {
        const char *kind = strstr(peer, "broker-") == peer ? "broker" : "controller";
        for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
            const struct about *about = ABOUT(rules[i].code, kind, peer);
            if (strcmp(reason, rules[i].reason) == 0 && is_new(judge, about)) {
                judge_add(judge, about, rules[i].severity, rules[i].todo, "%s rejects %s: %s", name,
                          peer, rules[i].what);
            }
        }
    }
    if (prom_max(metrics, "weir_controller_unreached") > 0) {
        judge_add(
            judge, ABOUT(CODE(clients_cut_off), "controller", name), WARNING,
            "check the network and the firewall: clients and workers must reach all controllers",
            "a client or worker cannot reach the active %s, which cannot hand over now", name);
    }
    judge_displaced_disks(judge, metrics);
    if (prom_max(metrics, "weir_controller_uneven_snapshots") > 0) {
        judge_add(
            judge, ABOUT(CODE(uneven_snapshots), "controller", name), WARNING,
            "if brokers started from snapshots, create queues over streams and subscriptions again, and replay the topics. Then: weirctl acknowledge disks/snapshots",
            "%s has forgotten writes that a broker reported: after snapshots of different moments, queues and subscriptions may skip messages",
            name);
    }
    if (prom_max(metrics, "weir_controller_stamps_unstored_seconds") > STAMPS_GRACE_S) {
        judge_add(
            judge, ABOUT(CODE(stamps_not_stored), "controller", name), WARNING,
            "see its log, and check the disk and the permissions of its data-dir",
            "%s cannot write its file stamps: after a restart it may accept old copies of brokers' disks",
            name);
    }
    if (prom_max(metrics, "weir_controller_restore_file_ignored") > 0) {
        judge_add(
            judge, ABOUT(CODE(restore_file_ignored), "controller", name), WARNING,
            "remove the key. If you meant to restore that backup, stop all controllers and move their directories aside",
            "%s has not restored its restore-file: its directory has the state of an earlier restore",
            name);
    } else if (prom_max(metrics, "weir_controller_restore_file_seconds") > RESTORE_FILE_GRACE_S) {
        judge_add(
            judge, ABOUT(CODE(restore_file_left), "controller", name), WARNING,
            "remove the key. To restore again, stop all controllers and empty their directories",
            "%s has a restore-file that it does not use now, but would load after a failed mount",
            name);
    }
    double slow_s = prom_max(metrics, "weir_controller_disk_slow_seconds");
    if (slow_s > 0) {
        judge_add(judge, ABOUT(CODE(controller_disk_slow), "controller", name), WARNING,
                  "check for other load on the disk of its data-dir",
                  "%s has a slow disk: a write took %.0f ms, far longer than on the others", name,
                  slow_s * 1000);
    }
    at = metrics;
    while (prom_next(&at, "weir_controller_disk_stalled_seconds", "peer", peer, &value)) {
        const struct about *about = ABOUT(CODE(controller_disk_hangs), "controller", peer);
        if (value > 0 && is_new(judge, about)) {
            judge_add(judge, about, WARNING, "check the disk and the file system of its data-dir",
                      "the disk of %s hangs: it cannot store changes", peer);
        }
    }
}
