/* What a leader does with the state: it decides, and writes each decision as a record. */
#pragma once

#include "broker/queue/core/state.h"

enum {
    RECORD_OVERHEAD_BYTES = 20, /* header and framing */
    READ_AHEAD = 16,            /* reads that a miss starts beside its own */
    CLOCK_TOLERANCE_MS = 3000,  /* smaller steps and differences of clocks are not corrected */
};

/* The time `span_ms` after `since_ms`, or now if the clock has gone back since. */
static inline uint64_t time_after(const struct ledger *ledger, uint64_t since_ms, uint64_t span_ms)
{
    return ledger->now_ms < since_ms ? ledger->now_ms : since_ms + span_ms;
}

static inline uint64_t time_ago(const struct ledger *ledger, uint64_t span_ms)
{
    return ledger->now_ms - min_u64(ledger->now_ms, span_ms);
}

/* The pause before something that failed is tried again. */
static inline uint64_t retry_ms(const struct ledger *ledger)
{
    return ledger->options.maintenance_ms / 10 + 1;
}

/* ---- ledger.c ---- */

void check_ledger_home(const struct ledger *ledger);
/* Around every input. */
void enter_ledger(struct ledger *ledger, uint64_t now_ms);
void leave_ledger(struct ledger *ledger);
/* The next turn attends to it. */
void part_mark_dirty(struct part *part);
/* ... the turn after the next read or commit does. Returns when to try again in any case. */
uint64_t part_stall(struct part *part);

/* ---- settings.c ---- */

/* Brings the part up to date with its row and the clock. NULL: no row lists it. */
const Weir__QueueRow *part_refresh(struct part *part);
/* The same for a part that may not be in memory. NULL: no row lists it. */
struct part *part_obtain(struct ledger *ledger, uint64_t queue, uint64_t id,
                         const Weir__QueueRow **row);
/* Messages that were born before this time have expired. */
uint64_t part_horizon_ms(const struct part *part);
/* By that horizon, or by the one before a raise of the retention. */
bool part_has_expired(const struct part *part, const struct ref *ref, uint64_t horizon_ms);

/* ---- budget.c: reasons are constant sentences, or NULL if no limit is reached ---- */

struct limit {
    enum status status;
    const char *reason;
};

const char *budget_for_send(const struct part *part, size_t count, bool delays);
struct limit budget_for_open(const struct part *part);
struct limit budget_for_aside(const struct part *part);
/* Any limit that holds the part up. */
const char *budget_reached(const struct part *part);
uint64_t budget_memory_bytes(const struct ledger *ledger);

/* ---- clock.c ---- */

/* Before each use of the part. */
void clock_follow(struct part *part, const Weir__QueueSettings *settings);
/* The time of a send: now, unless the message would expire when a wrong clock is set right. */
uint64_t clock_stamp_send(struct part *part);
/* The times of the sends that a new one can be a duplicate of. */
struct range clock_deduplication_ms(const struct part *part);
/* No message that is sent now is due later. */
uint64_t clock_last_due_ms(const struct part *part);
/* Messages may become due in the next turns, without time passing. */
bool clock_is_correcting(const struct part *part);
uint64_t clock_attend(struct part *part);

/* ---- write.c: after a failure of the ledger these do nothing ---- */

/* Hands the last record to the log, so that the next entry begins a new one. */
void emit_flush(struct ledger *ledger);
void emit_header(struct ledger *ledger, enum kind kind, uint64_t part);
void emit_bytes(struct ledger *ledger, struct bytes bytes);
/* Writes the part's OPEN if a load would not know it. */
void emit_open(struct part *part);
void emit_description(struct part *part, enum kind kind, uint32_t retention_s);
/* A record with one entry: begin, any emit_bytes(), then finish, which applies it. */
void emit_begin(struct part *part, enum kind kind, const struct fields *first);
void emit_finish(struct part *part);
void emit_record(struct part *part, enum kind kind, const struct fields *all);
/* Applies an entry, which joins the last record if that has the same kind, part and head. */
void emit_entry(struct part *part, enum kind kind, const struct fields *head,
                const struct fields *entry);
