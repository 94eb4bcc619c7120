/* The state of a ledger, and the functions that change it.
 *
 * Only applying a record changes what a snapshot stores (M1). Fields marked "derived" are indexes
 * and hints that may differ between two leaders; those marked "leader" last for one leadership.
 * A function here that returns false or NULL has run out of memory, which fails the ledger, or has
 * met something that does not fit the state. Afterwards the state can only be freed. */
#pragma once

#include "base/idmap.h"
#include "base/minmax.h"
#include "base/ring.h"
#include "broker/queue/core/mutant.h"
#include "broker/queue/core/record.h"

#define NEVER UINT64_MAX

/* An end of a timeout that has always passed. Unlike 0, it leaves a message in its attempt. */
enum { LONG_AGO_MS = 1 };

/* Both ends included. */
struct range {
    uint64_t low, high;
};

/* What memory holds of a page. Only `bytes` goes down as references are taken. */
struct page {
    uint64_t offset, lowest; /* its own, and the lowest that it needs */
    uint64_t bytes;
    struct range id, born_ms, due_ms;
    uint32_t count;
    bool is_suspect; /* leader: its due times are to be checked */
};

/* A list of references: pages in the ledger, then the back in memory. */
struct line {
    struct idmap_node node; /* by group or run */
    struct part *part;
    enum place place;
    uint32_t taken; /* of the first page */
    struct ring page_ring, back_ring;
    struct page *pages;
    struct ref *back;
    uint64_t count;

    /* Derived. */
    uint64_t popped;       /* gives a peek positions that survive receives */
    struct list long_node; /* on ledger.long_lines or ledger.full_lines */
    struct heap_item turn; /* in part.ready_groups or part.due_runs */
};

/* Exists while it has a line or an open message. */
struct group {
    struct line line;
    struct list open; /* in a FIFO queue by rising id */

    /* Derived. */
    uint32_t in_flight;
    uint64_t served;     /* part.turns when it last had its turn */
    uint64_t ready_refs; /* its share of part.ready_refs */
};

/* The messages of one receive attempt, or of one LEAVE. Exists while it has any. */
struct holder {
    struct idmap_node node; /* the attempt, in part.attempts; or the offset of the LEAVE */
    struct list messages;
    uint16_t joined; /* derived: how many ever did */
};

struct transfer {
    struct holder holder;
    struct list node; /* on part.transfers, by rising offset */
    struct aim aim;
};

/* Whether a message is IN_FLIGHT or VISIBLE is derived: part_advance() follows the clock. */
enum message_state { MESSAGE_VISIBLE, MESSAGE_IN_FLIGHT, MESSAGE_LEAVING };

/* An open message. */
struct message {
    struct idmap_node node;
    struct ref ref;
    uint64_t receipt, first_ms, received_ms, until_ms;
    struct holder *holder;
    struct list holder_node, group_node;
    struct heap_item item; /* in part.timeouts or part.visible */
    enum message_state state;
    uint16_t rank;            /* its place in a transfer; in an attempt it is derived */
    bool dead;                /* a built-in dead letter */
    bool has_own_timeout;     /* its consumer has changed it. Only the leader of that time knows */
    bool awaits_confirmation; /* it was delivered with a receive count of 0. Likewise */
};

enum { DEDUP_BLOCK = 16 }; /* entries that are allocated together */

struct dedup_entry {
    uint8_t stored[DEDUP_BYTES];
    uint32_t previous; /* derived: the number of the one before it in its bucket */
};

struct dedup_page {
    uint64_t offset, newest_ms;
    uint32_t count;
};

/* Deduplication ids in the order of sending. The pages that a snapshot named come first, and their
 * entries are in memory only once they have been read. */
struct dedup {
    struct ring page_ring, block_ring;
    struct dedup_page *pages;
    struct dedup_entry **blocks;
    uint32_t count, skipped; /* entries; unused places before them */
    uint32_t back;           /* the last entries, which are in no page */

    /* Derived. */
    uint32_t unread;   /* the first pages */
    uint32_t first;    /* the number of the first entry */
    uint32_t *buckets; /* the number of the newest entry of each; NULL: not built */
    uint32_t bucket_count;
    uint32_t indexed; /* the first entries */
    bool by_group;    /* the scope that the buckets serve */
};

