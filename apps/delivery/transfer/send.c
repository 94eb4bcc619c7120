/* What a group becomes depends on its target, as that is when it is sent: a store keeps objects,
 * others take the records. So a target may be changed into one of another kind at any time. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/transfer/keep.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "lib/delivery/spec/usable.h"

enum { GROUPS_A_HELPER = 8, HELPERS_MAX = 7 };

bool keeps_objects(const struct sending *s)
{
    struct error error;
    struct place *place = place_of(s, PLACE_MAIN, &error);
    bool objects = place == NULL || target_has_objects(place->target.type);
    place_drop(place);
    return objects;
}

bool group_is_in(const struct group *group, enum window_part part)
{
    const char *type = group->error_type;
    if (type == NULL) {
        return part == WINDOW_DATA;
    }
    return strcmp(type, GROUP_PASSING) != 0 && /* transfer_pass() has made others of it */
           part == (strcmp(type, GROUP_SOURCE) == 0 ? WINDOW_SOURCE : WINDOW_ERRORS);
}

enum place_role role_of(const struct sending *s, enum window_part part)
{
    return part == WINDOW_DATA || (part == WINDOW_ERRORS && keeps_objects(s)) ? PLACE_MAIN
                                                                              : PLACE_BACKUP;
}

static bool has_error_objects(const struct sending *s)
{
    return s->transfer->second_try == NULL && (s->plan->spec.backup[0] != '\0' || keeps_objects(s));
}

/* ---- objects ---- */

struct object object_of(const struct sending *s, enum place_role role,
                        const struct made_object *made)
{
    const struct spec *spec = &s->plan->spec;
    return (struct object){.bucket = role == PLACE_BACKUP ? spec->backup_bucket : spec->bucket,
                           .kms_key = role == PLACE_BACKUP ? spec->backup_kms_key : spec->kms_key,
                           .storage_class =
                               made->is_data && role == PLACE_MAIN ? spec->storage_class : NULL,
                           .key = buf_bytes(&made->name),
                           .body = made->body,
                           .encoding = made->encoding,
                           .range = s->transfer->range};
}

static void note_failure(struct transfer *t, enum objects_failure failure)
{
    atomic_store(&t->failure, (int)failure);
    if (failure == OBJECTS_UNKNOWN || failure == OBJECTS_REJECTED_LAST) {
        atomic_store(&t->is_uncertain, true);
    }
}

/* After a store has rejected an object's name: it takes one with other values under that prefix. */
static bool blames_key_values(const struct sending *s, const struct target *target,
                              struct object object)
{
    AUTO(buf_release) struct buf name = {0};
    struct error why;
    if (!target_traits(target)->has_buckets || s->plan->spec.key_count == 0 ||
        spec_sample_name(&s->plan->spec, SPEC_PREFIX_DATA, SPEC_SAMPLE_LABEL, 0, 0, &name) !=
            STATUS_OK) {
        return false;
    }
    object.key = buf_bytes(&name);
    object.body = (struct bytes){0};
    object.encoding = NULL;
    if (objects_put(sink_objects(s->sink), target, &object, &why) != STATUS_OK) {
        return false;
    }
    status_ignore(objects_delete(sink_objects(s->sink), target, &object, &why),
                  "it is empty, and its name is hidden");
    return true;
}

static void note_put(struct transfer *t, enum status status, enum objects_failure failure)
{
    if (status == STATUS_OK || failure == OBJECTS_UNKNOWN || failure == OBJECTS_REJECTED_LAST) {
        atomic_store(&t->may_have_objects, true);
    }
    if (status != STATUS_OK) {
        atomic_store(&t->is_refused, !status_is_retryable(status));
    }
}

static void hide_key_values(const struct sending *s, const struct made_object *made,
                            const struct place *place, enum status status, struct error *error)
{
    if (status != STATUS_OK && place != NULL && made->is_data && s->plan->spec.key_count > 0) {
        object_hide_name(&place->target, error);
    }
}