void emit_source(struct part *part, enum kind kind, const struct fields *head,
                 const struct source *source);
void emit_gone(struct part *part, const struct source *source, enum gone_reason reason);
void emit_aside(struct part *part, const struct source *source, enum place to);
void emit_leave(struct part *part, const struct source *source, const struct aim *aim);
void emit_visible(struct part *part, uint64_t id, uint64_t until_ms, bool undoes_receive);
/* Before the SEND of a transfer. Consecutive ones with the same time share one record. */
void emit_mark_time(struct part *part, uint64_t newest_ms);
void emit_cursor(struct part *part, struct ledger_cursor cursor, bool has_ended);
/* emit_ref() for each reference and emit_finish() follow. */
void emit_page_begin(struct line *line, uint64_t replaces);
void emit_ref(struct ledger *ledger, const struct ref *ref);

/* ---- read.c: statuses are those of hooks.read, but what is missing or wrong is CORRUPT ---- */

/* What follows the header. */
NODISCARD enum status fetch_record(struct part *part, uint64_t offset, enum kind *kind,
                                   struct reader *out);
void fetch_ahead(struct ledger *ledger, uint64_t offset);
/* Its encoded references, the taken ones included. */
NODISCARD enum status fetch_page(struct part *part, const struct page *page, const uint8_t **refs);
/* The reference so many places after the front. */
NODISCARD enum status fetch_ref(const struct line *line, uint64_t index, struct ref *out);
/* Starts reading the bodies of `count` references from that place on. */
void fetch_line_ahead(const struct line *line, uint64_t index, uint32_t count);
/* EXPIRED: its stream no longer has it. `stream` counts only for a queue over one. */
NODISCARD enum status fetch_content(struct part *part, uint32_t stream, const struct ref *ref,
                                    struct content *out);
/* The first record at or after a cursor. Statuses are those of hooks.read_stream. */
NODISCARD enum status fetch_at_cursor(struct part *part, uint32_t stream,
                                      struct ledger_cursor cursor, struct ref *out, uint64_t *lost);

/* ---- calls.c ---- */

/* One run of a call's handler. A handler that returns MORE is run again after a read or a while, so
 * it must not have written anything that its reply would have to report. */
struct run {
    struct ledger_call *call;
    struct ledger *ledger;
    struct part *part;
    const Weir__QueueRow *row;
    const char *reason;    /* of an error */
    bool promises_nothing; /* M4 does not apply to the reply */
};

static inline enum status reject(struct run *run, enum status status, const char *reason)
{
    run->reason = reason;
    return status;
}

/* The messages of a reply, in an array with room for `max`. */
struct harvest {
    Weir__QueueMessage **messages;
    size_t count, max, bytes, max_bytes;
};

/* Sets the call's reply to a new message of that type. NULL: the arena has failed. */
void *reply_create(struct run *run, const ProtobufCMessageDescriptor *type);
/* A copy with a zero after it. NULL: the arena has failed. */
char *arena_text_of(struct arena *arena, struct bytes bytes);
ProtobufCBinaryData arena_binary_of(struct arena *arena, struct bytes bytes);
bool harvest_has_room(const struct harvest *harvest, const struct content *content);
/* `open` may be NULL. NULL: the arena has failed. */
Weir__QueueMessage *harvest_add(struct run *run, struct harvest *harvest, const struct ref *ref,
                                const struct message *open, const struct content *content);
void call_complete(struct ledger *ledger, struct ledger_call *call, enum status status,
                   const char *reason);
/* Replies to those whose commit or confirmation has come. */
void calls_reply_when_safe(struct ledger *ledger);
/* Functions that are named _attend do what is due, and return when they are to run again. */
uint64_t calls_attend(struct ledger *ledger);

NODISCARD enum status handle_queue_send(struct run *run);
NODISCARD enum status handle_queue_receive(struct run *run);
NODISCARD enum status handle_queue_settle(struct run *run);
NODISCARD enum status handle_queue_order(struct run *run);
NODISCARD enum status handle_queue_look(struct run *run);
NODISCARD enum status handle_queue_counts(struct run *run);