/* The highest transfer from one source (M11). */
struct mark {
    uint8_t from[SOURCE_NAME_BYTES];
    uint64_t number, arrived_ms;
    uint64_t newest_ms; /* by the source's log, no number up to this is later; 0: not known */
};

struct parent;
struct outbound;
struct usage;

/* What most parts do not have. */
struct extras {
    struct ref *delayed; /* a binary heap by due time and id */
    uint32_t delayed_count, delayed_capacity;
    struct idmap runs;
    struct heap due_runs; /* derived: by a time at or before which the first is due */
    struct mark *marks;   /* sorted */
    uint32_t mark_count, mark_capacity;
    struct ledger_cursor *cursors; /* sorted */
    uint32_t cursor_count, cursor_capacity, next_shard;
    struct line dead;
    struct dedup dedup;
    struct redrive redrive;
    uint64_t timed_offset, timed_ms; /* derived: a SEND at that offset gives its mark this time */

    /* Leader. */
    char **foreign_keys; /* of the messages that have arrived since it was empty */
    uint32_t foreign_key_count, foreign_key_capacity;
    struct context_search {
        bool has_begun;
        uint8_t places_left;
        uint64_t key, index; /* as in a peek */
    } search;
    struct parent *parents;
    uint32_t parent_count, cursor_turn;
    bool parents_wanted;
    struct outbound *outbound;  /* a list */
    uint64_t attended_transfer; /* the targets of all up to this offset are in that list */
    uint64_t shipped_ms;        /* QueueSend.newest_ms */
    uint64_t redrive_next_us;
    uint64_t oldest_mark_ms; /* at or before it */
};

/* What a leader needs to notice and correct times that are too far ahead. */
struct part_clock {
    uint64_t latest_ms;   /* since the clock last went back; 0: it has not seen the clock */
    uint64_t ahead_ms;    /* sends with a time in the future took place before this */
    uint32_t delay_max_s; /* of a FIFO queue: its delay */
    bool is_lowered;      /* that delay, and not all pages show it yet */
    bool wants_search, has_suspects;
    bool wants_confirmation; /* to search again then */
};

struct part {
    struct idmap_node node;
    struct list ledger_node;
    struct ledger *ledger;
    uint64_t queue, closed_ms;
    char *name;
    Weir__QueueRow__Kind kind;
    uint32_t layout;
    uint32_t retention_s; /* 0: unknown */
    struct line main;
    struct idmap open, groups, attempts;
    struct list transfers;
    /* Never NULL: parts without any share an empty one. Call part_extend() before a change. */
    struct extras *extras;

    /* Derived. */
    uint64_t messages, bytes, pages, group_backs;
    uint32_t in_flight;
    struct heap timeouts;
    struct heap visible[2];   /* that a receive may take; [1]: dead letters */
    struct heap ready_groups; /* whose line a receive may take from */
    uint64_t ready_refs, turns;
    uint64_t oldest_ms;     /* an EXPIRE of this time would remove nothing */
    uint64_t latest_due_ms; /* none is due later */

    /* Leader. */
    bool is_opened; /* a load knows it, by an OPEN or a STATE */
    bool is_dirty, is_resting, prefers_lines, may_have_spent;
    bool is_dormant;        /* M16 */
    uint64_t dormant_floor; /* with it: the lowest offset that it needs */
    uint32_t group_streak;  /* groups that were served since the main line was */
    uint32_t wait_count, woken;
    struct list waits;
    struct list watch_node; /* on ledger.watched or ledger.resting */
    struct list work_node;  /* on ledger.dirty or ledger.stalled */
    struct heap_item timer;
    uint64_t row_version, used_ms, swept_ms, woken_ms;
    uint64_t written_end, ordered_end; /* after its last record; its last CLOSE, CURSOR, REDRIVE */
    struct ledger_counters counters;
    struct part_clock clock;
    struct {
        uint64_t before_ms, end; /* messages born before that time, with ids below that offset */
        bool is_pending;         /* the retention was raised, and some may still be in pages */
    } expired;
    struct {
        uint64_t before_ms, end;
    } raised;              /* `expired` as of a raise. It is in the log, and holds for good */
    struct usage *usage;   /* NULL: no message with a group was received from a standard queue */
    const char *rejection; /* why a send was last throttled; or NULL */
    uint64_t rejected_ms;
};

