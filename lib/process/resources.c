#include "lib/process/resources.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/disk_set.h"

enum { SPARE_DESCRIPTORS = 4 };

static uint64_t descriptors_max(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

/* A new descriptor gets the lowest free number. */
uint64_t resources_exhausted_descriptors(void)
{
    uint64_t most = descriptors_max();
    int fd = open("/", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == EMFILE || errno == ENFILE ? most : 0;
    }
    (void)close(fd);
    return (uint64_t)fd + SPARE_DESCRIPTORS >= most ? most : 0;
}

static uint64_t descriptors_open(void)
{
    static const char path[] = "/proc/self/fd";
    struct stat st;
    if (stat(path, &st) == 0 && st.st_size > 0) { /* Linux 6.2 and later count them */
        return (uint64_t)st.st_size;
    }
    DIR *directory = opendir(path);
    if (directory == NULL) {
        return resources_exhausted_descriptors();
    }
    uint64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        count += entry->d_name[0] != '.';
    }
    (void)closedir(directory);
    return count;
}

static void write_filesystems(const char *const *directories, size_t count, struct metrics *m)
{
    static const struct {
        const char *name, *help;
    } families[] = {
        {"weir_filesystem_bytes", "Size of the filesystem of a data directory."},
        {"weir_filesystem_free_bytes", "Free space there."},
        {"weir_filesystem_inodes", "Inodes of that filesystem; 0: it has no fixed number."},
        {"weir_filesystem_free_inodes", "Free inodes there."},
    };
    struct statvfs fs[DISKS_MAX] = {0};
    CHECK(count <= DISKS_MAX);
    for (size_t i = 0; i < count; i++) {
        (void)statvfs(directories[i], &fs[i]); /* without blocks it is left out */
    }
    for (size_t f = 0; count > 0 && f < sizeof(families) / sizeof(families[0]); f++) {
        metrics_family(m, families[f].name, METRIC_GAUGE, families[f].help);
        for (size_t i = 0; i < count; i++) {
            const uint64_t values[] = {
                (fs[i].f_blocks - fs[i].f_bfree + fs[i].f_bavail) * fs[i].f_frsize,
                fs[i].f_bavail * fs[i].f_frsize, fs[i].f_files, fs[i].f_favail};
            if (fs[i].f_blocks > 0) {
                metrics_put(m, (double)values[f], "path", directories[i], NULL);
            }
        }
    }
}

/* A line of mountinfo has the device as its third field, and the file system's options as its last. */
static bool has_barriers_off(const char *directory)
{
    struct stat st;
    FILE *mounts = stat(directory, &st) == 0 ? fopen("/proc/self/mountinfo", "re") : NULL;
    if (mounts == NULL) {
        return false;
    }
    char wanted[32], device[32];
    (void)snprintf(wanted, sizeof(wanted), "%u:%u", major(st.st_dev), minor(st.st_dev));
    AUTO(free_pointer) char *line = NULL;
    size_t capacity = 0;
    bool is_off = false;
    while (!is_off && getline(&line, &capacity, mounts) > 0) {
        bool is_wanted = sscanf(line, "%*s %*s %31s", device) == 1 && strcmp(device, wanted) == 0;
        for (char *rest = is_wanted ? strrchr(line, ' ') : NULL; rest != NULL && !is_off;) {
            const char *option = strsep(&rest, " ,\n");
            is_off = strcmp(option, "nobarrier") == 0 || strcmp(option, "barrier=0") == 0;
        }
    }
    (void)fclose(mounts);
    return is_off;
}

/* NULL: nothing is known against it. */
static const char *unsafe_kind(const char *directory)
{
    static const struct {
        uint32_t magic;
        const char *kind;
    } kinds[] = {{TMPFS_MAGIC, "memory"},
                 {RAMFS_MAGIC, "memory"},
                 {NFS_SUPER_MAGIC, "network"},
                 {0xff534d42 /* CIFS */, "network"},
                 {0xfe534d42 /* SMB2 */, "network"},
                 {0x00c36400 /* CephFS */, "network"}};
    struct statfs fs;
    bool is_known = statfs(directory, &fs) == 0;
    for (size_t i = 0; is_known && i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if ((uint32_t)fs.f_type == kinds[i].magic) {
            return kinds[i].kind;
        }
    }
    return has_barriers_off(directory) ? "nobarrier" : NULL;
}

static void write_placement(const char *const *directories, size_t count, struct metrics *m)
{
    char boot[sizeof("01234567")] = "";
    AUTO(close_fd) int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    metrics_family(m, "weir_machine_info", METRIC_GAUGE,
                   "The start of the kernel's boot ID, which the processes of one machine share.");
    if (fd >= 0 && read(fd, boot, sizeof(boot) - 1) > 0) {
        metrics_put(m, 1, "boot", boot, NULL);
    }
    metrics_family(
        m, "weir_filesystem_unsafe", METRIC_GAUGE,
        "1: a data directory is in memory, on a network file system, or mounted without barriers.");
    for (size_t i = 0; i < count; i++) {
        const char *kind = unsafe_kind(directories[i]);
        if (kind != NULL) {
            metrics_put(m, 1, "path", directories[i], "kind", kind, NULL);
        }
    }
}

void resources_write_metrics(const char *const *directories, size_t count, struct metrics *m)
{
    metrics_one(m, "process_open_fds", METRIC_GAUGE, "Open file descriptors.",
                (double)descriptors_open());
    metrics_one(m, "process_max_fds", METRIC_GAUGE, "The limit on open file descriptors.",
                (double)descriptors_max());
    write_filesystems(directories, count, m);
    if (count > 0) {
        write_placement(directories, count, m);
    }
}
