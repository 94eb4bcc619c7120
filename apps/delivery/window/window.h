/* One shard's way into objects: what is gathered, where it is cut, and in which order it is
 * prepared, delivered and committed, so that each record is in exactly one object.
 *
 *     gathered -- cut --> PREPARE --> DELIVER --> COMMIT, or ADVANCE when the next one is due:
 *                                        ^             it commits this one and prepares that one
 *     prepared by an earlier worker -----+-----------> COMMIT
 *
 * The rules. W1: any cut is good, the clock's too, because of W2. W2: where a window ends is durable
 * before anything of it can be seen outside. W3: names follow from where it begins (lib/delivery/name).
 * W4: the checkpoint moves when all of it is acknowledged. W5: a worker that finds a prepared window
 * delivers exactly that one again, under the version that it was prepared with. W6: a worker that
 * has lost its lease stops; what arrives late is the same object. W7: who begins again, begins with
 * another run, and so with other names. W8: a store's conditions are never needed. W9: what is left of
 * a window moves to a newer version only when the note says so durably, before anything of it is
 * written there; whoever finds that note repeats nothing that came before the move. W10: a window
 * that may have lost records gets other names, because its first objects are now their only copy.
 * W11: each lease prepares its windows with a random tag, which takes the run's place in names. After
 * a rollback of the cluster, other windows begin at the same offsets, and must not pass for repeats.
 * W12: a function's results are stored, and named in the note, before any of them is sent; whoever finds
 * them there sends those.
 *
 * Pure: no I/O, no clock, no threads. A zeroed struct is a shard without a lease. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

/* Everything below it, as a checkpoint says it. */
struct window_mark {
    uint64_t offset;
    uint32_t sub_sequence;
};
int window_mark_compare(struct window_mark a, struct window_mark b);

/* The parts of a window, in the order in which they are delivered. */
enum window_part {
    WINDOW_SOURCE, /* the backup of all records */
    WINDOW_DATA,
    WINDOW_ERRORS, /* records that could not be processed */
};

/* The parts from `first` on are processed again, and delivered, under another version. */
struct window_move {
    uint32_t version;
    enum window_part first;
    /* Of the records that had failed, if only they move and a function has chosen them. Else 0. */
    uint32_t checksum;
};

enum { WINDOW_MOVES_MAX = 8, WINDOW_CHECKSUM_MAX = (1 << 30) - 1 };

/* Where a function's results are stored. Zeroed: nowhere. */
struct window_results {
    uint8_t ref[32];
};

enum window_function {
    WINDOW_NO_FUNCTION,  /* or a worker of 1.0 has written the note */
    WINDOW_SAME_RESULTS, /* no results were sent but those that the note names */
    WINDOW_ANY_RESULTS,  /* an attempt may have sent others */
    WINDOW_OLD_RESULTS,  /* ... and it was of 1.0, which stores errors only after the data */
};

/* How far a window has got into a FIFO queue or topic: the first message that may be missing there. */
struct window_resume {
    uint64_t since_ms; /* Unix: neither it nor a later one was sent before. 0: nothing is known */
    uint64_t index;    /* of its record, as in struct item */
    uint32_t sub_sequence;
    uint32_t part; /* so many messages of that record come before it */
};

/* What a prepared window is delivered by; stored beside its end. */
struct window_note {
    uint32_t version; /* of the definition that gathers it */
    uint32_t run;     /* how often the delivery was told to begin again */
    uint32_t tag;     /* 0: none. It is stored in place of the run, which is then read as 0 */
    enum window_function function;
    struct window_results results; /* under the last version */
    struct window_results
        before_move; /* if the last move has only errors: the results that have them */
    uint32_t move_count;
    struct window_move moves[WINDOW_MOVES_MAX]; /* each applies to what the one before has made */
    struct window_resume resume;                /* under the last version */
};

bool window_has_results(const struct window_results *results);
/* False: the function's results must be stored and noted first. */
bool window_may_send(const struct window_note *note);

