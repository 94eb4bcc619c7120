/* The library inside another program, which may fork or exit at any time
 * (docs/decisions/0074-libweir-in-a-program.md). */
#include <dlfcn.h>
#include <errno.h>
#include <sys/eventfd.h>

#include <openssl/crypto.h>

#include "base/descriptors.h"
#include "client/handle/handle.h"
#include "proto/net/tls_guard.h"

enum { DESCRIPTORS_MIN = 8 }; /* for an event loop and one connection */

static uint32_t forks; /* changes only in a new child, which has one thread */
static _Thread_local bool is_exiting;

const char *weir_version(void)
{
    return WEIR_VERSION;
}

bool handle_is_inherited(const struct weir_client *client)
{
    return client->own_thread && (client->forks != forks || is_exiting);
}

uint32_t host_forks(void)
{
    return forks;
}

static void on_fork_in_child(void)
{
    forks++;
    tls_guard_reset();
    client_log_after_fork();
}

/* The handles' threads stop for good, so later exit handlers must not wait for them. */
static void on_openssl_cleanup(void)
{
    is_exiting = true;
    tls_guard_close();
}

/* OpenSSL cannot forget a handler, and a name lookup may outlive its handle. */
static void stay_loaded(void)
{
    Dl_info self;
    if (dladdr(&forks, &self) != 0 &&
        dlopen(self.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE) == NULL) {
        (void)dlerror(); /* we are part of the program itself */
    }
}

static void init_once(void)
{
    stay_loaded();
    client_log_init();
    tls_guard_enable();
    /* The option has no effect if the program has used OpenSSL before. The handler covers that. */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    (void)OPENSSL_atexit(on_openssl_cleanup);
    (void)pthread_atfork(tls_guard_close, tls_guard_open, on_fork_in_child);
}

/* libuv aborts if its first loop gets too few. */
static bool has_descriptors(void)
{
    int taken[DESCRIPTORS_MIN], count = 0;
    while (count < DESCRIPTORS_MIN && (taken[count] = eventfd(0, EFD_CLOEXEC)) >= 0) {
        count++;
    }
    bool has_enough = count == DESCRIPTORS_MIN || (errno != EMFILE && errno != ENFILE);
    while (count > 0) {
        (void)close(taken[--count]);
    }
    return has_enough;
}

enum weir_status host_prepare(struct weir_error *error)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    descriptors_keep_standard();
    (void)pthread_once(&once, init_once);
    return has_descriptors()
               ? WEIR_OK
               : handle_error(error, STATUS_IO, "too many open files: raise the limit (ulimit -n)");
}
