/* A group on its way to a target that takes records: what is tried again, what is given up, and
 * where the records go that the target refuses. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/record/decoded.h"
#include "apps/delivery/record/reason.h"
#include "apps/delivery/transfer/destination.h"
#include "apps/delivery/transfer/keep.h"
#include "apps/delivery/transfer/results.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/crc32c.h"

static const struct destination before_first_attempt = {.failure_type = FAILED_ENDPOINT};

static bool has_transactions(const struct destination *destination)
{
    return destination->commit != NULL;
}

/* A retry writes no error objects: they have its records already. */
static bool has_backup(const struct sending *s)
{
    return s->plan->spec.backup[0] != '\0' && s->transfer->second_try == NULL;
}

/* What another destination has staged is of no use to this one. */
static void set_destination(struct progress *p, const struct destination *destination)
{
    if (p->destination != destination && p->destination->free_staged != NULL) {
        p->destination->free_staged(p->staged);
        p->staged = NULL;
    }
    p->destination = destination;
}

/* ---- how far it is ---- */

static void digest_of(const struct group *group, uint8_t out[SHA256_BYTES])
{
    struct sha256 hash = sha256_begin();
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    while (group_next(&in, &record) != NULL) {
        uint8_t size[8];
        put_u64(size, record.size);
        sha256_add(&hash, bytes_of(size, sizeof(size)));
        sha256_add(&hash, record);
    }
    sha256_end(&hash, out);
}

/* What is refused, or in a transaction that was not committed, is to be sent again. */
static void take_back(struct progress *p, bool all)
{
    for (size_t i = 0; i < p->group->records; i++) {
        if (all || p->receipt.states[i] == RECORD_REFUSED) {
            p->receipt.states[i] = RECORD_PENDING;
        }
    }
    p->receipt.failed.size = p->receipt.refused = p->first = p->failures = 0;
    p->receipt.rejected_earlier = 0;
    p->receipt.is_open = p->is_backed_up = false;
}

void transfer_carry(struct transfer *t)
{
    for (size_t i = 0; i < t->group_count; i++) {
        struct progress *p = t->progress[i];
        if (p != NULL && !t->is_sent[i] && !has_transactions(p->destination)) {
            take_back(p, false);
            digest_of(p->group, t->carried.digest);
            free(t->carried.states);
            t->carried.states = p->receipt.states;
            p->receipt.states = NULL;
        }
    }
}

static struct progress *progress_new(struct transfer *t, size_t number)
{
    const struct group *group = &t->bundle->groups[number];
    struct progress *p = calloc(1, sizeof(*p));
    uint8_t *states = calloc(group->records + 1, 1), digest[SHA256_BYTES];
    CHECK(p != NULL && states != NULL); /* as in transfer_send() */
    if (t->carried.states != NULL) {
        digest_of(group, digest);
        if (memcmp(digest, t->carried.digest, sizeof(digest)) == 0) {
            memcpy(states, t->carried.states, group->records);
        }
    }
    *p = (struct progress){.group = group,
                           .number = number,
                           .receipt = {.states = states},
                           .destination = &before_first_attempt};
    return p;
}

void progress_free(struct progress *p)
{
    if (p != NULL) {
        buf_release(&p->decoded.data);
        free(p->decoded.items);
        free(p->receipt.states);
        receipt_release(&p->receipt);
        set_destination(p, &before_first_attempt);
        free(p);
    }
}

struct parcel progress_parcel(const struct sending *s, const struct progress *p)
{
    struct parcel parcel = s->transfer->parcel;
    parcel.spec = &s->plan->spec;
    parcel.columns = &s->plan->columns;
    parcel.group = p->group;
    /* Records that fail again leave a retry, and groups may go with them. The mark has to stay. */
    parcel.number = s->transfer->second_try == NULL
                        ? p->number
                        : crc32c(0, p->group->id.data, p->group->id.size);
    parcel.first = p->first;
    parcel.states = p->receipt.states;
    parcel.most = p->most;
    parcel.attempts = p->retry.attempts + 1;
    return parcel;
}

enum status progress_refuse(struct progress *p, size_t first, size_t count, const char *why)
{
    struct group_reader in = group_reader_at(p->group, first);
    enum status status = STATUS_OK;
    for (size_t at = first; at < first + count && status == STATUS_OK; at++) {
        struct failure failure = {.type = p->destination->failure_type,
                                  .code = "Delivery.Refused",
                                  .text = why,
                                  .attempts = p->retry.attempts + 1};
        failure.item = *group_next(&in, &failure.record);
        failure.ended_ms = failure.item.arrival_ms;
        decoder_keep_origin(p->group, &failure);
        if (p->receipt.states[at] == RECORD_PENDING) {
            status = failure_write(&failure, &p->receipt.failed);
            p->receipt.refused += status == STATUS_OK;
            receipt_settle(&p->receipt, at, status == STATUS_OK ? 1 : 0, RECORD_REFUSED);
        }
    }
    return status;
}

