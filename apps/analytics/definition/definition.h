/* SQL applications as the controllers keep them, and what workers say of them. Pure. */
#pragma once

#include <weir/definitions.h>

#include "base/arena.h"
#include "base/crc32c.h"
#include "base/json.h"
#include "base/status.h"
#include "lib/analytics/verdict.h"
#include "lib/sql/value/rules.h"

#define DEFINITION_KIND "sql"
/* Its shards are the slots, by which workers of 0.2.0 shared applications (server/slots_import.c). */
#define DEFINITION_STREAM "_weir_sql"

enum {
    DEFINITION_SLOTS = 8,
    DEFINITION_TABLES_MAX = 16,
    DEFINITION_BYTES_MAX = 256 * 1024,
    DEFINITION_TROUBLE_BYTES = 256,
};

enum definition_from { DEFINITION_FROM_TEXT, DEFINITION_FROM_NOW, DEFINITION_FROM_TRIM_HORIZON };

/* Of bodies that are written now. The text of a body with revision 0 was checked less when it was
 * stored, and runs leniently (plan/plan.h). Later revisions are the version of its rules.
 *
 * Revisions 6 to 8 are stored for SQL_RULES_3 to SQL_RULES_5 with `reads_keys`, and definition_read()
 * takes them apart again. One number holds both, because an older weirctl writes a body back without
 * the fields that it does not know. */
enum { REVISION_KEYS_STEP = 3, DEFINITION_REVISION = SQL_RULES_NEWEST };

/* A reference table that is too large for the definition: see tables/tables.h. */
enum { TABLE_BYTES_MAX = 1 << 30, TABLE_STREAM_NAME_BYTES = 48 };
struct stored_table {
    char stream[TABLE_STREAM_NAME_BYTES]; /* "": the table is in the definition */
    uint32_t size, checksum;              /* of its file; CRC-32C */
};

/* As the time from which a checkpoint needs records: an update has emptied windows or kept them closed, so a
 * rebuild would count records again. Earlier releases take it for a time before all records. */
enum { FROM_MS_DRAINED = 2 };
/* As checkpoint.from_ms of the old version, unless that is FROM_MS_DRAINED: its drain may have begun. */
enum { FROM_MS_DRAINING = FROM_MS_DRAINED + 1 };

/* Totals that an update has added or changed after their input had begun to expire. */
enum { PARTIAL_TOTALS_MAX = 8 };
struct partial_totals {
    int64_t version;  /* 0 ends the list */
    int64_t since_ms; /* they count the records that arrived from then on */
};

/* What updates leave for the workers: see live/handover.h. All zero: nothing. */
struct handover {
    int64_t state_from_ms; /* as definition_report.from_ms, at the last update */
    /* Cluster times of the last update after which: */
    int64_t reread_ms;        /* ... a position no longer says from when records are needed */
    int64_t mixed_ms;         /* ... other records may be unreadable or late */
    int64_t rewind_ms;        /* ... the rows that the old text held must be given */
    int64_t held_ms;          /* for how long it held them, by arrival time */
    bool holds_open;          /* and from the position's from_ms on */
    struct bytes generations; /* for each output a number and a comma */
    struct bytes retired;     /* in the same form: see live/retired.h */
    uint32_t expired;         /* as diff_side.expired, at the last update */
    struct partial_totals partial[PARTIAL_TOTALS_MAX]; /* for reports; the newest first */
};

/* How an application that starts at a time gets whole first windows. For `--from 10:00:30` and windows of a
 * minute, it reads from 10:00:00, and writes what is due after 10:00:30. All zero: it reads from its start,
 * and writes all. These are arrival times, but for the last. */
struct start_times {
    int64_t read_ms;    /* all inputs but tables are read from here */
    int64_t results_ms; /* rows that are due until then are not written */
    int64_t totals_ms;  /* state that no window ends, and that feeds none, begins here */
    /* Earlier records that it needs have expired, so the windows that may lack some are left out: */
    int64_t whole_ms;
    int64_t whole_event_ms; /* the same in event time */
};

/* How many tasks the user wants. All zero: as many as the load needs. */
enum { APPLICATION_TASKS_MAX = 32, READ_TASKS_MAX = 16, COMPUTE_TASKS_MAX = 8 };
struct parallelism {
    uint32_t tasks;
    uint32_t compute; /* of these, in the second stage; 0: a quarter */
};

