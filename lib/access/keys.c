#include "lib/access/keys.h"

#include <stdio.h>

#include "lib/access/private.h"
#include "proto/schema/queue_unread.h"
#include "proto/wire/batch.h"

/* ---- which key ---- */

/* These need no permission. That of Kinesis may be named by an ARN. */
static bool is_aws_managed(const char *key)
{
    static const char kinesis[] = "alias/aws/kinesis";
    size_t size = strlen(key), tail = sizeof(kinesis) - 1;
    return strcmp(key, "alias/aws/sqs") == 0 || strcmp(key, "alias/aws/sns") == 0 ||
           (size >= tail && strcmp(key + size - tail, kinesis) == 0);
}

const char *access_current_key(const Weir__StreamAttributes *stream)
{
    if (stream == NULL || !stream->encrypted || is_aws_managed(stream->key_id)) {
        return "";
    }
    /* A new hidden stream has no data key yet, and names its key by the id. */
    return stream->ring_key[0] != '\0' ? stream->ring_key : stream->key_id;
}

static struct key_use record_key(const Weir__StreamAttributes *stream, uint32_t version)
{
    for (size_t i = 0; i < stream->n_former_keys; i++) {
        const Weir__FormerKey *key = stream->former_keys[i];
        if (version >= key->first_version && version <= key->last_version) {
            return (struct key_use){key->ring_key, key->name, ""};
        }
    }
    return (struct key_use){version == 0 ? "" : access_current_key(stream), stream->key_id, ""};
}

static const char *name_or(const char *former, const char *current)
{
    return former[0] != '\0' ? former : current;
}

static void write_label(struct key_use key, char out[KEY_LABEL_BYTES])
{
    out[0] = '\0';
    if (key.id[0] != '\0') {
        const char *alias = strchr(key.name, ' ') == NULL ? strstr(key.name, "alias/") : NULL;
        (void)snprintf(out, KEY_LABEL_BYTES, "%.64s %.300s %.128s", key.id,
                       alias == NULL ? "" : alias, key.queue);
    }
}

void access_record_key(const Weir__StreamAttributes *stream, uint32_t version,
                       char out[KEY_LABEL_BYTES])
{
    write_label(record_key(stream, version), out);
}

void access_layout_key(const Weir__QueueRow *row, const Weir__QueueLayout *layout,
                       const Weir__StreamAttributes *ledger, char out[KEY_LABEL_BYTES])
{
    write_label((struct key_use){access_current_key(ledger),
                                 name_or(layout->key_name, row->settings->key), row->name},
                out);
}

/* ---- decisions ---- */

/* On any number of keys, up to the first that is not allowed. */
struct decision {
    const struct access_caller *caller;
    const struct access_resource *resource;
    char *why;
    enum access_verdict verdict;
};

static void require(struct decision *d, struct key_use key)
{
    if (d->verdict == ACCESS_ALLOWED && key.id[0] != '\0' &&
        (key.queue[0] != '\0' || strcmp(key.id, access_current_key(d->resource->stream)) != 0)) {
        d->verdict = decide_decrypt(d->caller, d->resource, &key, d->why);
    }
}

static void require_label(struct decision *d, const char *label)
{
    char copy[KEY_LABEL_BYTES], *rest = copy;
    (void)snprintf(copy, sizeof(copy), "%s", label);
    const char *id = strsep(&rest, " ");
    const char *name = rest == NULL ? "" : strsep(&rest, " ");
    const char *queue = rest == NULL ? "" : strsep(&rest, " ");
    if (rest == NULL) {
        require(d, (struct key_use){id, name, queue});
        return;
    }
    char arn[ARN_BYTES];
    const struct rights_request *by = &d->caller->by;
    struct access_resource last = *d->resource;
    last.arn = arn_format((struct arn_scope){by->region, by->account}, ARN_QUEUE, queue, arn);
    struct decision there = {d->caller, &last, d->why, d->verdict};
    require(&there, (struct key_use){id, name, rest});
    d->verdict = there.verdict;
}

static void require_hidden_stream(struct decision *d, uint32_t id, const char *key_name)
{
    const Weir__StreamAttributes *stream = d->caller->find_stream(d->caller->metadata, id);
    if (stream == NULL && d->verdict == ACCESS_ALLOWED) {
        d->verdict = ACCESS_UNAVAILABLE;
        if (d->why != NULL) {
            (void)snprintf(d->why, RIGHTS_TEXT_BYTES,
                           "a former key of %.600s is not known here yet", d->resource->name);
        }
    }
    require(d, (struct key_use){access_current_key(stream), key_name, ""});
}

/* A decision on ANY_KEY itself meets neither a key's policy, nor a Deny of one key or context. */
static void require_each_key(struct decision *d)
{
    const Weir__RightsRow *key;
    for (size_t i = 0; (key = rights_at(d->caller->rights, WEIR__RIGHTS_ROW__KIND__KEY, i)) != NULL;
         i++) {
        require(d, (struct key_use){key->name, "=" ANY_KEY, ANY_QUEUE});
        require(d, (struct key_use){key->name, "", ANY_QUEUE});
    }
}

struct source_check {
    struct decision *decision;
    struct key_use key;
};

static void require_source(void *context, const Weir__QueueRow *source)
{
    struct source_check *check = context;
    if (source->settings->key[0] != '\0') {
        check->key.queue = source->name;
        require(check->decision, check->key);
    }
}

