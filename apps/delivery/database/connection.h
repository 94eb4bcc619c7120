/* A connection to a database that speaks PostgreSQL's protocol, and statements on it. Blocks until
 * the sink's `stop`; one thread at a time. Private to this folder. */
#pragma once

#include <libpq-fe.h>

#include "apps/delivery/database/pool.h"
#include "apps/delivery/database/sql.h"

enum { SQL_CODE_BYTES = 6, MARK_BYTES = 160 };

/* A row of weir_delivery, as a lease has written it. */
struct sql_mark {
    char id[MARK_BYTES]; /* empty: there is none */
    uint64_t offset;
    uint32_t sub_sequence;
    uint64_t committed_ms; /* Unix */
    bool (*is_leased)(const void *lease);
    const void *lease;
};

struct sql {
    const struct guard *guard;
    const atomic_bool *stop;
    PGconn *conn;                          /* only during a transaction; else NULL */
    struct pool_loan loan;                 /* of `conn` */
    uint8_t identity[POOL_IDENTITY_BYTES]; /* a digest of the last target */
    bool has_marks;                        /* the table of marks is there */
    bool lacks_set_constraints;            /* the server does not know that statement */
    const char *log_query;    /* reads the log of load errors that Redshift has named; or NULL */
    uint64_t uncopied_ranges; /* large ones of a keyed delivery, since a COPY last succeeded */
    struct sql_mark written, committed; /* by the open transaction, and by the last commit */
    bool has_lost_rows;                 /* until sql_take_loss() */
    /* Of the last failure. */
    char code[SQL_CODE_BYTES]; /* SQLSTATE; "": the connection was lost */
    bool is_in_value;          /* it was raised while the server read the value of a column */
};

/* Borrows a connection of the target's pool, until sql_release() or sql_disconnect(). For a new one it
 * tries all addresses of all hosts in the URL that the guard allows. `delivery` and `stall_ms` are as in
 * struct pool_request. INVALID, DENIED, UNAVAILABLE, CANCELLED, NO_MEMORY with a message. */
NODISCARD enum status sql_connect(struct sql *sql, const struct target *target, uint64_t delivery,
                                  uint32_t stall_ms, struct error *error);
void sql_release(struct sql *sql);    /* after COMMIT or ROLLBACK */
void sql_disconnect(struct sql *sql); /* rolls back what is open */

/* Runs one or several statements. *out is the last one's result, for the caller to PQclear(), also
 * after a failure. DENIED, NOT_FOUND (a table), INVALID, UNAVAILABLE, CANCELLED, with the server's
 * message and without the statement, which may have secrets in it. */
NODISCARD enum status sql_query(struct sql *sql, const struct target *target, const char *statement,
                                PGresult **out, struct error *error);
/* The same for one statement with `count` parameters, as text. */
NODISCARD enum status sql_query_with(struct sql *sql, const struct target *target,
                                     const char *statement, const char *const *parameters,
                                     size_t count, PGresult **out, struct error *error);
/* As sql_query(), without the result. */
NODISCARD enum status sql_run(struct sql *sql, const struct target *target, const char *statement,
                              struct error *error);
/* Runs a COPY ... FROM STDIN with these rows. As sql_query(). */
NODISCARD enum status sql_copy(struct sql *sql, const struct target *target, const char *statement,
                               struct bytes rows, struct error *error);

/* Whether a single row can be the cause of this failure of a COPY or an upsert. Pure. */
bool sql_may_be_row_error(const char *code, bool is_in_value);
