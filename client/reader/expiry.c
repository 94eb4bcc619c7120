/* A closed shard that has passed its retention is dropped, so no broker can report its end. */
#include "base/stream_name.h"
#include "client/reader/reader.h"

bool reader_shard_has_expired(const struct weir_reader *reader, const struct route_shard *row)
{
    if (reader->is_leased || row == NULL || row->phase != WEIR__SHARD_PHASE__SHARD_DELETED) {
        return false;
    }
    const struct route_stream *stream =
        route_stream_alive(cluster_metadata(reader->client->cluster), reader->stream);
    /* Restored controllers may not know when and where it was closed, nor, for topics, its children. */
    return stream != NULL && (row->closed_ms != 0 || stream_is_of_topics(stream->name) ||
                              route_next_child(stream, reader->shard, NULL) != NULL);
}

void reader_check_expiry(struct weir_reader *reader, const struct route_shard *row)
{
    if (reader->at_end || !reader_shard_has_expired(reader, row)) {
        return;
    }
    if (reader->opening.opened != NULL) {
        enum weir_from from = reader->opening.from;
        reader->offset = from == WEIR_LATEST ? row->final_offset
                                             : reader->opening.position_offset +
                                                   (from == WEIR_AFTER_SEQUENCE_NUMBER);
    }
    /* The last offset is that of the SEAL. */
    reader->skipped |= reader->offset + 1 < row->final_offset && reader->since_ms <= row->closed_ms;
    bool wants_only_new = reader->opening.opened != NULL && reader->opening.from == WEIR_LATEST;
    reader->skipped |= row->closed_ms == 0 && !wants_only_new;
    reader->at_end = true;
    reader_opened(reader);
}
