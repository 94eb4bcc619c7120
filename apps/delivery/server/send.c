/* What a group becomes depends on its target, as that is when it is sent: a store keeps objects,
 * others take the records. So a target may be changed into one of another kind at any time. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/record/failure.h"
#include "apps/delivery/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/trace.h"

enum {
    GROUPS_A_HELPER = 8,
    HELPERS_MAX = 7,
    KEY_BYTES = NAME_BYTES_MAX + 32,
};

struct sending {
    struct lane *lane;
    struct sink *sink;
    const struct window_span *span;
};

/* LOST: the shard is somebody else's. ELSEWHERE: the target is of another kind by now. */
enum sent { SENT, SENT_LOST, SENT_ELSEWHERE };

struct name_origin lane_origin(const struct lane *lane, const struct window_span *span)
{
    return (struct name_origin){.delivery = lane->delivery->id,
                                .run = span->note.run,
                                .shard = lane->shard,
                                .offset = span->from.offset,
                                .sub_sequence = span->from.sub_sequence};
}

static bool is_lost(const struct sending *s)
{
    return atomic_load(&s->lane->stop);
}

/* Also when there is no target now: whoever waits for it sees what it is. */
static bool keeps_objects(const struct sending *s)
{
    struct error error;
    struct place *place = place_of(s->lane, PLACE_MAIN, &error);
    bool objects = place == NULL || target_has_objects(place->target.type);
    place_drop(place);
    return objects;
}

/* ---- objects ---- */

static enum sent put_until_done(const struct sending *s, enum place_role role,
                                const struct object *object)
{
    struct lane *lane = s->lane;
    struct worker *worker = lane->delivery->worker;
    struct retry retry = {0};
    while (!is_lost(s)) {
        struct error error = {0};
        struct place *place = place_of(lane, role, &error);
        bool fits = place == NULL || target_has_objects(place->target.type);
        enum status status = place == NULL ? STATUS_NOT_FOUND
                             : fits        ? sink_put(s->sink, &place->target, object, &error)
                                           : STATUS_INVALID;
        place_drop(place);
        if (!fits && role == PLACE_MAIN) {
            return SENT_ELSEWHERE;
        }
        if (status == STATUS_OK) {
            retry_done(&retry, lane);
            atomic_fetch_add(&worker->objects, 1);
            atomic_fetch_add(&worker->object_bytes, object->body.size);
            atomic_fetch_add(&lane->delivery->objects, 1);
            atomic_fetch_add(&lane->delivery->object_bytes, object->body.size);
            return SENT;
        }
        retry_wait(&retry, lane, s->sink,
                   fits ? error.text : "the backup is no folder and no store of objects");
    }
    return SENT_LOST;
}

/* Until there is memory for it. False: lost. */
static bool make_until_done(const struct sending *s, const struct group *group, uint32_t part,
                            struct made_object *out)
{
    struct name_origin origin = lane_origin(s->lane, s->span);
    struct retry retry = {0};
    origin.part = part;
    while (!is_lost(s)) {
        enum status status =
            object_make(s->lane->delivery->name, s->lane->sent_plan, &origin, group, out);
        if (status == STATUS_OK) {
            retry_done(&retry, s->lane);
            return true;
        }
        retry_wait(&retry, s->lane, NULL, status_text(status));
    }
    return false;
}

static enum sent put_made(const struct sending *s, enum place_role role,
                          const struct made_object *made)
{
    const struct spec *spec = &s->lane->sent_plan->spec;
    char range[256];
    (void)snprintf(range, sizeof(range), "%s %s %llu-%llu", weir_lease_stream(s->lane->lease),
                   weir_lease_shard(s->lane->lease), (unsigned long long)s->span->from.offset,
                   (unsigned long long)s->span->to.offset);
    const struct object object = {.bucket =
                                      role == PLACE_BACKUP ? spec->backup_bucket : spec->bucket,
                                  .key = buf_bytes(&made->name),
                                  .body = made->body,
                                  .encoding = made->encoding,
                                  .range = range};
    return put_until_done(s, role, &object);
}