/* `is_own`: it has records of the part that is sent, and not just the errors of some. */
static enum sent put_until_done(const struct sending *s, enum place_role role,
                                const struct group *group, const struct made_object *made,
                                bool is_own)
{
    struct transfer *t = s->transfer;
    struct object object = object_of(s, role, made);
    AUTO(buf_release) struct buf earlier = {0};
    struct retry retry = {0};
    struct error error = {0};
    do {
        struct place *place = place_of(s, role, &error);
        bool is_there = place != NULL, fits = is_there && target_has_objects(place->target.type);
        struct error why = {0};
        enum status search = fits && earlier.size == 0
                                 ? find_earlier_object(s, &place->target, group, &earlier, &why)
                                 : STATUS_OK;
        hide_key_values(s, made, place, search, &why);
        if (status_is_retryable(search) || search == STATUS_CANCELLED) {
            place_drop(place);
            note_put(t, search, OBJECTS_NOT_SENT);
            (void)error_set(&error, search, "cannot look for an earlier attempt's object: %s",
                            why.text);
            continue;
        }
        if (earlier.size > 0) {
            object.key = buf_bytes(&earlier);
        }
        enum status status =
            fits ? objects_put(sink_objects(s->sink), &place->target, &object, &error)
                 : STATUS_NOT_FOUND;
        enum objects_failure failure =
            fits ? objects_last_failure(sink_objects(s->sink)) : OBJECTS_NOT_SENT;
        note_put(t, status, failure);
        hide_key_values(s, made, place, status, &error);
        bool is_bad_name = status == STATUS_VALIDATION && made->is_data &&
                           blames_key_values(s, &place->target, object);
        place_drop(place);
        if (is_bad_name) {
            transfer_retry_done(s, &retry);
            return SENT_BAD_NAME;
        }
        if (status == STATUS_OK &&
            search != STATUS_OK) { /* a key that may only write must deliver */
            transfer_warn_of_repeats(t, why.text);
        }
        if (status == STATUS_OK) {
            transfer_retry_done(s, &retry);
            transfer_count_unmatched(t, &made->unmatched);
            transfer_count_objects(t, 1, object.body.size);
            atomic_store(&t->has_written, is_own || atomic_load(&t->has_written));
            return SENT;
        }
        if (is_there && !fits && role == PLACE_MAIN) {
            return SENT_ELSEWHERE;
        }
        if (is_there && !fits) {
            (void)error_set(&error, status, "the backup is not a directory or an object store");
        }
        if (role == PLACE_BACKUP && s->plan->spec.backup[0] == '\0') {
            return SENT_STOPPED; /* the target is no store any more, which the next attempt sees */
        }
        if (is_own) {
            note_failure(t, failure);
            atomic_store(&t->is_orphaned, !is_there);
        }
    } while (transfer_retry(s, &retry, error.text));
    return SENT_STOPPED;
}

/* Until there is memory for it, or a definition that gives it a name. False: stopped. */
static bool make_until_done(const struct sending *s, const struct group *group, bool is_own,
                            struct made_object *out)
{
    struct transfer *t = s->transfer;
    struct retry retry = {0};
    struct error error = {0};
    do {
        enum status status =
            object_make(t->parcel.delivery, s->plan, &t->parcel.origin, group, out);
        if (status == STATUS_OK) {
            transfer_retry_done(s, &retry);
            return true;
        }
        if (status == STATUS_NO_MEMORY || spec_check_usable(&s->plan->spec, &error) == STATUS_OK) {
            (void)error_set(&error, status, "cannot create an object: %s", status_text(status));
        }
        note_put(t, status, OBJECTS_NOT_SENT);
        if (is_own) {
            note_failure(t, status == STATUS_NO_MEMORY ? OBJECTS_NOT_SENT : OBJECTS_IMPOSSIBLE);
        }
    } while (transfer_retry(s, &retry, error.text));
    return false;
}

struct group error_group(const struct sending *s, const struct group *like, const char *type,
                         const struct buf *lines)
{
    struct group failed = {
        .id = like->id, .error_type = type, .data = *lines, .first_ms = like->first_ms};
    object_digest_errors(&s->plan->spec, &failed);
    return failed;
}

static bool put_errors(const struct sending *s, const struct group *like, const char *type,
                       const struct buf *lines, bool is_own)
{
    AUTO(made_object_release) struct made_object made = {0};
    AUTO(buf_release) struct buf published = {0};
    if (s->transfer->second_try != NULL) {
        return true; /* the error objects have its records already */
    }
    enum status status = transfer_publish(s->transfer, buf_bytes(lines), &published);
    CHECK(status == STATUS_OK); /* as in transfer_send() */
    const struct group failed = error_group(s, like, type, &published);
    enum sent sent = make_until_done(s, &failed, is_own, &made) ? SENT_ELSEWHERE : SENT_STOPPED;
    while (sent == SENT_ELSEWHERE) {
        sent = put_until_done(s, role_of(s, WINDOW_ERRORS), &failed, &made, is_own);
    }
    uint64_t count = 0;
    for (size_t i = 0; i < lines->size && sent == SENT; i++) {
        count += lines->data[i] == '\n';
    }
    atomic_fetch_add(&s->transfer->errors, count);
    atomic_fetch_add(&s->transfer->worker->errors, count);
    return sent == SENT;
}