/* A repetition may find other ones, so a table's mark counts them too. */
static uint64_t function_errors(const struct sending *s)
{
    const struct spec *spec = &s->plan->spec;
    const struct bundle *bundle = s->transfer->bundle;
    uint64_t count = 0;
    for (size_t i = 0; i < bundle->count && has_function_mark(spec); i++) {
        count += group_is_in(&bundle->groups[i], WINDOW_ERRORS) ? bundle->groups[i].records : 0;
    }
    return count;
}

uint64_t progress_rejected(const struct sending *s, const struct progress *p)
{
    return group_records_with_errors(p->group, buf_bytes(&p->receipt.failed)) + function_errors(s);
}

static bool has_pending(struct progress *p)
{
    while (p->first < p->group->records && p->receipt.states[p->first] != RECORD_PENDING) {
        p->first++;
    }
    return p->first < p->group->records;
}

/* ---- one attempt ---- */

static void note_success(const struct sending *s, struct progress *p)
{
    struct lane *lane = s->transfer->lane;
    p->retry = (struct retry){0};
    if (lane != NULL) {
        lane_tell(lane, "");
        atomic_fetch_add(&lane->delivery->objects, p->destination->counts_files ? 0 : 1);
    }
}

/* Release 1.0 committed before it stored a function's errors. Skipping the group could lose rows, and
 * storing it could repeat rows. The transaction stays open for its mark. */