/* ---- scan.c ---- */

/* Finds the messages that can be taken now, in the order in which a receive takes them. On its way
 * it sets aside what is held back, and removes what has expired. One scan at a time:
 *
 *     struct scan scan = scan_begin(...);
 *     while (scan_next(&scan, &source)) { write a record and scan_taken(), or scan_skip() }
 *     scan_end(&scan); */
struct scan {
    struct part *part;
    uint32_t stream;
    bool dead;
    uint64_t horizon_ms;
    struct message *last; /* of a FIFO part: the scan continues its group. May be cleared */
    unsigned blocked;     /* a bit for each place that has nothing more for this scan */
    uint32_t misses, idle_cursors, looked_ahead;
    uint64_t lost; /* before the last message that was found at a cursor */

    /* Why it found no more. */
    enum status status; /* of a read that did not succeed; MORE wins */
    bool is_unfinished; /* this turn has set aside enough */
    struct limit limit;
    uint64_t next_due_ms; /* of what is delayed */
};

struct scan scan_begin(struct part *part, const Weir__QueueRow *row, bool dead);
/* Whether all that is ready would have to take turns with later messages, if the part had them:
 * there are retries or groups that were held back, and nothing else. */
bool scan_would_share(struct scan *scan);
bool scan_next(struct scan *scan, struct source *out);
/* false: the body cannot be read, and the message has been skipped or removed. */
bool scan_read(struct scan *scan, const struct source *source, struct content *out);
void scan_taken(struct scan *scan, const struct source *source);
/* Passes over it, and over all that must come after it. */
void scan_skip(struct scan *scan, const struct source *source);
void scan_end(struct scan *scan);

/* ---- receive.c ---- */

/* Whether its newest receive was tentative, and has not been confirmed. */
bool receive_is_tentative(const struct message *message);
/* Moves an open message to the dead letters. false: the dead-letter queue does not exist. */
bool emit_dead_letter(const struct run *run, const struct source *source);
/* Makes built-in dead letters of all visible messages that have used up their receives. */
void bury_spent(struct part *part, const Weir__QueueRow *row);

/* ---- wait.c ---- */

void wait_register(struct run *run);
void wait_forget(struct ledger *ledger, struct ledger_call *call);
void waits_fail(struct part *part, enum status status, const char *reason);
uint64_t waits_attend(struct part *part, const Weir__QueueRow *row);
/* Ends those whose time is at or before `until_ms`. */
void waits_time_out(struct ledger *ledger, uint64_t until_ms);

/* ---- transfer.c, redrive.c ---- */

/* Chooses a part in a layout numbered `from_layout` or higher. false: there is none, or no row. */
bool aim_at(const struct part *part, const Weir__QueueRow *target, const struct ref *ref,
            uint32_t from_layout, struct aim *out);
/* That of its first message (M11). */
uint64_t transfer_number(const struct transfer *transfer);
uint64_t transfers_attend(struct part *part);
void transfers_on_reply(struct part *part, uint64_t cookie, enum status status,
                        const ProtobufCMessage *reply);
/* Whether messages of its newest task are on their way. */
bool redrive_is_moving(const struct part *part);
uint64_t redrive_attend(struct part *part, const Weir__QueueRow *row);

/* ---- parents.c ---- */

/* The part is number `index` of the row's layout at `layout`. */
void parents_update(struct part *part, const Weir__QueueRow *row, size_t layout, size_t index);
bool parents_hold_all(const struct part *part);
/* Whether one that still holds groups has not replied since that time. If so, it is asked. */
bool parents_refresh(struct part *part, uint64_t since_ms);
/* Whether one may yet free groups by running this redrive task. If so, it is asked. */
bool parents_redrive(struct part *part, uint64_t task);
uint64_t parents_attend(struct part *part, const Weir__QueueRow *row);
void parents_on_reply(struct part *part, uint64_t cookie, enum status status,
                      const ProtobufCMessage *reply);
NODISCARD enum status handle_queue_groups(struct run *run);

