/* Since when commands and their fields exist. */

#include "base/crc32c.h"
#include "base/formats.h"
#include "controller/state/command/command.h"
#include "proto/schema/command.pb-c.h"
#include "proto/schema/command_version.h"
#include "tests/support/test.h"

TEST(a_message_is_as_new_as_the_newest_field_that_is_set_in_it)
{
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamInfo info = WEIR__STREAM_INFO__INIT;
    info.attributes = &attributes;
    assert_int_equal(command_version(&info.base), OLDEST_PEER_COMMANDS);
    attributes.hides_sizes = true;
    assert_int_equal(command_version(&info.base), COMMAND_VERSION_9);
}

/* ---- nobody is forgotten ---- */

enum { MESSAGES_MAX = 200 };

struct schema {
    const ProtobufCMessageDescriptor *seen[MESSAGES_MAX];
    size_t seen_count;
    uint32_t fields, newest, hash;
};

/* All fields that a command of version `up_to` can have, message by message. */
static void walk(struct schema *schema, const ProtobufCMessageDescriptor *message, uint32_t up_to)
{
    for (size_t i = 0; i < schema->seen_count; i++) {
        if (schema->seen[i] == message) {
            return;
        }
    }
    assert_true(schema->seen_count < MESSAGES_MAX);
    schema->seen[schema->seen_count++] = message;
    for (unsigned i = 0; i < message->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];
        uint32_t version = command_field_version(message, field->id);
        schema->newest = version > schema->newest ? version : schema->newest;
        if (version > up_to) {
            continue;
        }
        schema->fields++;
        /* A sum, so that the order of the fields does not matter. */
        uint32_t hash = crc32c(0, message->name, strlen(message->name));
        schema->hash += crc32c(hash, &field->id, sizeof(field->id));
        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            walk(schema, field->descriptor, up_to);
        }
    }
}

/* When this fails, a field was added: give it a row in controller/state/command/version.c with the
 * version that is not released yet (raise FORMAT_COMMAND when there is none). The list has the
 * released versions that are still peers, so a release adds its own. */
TEST(every_field_of_a_command_has_its_version)
{
    static const struct {
        uint32_t fields, hash;
    } versions[] = {{977, 0x33006956}};
    uint32_t released = OLDEST_PEER_COMMANDS + sizeof(versions) / sizeof(versions[0]) - 1;
    assert_in_range(FORMAT_COMMAND, released, released + 1);
    for (uint32_t version = OLDEST_PEER_COMMANDS; version <= released; version++) {
        struct schema schema = {0};
        walk(&schema, &weir__command_list__descriptor, version);
        assert_true(schema.newest <= FORMAT_COMMAND);
        assert_int_equal(schema.fields, versions[version - OLDEST_PEER_COMMANDS].fields);
        assert_int_equal(schema.hash, versions[version - OLDEST_PEER_COMMANDS].hash);
    }
}