bool send_errors(const struct sending *s, const struct group *like, const char *type,
                 const struct buf *lines)
{
    return put_errors(s, like, type, lines, false);
}

/* `is_own`: as in put_until_done(). False: stopped. */
static bool keep_until_done(const struct sending *s, struct rejections rejections, bool is_own)
{
    struct retry retry = {0};
    struct error error = {0};
    while (transfer_keep(s, rejections, &error) != STATUS_OK) {
        if (is_own && !rejections.has_other_place) {
            note_failure(s->transfer, OBJECTS_IMPOSSIBLE);
        }
        if (!transfer_retry(s, &retry, error.text)) {
            return false;
        }
    }
    transfer_retry_done(s, &retry);
    return true;
}

static bool send_error_group(const struct sending *s, const struct group *group, bool is_own)
{
    const struct rejections rejections = {.lines = buf_bytes(&group->data),
                                          .items = group->items,
                                          .has_other_place = has_error_objects(s)};
    return (!rejections.has_other_place ||
            put_errors(s, group, group->error_type, &group->data, is_own)) &&
           keep_until_done(s, rejections, is_own);
}

/* The group's object may be written, and then the group cannot move. Its errors alone follow a
 * corrected definition. */
static bool send_errors_of_object(const struct sending *s, const struct group *group,
                                  const struct buf *lines)
{
    struct sending next = *s;
    struct plan *plan = NULL;
    bool is_sent;
    while (!(is_sent = send_errors(&next, group, FAILED_CONVERSION, lines)) &&
           s->transfer->lane != NULL && !atomic_load(s->transfer->stop) &&
           objects_last_failure(sink_objects(s->sink)) != OBJECTS_UNKNOWN) {
        struct plan *newer = lane_successor(s->transfer->lane, next.plan);
        if (newer == NULL) {
            break;
        }
        plan_drop(plan);
        next.plan = plan = newer;
    }
    plan_drop(plan);
    return is_sent;
}

static enum sent write_object(const struct sending *s, const struct group *group,
                              enum place_role role, struct made_object *made)
{
    bool converts = s->plan->spec.columns[0] != '\0' && group->error_type == NULL;
    if (!make_until_done(s, group, true, made)) {
        return SENT_STOPPED;
    }
    if (made->body.size == 0 && made->failed.size > 0) {
        const char *type = converts ? FAILED_CONVERSION : FAILED_PROCESSING;
        return put_errors(s, group, type, &made->failed, true) ? SENT : SENT_STOPPED;
    }
    /* For the reason given at send_errors_before_objects(). */
    bool errors_first = made->failed.size > 0 && s->plan->spec.function[0] != '\0';
    if (errors_first && !send_errors_of_object(s, group, &made->failed)) {
        return SENT_STOPPED;
    }
    /* Blank records give neither rows nor errors. */
    enum sent sent =
        made->body.size == 0 && converts ? SENT : put_until_done(s, role, group, made, true);
    if (sent == SENT_BAD_NAME) {
        made->failed.size = 0;
        enum status status = object_refuse(
            group, "DynamicPartitioning.InvalidName",
            "The object store rejects the name that results from the partition key values",
            &made->failed);
        CHECK(status == STATUS_OK); /* as in transfer_send() */
        return put_errors(s, group, FAILED_PROCESSING, &made->failed, true) ? SENT : SENT_STOPPED;
    }
    return sent == SENT && made->failed.size > 0 && !errors_first &&
                   !send_errors_of_object(s, group, &made->failed)
               ? SENT_STOPPED
               : sent;
}

static enum sent send_object(const struct sending *s, const struct group *group,
                             enum place_role role)
{
    AUTO(made_object_release) struct made_object made = {0};
    enum sent sent = write_object(s, group, role, &made);
    if (sent == SENT && group_is_in(group, WINDOW_DATA)) {
        (void)pthread_mutex_lock(&s->transfer->lock);
        enum status status = made.failed.size == 0 ? STATUS_OK
                                                   : buf_append(&s->transfer->unkept,
                                                                made.failed.data, made.failed.size);
        (void)pthread_mutex_unlock(&s->transfer->lock);
        CHECK(status == STATUS_OK); /* as in transfer_send() */
        transfer_count_group(s->transfer, group, buf_bytes(&made.failed));
        transfer_note_columns(s->transfer, group, &made.notices);
        transfer_note_dropped(s, group, &made.unmatched,
                              s->plan->spec.infers_columns ? REMEDY_DECLARE : REMEDY_NONE);
    }
    return sent;
}