/* ---- counts.c ---- */

/* `row` may be NULL. Other than OK: pages could not be read, and their share is estimated. */
enum status part_count(struct part *part, const Weir__QueueRow *row, Weir__QueueCounts *out);

/* ---- stage.c: all stage_add(), then stage_read() until it is complete, then stage_find() ---- */

/* Zeroed at first. */
struct stage {
    struct staged *bodies;
    uint32_t count, capacity, read;
    uint64_t bytes; /* that it will take */
    bool is_sorted;
    struct buf contents;
};

bool stage_add(struct stage *stage, const struct ref *ref);
/* Reads a turn's worth. Statuses are those of fetch_content(). */
NODISCARD enum status stage_read(struct stage *stage, struct part *part, bool *is_complete);
/* The encoded content; empty if it is not there. */
struct bytes stage_find(const struct stage *stage, uint64_t location);
void stage_release(struct stage *stage);

/* ---- upkeep.c, snapshot.c, carry.c ---- */

uint64_t upkeep_attend(struct part *part);
/* After the part has taken its retention from its row. */
void upkeep_follow_retention(struct part *part, bool is_raised);
/* Of up to `most` references from the front of its back. */
void write_page(struct line *line, uint32_t most);
void write_due_pages(struct ledger *ledger);
uint64_t space_attend(struct ledger *ledger);
uint64_t space_live_bytes(const struct ledger *ledger);
/* All of it, with no other record in between. None may be under way. */
void space_snapshot_now(struct ledger *ledger);
/* Deletes before this time cannot be replayed. */
uint64_t space_kept_since_ms(const struct ledger *ledger);
/* The lowest offset that replay needs. */
uint64_t space_kept_from(const struct ledger *ledger);
uint64_t space_floor(const struct ledger *ledger);
/* Lowers the floors to what the part needs, which a snapshot has left out while it was dormant. */
void space_include(struct part *part);
void space_set_dormant(struct part *part, bool is_dormant);
/* Begins to carry all that is stored below this offset; a snapshot follows. */
void carry_begin(struct ledger *ledger, uint64_t below);
uint64_t carry_attend(struct ledger *ledger);
void carry_release(struct ledger *ledger);

/* Adds to a counter of losses. It counts as a use, so that an emptied part stays to report it. */
static inline void count_dropped(struct part *part, uint64_t *counter, uint64_t count)
{
    if (count > 0) {
        *counter += count;
        part->counters.dropped_ms = part->used_ms = part->ledger->now_ms;
    }
}

static inline void count_possible_gap(struct part *part)
{
    part->counters.possible_gaps++;
    part->counters.possible_gap_ms = part->used_ms = part->ledger->now_ms;
}

/* ---- look.c ---- */

/* Continues ledger_search_contexts(). Returns when to call it again. */
uint64_t contexts_attend(struct part *part, const Weir__QueueRow *row);

/* ---- keys.c ---- */

/* Which messages the client of one run may get. Zero the last three fields. */
struct key_check {
    struct run *run;
    const Weir__QueueKeys *keys; /* of the request */
    char *needed;                /* the first label that those lacked, in the call's arena */
    bool has_allowed;
    uint32_t allowed_data_key;
};
bool keys_allow_stored(struct key_check *check, uint32_t data_key);
bool keys_allow_foreign(struct key_check *check, const struct content *content);

static inline bool keys_allow(struct key_check *check, const struct content *content)
{
    return ((check->has_allowed && check->allowed_data_key == content->data_key) ||
            keys_allow_stored(check, content->data_key)) &&
           ((content->foreign_key == NULL && content->context_key == NULL &&
             content->origin.size == 0) ||
            keys_allow_foreign(check, content));
}

/* Adds a message's context to the part's foreign keys. NULL: it is damaged, and may have any. */
void keys_list_context(struct part *part, const struct content *content);

/* The metadata with which a message goes to another part. */
ProtobufCBinaryData keys_transfer_metadata(const struct part *part, const struct aim *aim,
                                           const struct content *content, struct arena *arena);