/* The deletes of about a minute, for replay. */
struct keep {
    struct range ms;
    uint64_t offset, lowest; /* of the first GONE; of the bodies */
};

/* What an END says. */
struct snapshot {
    uint64_t begin, floor, bytes;
};

struct skipped {
    enum place place;
    uint64_t key;
};

struct totals {
    uint64_t messages, bytes, open, holders, lines, pages, extras;
    uint64_t backs, group_backs, delayed, dedup;
};

struct carry;

struct ledger {
    struct ledger_options options;
    struct ledger_hooks hooks;
    const void *home; /* stands for its thread */
    bool is_started, is_entered;
    struct error failure;
    uint64_t end;

    struct idmap parts;
    struct list part_list, watched, resting;
    struct keep *keeps;
    uint32_t keep_count, keep_capacity;
    uint64_t kept_since_ms;

    /* Derived. */
    struct extras no_extras;
    struct totals total;
    struct list long_lines, full_lines; /* with a back of short_page_refs, of page_refs */
    struct snapshot snapshot;           /* the newest that is complete */
    uint64_t snapshot_end;              /* after its END */
    uint64_t bytes_since_snapshot;      /* without those of snapshots */

    struct {
        uint64_t begin;    /* of the last BEGIN; NEVER: none */
        bool knows_all;    /* it began at 0, or has passed a complete snapshot */
        struct part *part; /* whose STATE is incomplete so far */
        struct line *line;
        struct transfer *transfer;
    } load;

    /* Leader. */
    uint64_t now_ms, commit, asked_round, confirmed_round, cookies;
    struct ledger_conditions conditions;
    struct buf record;                            /* the last one, while it can grow */
    struct list uncommitted, unconfirmed, parked; /* calls */
    bool retries_parked;
    uint64_t parked_ms;
    struct list dirty, stalled; /* parts with work; whose work waits for a read or a commit */
    struct heap part_timers, wait_timers;
    uint32_t aside_budget, dedup_budget; /* what is left for this turn */
    struct skipped *skipped;             /* by the scan that is under way */
    uint32_t skipped_count, skipped_capacity;
    struct list *snapshot_next, *carry_next; /* in part_list; NULL: none is under way */
    struct snapshot writing;
    struct carry *carry;
    bool wants_snapshot;
    bool has_new_runs;       /* whose bodies may be scattered */
    uint64_t floor, trimmed; /* that of the newest committed snapshot; the last trim */
    struct {
        uint64_t parts, live_bytes, floor; /* may still count parts that have gone or woken */
    } dormant;
    uint64_t snapshot_ms, maintained_ms, returned_ms, snapshots, carried_bytes;
};

static inline bool has_failed(const struct ledger *ledger)
{
    return ledger->failure.status != STATUS_OK;
}

/* Returns `good`. If that is false, an allocation has failed, and so has the ledger. */
static inline bool allocated(struct ledger *ledger, bool good)
{
    if (!good && !has_failed(ledger)) {
        (void)error_set(&ledger->failure, STATUS_NO_MEMORY, "out of memory");
    }
    return good;
}

static inline void schedule(struct ledger *ledger, struct heap *heap, struct heap_item *item,
                            uint64_t at)
{
    if (item->index != 0 || allocated(ledger, heap_room(heap, heap->count + 1))) {
        heap_put(heap, item, at);
    }
}

static inline bool is_fifo(const struct part *part)
{
    return part->kind == WEIR__QUEUE_ROW__KIND__FIFO;
}

static inline bool is_over_stream(const struct part *part)
{
    return part->kind == WEIR__QUEUE_ROW__KIND__STREAM;
}

static inline bool has_group(const struct part *part, const struct ref *ref)
{
    return is_fifo(part) || (ref->group != 0 && !is_over_stream(part));
}

static inline struct page *line_page(const struct line *line, uint32_t index)
{
    return &line->pages[ring_at(&line->page_ring, index)];
}

static inline struct ref *line_back(const struct line *line, uint32_t index)
{
    return &line->back[ring_at(&line->back_ring, index)];
}