/* A tag for the windows of one lease in `run`. Never 0. */
uint32_t window_tag(uint32_t run, uint32_t noise);
/* What stands for the run in names, request IDs and a database's marks. */
uint32_t window_naming_run(const struct window_note *note);

/* The parts from `waiting` on cannot be delivered under the note's last version, and move to
 * `version`. A move that has delivered no data is replaced. False: there is no room for it. */
bool window_note_move(struct window_note *note, uint32_t version, enum window_part waiting);

enum {
    WINDOW_NOTE_BYTES_MAX = 12 + 8 * WINDOW_MOVES_MAX + 4 + 2 * sizeof(struct window_results) + 24
};
/* Returns its size. Only a note with moves has format 2, which releases up to 557dabd reject.
 * Release 1.0 rejects a move with a checksum, and format 3, which a window with a function has.
 * Release 1.3 rejects `resume`, which only deliveries have that it cannot run. */
size_t window_note_write(const struct window_note *note, uint8_t out[WINDOW_NOTE_BYTES_MAX]);
/* INVALID: of a newer format, or none. */
NODISCARD enum status window_note_read(struct bytes bytes, struct window_note *out);

struct window_limits {
    uint64_t bytes, records; /* a window is cut when it has as many */
    uint64_t interval_ms;    /* after its first record; 0: as soon as the last one is committed */
};

/* Some records that are delivered together: [from, to). */
struct window_span {
    struct window_mark from, to;
    uint64_t records, bytes, since_ms;
    uint64_t latest_ms; /* of its first record */
    struct window_note note;
    bool again;    /* an earlier worker prepared it: it ends at `end`, whatever the limits say */
    bool cut;      /* nothing more belongs to it */
    bool is_short; /* `again`, but its last records are lost */
    struct window_mark end;
};

enum window_order {
    WINDOW_WAIT,    /* for the next input, or until window_deadline() */
    WINDOW_PREPARE, /* store .sent.to and .sent.note as the pending checkpoint */
    WINDOW_DELIVER, /* write the objects of .sent */
    WINDOW_COMMIT,  /* checkpoint .done.to */
    WINDOW_ADVANCE, /* both at once: checkpoint .done.to, prepare .sent */
    WINDOW_FINISH,  /* everything is delivered: checkpoint the shard's end */
};

struct window {
    struct window_limits limits;
    struct window_note newest;
    bool leased, ended, stopping;
    enum window_order under_way; /* that was given and not answered */
    struct window_span open;     /* is gathered */
    struct window_span sent;     /* is on its way */
    struct window_span done;     /* is delivered, and not committed */
};

enum window_input_type {
    WINDOW_BEGIN,  /* a lease: .at is its checkpoint; .pending with .end and .note */
    WINDOW_RECORD, /* .at is behind it, .bytes what it takes */
    WINDOW_UPDATE, /* .note and .limits are the newest definition's */
    WINDOW_CUT,    /* there is no more memory for it, or the next record belongs elsewhere */
    WINDOW_TICK,   /* time has passed, or something was done that may bring an order */
    WINDOW_DONE,   /* the order that was given is carried out */
    WINDOW_ENDED,  /* the shard is closed, all of its records were given */
    WINDOW_STOP,   /* another worker gets the shard: what is on its way is finished, no more */
    WINDOW_RESUME, /* takes a STOP back */
    WINDOW_LOST,   /* somebody else has the shard */
};

struct window_input {
    enum window_input_type type;
    struct window_mark at, end;
    uint64_t bytes;
    uint64_t latest_ms; /* a window that begins with this record waits no longer; 0: no limit */
    bool pending;
    struct window_note note;
    struct window_limits limits;
};

struct window_effect {
    enum window_order order;
    bool refused; /* the RECORD was not taken in: it comes again when an order was carried out */
};

/* Only TICK and DONE bring an order; until it is DONE there is no other. With PREPARE and ADVANCE
 * what was gathered becomes .sent, and another window begins. */
struct window_effect window_step(struct window *window, uint64_t now_ms,
                                 const struct window_input *input);

/* When to TICK; UINT64_MAX: only after other inputs. */
uint64_t window_deadline(const struct window *window);