/* ---- groups ---- */

static bool send_group(const struct sending *s, size_t number)
{
    const struct group *group = &s->transfer->bundle->groups[number];
    if (group_is_in(group, WINDOW_SOURCE)) {
        return send_object(s, group, PLACE_BACKUP) == SENT;
    }
    if (group_is_in(group, WINDOW_ERRORS)) {
        bool is_sent = send_error_group(s, group, true);
        if (is_sent) {
            transfer_count_group(s->transfer, group, buf_bytes(&group->data));
        }
        return is_sent;
    }
    struct transfer *t = s->transfer;
    const struct sending to_table = {t, s->sink, plan_of_group(s->plan, group)};
    if (to_table.plan != s->plan && t->progress[number] == NULL) {
        /* What one table lacks says nothing about the next. */
        atomic_store(&t->is_uncertain, t->is_repeated);
    }
    enum sent sent = SENT_ELSEWHERE;
    while (sent == SENT_ELSEWHERE) {
        sent =
            keeps_objects(s) ? send_object(s, group, PLACE_MAIN) : send_records(&to_table, number);
    }
    if (sent == SENT) {
        transfer_note_misspelt(s, group);
    }
    return sent == SENT;
}

bool send_function_errors(const struct sending *s)
{
    struct transfer *t = s->transfer;
    const struct sending whole = {t, s->sink, t->plan}; /* they are not those of one table */
    for (size_t i = 0; i < t->group_count && s->plan->spec.function[0] != '\0'; i++) {
        const struct group *group = &t->bundle->groups[i];
        if (!group_is_in(group, WINDOW_ERRORS) || t->is_sent[i]) {
            continue;
        }
        if (!send_error_group(&whole, group, false)) {
            return false;
        }
        if (!atomic_exchange(&t->is_sent[i], true)) { /* a helper may have written it too */
            transfer_count_group(t, group, buf_bytes(&group->data));
        }
    }
    return true;
}

/* Many partitions are many small objects: several are on their way at a time. */
struct share {
    struct sending sending;
    atomic_size_t *next;
    atomic_bool *is_stopped;
};

static void send_share(const struct share *share)
{
    struct transfer *t = share->sending.transfer;
    for (size_t i = atomic_fetch_add(share->next, 1); i < t->group_count;
         i = atomic_fetch_add(share->next, 1)) {
        if (t->is_sent[i] || !group_is_in(&t->bundle->groups[i], t->part)) {
            continue;
        }
        if (atomic_load(t->stop) || !send_group(&share->sending, i)) {
            atomic_store(share->is_stopped, true);
            return;
        }
        t->is_sent[i] = true;
    }
}

static void *help(void *context)
{
    struct share share = *(const struct share *)context;
    struct transfer *t = share.sending.transfer;
    share.sending.sink = sink_new(&t->worker->guard, t->stop);
    if (share.sending.sink != NULL) { /* else the others do it */
        send_share(&share);
        sink_free(share.sending.sink);
    }
    return NULL;
}

/* A function gets all of its groups at once. Tables take turns, since they share `is_uncertain`. */
static size_t helpers_for_data(const struct transfer *t)
{
    if (t->plan->table_count > 0) {
        return 0;
    }
    uint64_t parallel =
        t->plan->spec.invokes ? min_u64(t->plan->spec.parallelization, t->group_count) : 0;
    return parallel > 0 ? parallel - 1 : min_u64(t->group_count / GROUPS_A_HELPER, HELPERS_MAX);
}

/* This worker's object may arrive late, and replace that of a successor for which the function has
 * failed nothing. False: stopped. */
