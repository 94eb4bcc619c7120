#include "controller/state/db/internal.h"

/* The column `made`. Only a restore by 1.0.0 or later writes PRESUMED. */
enum { NOT_MADE, MADE, PRESUMED };

static void read_configs(struct db *db, struct db_shard *shard)
{
    sqlite3_stmt *get = DB_USE(db, DB_REPLICAS_GET, shard->id);
    struct db_replica voter = {0};
    uint32_t made = NOT_MADE;
    for (bool is_previous = false;
         DB_NEXT(db, get, is_previous, voter.broker, voter.disk_gen, made);) {
        voter.made = made == MADE;
        voter.is_presumed = made == PRESUMED;
        struct db_config *config = is_previous ? &shard->prev_cfg : &shard->cfg;
        if (config->voter_count < REPLICA_VOTERS_MAX) {
            config->voter[config->voter_count++] = voter;
        }
    }
}

/* The first shard in [first, end). The statement is reset before this returns, so that the caller
 * may change rows. */
static bool shard_next(struct db *db, uint64_t first, uint64_t end, struct db_shard *out)
{
    struct db_shard s = {0};
    uint8_t low[HASH_KEY_BYTES], high[HASH_KEY_BYTES];
    if (!DB_ONE(db, DB_USE(db, DB_SHARD_NEXT, first, end), s.id, low, high, s.created_s, s.phase,
                s.granted, s.epoch, s.generation, s.preferred, s.leader.broker, s.leader.disk_gen,
                s.leader_boot, s.cfg.version, s.prev_cfg.version)) {
        return false;
    }
    s.range = (struct hash_range){hash_key_from_bytes(low), hash_key_from_bytes(high)};
    read_configs(db, &s);
    db_lineage_read(db, s.id, &s.lineage);
    db_move_read(db, s.id, &s.move);
    if (!db->failed) {
        *out = s;
    }
    return !db->failed;
}

bool db_shard_get(struct db *db, uint64_t id, struct db_shard *out)
{
    return shard_next(db, id, id + 1, out);
}

void db_shard_each(struct db *db, uint32_t stream,
                   void (*visit)(const struct db_shard *shard, void *context), void *context)
{
    uint64_t first = stream == 0 ? 0 : db_shard_id(stream, 0);
    uint64_t end = stream == 0 ? (uint64_t)INT64_MAX : db_shard_id(stream + 1, 0);
    struct db_shard shard;
    while (shard_next(db, first, end, &shard)) {
        first = shard.id + 1;
        visit(&shard, context);
    }
}

void db_shard_put(struct db *db, const struct db_shard *shard)
{
    db_note(db, DB_KIND_SHARD, shard->id);
    uint8_t first[HASH_KEY_BYTES], last[HASH_KEY_BYTES];
    hash_key_to_bytes(shard->range.first, first);
    hash_key_to_bytes(shard->range.last, last);
    DB_RUN(db, DB_SHARD_PUT, shard->id, bytes_of(first, sizeof(first)),
           bytes_of(last, sizeof(last)), shard->created_s, shard->phase, shard->granted,
           shard->epoch, shard->generation, shard->preferred, shard->leader.broker,
           shard->leader.disk_gen, shard->leader_boot, shard->cfg.version, shard->prev_cfg.version);
}

void db_shard_configs_put(struct db *db, const struct db_shard *shard)
{
    db_note(db, DB_KIND_SHARD, shard->id);
    DB_RUN(db, DB_REPLICAS_DELETE, shard->id);
    const struct db_config *configs[] = {&shard->cfg, &shard->prev_cfg};
    for (uint32_t c = 0; c < 2; c++) {
        CHECK(configs[c]->voter_count <= REPLICA_VOTERS_MAX);
        for (uint32_t v = 0; v < configs[c]->voter_count; v++) {
            const struct db_replica *voter = &configs[c]->voter[v];
            uint32_t made = voter->made ? MADE : voter->is_presumed ? PRESUMED : NOT_MADE;
            DB_RUN(db, DB_REPLICA_PUT, shard->id, c, v, voter->broker, voter->disk_gen, made);
        }
    }
}

void db_replica_made(struct db *db, uint64_t shard, uint32_t broker, uint32_t disk_gen)
{
    DB_RUN(db, DB_REPLICA_MADE, shard, broker, disk_gen);
    if (db_has_changed_rows(db)) {
        db_note(db, DB_KIND_SHARD, shard);
    }
}