struct definition_body {
    struct bytes sql;
    enum definition_from from; /* FROM_TEXT: each input at its START AT */
    uint32_t begin;            /* rises when it shall begin anew, instead of going on */
    int64_t since_ms;          /* cluster time when it was told to: where FROM_NOW and START AT NOW
                                * begin */
    struct start_times start;
    bool by_shard; /* chosen when it begins: the two ways have other marks */
    struct bytes
        tables[DEFINITION_TABLES_MAX]; /* contents of its reference tables, in their order */
    struct stored_table stored[DEFINITION_TABLES_MAX]; /* or where they are */
    size_t table_count;
    uint32_t revision;
    bool reads_keys;          /* the opposite of plan_given.is_of_1_2; always from SQL_RULES_9 on */
    bool keeps_standard;      /* as in plan_given */
    struct bytes forms;       /* likewise */
    bool is_old_text;         /* likewise */
    uint32_t clock_resets;    /* likewise */
    uint32_t loss_version;    /* for reports: the last one that has lost state; 0: none */
    uint32_t repeats_version; /* the last one for which the user has accepted repeated results */
    int64_t lossless_ms;      /* when its update was found to lose no state; 0: it may lose some */
    uint32_t lossy_update;    /* the last version whose update was found to lose state */
    struct handover handover;
    struct parallelism parallelism;
    struct bytes api; /* how AWS's API sees it (lib/analytics/configuration.h); may be empty */
    struct bytes reads, writes; /* names of streams, between commas: see streams.h */
    struct bytes registry;      /* the target whose schemas it reads, and no other; may be empty */
    struct bytes
        schemas; /* what was known of them when its SQL was given: see lib/serde/history.h */
};

static inline enum sql_rules definition_rules(const struct definition_body *body)
{
    return body->revision == 0 ? SQL_RULES_1 : (enum sql_rules)body->revision;
}

static inline bool definition_has_old_rules(const struct definition_body *body)
{
    return body->sql.size > 0 && body->revision < DEFINITION_REVISION;
}

/* The number that is stored. */
static inline uint32_t definition_revision(const struct definition_body *body)
{
    return body->revision +
           (body->reads_keys && body->revision <= SQL_RULES_5 ? REVISION_KEYS_STEP : 0);
}

static inline uint32_t definition_table_sum(const struct definition_body *body, size_t i)
{
    return body->stored[i].stream[0] != '\0'
               ? body->stored[i].checksum
               : crc32c(0, body->tables[i].data, body->tables[i].size);
}

/* As the member "partial_totals", unless there are none. */
void partial_totals_write(const struct partial_totals list[PARTIAL_TOTALS_MAX], struct json *out);
void definition_write(const struct definition_body *body, struct json *out);
/* CORRUPT: no such body. Texts are borrowed, or in the arena. */
NODISCARD enum status definition_read(struct bytes text, struct arena *arena,
                                      struct definition_body *out);

enum task_stage {
    STAGE_WHOLE,   /* from input shards to outputs */
    STAGE_READ,    /* from input shards to the exchange (exchange/exchange.h) */
    STAGE_COMPUTE, /* from the exchange to outputs */
};

enum { ANALYST_NAME_BYTES = 129 };
struct task_report {
    enum task_stage stage;
    char worker[ANALYST_NAME_BYTES]; /* "": it waits for one */
    uint32_t millicores;             /* thousandths of a core that it uses */
    uint64_t records;
    int64_t time_ms;
    uint64_t spilled_bytes; /* of its state, on disk */
};

struct definition_report {
    uint64_t records, errors, put;
    int64_t time_ms;                        /* up to which its streams were read; 0: unknown */
    uint32_t version;                       /* of the definition that runs; 0: it is not said */
    char trouble[DEFINITION_TROUBLE_BYTES]; /* why it does not run; "" */
    bool is_advice;                         /* it runs in spite of `trouble` */
    uint32_t judged;                        /* the version that the verdict is about; 0: none */
    enum rules_verdict verdict;
    char obstacle[DEFINITION_TROUBLE_BYTES];
    uint64_t gaps, gap_ms; /* in its input, that this worker has met; the time since the last */
    bool is_for_gaps;      /* it is not the coordinator's, so only its gaps count */
    int64_t from_ms;       /* from when its windows in event time need records; 0: unknown */
    int64_t needs_ms;      /* no task reads earlier records again, even after a crash; 0: unknown */
    bool is_undrained;     /* as in its checkpoint */
    uint32_t spared;       /* likewise, of the outputs of `version` */
    uint32_t revision;     /* the newest that the worker runs; 0 up to bc0af23f */
    uint32_t millicores_wanted;
    size_t task_count; /* 0 from workers up to 557dabd */
    struct task_report tasks[APPLICATION_TASKS_MAX];
};
bool report_is_blocked(const struct definition_report *report);
void definition_report_write(const struct definition_report *report, struct json *out);
NODISCARD enum status definition_report_read(struct bytes text, struct arena *arena,
                                             struct definition_report *out);

/* ---- positions ---- */

/* What a slot's lease remembers: how far each of its applications is. */
enum { POSITIONS_MAX = 12, POSITION_BYTES = 21 };
struct position {
    uint64_t id; /* of the definition */
    uint32_t begin;
    int64_t time_ms;
    /* From when its windows need records, at most time_ms; 0: it is not known. It may be read as up to
     * an eighth further back. */
    int64_t from_ms;
};
size_t positions_read(struct bytes note, struct position out[POSITIONS_MAX]);

/* Parts of the trouble of an update that waits for consent to a loss. */
#define LOSS_CAUSE "records have expired since the update, so it could lose state"
#define LOSS_WAYS_OUT \
    "update with --accept-loss, either to the old SQL, which keeps that state, or to the new SQL"
