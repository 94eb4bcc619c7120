/* Since when commands and their fields exist. */

#include "base/crc32c.h"
#include "base/formats.h"
#include "controller/state/command/command.h"
#include "proto/schema/command.pb-c.h"
#include "tests/support/test.h"

TEST(a_list_is_as_new_as_its_newest_command)
{
    Weir__CmdDeleteStream older = WEIR__CMD_DELETE_STREAM__INIT;
    Weir__CmdDefinition newer = WEIR__CMD_DEFINITION__INIT;
    Weir__Command command[2] = {WEIR__COMMAND__INIT, WEIR__COMMAND__INIT};
    Weir__Command *commands[] = {&command[0], &command[1]};
    Weir__CommandList list = WEIR__COMMAND_LIST__INIT;
    command[0].kind_case = WEIR__COMMAND__KIND_DELETE_STREAM;
    command[0].delete_stream = &older;
    command[1].kind_case = WEIR__COMMAND__KIND_DEFINITION;
    command[1].definition = &newer;
    list.commands = commands;
    assert_int_equal(command_version(&list.base), OLDEST_COMMAND);
    list.n_commands = 1;
    assert_int_equal(command_version(&list.base), OLDEST_COMMAND);
    list.n_commands = 2;
    assert_int_equal(command_version(&list.base), 3);
}

TEST(a_field_that_is_not_set_needs_nobody_to_know_it)
{
    Weir__Command command = WEIR__COMMAND__INIT;
    assert_int_equal(command_version(&command.base), OLDEST_COMMAND);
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
 * released versions, so a release adds its own. */
TEST(every_field_of_a_command_has_its_version)
{
    static const struct {
        uint32_t fields, hash;
    } versions[] = {
        {271, 0xa3a5725},  {399, 0x7180c66},  {654, 0x907ba69c}, {713, 0x92bbda73},
        {765, 0xa36c24b8}, {889, 0xf47bef68}, {977, 0x33006956},
    };
    uint32_t released = OLDEST_COMMAND + sizeof(versions) / sizeof(versions[0]) - 1;
    assert_in_range(FORMAT_COMMAND, released, released + 1);
    for (uint32_t version = OLDEST_COMMAND; version <= released; version++) {
        struct schema schema = {0};
        walk(&schema, &weir__command_list__descriptor, version);
        assert_true(schema.newest <= FORMAT_COMMAND);
        assert_int_equal(schema.fields, versions[version - OLDEST_COMMAND].fields);
        assert_int_equal(schema.hash, versions[version - OLDEST_COMMAND].hash);
    }
}