/* A row need not list the contexts of its current sources, under the key of any of its ledgers. */
static void require_sources(struct decision *d, const Weir__StreamAttributes *ledger,
                            const char *key_name)
{
    char name[KEY_LABEL_BYTES];
    struct source_check check = {d, {access_current_key(ledger), name, ""}};
    if (d->caller->each_source != NULL && check.key.id[0] != '\0') {
        (void)snprintf(name, sizeof(name), "=%s", key_name);
        d->caller->each_source(d->caller->queues, d->resource->queue->name, require_source, &check);
    }
}

/* A caller whom a Deny for some source could concern waits until the row lists them all. */
static void await_sources(struct decision *d, const Weir__QueueRow *row,
                          const Weir__QueueLayout *layout)
{
    const Weir__QueuePart *part = queue_unread_part(row, layout);
    if (part == NULL || d->verdict != ACCESS_ALLOWED) {
        return;
    }
    struct access_caller caller = *d->caller;
    caller.by.is_probe = true;
    struct decision any = {&caller, d->resource, NULL, ACCESS_ALLOWED};
    const Weir__StreamAttributes *ledger =
        caller.find_stream(caller.metadata, (uint32_t)(part->ledger >> 32));
    char name[KEY_LABEL_BYTES];
    (void)snprintf(name, sizeof(name), "=%s", name_or(layout->key_name, row->settings->key));
    require(&any, (struct key_use){access_current_key(ledger), name, ANY_QUEUE});
    if (ledger != NULL && any.verdict == ACCESS_ALLOWED) {
        return;
    }
    d->verdict = ACCESS_UNREAD;
    if (d->why != NULL) {
        (void)snprintf(
            d->why, RIGHTS_TEXT_BYTES,
            "Try again later: after an upgrade or a restore, %.80s is still searched for dead "
            "letters that a Deny of kms:Decrypt applies to. If this lasts, see weirctl health",
            row->name);
    }
}

static void require_queue(struct decision *d, const Weir__QueueRow *row)
{
    for (size_t i = 0; i + 1 < row->n_layouts; i++) {
        const Weir__QueueLayout *layout = row->layouts[i];
        size_t at = 0;
        while (at < layout->n_parts && queue_part_is_emptied(layout, at)) {
            at++;
        }
        if (at < layout->n_parts) {
            uint32_t id = (uint32_t)(layout->parts[at]->ledger >> 32);
            const char *key_name = name_or(layout->key_name, row->settings->key);
            require_hidden_stream(d, id, key_name);
            require_sources(d, d->caller->find_stream(d->caller->metadata, id), key_name);
        }
    }
    for (size_t i = 0; i < row->n_foreign_keys; i++) {
        require_label(d, row->foreign_keys[i]->label);
        if (strcmp(row->foreign_keys[i]->label, ANY_KEY) == 0) {
            require_each_key(d);
        }
    }
    require_sources(d, d->resource->stream, row->settings->key);
    for (size_t i = 0; i < row->n_layouts; i++) {
        await_sources(d, row, row->layouts[i]);
    }
}

static struct decision begin(const struct access_caller *caller,
                             const struct access_resource *resource, char *why)
{
    return (struct decision){caller, resource, why, ACCESS_ALLOWED};
}

enum access_verdict decide_former_keys(const struct access_caller *caller,
                                       const struct access_resource *resource, char *why)
{
    struct decision d = begin(caller, resource, why);
    const Weir__TopicRow *topic = resource->topic;
    for (size_t i = 0; resource->stream != NULL && i < resource->stream->n_former_keys; i++) {
        const Weir__FormerKey *key = resource->stream->former_keys[i];
        if (key->expires_ms >= caller->by.now_ms) {
            require(&d, (struct key_use){key->ring_key, key->name, ""});
        }
    }
    for (size_t i = 0; topic != NULL && i + 1 < topic->n_places; i++) {
        require_hidden_stream(&d, topic->places[i]->stream,
                              name_or(topic->places[i]->key_name, topic->settings->key));
    }
    if (resource->kind == ARN_QUEUE && resource->queue != NULL) {
        require_queue(&d, resource->queue);
    }
    return d.verdict;
}

enum access_verdict access_decide_label(const struct access_caller *caller,
                                        const struct access_resource *resource, const char *label,
                                        char *why)
{
    struct decision d = begin(caller, resource, why);
    require_label(&d, label);
    return d.verdict;
}

enum access_verdict access_decide_batches(const struct access_caller *caller,
                                          const struct access_resource *resource,
                                          struct access_batches batches, char *why)
{
    struct decision d = begin(caller, resource, why);
    uint32_t decided = batches.key_id;
    if (decided != 0) {
        require(&d, record_key(resource->stream, decided));
    }
    for (uint32_t i = 0; i < batches.piece_count; i++) {
        struct bytes rest = batches.pieces[i];
        struct batch_header h;
        while (batch_header_decode(rest, &h) == STATUS_OK && batch_bytes(&h) <= rest.size) {
            if (h.key_id != decided && h.append_ms >= batches.since_ms) {
                decided = h.key_id;
                require(&d, record_key(resource->stream, decided));
            }
            rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h));
        }
    }
    return d.verdict;
}
