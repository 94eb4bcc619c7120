/* Changes: create, delete, retention. */
#include "client/admin/admin.h"
#include "client/admin/create_tagged.h"

/* ---- create ---- */

static void active(struct stream_find *find, uint32_t stream, const struct error *error)
{
    (void)stream;
    /* It has been created, but kinesis:CreateStream alone does not show it. */
    enum status status = error->status == STATUS_NOT_FOUND ? STATUS_OK : error->status;
    admin_finish(CONTAINER_OF(find, struct admin_job, find), status, error->text, NULL);
}

static void created(struct admin_job *job, struct bytes reply)
{
    (void)reply;
    stream_find(job->client, &job->find, job->stream, admin_left_ms(job), active);
}

/* `tag` may be NULL. */
static enum weir_status create(struct weir_client *client, const char *name,
                               const struct weir_create_options *options, Weir__Tag *tag,
                               const struct admin_way *way)
{
    if (options->shards == 0 || options->shards > SHARDS_PER_STREAM_MAX) {
        return handle_error(way->error, STATUS_INVALID, "a stream has 1 to %d shards",
                            SHARDS_PER_STREAM_MAX);
    }
    Weir__CreateStream body = WEIR__CREATE_STREAM__INIT;
    body.name = admin_text(name);
    body.shards = options->shards;
    body.retention_hours = options->retention_hours;
    body.allow_fewer_zones = options->allow_fewer_zones;
    body.tags = &tag;
    body.n_tags = tag != NULL;
    const struct admin_question question = {.method = RPC_CREATE_STREAM,
                                            .body = &body.base,
                                            .changes = true,
                                            .stream = name,
                                            .then = options->no_wait ? NULL : created};
    return admin_ask(client, &question, way);
}

enum weir_status weir_stream_create_async(struct weir_client *client, const char *name,
                                          const struct weir_create_options *options,
                                          weir_done_fn *done, void *context)
{
    return create(client, name, options, NULL, ADMIN_CALL(options->timeout_ms, done, context));
}

enum weir_status weir_stream_create(struct weir_client *client, const char *name,
                                    const struct weir_create_options *options,
                                    struct weir_error *error)
{
    return create(client, name, options, NULL, ADMIN_WAIT(options->timeout_ms, NULL, error));
}

enum weir_status admin_stream_create_tagged(struct weir_client *client, const char *name,
                                            const struct weir_create_options *options,
                                            const char *key, const char *value,
                                            struct weir_error *error)
{
    Weir__Tag tag = WEIR__TAG__INIT;
    tag.key = admin_text(key);
    tag.value = admin_text(value);
    return create(client, name, options, &tag, ADMIN_WAIT(options->timeout_ms, NULL, error));
}

/* ---- delete ---- */

static const struct admin_wait gone = {
    .every_ms = 100,
    .late = "the stream is being deleted, but is not gone yet: a broker that is down still has "
            "replicas of it, and drops them when it is back",
};

static enum weir_status delete_stream(struct weir_client *client, const char *name, bool wait,
                                      const struct admin_way *way)
{
    Weir__DeleteStream body = WEIR__DELETE_STREAM__INIT;
    body.name = admin_text(name);
    const struct admin_question question = {.method = RPC_DELETE_STREAM,
                                            .body = &body.base,
                                            .changes = true,
                                            .stream = name,
                                            .then = wait ? admin_wait : NULL,
                                            .wait = &gone};
    return admin_ask(client, &question, way);
}

enum weir_status weir_stream_delete_async(struct weir_client *client, const char *name, bool wait,
                                          uint32_t timeout_ms, weir_done_fn *done, void *context)
{
    return delete_stream(client, name, wait, ADMIN_CALL(timeout_ms, done, context));
}

enum weir_status weir_stream_delete(struct weir_client *client, const char *name, bool wait,
                                    uint32_t timeout_ms, struct weir_error *error)
{
    return delete_stream(client, name, wait, ADMIN_WAIT(timeout_ms, NULL, error));
}

/* ---- retention ---- */

static enum weir_status change_retention(struct weir_client *client, const char *name,
                                         uint32_t hours, const struct admin_way *way)
{
    Weir__ChangeRetention body = WEIR__CHANGE_RETENTION__INIT;
    body.name = admin_text(name);
    body.retention_hours = hours;
    const struct admin_question question = {
        .method = RPC_CHANGE_RETENTION, .body = &body.base, .changes = true, .stream = name};
    return admin_ask(client, &question, way);
}

enum weir_status weir_stream_retention_async(struct weir_client *client, const char *name,
                                             uint32_t hours, uint32_t timeout_ms,
                                             weir_done_fn *done, void *context)
{
    return change_retention(client, name, hours, ADMIN_CALL(timeout_ms, done, context));
}

enum weir_status weir_stream_retention(struct weir_client *client, const char *name, uint32_t hours,
                                       uint32_t timeout_ms, struct weir_error *error)
{
    return change_retention(client, name, hours, ADMIN_WAIT(timeout_ms, NULL, error));
}