/* How many references of that page have been taken. */
static inline uint32_t line_taken(const struct line *line, uint32_t index)
{
    return index == 0 ? line->taken : 0;
}

static inline struct source source_in(const struct line *line, const struct ref *ref)
{
    return (struct source){.place = line->place, .run = line->node.key, .ref = *ref};
}

static inline struct source source_open(const struct message *message)
{
    return (struct source){.place = PLACE_OPEN, .ref = message->ref};
}

/* Each of these structs begins with its node, so NULL stays NULL. */
static inline struct part *part_find(const struct ledger *ledger, uint64_t id)
{
    return (struct part *)idmap_find(&ledger->parts, id);
}

static inline struct message *message_find(const struct part *part, uint64_t id)
{
    return (struct message *)idmap_find(&part->open, id);
}

static inline struct group *group_find(const struct part *part, uint64_t hash)
{
    return (struct group *)idmap_find(&part->groups, hash);
}

/* ---- part.c ---- */

struct part *part_create(struct ledger *ledger, uint64_t id);
/* Removes all messages, also after a record that did not fit. */
void part_clear(struct part *part);
void part_destroy(struct part *part);
bool part_extend(struct part *part);
/* It stores nothing, so snapshots leave it out. */
bool part_is_blank(const struct part *part);
bool part_is_drained(const struct part *part);
/* A message enters or leaves one of the part's places. */
void part_count_in(struct part *part, const struct ref *ref);
void part_count_out(struct part *part, uint64_t messages, uint64_t bytes);
/* Removes what was born before that time, but for messages that are leaving and pages with younger
 * ones. NEVER removes everything. */
void part_expire(struct part *part, uint64_t before_ms);
bool part_describe(struct part *part, struct reader *from);
struct mark *part_find_mark(const struct part *part, const uint8_t *from);
bool part_set_mark(struct part *part, const uint8_t *from, uint64_t number, uint64_t arrived_ms,
                   uint64_t newest_ms);
/* The `newest_ms` that a SEND at this offset gives its mark. */
uint64_t part_mark_time_at(const struct part *part, uint64_t offset);
void part_forget_marks(struct part *part, uint64_t before_ms);
struct ledger_cursor *part_find_cursor(const struct part *part, uint64_t shard);
bool part_add_cursor(struct part *part, struct ledger_cursor cursor);

/* ---- line.c ---- */

/* Gives back the memory of a ring that is empty or mostly so. */
#define RING_SHRINK(ring, items) ring_shrink((ring), (void *)&(items), sizeof(*(items)))
void ring_shrink(struct ring *ring, void *items, size_t item_bytes);

void line_init(struct line *line, struct part *part, enum place place, uint64_t key);
struct line *line_find(struct part *part, enum place place, uint64_t key);
struct line *line_of_source(struct part *part, const struct source *source);
/* Finds or creates it. */
struct line *line_ensure(struct part *part, enum place place, uint64_t key);
/* All lines of a part; `after` NULL: the first. */
struct line *line_after(struct part *part, const struct line *after);
/* Ends every change of a line: schedules a group or a run, or frees it if it is empty. */
void line_changed(struct line *line);
bool line_push(struct line *line, const struct ref *ref);
bool line_push_page(struct line *line, const struct page *page, uint32_t taken);
bool line_pop(struct line *line, const struct ref *ref);
/* The encoded references replace the page at `replaces`, or with 0 the first of the back. */
bool line_apply_page(struct line *line, uint64_t offset, uint64_t replaces, struct bytes refs);
/* The index of the page at this offset; the number of pages if there is none. */
uint32_t line_find_page(const struct line *line, uint64_t offset);
void line_expire(struct line *line, uint64_t before_ms);

/* ---- delayed.c ---- */

bool delayed_push(struct part *part, const struct ref *ref);
bool delayed_pop(struct part *part, const struct ref *ref);
void delayed_sort(struct ref *refs, size_t count);
/* Moves all of them, sorted, to the back of a run. */
bool delayed_to_run(struct part *part, uint64_t run);
void delayed_expire(struct part *part, uint64_t before_ms);

/* ---- message.c ---- */

