#include "apps/delivery/destination/weir/remote.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/address.h"
#include "base/clock.h"
#include "client/handle/foreign.h"

enum { REFUSAL_SHOWN_MS = 15000 }; /* libweir dials again sooner than that */

struct remote {
    struct list node;    /* of `remotes` */
    uint32_t references; /* `remotes_lock` */
    uint64_t definition, changed_ms;
    const struct guard *guard;
    char name[SPEC_NAME_BYTES], addresses[TARGET_PATH_BYTES];
    bool is_given;
    int authority; /* a file in memory, since libweir reads the CA's certificate by a path */
    struct weir_client *client;

    pthread_mutex_t lock;
    char refused[NI_MAXHOST]; /* `lock`: the last address that the guard has refused */
    uint64_t refused_ms;      /* `lock`; steady */
};

static pthread_mutex_t remotes_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list remotes = {&remotes, &remotes};

/* The other cluster says where its brokers are, so each address is judged when it is dialled. */
static bool allows_address(const struct sockaddr *address, void *context)
{
    struct remote *remote = context;
    bool is_allowed = guard_allows(remote->guard, NULL, address);
    const char *rest = remote->is_given ? remote->addresses : "";
    struct address named;
    while (!is_allowed && address_next(&rest, &named, &(struct error){0}) == STATUS_OK &&
           named.host[0] != '\0') {
        is_allowed = guard_allows(remote->guard, named.host, address);
    }
    if (!is_allowed) {
        socklen_t size = address->sa_family == AF_INET ? sizeof(struct sockaddr_in)
                                                       : sizeof(struct sockaddr_in6);
        (void)pthread_mutex_lock(&remote->lock);
        (void)getnameinfo(address, size, remote->refused, sizeof(remote->refused), NULL, 0,
                          NI_NUMERICHOST);
        remote->refused_ms = clock_steady_ms();
        (void)pthread_mutex_unlock(&remote->lock);
    }
    return is_allowed;
}

static void remote_free(struct remote *remote)
{
    weir_client_close(remote->client);
    if (remote->authority >= 0) {
        (void)close(remote->authority);
    }
    (void)pthread_mutex_destroy(&remote->lock);
    free(remote);
}

static enum status start_client(struct remote *remote, const struct target *target,
                                struct error *error)
{
    size_t size = strlen(target->authority);
    remote->authority = memfd_create("ca-file", MFD_CLOEXEC);
    if (remote->authority < 0 ||
        write(remote->authority, target->authority, size) != (ssize_t)size) {
        return error_set(error, STATUS_IO, "cannot keep the --ca-file of target %s in memory",
                         remote->name);
    }
    char path[32];
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", remote->authority);
    const struct weir_options options = {.bootstrap = target->url, .ca_file = path};
    const struct weir_credentials key = {.access_key_id = target->access_key,
                                         .secret_access_key = target->secret};
    const struct net_dial_filter filter = {.allows = allows_address, .context = remote};
    struct weir_error why = {0};
    return client_open_foreign(&options, &key, filter, &remote->client, &why) == WEIR_OK
               ? STATUS_OK
               : remote_explain(remote, &why, error);
}

static struct remote *remote_new(const struct worker *worker, const struct place *place,
                                 struct error *error)
{
    struct remote *remote = malloc(sizeof(*remote));
    if (remote == NULL) {
        (void)error_set(error, STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }
    *remote = (struct remote){.definition = place->definition,
                              .changed_ms = place->changed_ms,
                              .guard = &worker->guard,
                              .is_given = place->target.is_given,
                              .lock = PTHREAD_MUTEX_INITIALIZER};
    memcpy(remote->name, place->name, sizeof(remote->name));
    memcpy(remote->addresses, place->target.url, sizeof(remote->addresses));
    if (start_client(remote, &place->target, error) != STATUS_OK) {
        remote_free(remote);
        return NULL;
    }
    list_push(&remotes, &remote->node);
    return remote;
}

struct remote *remote_open(const struct worker *worker, const struct place *place,
                           struct error *error)
{
    struct remote *found = NULL;
    (void)pthread_mutex_lock(&remotes_lock);
    LIST_FOR_EACH (node, &remotes) {
        struct remote *remote = CONTAINER_OF(node, struct remote, node);
        found = remote_is_for(remote, place) ? remote : found;
    }
    found = found != NULL ? found : remote_new(worker, place, error);
    if (found != NULL) {
        found->references++;
    }
    (void)pthread_mutex_unlock(&remotes_lock);
    return found;
}

void remote_drop(struct remote *remote)
{
    if (remote == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&remotes_lock);
    CHECK(remote->references > 0);
    bool is_last = --remote->references == 0;
    if (is_last) {
        list_remove(&remote->node);
    }
    (void)pthread_mutex_unlock(&remotes_lock);
    if (is_last) {
        remote_free(remote);
    }
}

struct weir_client *remote_client(const struct remote *remote)
{
    return remote->client;
}

bool remote_is_for(const struct remote *remote, const struct place *place)
{
    return remote->definition == place->definition && remote->changed_ms == place->changed_ms;
}

enum status remote_explain(struct remote *remote, const struct weir_error *why, struct error *error)
{
    (void)pthread_mutex_lock(&remote->lock);
    bool is_unreached = why->status == WEIR_UNAVAILABLE || why->status == WEIR_TIMEOUT;
    bool is_refused = is_unreached && remote->refused[0] != '\0' &&
                      clock_steady_ms() < remote->refused_ms + REFUSAL_SHOWN_MS;
    enum status status = is_refused
                             ? error_set(error, STATUS_DENIED, "target " GUARD_REFUSES " (%s)",
                                         remote->name, remote->refused)
                             : error_set(error, (enum status)why->status,
                                         "the cluster of target %s: %s", remote->name, why->text);
    (void)pthread_mutex_unlock(&remote->lock);
    return status;
}