static enum status refuse_doubtful_rows(const struct sending *s, struct progress *p,
                                        struct error *error)
{
    take_back(p, true);
    if (progress_refuse(
            p, 0, p->group->records,
            "the table has this batch, but perhaps not all of it; compare them before a redrive") !=
        STATUS_OK) {
        sink_rollback(s->sink);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    p->receipt.is_open = true;
    return STATUS_OK;
}

static enum status send_pending(const struct sending *s, const struct place *place,
                                struct progress *p, struct error *error)
{
    struct transfer *t = s->transfer;
    set_destination(p, destination_of(t->worker, place));
    bool is_database = has_transactions(p->destination);
    if (is_database) {
        take_back(p, true);
    }
    p->receipt.settled = p->receipt.tried = 0;
    p->receipt.is_absent = p->receipt.may_lack_rows = false;
    p->receipt.invocation = INVOCATION_NOT_STARTED;
    enum status status = p->destination->send(s, place, p, error);
    if (status == STATUS_OK && p->receipt.may_lack_rows) {
        status = refuse_doubtful_rows(s, p, error);
        if (t->lane == NULL) {
            transfer_warn_of_repeats(
                t,
                "a redrive of release 1.0 has committed rows, so compare the new error objects with the table before the next redrive");
        }
    }
    /* Others than databases have each record at least once, or tell repetitions by their ids. */
    if (!is_database || p->receipt.is_absent) {
        atomic_store(&t->is_uncertain, false);
    }
    if (is_database && status != STATUS_OK) {
        take_back(p, true);
    } else if (!is_database && status == STATUS_OK && !p->waits_to_keep) {
        note_success(s, p);
    } else if (!is_database && p->receipt.settled > 0) {
        p->retry.since_ms = clock_steady_ms(); /* --retry counts from the last progress */
    }
    p->most = status == STATUS_OK ? 0 : p->most;
    return status;
}

/* The batch is halved, so that only the first record that gets a 503 and those after it wait.
 * It is named only once it is alone, since an operator may reject it. */
static void hold_records(const struct sending *s, struct progress *p, struct error *error)
{
    p->most = (p->receipt.tried + 1) / 2;
    if (p->receipt.tried > 1) {
        return;
    }
    const struct parcel parcel = progress_parcel(s, p);
    struct parcel_reader reader = parcel_reader_of(&parcel);
    struct event_record first;
    parcel_event_record(&parcel, &reader, &first);
    attempt_explain_hold(s->transfer->lane->delivery, first.id, "shard", error);
}

/* A redrive does not have a mapping's limits: its records are past them. */
static enum status advance(const struct sending *s, const struct place *place, struct progress *p,
                           struct error *error)
{
    const struct target *target = &place->target;
    if (!s->plan->spec.invokes || s->transfer->lane == NULL) {
        return send_pending(s, place, p, error);
    }
    set_destination(p, destination_of(s->transfer->worker, place));
    enum status status = mapping_give_up(s, p, error);
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    struct attempt attempt = {.delivery = s->transfer->lane->delivery,
                              .uncertain_since_ms = p->uncertain_since_ms,
                              .declines = p->declines};
    if (attempt.delivery->is_pausing && p->retry.attempts > 0) {
        p->receipt.tried = 0;
        return error_set(error, STATUS_UNAVAILABLE, "it is being paused");
    }
    attempt_begin(&attempt, s->sink, target, &s->plan->spec);
    status = send_pending(s, place, p, error);
    p->last_failure = status == STATUS_OK ? (struct error){0} : *error;
    bool counts = attempt_end(&attempt, p->receipt.invocation);
    /* The other half of a bisected batch is still suspect. */
    bool is_cleared = p->receipt.settled > 0 && !s->plan->spec.bisects;
    p->uncertain_since_ms = is_cleared ? 0 : attempt.uncertain_since_ms;
    p->declines = is_cleared ? 0 : attempt.declines;
    p->failures = p->receipt.settled > 0 ? 0 : p->failures;
    if (invocation_is_held(p->declines, p->receipt.invocation)) {
        hold_records(s, p, error);
    }
    return status != STATUS_OK && counts && mapping_note_failure(s, p, status) ? STATUS_OK : status;
}

/* No transaction stays open while that fails. Before an upgrade is finished, the records are sent again,
 * since a corrected table or index is then the only other way on. */
static enum status keep_refused(const struct sending *s, struct progress *p, struct error *error)
{
    const struct spec *spec = &s->plan->spec;
    const struct rejections rejections = {.lines = buf_bytes(&p->receipt.failed),
                                          .items = p->is_backed_up ? p->group->items : NULL,
                                          .has_other_place = has_backup(s) ||
                                                             spec->failure_queue[0] != '\0' ||
                                                             spec->failure_topic[0] != '\0'};
    enum status status = transfer_keep(s, rejections, error);
    if (status == STATUS_OK) {
        return STATUS_OK;
    }
    if (p->receipt.is_open) {
        sink_rollback(s->sink);
    }
    if (p->receipt.is_open || (status == STATUS_UNSUPPORTED && !spec->invokes)) {
        take_back(p, has_transactions(p->destination));
    }
    return status;
}

/* An update has interrupted the upload of a group's errors, and the group moves to it. */
static void warn_before_move(struct transfer *t)
{
    if (t->lane != NULL && !atomic_load(t->stop) && !atomic_load(&t->is_uncertain) &&
        atomic_load(&t->may_have_objects)) {
        transfer_warn_of_repeats(
            t,
            "the backup may have rows that an update sends again; compare them before a redrive");
    }
}

/* What was refused is kept before a database makes the rest visible: a repetition of the window finds
 * the mark, and refuses nothing. The backup comes first, since a correction may deliver the records
 * while that fails. CANCELLED: stopped. */
static enum status finish(const struct sending *s, const struct place *place, struct progress *p,
                          struct error *error)
{
    bool is_open = p->receipt.is_open;
    if (p->receipt.failed.size > 0 && has_backup(s) &&
        !send_errors(s, p->group, p->destination->failure_type, &p->receipt.failed)) {
        if (is_open) {
            sink_rollback(s->sink);
            take_back(p, true);
        }
        if (has_transactions(p->destination)) {
            warn_before_move(s->transfer);
        }
        return STATUS_CANCELLED;
    }
    enum status status = p->receipt.failed.size > 0 ? keep_refused(s, p, error) : STATUS_OK;
    if (status == STATUS_OK && p->waits_to_keep) {
        transfer_retry_done(s, &p->retry);
    }
    p->waits_to_keep = status != STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    if (!is_open) {
        if (has_transactions(p->destination)) {
            transfer_retry_done(s, &p->retry); /* no commit follows, which would do that */
        }
        return STATUS_OK;
    }
    if (!send_function_errors(s)) {
        sink_rollback(s->sink);
        take_back(p, true);
        return STATUS_CANCELLED;
    }
    status = p->destination->commit(s, place, p, error);
    p->is_rolled_back &= p->receipt.is_absent;
    if (p->may_be_backed_up && p->receipt.is_absent) {
        transfer_warn_of_repeats(
            s->transfer,
            "the backup cannot be read, and may have this batch too; compare them before a redrive");
    }
    if (status == STATUS_OK) {
        note_success(s, p);
    } else {
        atomic_store(&s->transfer->is_uncertain, !p->destination->knows_commits ||
                                                     p->may_be_committed || !p->receipt.is_absent);
        take_back(p, true);
    }
    return status;
}

/* Halves a function's batch, or gives up its only record. */
static bool bisect(const struct sending *s, const char *why, struct progress *p)
{
    p->is_bisecting = p->receipt.tried > 1;
    p->most = p->receipt.tried / 2;
    if (p->is_bisecting) {
        return true;
    }
    if (p->receipt.tried == 0 || progress_refuse_invoked(s, p, 1, why) != STATUS_OK) {
        return false;
    }
    if (s->transfer->lane != NULL) {
        lane_tell(s->transfer->lane, ""); /* the kept record has the reason */
    }
    return true;
}

static enum status refuse_next(const struct sending *s, struct progress *p, size_t count,
                               const char *why)
{
    const struct parcel parcel = progress_parcel(s, p);
    return p->destination->give_up != NULL
               ? p->destination->give_up(&parcel, count, why, &p->receipt)
               : progress_refuse(p, p->first, count, why);
}

/* A redrive cannot know who has tried before. */
static bool table_may_have(const struct sending *s, const struct progress *p)
{
    return has_transactions(p->destination) && !p->is_rolled_back &&
           (atomic_load(&s->transfer->is_uncertain) ||
            (s->transfer->lane == NULL && !p->receipt.is_absent));
}

/* A function keeps failing on a batch, and the records behind it could expire. In an old backlog that
 * is true of every batch, so a brief failure does not count. */
static bool endangers_later_records(const struct sending *s, const struct progress *p)
{
    enum { BRIEF_FAILURE_MS = 30000 };
    return s->plan->spec.retry_ms == 0 && p->receipt.invocation == INVOCATION_FAILED &&
           p->retry.attempts > 0 && clock_steady_ms() - p->retry.since_ms >= BRIEF_FAILURE_MS &&
           window_may_expire(s->transfer->lane);
}

/* After a failure: fewer records at a time, or a rejection of what the target will not take. False:
 * it is to be tried again as it is. */
static bool give_way(const struct sending *s, enum status status, const char *why,
                     struct progress *p)
{
    const struct spec *spec = &s->plan->spec;
    bool is_too_large = status == STATUS_TOO_LARGE;
    bool is_too_late = spec->retry_ms != 0 && p->retry.attempts > 0 &&
                       clock_steady_ms() - p->retry.since_ms >= spec->retry_ms;
    if (p->destination->knows_commits && atomic_load(&s->transfer->is_uncertain)) {
        return false; /* they would be in the backup and perhaps in the table */
    }
    bool may_repeat = is_too_late && !is_too_large && table_may_have(s, p);
    if (may_repeat && (s->transfer->lane == NULL || !window_may_expire(s->transfer->lane))) {
        return false; /* the same, but later records must not expire meanwhile */
    }
    if (is_too_large && p->receipt.tried > 1) {
        p->most = p->receipt.tried / 2;
        return true;
    }
    if (p->destination->bisects) {
        /* A redrive does not wait, and must not stop at a record that still fails. */
        bool is_due =
            is_too_large || is_too_late || p->is_bisecting ||
            (s->transfer->lane == NULL ? p->retry.attempts > 1 : endangers_later_records(s, p));
        bool has_run = p->receipt.invocation == INVOCATION_FAILED ||
                       p->receipt.invocation == INVOCATION_SUCCEEDED;
        bool may_reject = is_too_large || has_run || has_backup(s);
        return is_due && may_reject && !atomic_load(s->transfer->stop) && has_pending(p) &&
               bisect(s, why, p);
    }
    struct error doubt;
    if (may_repeat) { /* an outage hides the warning, so the errors say it too */
        (void)error_set(&doubt, status,
                        "the table may have this batch too; compare them before a redrive: %s",
                        why);
        why = doubt.text;
    }
    if ((!is_too_large && !(is_too_late && has_backup(s))) || atomic_load(s->transfer->stop) ||
        !has_pending(p) ||
        refuse_next(s, p, is_too_large ? 1 : p->group->records - p->first, why) != STATUS_OK) {
        return false;
    }
    if (may_repeat) {
        transfer_warn_of_repeats(
            s->transfer,
            "the table may have a batch that went to the backup; compare them before a redrive");
    }
    if (s->transfer->lane != NULL) {
        lane_tell(s->transfer->lane, is_too_large ? "" : why);
    }
    return true;
}

/* Before the first attempt: a group that an earlier one has given up stays in the backup. */
static void follow_backup(const struct sending *s, const struct place *place, struct progress *p)
{
    const struct spec *spec = &s->plan->spec;
    const struct destination *destination = destination_of(s->transfer->worker, place);
    bool may_give_up = spec->retry_ms != 0 || s->plan->is_one_of_several;
    if (!has_transactions(destination) || has_transactions(p->destination) || !may_give_up ||
        !has_backup(s) || !(s->transfer->is_repeated || s->transfer->lane == NULL)) {
        return;
    }
    set_destination(p, destination);
    enum status status = progress_refuse(p, 0, p->group->records, "");
    if (status == STATUS_OK) {
        status = backup_find_errors(s, p->group, p->destination->failure_type, &p->receipt.failed);
    }
    p->is_backed_up = status == STATUS_OK;
    if (status != STATUS_OK) {
        p->may_be_backed_up =
            status != STATUS_NOT_FOUND &&
            (s->plan->is_one_of_several || p->group->first_ms + spec->retry_ms <= clock_unix_ms());
        take_back(p, true);
    }
}

static void explain_wait(const struct sending *s, struct progress *p, struct error *error)
{
    size_t public_size = reason_public_size(error->text);
    if (error->text[public_size] != '\0' && has_pending(p)) { /* in the place of what is hidden */
        const struct error cause = *error;
        transfer_explain(s->transfer, &p->group->items[p->first], bytes_of(cause.text, public_size),
                         error->text);
    }
    if (s->transfer->lane != NULL && s->plan->spec.retry_ms != 0 &&
        !p->destination->knows_commits && table_may_have(s, p)) {
        const struct error cause = *error;
        (void)error_set(
            error, cause.status,
            "the table may have this batch, so --retry lasts for half of the retention: %s",
            cause.text);
    }
}

static void count_sent(const struct sending *s, const struct progress *p)
{
    struct transfer *t = s->transfer;
    if (p->receipt.rejected_earlier > function_errors(s)) {
        transfer_count_rejected(t, p->group, p->receipt.rejected_earlier - function_errors(s),
                                "the table has rejected rows; weirctl rejected list shows them");
        transfer_count_group(t, p->group, (struct bytes){0});
    } else {
        transfer_count_group(t, p->group, buf_bytes(&p->receipt.failed));
    }
}

enum sent send_records(const struct sending *s, size_t number)
{
    struct transfer *t = s->transfer;
    struct progress *p = t->progress[number] =
        t->progress[number] != NULL ? t->progress[number] : progress_new(t, number);
    atomic_store(&t->failure, OBJECTS_UNKNOWN); /* there are no objects to ask for */
    while (!atomic_load(t->stop)) {
        struct error error = {0};
        struct place *place = place_of(s, PLACE_MAIN, &error);
        if (place == NULL || target_has_objects(place->target.type)) {
            place_drop(place);
            return SENT_ELSEWHERE;
        }
        if (p->group->writers != NULL && !target_resolves_schemas(&s->plan->spec, &place->target)) {
            enum status status = group_as_json(p->group, &p->decoded);
            CHECK(status == STATUS_OK); /* as in transfer_send() */
            p->group = &p->decoded;
        }
        follow_backup(s, place, p);
        enum status status = STATUS_OK;
        while (status == STATUS_OK && has_pending(p)) {
            status = advance(s, place, p, &error);
        }
        p->waits_to_keep &= status == STATUS_OK;
        status = status == STATUS_OK ? finish(s, place, p, &error) : status;
        place_drop(place);
        if (status == STATUS_OK) {
            count_sent(s, p);
            transfer_count_unmatched(t, &p->receipt.unmatched);
            transfer_note_columns(t, p->group, &p->receipt.notices);
            transfer_note_dropped(s, p->group, &p->receipt.unmatched, p->receipt.remedy);
            if (t->lane != NULL) {
                atomic_fetch_add(&t->lane->delivery->rounded, p->receipt.rounded);
            }
            atomic_store(&t->has_written, true);
            return SENT;
        }
        if (status == STATUS_CANCELLED) {
            break;
        }
        atomic_store(&t->is_refused, !status_is_retryable(status));
        if (!p->waits_to_keep && give_way(s, status, error.text, p)) {
            continue;
        }
        explain_wait(s, p, &error);
        if (!transfer_retry(s, &p->retry, error.text)) {
            break;
        }
    }
    return SENT_STOPPED;
}