/* Errors are beside the objects, or in the backup where there are none. */
static enum sent put_errors(const struct sending *s, const struct group *like, const char *type,
                            const struct buf *lines)
{
    AUTO(made_object_release) struct made_object made = {0};
    const struct group failed = {
        .id = like->id, .error_type = type, .data = *lines, .first_ms = like->first_ms};
    if (!make_until_done(s, &failed, 0, &made)) {
        return SENT_LOST;
    }
    enum sent sent = SENT_ELSEWHERE;
    while (sent == SENT_ELSEWHERE) {
        sent = put_made(s, keeps_objects(s) ? PLACE_MAIN : PLACE_BACKUP, &made);
    }
    return sent;
}

static enum sent send_object(const struct sending *s, const struct group *group,
                             enum place_role role)
{
    AUTO(made_object_release) struct made_object made = {0};
    bool converts = s->lane->sent_plan->spec.columns[0] != '\0';
    if (!make_until_done(s, group, 0, &made)) {
        return SENT_LOST;
    }
    enum sent sent = made.body.size > 0 || made.failed.size == 0 ? put_made(s, role, &made) : SENT;
    return sent == SENT && made.failed.size > 0
               ? put_errors(s, group,
                            made.body.size > 0 || converts ? FAILED_CONVERSION : FAILED_PROCESSING,
                            &made.failed)
               : sent;
}

/* ---- records ---- */

static const char *failure_of(enum target_type type)
{
    return type == TARGET_SEARCH      ? FAILED_SEARCH
           : type == TARGET_SPLUNK    ? FAILED_SPLUNK
           : target_is_database(type) ? FAILED_DATABASE
                                      : FAILED_ENDPOINT;
}

/* Keeps records from `first` on as errors. NO_MEMORY. */
static enum status give_up(const struct group *group, size_t first, size_t count,
                           enum target_type type, const struct retry *retry, const char *why,
                           struct receipt *receipt)
{
    struct group_reader in = group_reader_at(group, first);
    struct bytes record;
    const struct item *item;
    enum status status = STATUS_OK;
    while (count-- > 0 && status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        const struct failure failure = {.type = failure_of(type),
                                        .code = "Delivery.Refused",
                                        .text = why,
                                        .record = record,
                                        .attempts = retry->attempts + 1,
                                        .arrival_ms = item->arrival_ms,
                                        .ended_ms = item->arrival_ms};
        status = failure_write(&failure, &receipt->failed);
        receipt->refused++;
    }
    return status;
}

/* Redshift reads files: the group's, named in a manifest. */
struct staged {
    struct place *place;
    char manifest[2 * KEY_BYTES + 16];
};

static void staged_release(struct staged *staged)
{
    place_drop(staged->place);
}

static enum sent stage(const struct sending *s, const struct group *group, struct staged *out)
{
    AUTO(made_object_release) struct made_object made = {0};
    const struct spec *spec = &s->lane->sent_plan->spec;
    struct json json = {.compact = true};
    char url[2 * KEY_BYTES];
    struct error error;
    if (!make_until_done(s, group, 0, &made)) {
        return SENT_LOST;
    }
    enum sent sent = put_made(s, PLACE_BACKUP, &made);
    (void)snprintf(url, sizeof(url), "s3://%s/%.*s", spec->backup_bucket, (int)made.name.size,
                   (const char *)made.name.data);
    (void)snprintf(out->manifest, sizeof(out->manifest), "%s.manifest", url);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "entries");
    json_object_begin(&json, NULL);
    json_string(&json, "url", url);
    json_bool(&json, "mandatory", true);
    json_object_end(&json);
    json_array_end(&json);
    json_object_end(&json);
    if (sent == SENT && buf_append(&made.name, ".manifest", 9) == STATUS_OK && !json.failed) {
        made.body = buf_bytes(&json.out);
        made.encoding = NULL;
        sent = put_made(s, PLACE_BACKUP, &made);
    }
    json_release(&json);
    out->place = sent == SENT ? place_of(s->lane, PLACE_BACKUP, &error) : NULL;
    return sent;
}

