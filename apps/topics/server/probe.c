/* A worker that alone cannot reach a subscriber leaves the slice to the others. The resource is the
 * ARN of a function, or the scheme, host and port of a URL. */
#include <stdio.h>

#include "apps/topics/server/internal.h"
#include "lib/objects/reach.h"

enum { ORIGIN_BYTES = 300, SLICE_BITS = 16, TOPICS_BIT = 48 };

/* Above the ids of deliveries, which the same process runs. */
static uint64_t work_of(const struct slice *slice)
{
    return UINT64_C(1) << TOPICS_BIT | (uint64_t)slice->stream << SLICE_BITS | slice->index;
}

void source_suspect(const struct source *source)
{
    const char *endpoint = version_text(source->subscription->versions, TEXT_ENDPOINT);
    const char *scheme_end = strstr(endpoint, "://");
    char origin[ORIGIN_BYTES];
    if (scheme_end != NULL) {
        const char *authority = scheme_end + strlen("://");
        const char *user_end = memrchr(authority, '@', strcspn(authority, "/?#"));
        const char *host = user_end != NULL ? user_end + 1 : authority;
        (void)snprintf(origin, sizeof(origin), "%.*s%.*s", (int)(authority - endpoint), endpoint,
                       (int)strcspn(host, "/?#"), host);
    }
    worker_suspect(topics_of(source)->options.process, work_of(source->log->pass->slice),
                   scheme_end != NULL ? origin : endpoint);
}

bool source_note_response(const struct source *source, uint32_t http_status)
{
    return worker_note_response(topics_of(source)->options.process,
                                work_of(source->log->pass->slice),
                                (uint32_t)source->subscription->node.key, http_status);
}

bool slice_is_yielded(const struct slice *slice)
{
    return worker_yields(slice->topics->options.process, work_of(slice));
}

bool topics_own_resource(const char *resource)
{
    return strchr(resource, ':') != NULL;
}

enum status topics_probe(const struct topics *topics, const char *resource, struct error *error)
{
    const struct topics_options *options = &topics->options;
    const atomic_bool *stop = &options->process->is_stopping;
    if (strstr(resource, "://") != NULL) {
        return reach_url(options->guard, stop, resource, options->ca_file, error);
    }
    char name[STREAM_NAME_MAX + 1];
    struct target target;
    function_name(resource, name);
    return options->find_target(options->context, name, &target)
               ? reach_target(options->guard, stop, &target, options->ca_file, error)
               : error_set(error, STATUS_NOT_FOUND, "there is no function %s", name);
}
