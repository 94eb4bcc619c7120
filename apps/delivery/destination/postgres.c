/* PostgreSQL, or what speaks as it does. apps/delivery/database writes the rows. */
#include "apps/delivery/destination/postgres.h"

#include "apps/delivery/database/sql.h"

enum status database_try(const struct destination_trial *trial, struct error *error)
{
    struct sql *sql = sink_sql(trial->sink);
    return sql != NULL ? sql_try(sql, &trial->place->target, &trial->plan->spec,
                                 &trial->plan->columns, error)
                       : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status database_send(struct sink *sink, const struct target *target,
                          const struct parcel *parcel, struct receipt *receipt, struct error *error)
{
    struct sql *sql = sink_sql(sink);
    return sql != NULL ? sql_send(sql, target, parcel, receipt, error)
                       : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* Whoever repeats the group gets the count of its rejected records as receipt.rejected_earlier. */
enum status database_commit(const struct sending *s, const struct place *place, struct progress *p,
                            struct error *error)
{
    struct sql *sql = sink_sql(s->sink);
    const struct parcel parcel = progress_parcel(s, p);
    bool stores_count =
        (p->receipt.is_absent || p->receipt.may_lack_rows) && s->transfer->lane != NULL;
    uint64_t rejected = stores_count ? progress_rejected(s, p) : 0;
    p->is_rolled_back = true; /* until COMMIT is sent */
    enum status status = rejected > 0
                             ? sql_store_rejected(sql, &place->target, &parcel, rejected, error)
                             : STATUS_OK;
    return status == STATUS_OK ? sql_commit(sql, &place->target, &p->is_rolled_back, error)
                               : status;
}

static enum status postgres_send(const struct sending *s, const struct place *place,
                                 struct progress *p, struct error *error)
{
    const struct parcel parcel = progress_parcel(s, p);
    return database_send(s->sink, &place->target, &parcel, &p->receipt, error);
}

const struct destination postgres_destination = {.failure_type = FAILED_DATABASE,
                                                 .metric = DESTINATION_METRIC(OTHER),
                                                 .try = database_try,
                                                 .send = postgres_send,
                                                 .commit = database_commit};