/* A group on its way, request by request. */
struct progress {
    size_t first, most;
    struct receipt receipt;
    struct retry retry;
    struct staged staged;
    enum target_type type;
};

static void progress_release(struct progress *progress)
{
    receipt_release(&progress->receipt);
    staged_release(&progress->staged);
}

static struct parcel parcel_of(const struct sending *s, const struct group *group, size_t number,
                               const struct progress *p)
{
    const struct lane *lane = s->lane;
    return (struct parcel){.delivery = lane->delivery->name,
                           .spec = &lane->sent_plan->spec,
                           .columns = &lane->sent_plan->columns,
                           .group = group,
                           .first = p->first,
                           .most = p->most,
                           .attempts = p->retry.attempts + 1,
                           .origin = lane_origin(lane, s->span),
                           .to_offset = s->span->to.offset,
                           .to_sub_sequence = s->span->to.sub_sequence,
                           .shard_created_s = lane->shard_created_s,
                           .shard = weir_lease_shard_number(lane->lease),
                           .number = number,
                           .manifest = p->staged.manifest,
                           .stored = p->staged.place == NULL ? NULL : &p->staged.place->target};
}

/* After a request: goes on, tries again, or gives up what the target will not take. */
static void judge(const struct sending *s, const struct group *group, enum status status,
                  const struct error *error, struct progress *p)
{
    const struct spec *spec = &s->lane->sent_plan->spec;
    struct receipt *receipt = &p->receipt;
    p->first += receipt->taken;
    if (status == STATUS_OK) {
        p->most = 0;
        retry_done(&p->retry, s->lane);
        atomic_fetch_add(&s->lane->delivery->objects, 1);
        return;
    }
    bool too_large = status == STATUS_TOO_LARGE;
    bool too_late = spec->retry_ms != 0 && p->retry.attempts > 0 &&
                    clock_steady_ms() - p->retry.since_ms >= spec->retry_ms;
    if (too_large && receipt->tried > 1) {
        p->most = receipt->tried / 2;
        return;
    }
    if ((too_large || too_late) && spec->backup[0] != '\0' && !is_lost(s)) {
        size_t count = too_large ? 1 : group->records - p->first;
        if (give_up(group, p->first, count, p->type, &p->retry, error->text, receipt) ==
            STATUS_OK) {
            p->first += count;
            lane_tell(s->lane, error->text);
            return;
        }
    }
    retry_wait(&p->retry, s->lane, s->sink, error->text);
}

static enum sent send_requests(const struct sending *s, const struct group *group, size_t number,
                               struct progress *p)
{
    while (p->first < group->records && !is_lost(s)) {
        struct error error = {0};
        struct place *place = place_of(s->lane, PLACE_MAIN, &error);
        enum status status = place == NULL ? STATUS_NOT_FOUND : STATUS_OK;
        enum sent ready = SENT;
        if (place != NULL && target_has_objects(place->target.type)) {
            place_drop(place);
            return SENT_ELSEWHERE;
        }
        if (place != NULL && place->target.type == TARGET_REDSHIFT && p->staged.place == NULL) {
            ready = stage(s, group, &p->staged);
        }
        p->receipt.taken = 0;
        if (place != NULL && place->target.type == TARGET_REDSHIFT && ready == SENT &&
            (p->staged.place == NULL || p->staged.place->target.type != TARGET_S3)) {
            status = error_set(&error, STATUS_INVALID,
                               "Redshift reads the files of a store that "
                               "speaks S3: --backup has to be one");
            staged_release(&p->staged);
            p->staged.place = NULL;
        } else if (place != NULL && ready == SENT) {
            const struct parcel parcel = parcel_of(s, group, number, p);
            p->type = place->target.type;
            status = sink_send(s->sink, &place->target, &parcel, &p->receipt, &error);
        }
        place_drop(place);
        if (ready != SENT) {
            return ready;
        }
        judge(s, group, status, &error, p);
    }
    return is_lost(s) ? SENT_LOST : SENT;
}