/* It is VISIBLE, and one of the next two must follow. */
struct message *message_open(struct part *part, const struct ref *ref, bool dead);
/* Puts it in flight under an attempt; 0: none. */
bool message_hide(struct part *part, struct message *message, uint64_t attempt, uint64_t until_ms);
bool message_leave(struct part *part, struct message *message, struct transfer *transfer,
                   uint16_t rank);
void message_remove(struct part *part, struct message *message);
uint64_t message_attempt(const struct message *message);
/* Offers it and its group to receives, or withdraws them, as their state demands. */
void message_changed(struct part *part, struct message *message);
void group_changed(struct group *group);
/* The transfer of the LEAVE at this offset, which is the part's last. */
struct transfer *transfer_ensure(struct part *part, uint64_t offset, const struct aim *aim);
/* Ends the visibility timeouts that are over. */
void part_advance(struct part *part);

/* ---- dedup.c ---- */

bool dedup_add(struct part *part, const uint8_t stored[DEDUP_BYTES]);
/* A page that a snapshot names. */
bool dedup_add_unread(struct part *part, const struct dedup_page *page);
/* The contents of the last unread page. */
bool dedup_fill(struct part *part, struct bytes entries);
/* The first entries of the back have become a page. */
bool dedup_apply_page(struct part *part, uint64_t offset, struct bytes entries);
const uint8_t *dedup_back(const struct dedup *dedup, uint32_t index);
/* Indexes up to *budget entries, which it lowers, for a send of `more`. Returns whether the index is
 * complete. All pages must have been read. */
bool dedup_index(struct part *part, bool by_group, size_t more, uint32_t *budget);
/* The id of the message that was sent with this key at such a time; 0: none. Needs the index. */
uint64_t dedup_find(const struct part *part, const uint8_t key[DEDUP_KEY_BYTES], struct range ms);
/* When the last one was sent. NEVER: it is empty, or that has not been read. */
uint64_t dedup_last_ms(const struct dedup *dedup);
/* dedup_forget() of any later time removes something. NEVER: it is empty. */
uint64_t dedup_oldest_ms(const struct dedup *dedup);
void dedup_forget(struct part *part, uint64_t before_ms);

/* ---- apply.c ---- */

/* Applies the entries of a record of PART_RECORDS; `head` is of its kind's size. */
void apply_entries(struct part *part, enum kind kind, uint64_t offset, const uint8_t *head,
                   struct bytes entries);
void apply_end(struct ledger *ledger, uint64_t offset, struct bytes body);
/* false: it is not one of PART_RECORDS. */
bool kind_head_bytes(enum kind kind, size_t *out);
void fail_corrupt(struct ledger *ledger, uint64_t offset);

/* ---- load.c ---- */

/* The rest of its STATE is missing, as when a leadership ended there. */
void drop_incomplete_part(struct ledger *ledger);

/* ---- state_record.c ---- */

struct state_sink {
    void (*entry)(struct state_sink *sink, struct bytes fields, struct bytes text);
    struct part *part;
};
void state_encode_part(struct state_sink *sink);
/* Applies a STATE in a load. */
bool state_decode_part(struct ledger *ledger, uint64_t part, struct bytes entries);
/* Returns what follows the fields, in `room`. */
struct bytes description_encode(struct fields *to, const struct part *part, uint32_t retention_s,
                                uint8_t room[LEDGER_TEXT_MAX]);
void keep_encode(struct fields *to, const struct keep *keep);

/* ---- fair.c ---- */

void fair_on_receive(struct part *part, const struct ref *ref);
void fair_on_flight_end(struct part *part, const struct message *message);
bool fair_is_noisy(const struct part *part, uint64_t group, uint32_t in_flight);

/* ---- transfer.c ---- */

void transfers_release(struct extras *extras);

/* ---- parents.c ---- */

/* An older part has listed this group as one that it still has (M14). */
bool parents_hold(const struct part *part, uint64_t group);
void parents_release(struct extras *extras);

/* ---- keys.c ---- */

/* Moves a foreign key from the metadata to its own field. */
void keys_split(struct content *content);
/* Before a message with this content joins the part. */
void keys_on_transfer(struct part *part, struct bytes encoded);
void keys_forget(struct extras *extras);
