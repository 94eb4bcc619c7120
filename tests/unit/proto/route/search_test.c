#include "proto/route/search.h"

#include <stdio.h>

#include "tests/support/test.h"

enum { STREAMS = 600 };

static struct {
    Weir__StreamInfo info;
    Weir__StreamAttributes attributes;
    char name[16], api_id[32];
} rows[STREAMS];

/* Names fall while ids rise. */
static void apply(struct route *route, uint32_t first, uint32_t end, uint32_t deleted)
{
    Weir__StreamInfo *streams[STREAMS];
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    for (uint32_t i = first; i < end; i++) {
        weir__stream_info__init(&rows[i].info);
        weir__stream_attributes__init(&rows[i].attributes);
        (void)snprintf(rows[i].name, sizeof(rows[i].name), "s%03u", STREAMS - i);
        (void)snprintf(rows[i].api_id, sizeof(rows[i].api_id), "%020u-abc", i);
        rows[i].info.id = i;
        rows[i].info.name = rows[i].name;
        rows[i].info.attributes = &rows[i].attributes;
        rows[i].attributes.stream_id = rows[i].api_id;
        streams[update.n_streams++] = &rows[i].info;
    }
    update.streams = streams;
    update.deleted_streams = &deleted;
    update.n_deleted_streams = 1;
    update.from_version = route_version(route);
    update.version = update.from_version + 1;
    update.full = update.from_version == 0;
    assert_int_equal(route_apply(route, &update, NULL), STATUS_OK);
}

TEST(streams_are_found_and_listed_after_large_and_small_updates)
{
    struct route *route = route_new(NULL);
    apply(route, 1, STREAMS - 10, 7);
    apply(route, STREAMS - 20, STREAMS, 300);
    const char *name = "";
    for (uint32_t i = STREAMS - 1; i > 0; i--) {
        const struct route_stream *stream = route_stream(route, i);
        assert_int_equal(stream == NULL, i == 7 || i == 300);
        assert_ptr_equal(route_stream_by_name(route, rows[i].name), stream);
        assert_ptr_equal(route_stream_by_api_id(route, bytes_of_string(rows[i].api_id)), stream);
        if (stream != NULL) {
            assert_ptr_equal(route_stream_after(route, name), stream);
            name = stream->name;
        }
    }
    assert_null(route_stream_after(route, name));
    assert_int_equal(route_stream_by_api_id(route, bytes_of_string("00000000000000000005abc"))->id,
                     5);
    assert_null(route_stream_by_api_id(route, bytes_of_string("00000000000000000005abd")));
    route_free(route);
}