static enum status commit(const struct sending *s, struct error *error)
{
    struct place *place = place_of(s->lane, PLACE_MAIN, error);
    enum status status =
        place == NULL ? STATUS_NOT_FOUND : sink_commit(s->sink, &place->target, error);
    place_drop(place);
    return status;
}

/* What was refused is kept before a database makes the rest visible: a repetition of the window finds
 * the mark, and refuses nothing. */
static enum sent send_records(const struct sending *s, const struct group *group, size_t number)
{
    struct retry retry = {0};
    for (;;) {
        AUTO(progress_release) struct progress p = {0};
        struct error error = {0};
        enum sent sent = send_requests(s, group, number, &p);
        if (sent == SENT && p.receipt.failed.size > 0) {
            sent = put_errors(s, group, failure_of(p.type), &p.receipt.failed);
        }
        if (sent != SENT || !p.receipt.is_open || commit(s, &error) == STATUS_OK) {
            retry_done(&retry, s->lane);
            return sent;
        }
        retry_wait(&retry, s->lane, NULL, error.text);
    }
}

/* ---- groups ---- */

static bool send_group(const struct sending *s, size_t number)
{
    const struct group *group = &s->lane->sent.groups[number];
    const char *type = group->error_type;
    if (type != NULL && strcmp(type, GROUP_PASSING) == 0) {
        return true; /* pass_window() has made others of it */
    }
    if (type != NULL && strcmp(type, GROUP_SOURCE) == 0) {
        return send_object(s, group, PLACE_BACKUP) == SENT;
    }
    if (type != NULL) {
        return put_errors(s, group, type, &group->data) == SENT;
    }
    enum sent sent = SENT_ELSEWHERE;
    while (sent == SENT_ELSEWHERE) {
        sent =
            keeps_objects(s) ? send_object(s, group, PLACE_MAIN) : send_records(s, group, number);
    }
    return sent == SENT;
}

/* Many partitions are many small objects: several are on their way at a time. */
struct share {
    struct sending sending;
    atomic_size_t *next;
    atomic_bool *failed;
};

static void send_share(const struct share *share)
{
    const struct bundle *bundle = &share->sending.lane->sent;
    for (size_t i = atomic_fetch_add(share->next, 1); i < bundle->count;
         i = atomic_fetch_add(share->next, 1)) {
        if (!send_group(&share->sending, i)) {
            atomic_store(share->failed, true);
            return;
        }
    }
}

static void *help(void *context)
{
    struct share share = *(const struct share *)context;
    struct lane *lane = share.sending.lane;
    share.sending.sink = sink_new(&lane->delivery->worker->guard, &lane->stop);
    if (share.sending.sink != NULL) { /* else the others do it */
        send_share(&share);
        sink_free(share.sending.sink);
    }
    return NULL;
}

bool send_window(struct lane *lane, struct sink *sink, const struct window_span *span)
{
    pthread_t helpers[HELPERS_MAX];
    atomic_size_t next = 0;
    atomic_bool failed = false;
    struct share share = {
        .sending = {.lane = lane, .sink = sink, .span = span}, .next = &next, .failed = &failed};
    if (!pass_window(lane, sink, span)) {
        return false;
    }
    size_t count = 0, wanted = lane->sent.count / GROUPS_A_HELPER;
    while (count < wanted && count < HELPERS_MAX &&
           pthread_create(&helpers[count], NULL, help, &share) == 0) {
        count++;
    }
    send_share(&share);
    while (count > 0) {
        (void)pthread_join(helpers[--count], NULL);
    }
    return !atomic_load(&failed);
}
