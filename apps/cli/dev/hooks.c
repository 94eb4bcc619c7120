/* What sets up the cluster before it counts as ready: the file of --apply, and the scripts of --hooks,
 * as in LocalStack's ready.d. */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/json.h"

enum { DEPTH_MAX = 8 };

static void set_variable(void *context, const char *name, const char *value)
{
    (void)context;
    (void)(value[0] == '\0' ? unsetenv(name) : setenv(name, value, 1));
}

static void set_variables(const struct dev *dev)
{
    dev_variables(&dev->cluster, dev->access_key, dev->secret_key, set_variable, NULL);
    (void)setenv("AWS_DEFAULT_REGION", dev->region, 1);
    (void)unsetenv("WEIR_ACCESS_KEY_ID"); /* it is meant for another cluster */
}

/* Its output goes to standard error, because programs read our first line. */
static bool run_script(const char *path, const char *interpreter)
{
    pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGPIPE, SIG_DFL);
        (void)dup2(STDERR_FILENO, STDOUT_FILENO);
        if (freopen("/dev/null", "r", stdin) != NULL) {
            execl(path, path, NULL);
            execlp(interpreter, interpreter, path, NULL);
        }
        perror(interpreter);
        _exit(EXIT_FAILURE);
    }
    int result = -1;
    return child > 0 && waitpid(child, &result, 0) == child && result == 0;
}

/* The plan is shown only after a failure, whose message may refer to it. */
bool dev_apply_file(const struct dev *dev)
{
    AUTO(close_fd) int plan = memfd_create("plan", MFD_CLOEXEC);
    pid_t child = plan < 0 ? -1 : dev_fork();
    if (child == 0) {
        set_variables(dev);
        (void)dup2(plan, STDOUT_FILENO);
        execl("/proc/self/exe", "weir", "apply", "--yes", "--", dev->options->setup_file, NULL);
        perror("weir apply");
        _exit(EXIT_FAILURE);
    }
    int result = -1;
    if (child > 0 && waitpid(child, &result, 0) == child && result == 0) {
        return true;
    }
    char text[BUFSIZ];
    ssize_t size;
    for (off_t at = 0; (size = pread(plan, text, sizeof(text), at)) > 0; at += size) {
        (void)fwrite(text, 1, (size_t)size, stderr);
    }
    return false;
}

static void run_file(const char *path, const char *name, struct json *results)
{
    const char *suffix = strrchr(name, '.');
    if (suffix == NULL || (strcmp(suffix, ".sh") != 0 && strcmp(suffix, ".py") != 0)) {
        return;
    }
    bool good = run_script(path, strcmp(suffix, ".sh") == 0 ? "bash" : "python3");
    if (!good) {
        (void)fprintf(stderr, "weir: warning: the hook %s failed\n", path);
    }
    json_object_begin(results, NULL);
    json_string(results, "stage", "READY");
    json_string(results, "name", name);
    json_string(results, "state", good ? "SUCCESSFUL" : "ERROR");
    json_object_end(results);
}

/* Its scripts by name, then those of its directories. Does nothing if `dir` is a file. */
static void run_directory(const char *dir, int depth, /* NOLINT(misc-no-recursion) */
                          struct json *results)
{
    struct dirent **entries = NULL;
    int count = depth < DEPTH_MAX ? scandir(dir, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < 2 * count; i++) {
        const char *name = entries[i % count]->d_name;
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        if (name[0] != '.' && i < count) {
            run_file(path, name, results);
        } else if (name[0] != '.') {
            run_directory(path, depth + 1, results);
        }
    }
    for (int i = 0; i < count; i++) {
        free(entries[i]);
    }
    free(entries);
}

bool dev_run_hooks(const struct dev *dev)
{
    AUTO(json_release) struct json results = {0};
    (void)fcntl(dev->in_use, F_SETFD, FD_CLOEXEC); /* a script may leave a process behind */
    set_variables(dev);
    if (dev->options->hook_count > 0) {
        dev_warn_of_other_servers(dev->cluster.endpoint);
    }
    json_array_begin(&results, NULL);
    for (size_t i = 0; i < dev->options->hook_count; i++) {
        run_directory(dev->options->hooks[i], 0, &results);
    }
    json_array_end(&results);

    char draft[DEV_PATH_BYTES], path[DEV_PATH_BYTES];
    dev_path(dev, DEV_HOOKS_FILE, ".new", draft);
    dev_path(dev, DEV_HOOKS_FILE, "", path);
    AUTO(close_fd) int fd = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || results.failed ||
        write(fd, results.out.data, results.out.size) != (ssize_t)results.out.size ||
        rename(draft, path) != 0) {
        perror(path);
        return false;
    }
    return true;
}