static bool send_errors_before_objects(const struct sending *s)
{
    struct transfer *t = s->transfer;
    bool has_data = false, has_failures = false;
    for (size_t i = 0; i < t->group_count && s->plan->spec.function[0] != '\0'; i++) {
        has_data = has_data || group_is_in(&t->bundle->groups[i], WINDOW_DATA);
        has_failures = has_failures || t->bundle->groups[i].has_function_failures ||
                       (s->plan->spec.routes && group_is_in(&t->bundle->groups[i], WINDOW_ERRORS));
    }
    struct error why;
    struct place *place =
        has_data && has_failures && t->lane != NULL ? place_of(s, PLACE_MAIN, &why) : NULL;
    bool is_due = place != NULL && target_has_objects(place->target.type);
    place_drop(place);
    if (!is_due || send_function_errors(s)) {
        return true;
    }
    enum objects_failure failure = objects_last_failure(sink_objects(s->sink));
    if (failure != OBJECTS_UNKNOWN && failure != OBJECTS_NOT_SENT) {
        note_failure(t, OBJECTS_REJECTED); /* the window can move if the store lacks its data */
    }
    return false;
}

static bool send_part(struct transfer *t)
{
    pthread_t helpers[HELPERS_MAX + SPEC_PARALLELIZATION_MAX];
    atomic_size_t next = 0;
    atomic_bool is_stopped = false;
    struct share share = {.sending = {.transfer = t, .sink = t->sink, .plan = t->plan},
                          .next = &next,
                          .is_stopped = &is_stopped};
    if (t->part == WINDOW_DATA && !send_errors_before_objects(&share.sending)) {
        return false;
    }
    size_t count = 0, wanted = t->part == WINDOW_DATA ? helpers_for_data(t) : 0;
    while (count < wanted && pthread_create(&helpers[count], NULL, help, &share) == 0) {
        count++;
    }
    send_share(&share);
    while (count > 0) {
        (void)pthread_join(helpers[--count], NULL);
    }
    /* A window may have thousands of objects, so their errors are kept together. */
    const struct rejections unkept = {.lines = buf_bytes(&t->unkept), .has_other_place = true};
    if (unkept.lines.size > 0 && !keep_until_done(&share.sending, unkept, false)) {
        return false;
    }
    t->unkept.size = 0;
    return !atomic_load(&is_stopped);
}

static void begin_part(struct transfer *t, enum window_part part)
{
    t->part = part;
    atomic_store(&t->has_written, false);
    atomic_store(&t->is_uncertain, t->is_repeated);
    atomic_store(&t->is_orphaned, false);
    atomic_store(&t->failure, OBJECTS_NOT_SENT);
}

/* A late object of 1.0 may lack records that are not among the errors either, so it must replace
 * nothing. A redrive cannot know who has tried before. */
static void digest_groups(struct transfer *t)
{
    bool may_meet_1_0 =
        t->function == WINDOW_OLD_RESULTS || (t->lane == NULL && t->plan->spec.function[0] != '\0');
    for (size_t i = 0; i < t->group_count; i++) {
        struct group *group = &t->bundle->groups[i];
        if (group_is_in(group, WINDOW_ERRORS)) {
            object_digest_errors(&t->plan->spec, group);
        } else if (group_is_in(group, WINDOW_DATA) &&
                   (may_meet_1_0 || has_function_partitions(&t->plan->spec))) {
            group_set_digest(group, t->bundle->may_share_positions);
        }
    }
}

bool transfer_send(struct transfer *t)
{
    if (t->is_sent == NULL) {
        t->group_count = t->bundle->count;
        t->is_sent = calloc(t->group_count + 1, sizeof(*t->is_sent));
        t->progress = calloc(t->group_count + 1, sizeof(struct progress *));
        /* The next life of this worker, or another one, begins at the checkpoint again. */
        CHECK(t->is_sent != NULL && t->progress != NULL);
        if (t->second_try == NULL) { /* records that fail again leave it, and must change no name */
            digest_groups(t);
        }
        bundle_complete(t->bundle, &t->plan->spec);
    }
    if (!transfer_learn_schemas(t)) {
        return false;
    }
    while (send_part(t)) {
        if (t->part == WINDOW_ERRORS) {
            return true;
        }
        begin_part(t, t->part == WINDOW_SOURCE ? WINDOW_DATA : WINDOW_ERRORS);
    }
    return false;
}

void transfer_reset(struct transfer *t, enum window_part first)
{
    for (size_t i = 0; i < t->group_count; i++) {
        progress_free(t->progress[i]);
    }
    free((void *)t->progress);
    free(t->is_sent);
    t->progress = NULL;
    t->is_sent = NULL;
    t->group_count = 0;
    begin_part(t, first);
}

void transfer_release(struct transfer *t)
{
    transfer_reset(t, WINDOW_SOURCE);
    free(t->carried.states);
    buf_release(&t->unkept);
    (void)pthread_mutex_destroy(&t->lock);
}
