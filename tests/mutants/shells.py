"""The rules that the simulators keep in shells of their own (tests/sim/mutant.h), each as an edit of the product's shell."""
from dataclasses import dataclass


@dataclass(frozen=True)
class Mutant:
    file: str
    old: str  # occurs once in the file
    new: str
    target: str  # the program that is linked again
    command: str = "{program}"  # fails with the mutant; {bin} has all programs


def unit(name):
    return f"tests/{name.replace('/', '_')}_test"


MUTANTS = {
    "DEDUP_BEFORE_COMMIT": Mutant(
        "broker/stream/shard/put.c", "if (put->end <= shard->told_end) {\n        finish", "if (true) {\n        finish", unit("broker/stream/shard/shard")),
    "DEDUP_NOT_ROLLED_BACK": Mutant(
        "broker/stream/shard/rebuild.c", "producer_table_truncate(shard->producers, end);", "", unit("broker/stream/shard/shard")),
    "SEALED_BEFORE_DEDUP": Mutant(
        "broker/stream/shard/put.c", "status = check_producer(", "status = shard->sealed ? STATUS_SEALED : check_producer(", unit("broker/stream/shard/seal")),
    "KAFKA_BATCH_OVERTAKES": Mutant(
        "broker/stream/api/ordered.c", "if (b->order->has_failed)", "if (false)", unit("broker/stream/api/ordered")),
    "CHILDREN_OPEN_EARLY": Mutant(
        "broker/stream/shard/put.c", "if (shard->waits_for_parents)", "if (false)", unit("broker/stream/shard/seal")),
    "SYNC_RETRIED": Mutant(
        "broker/storage/log/sync.c", "sync_each(store, unsynced);", "sync_each(store, unsynced) == STATUS_OK ? STATUS_OK : sync_each(store, unsynced);",
        unit("broker/storage/log/damage")),
    "RETENTION_BY_ONE_CLOCK": Mutant(
        "broker/cluster/repair/retention.c", "return view.member_count == 0;", "return true;", unit("broker/cluster/repair/retention")),
    "ORPHANS_DELETED": Mutant(
        "broker/stream/shard/shards.c", "take_away(set, shard, true)", "take_away(set, shard, false)",
        "bin/weir-broker", "python3 tests/integration/spine.py --bin {bin} --only quarantine"),
    "READS_UNCOMMITTED": Mutant(
        "broker/stream/api/read.c", "shard->end) : shard->commit;", "shard->end) : shard->end;", unit("broker/stream/api/api")),
    "RECONFIGURES_TWICE": Mutant(
        "controller/core/moves/move.c", "move_next(move, row) == MOVE_COPY &&\n           row->prev_cfg.voter_count == 0", "row->phase == ELECTION_ACTIVE",
        unit("controller/core/moves/move")),
    "INSTALL_WITHOUT_PRODUCERS": Mutant(
        "broker/stream/shard/rebuild.c", "if (table.size > 0 && producer", "if (false && producer", unit("broker/stream/shard/resume")),
    "HOLE_FILLED_UNCHECKED": Mutant(
        "broker/storage/log/patch.c", "job->end_crc == point->crc", "true", unit("broker/storage/log/repair")),
    "DAMAGE_FORGOTTEN": Mutant(
        "broker/storage/log/holes.c", "void log_holes_load(struct store *store)\n{", "void log_holes_load(struct store *store)\n{ return;",
        unit("broker/storage/log/holes")),
    "TIP_UNCONFIRMED": Mutant(
        "broker/cluster/peers/tips.c", "tip_verdict(&entry->votes)", "TIP_LEADS", unit("broker/cluster/peers/tips")),
    "REFERS_TO_UNCONFIRMED_TIP": Mutant(
        "broker/stream/api/referral.c", "wish->is_confirmed || api_knows_tip(api, shard)", "true", unit("broker/stream/api/referral")),
    "REFERS_TO_UNCOMMITTED_SEAL": Mutant(
        "broker/stream/api/referral.c", "shard->sealed ? shard->seal_end : 0", "shard->seal_end", unit("broker/stream/api/referral")),
    "REFERRED_TIP_ASSUMED": Mutant(
        "broker/stream/api/referral.c", "message.ended || referral->tip", "true", unit("broker/stream/api/referral")),
    "REFERRED_END_TOO_EARLY": Mutant(
        "broker/stream/api/referral.c", " && result->next_offset >= referral->seal_end", "", unit("broker/stream/api/referral")),
    "APPEND_TIME_UNCLAMPED": Mutant(
        "broker/server/health.c", "cluster_clock_clamped_ms(h->clock, now(h), net_wall_ms())", "net_wall_ms()",
        "bin/weir-broker", "python3 tests/integration/bad_days.py --bin {bin} --only clock_ahead"),
    "FENCED_BEFORE_COMMIT": Mutant(
        "controller/active/cluster/elections.c", "propose(c, effect->type, &batch);",
        """propose(c, effect->type, &batch);
        if (effect->type == ELECTION_PROPOSE_ELECTING) {
            struct db_shard assumed = *watch_shard(c->watch, effect->shard);
            assumed.phase = DB_SHARD_ELECTING, assumed.epoch++;
            feed_row(c, &assumed);
        }""", unit("controller/rpc/controller")),
    "CONTROLLER_AMNESIA": Mutant(
        "controller/raft/store_load.c", "get_u64(mark) > store->meta.generation", "false", unit("controller/raft/store")),
    "LOG_WRITTEN_UNSYNCED": Mutant(
        "controller/raft/store_load.c", "synchronous = FULL", "synchronous = OFF", "bin/weir-crash-raft", "{program} --steps 0 --upto 60"),
    "VOTE_FORGOTTEN": Mutant(
        "controller/raft/store_writer.c", "store->meta.voted_for = job->voted_for;", "", unit("controller/raft/store")),
    "ROWS_NOT_LOADED": Mutant(
        "controller/active/cluster/elections.c", "ELECTION_ACTIVATED});\n    elections_all_rows(c);", "ELECTION_ACTIVATED});",
        unit("controller/rpc/controller")),
    "REGISTERED_UNCOMMITTED": Mutant(
        "controller/active/cluster/brokers.c", "command_for_call(c, call, &COMMAND(REGISTER_BROKER, register_broker, &registration), 1,\n"
        "                         answer_register);",
        """Weir__RegisterBrokerReply early = WEIR__REGISTER_BROKER_REPLY__INIT;
        uint8_t body[64];
        early.disk_gen = 1;
        command_of_ours(c, &COMMAND(REGISTER_BROKER, register_broker, &registration), 1);
        answer_register(c, call, bytes_of(body, weir__register_broker_reply__pack(&early, body)));""", unit("controller/rpc/registration")),
    "GROUP_FORGETS": Mutant(
        "controller/state/command/register_broker.c", "!db_disk_gen_is_taken(db, in->broker, claimed)", "true", unit("controller/state/command/disks")),
    "ORDINALS_ONLY_BY_GRANT": Mutant(
        "broker/stream/shard/ordinals.c", "if (!out->has_ordinals && shard->wants_ordinals)",
        "out->has_ordinals &= shard->wants_ordinals;\n    if (!out->has_ordinals && shard->wants_ordinals)", unit("broker/stream/shard/ordinals")),
    "ORDINALS_NOT_READ_AFTER_CUT": Mutant(
        "broker/stream/shard/ordinals.c", "has_batch && store_has_ordinals(store)", "false", unit("broker/stream/shard/ordinals")),
    "ORDINALS_NOT_RESUMED": Mutant(
        "broker/stream/shard/resume.c", "shard->tally_end = resume->point.end;", "", unit("broker/stream/shard/ordinals")),
    "LINEAGE_SKIPS_ONCE": Mutant(
        "proto/wire/batch.c", "(generation - before->generation) *", "(generation > before->generation) *", unit("broker/stream/shard/ordinals")),
    "DIRECTORY_NOT_RAISED": Mutant(
        "broker/storage/log/identity.c", "= store_raise_format(store, format)", "= format > 0 ? STATUS_OK : STATUS_IO", unit("broker/stream/shard/ordinals")),
    "TWO_FLOORS_UNCOMMITTED": Mutant(
        "broker/stream/shard/floor.c", "if (newest.end > shard->commit)", "if (false)", unit("broker/stream/shard/floor")),
    "PARENT_NOT_ASKED": Mutant(
        "broker/queue/router/send.c", "is_fifo ? 0 :", "is_fifo ? row->n_layouts - 1 :", unit("broker/queue/router/send")),
    "WAIT_OUTLIVES_EPOCH": Mutant(
        "broker/stream/route/attempt.c", "attempt->epoch > attempt->asked_epoch", "false", unit("broker/stream/route/attempt")),
}
