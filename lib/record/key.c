#include "lib/record/key.h"

#include "base/check.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/framing.h"
#include "lib/record/names.h"
#include "lib/record/scan.h"

enum { SUBSTITUTE_PREFIX_BYTES = 7, SUBSTITUTE_BYTES_MAX = 256 };

static bool key_begins_with(struct bytes text, const char *prefix)
{
    return text.size > strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* The bytes behind "base64:", in `room`. Empty: the text has another form. */
static struct bytes decode_substitute(struct bytes text, uint8_t room[SUBSTITUTE_BYTES_MAX])
{
    size_t size = 0;
    bool is_encoded = key_begins_with(text, "base64:") && text.size <= SUBSTITUTE_BYTES_MAX &&
                      base64_decode(bytes_of(text.data + SUBSTITUTE_PREFIX_BYTES,
                                             text.size - SUBSTITUTE_PREFIX_BYTES),
                                    room, &size) == BASE64_OK;
    return bytes_of(room, is_encoded ? size : 0);
}

bool record_key_is_encoded_binary(struct bytes text)
{
    uint8_t room[SUBSTITUTE_BYTES_MAX];
    return !utf8_is_valid(decode_substitute(text, room));
}

/* The JSON object or string that is all of the text, or nothing. */
static struct bytes json_of_key(struct bytes text)
{
    struct json_reader json = scan_of(text, NULL);
    struct bytes value;
    uint8_t first = json_peek(&json);
    return (first == '{' || first == '"') && scan_value(&json, &value) &&
                   scan_trimmed(bytes_of(json.at, (size_t)(json.end - json.at))).size == 0
               ? value
               : (struct bytes){0};
}

/* Its JSON, or nothing. As in rows, the name may have another case, but the same spelling wins. */
static struct bytes key_member(struct bytes object, struct bytes wanted, struct arena *arena)
{
    struct json_reader json = scan_of(object, arena);
    struct scan_string quoted;
    struct bytes name, value, found = {0};
    for (bool more = json_take(&json, '{');
         more && scan_name(&json, &quoted) && scan_value(&json, &value);
         more = json_take(&json, ',')) {
        if (scan_decode(&json, &quoted, &name) == STATUS_OK && names_match(name, wanted) &&
            (found.size == 0 || bytes_equal(name, wanted))) {
            found = value;
        }
    }
    return found;
}

/* {"schema":"s","payload":7} is no wrapper if it has the `first` column itself. */
static struct bytes without_key_schema(struct bytes json, struct bytes first, struct arena *arena)
{
    struct bytes payload = key_member(json, bytes_of_string("payload"), arena);
    return payload.size > 0 && key_member(json, bytes_of_string("schema"), arena).size > 0 &&
                   (payload.data[0] == '{' || key_member(json, first, arena).size == 0)
               ? payload
               : json;
}

static enum status refuse_binary_key(struct record_key key, struct error *error)
{
    uint8_t room[SUBSTITUTE_BYTES_MAX];
    char framing[FRAMING_TEXT_BYTES];
    if (framing_describe(key.is_substitute ? decode_substitute(key.text, room) : key.text,
                         framing)) {
        return error_set(error, STATUS_VALIDATION, "its key is %s", framing);
    }
    return error_set(error, STATUS_VALIDATION,
                     key.is_substitute ? "its Kafka key is binary or too long"
                                       : "its key is binary");
}

static enum status read_key_members(struct bytes object, struct key_column *columns, size_t count,
                                    struct arena *arena, struct error *error)
{
    for (struct key_column *column = columns; column < columns + count; column++) {
        column->value = key_member(object, column->name, arena);
        column->is_json = true;
        if (column->value.size == 0 && !arena->failed) {
            return error_set(error, STATUS_VALIDATION,
                             "the JSON object in its partition key lacks the unique key %.*s",
                             (int)utf8_cut(column->name, 100).size,
                             (const char *)column->name.data);
        }
    }
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* Fields that are small numbers or short strings. Those are the messages that can be valid UTF-8. */
static bool is_short_protobuf(struct bytes key)
{
    enum { WIRE_VARINT = 0, WIRE_SIZED = 2, FIRST_FIELD = 1 << 3 };
    size_t at = 0;
    while (at + 1 < key.size && key.data[at] >= FIRST_FIELD) {
        unsigned wire = key.data[at] & 7;
        if (wire != WIRE_VARINT && wire != WIRE_SIZED) {
            return false;
        }
        at += 2 + (wire == WIRE_SIZED ? (size_t)key.data[at + 1] : 0);
    }
    return at == key.size;
}

/* Short keys of Avro, of Protobuf and of Kafka's serializers of integers are often valid UTF-8. Any
 * other key that begins with a control character, such as a tab, is text. */
static bool is_serialized(struct bytes key)
{
    char framing[FRAMING_TEXT_BYTES];
    uint8_t first = key.data[0];
    bool is_avro = key.size == 1 || first == 2 * (key.size - 1); /* a number, or a string */
    return first < ' ' &&
           (first == 0 || is_avro || is_short_protobuf(key) || framing_describe(key, framing));
}

enum status record_key_read(struct record_key key, struct key_column *columns, size_t count,
                            struct arena *arena, struct error *error)
{
    CHECK(count > 0);
    if (key.text.size == 0) {
        return error_set(error, STATUS_VALIDATION, "it has no partition key");
    }
    struct bytes json = json_of_key(key.text);
    bool takes_whole = count == 1 && columns[0].fallback == KEY_TAKES_WHOLE;
    if (key.is_substitute || !utf8_is_valid(key.text) ||
        (json.size == 0 && is_serialized(key.text))) {
        return refuse_binary_key(key, error);
    }
    if (!takes_whole && key_begins_with(key.text, "Struct{") &&
        key.text.data[key.text.size - 1] == '}') {
        return error_set(error, STATUS_VALIDATION,
                         "its key is Struct{…}, from Kafka Connect's StringConverter; set "
                         "key.converter to JsonConverter");
    }
    json = json.size > 0 ? without_key_schema(json, columns[0].name, arena) : json;
    if (json.size > 0 && json.data[0] == '{') {
        if (!takes_whole || key_member(json, columns[0].name, arena).size > 0) {
            return read_key_members(json, columns, count, arena, error);
        }
        columns[0].is_json = false;
        columns[0].value = json;
        return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
    }
    if (count == 1 && columns[0].fallback == KEY_NEEDS_OBJECT) {
        return error_set(error, STATUS_VALIDATION, "its key is not a JSON object");
    }
    if (count > 1) {
        return error_set(error, STATUS_VALIDATION,
                         "its partition key is not a JSON object with all unique keys");
    }
    columns[0].is_json = json.size > 0;
    columns[0].value = json.size > 0 ? json : key.text;
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

void record_key_write_deletion(const struct key_column *columns, size_t count, struct json *out)
{
    json_object_begin(out, NULL);
    for (size_t i = 0; i < count; i++) {
        json_key(out, columns[i].name);
        (columns[i].is_json ? json_raw : json_text)(out, NULL, columns[i].value);
    }
    json_bool(out, CHANGE_DELETED, true);
    json_object_end(out);
}
