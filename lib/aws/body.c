#include "lib/aws/body.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "lib/aws/cbor.h"
#include "lib/aws/json.h"
#include "lib/aws/xml.h"

enum { FIELD_SHOWN_MAX = 200, ELEMENT_NAME_BYTES = 96, NUMBER_BYTES = 32 };

enum status body_decode(enum aws_protocol protocol, const struct shape *shape, struct bytes body,
                        bool is_strict, struct arena *arena, const struct value **out,
                        struct api_error *error)
{
    struct bytes field = {0};
    struct form form;
    enum status status;
    *error = (struct api_error){.exception = EXCEPTION_SERIALIZATION};
    if (protocol == AWS_CBOR) {
        status = cbor_v2_decode(shape, body, arena, out, error);
    } else if (protocol != AWS_QUERY) {
        status = json_decode(shape, body, arena, out, error);
    } else {
        status = form_parse(body, arena, &form);
        form.is_strict = is_strict;
        status = status == STATUS_OK ? form_decode(shape, &form, arena, out, &field) : status;
    }
    if (status != STATUS_INVALID || error->text.size > 0) {
        return status;
    }
    field = utf8_cut(field, FIELD_SHOWN_MAX);
    return field.size == 0
               ? api_error_set(error, arena, EXCEPTION_SERIALIZATION, "The body cannot be read.")
               : api_error_set(error, arena, EXCEPTION_SERIALIZATION,
                               "The parameter %.*s has a malformed value, is repeated, or is not "
                               "numbered from 1 without gaps.",
                               PRINT_BYTES(field));
}

const char *body_missing_member(const struct shape *shape, const struct value *structure)
{
    for (uint32_t i = 0; i < shape->member_count; i++) {
        if (shape->members[i].required && !value_has(structure, shape->members[i].name)) {
            return shape->members[i].name;
        }
    }
    return NULL;
}

/* ---- XML: as deep as the response, which is the program's own ---- */

struct writer {
    struct xml xml;
    const struct body_envelope *envelope;
};

static void put_value(struct writer *w, const char *name, const struct value *value);

static void put_items(struct writer *w, const struct value *container, const char *item_name,
                      const char *key_name, const char *value_name)
{
    VALUE_FOR_EACH(item, container)
    {
        if (container->kind == VALUE_LIST) {
            put_value(w, item_name, item);
        } else {
            xml_begin(&w->xml, item_name);
            xml_text(&w->xml, key_name, item->name);
            put_value(w, value_name, item);
            xml_end(&w->xml);
        }
    }
}

static void put_container(struct writer *w, const char *name, const struct value *container)
{
    const struct xml_dialect *dialect = w->envelope->dialect;
    for (size_t i = 0; i < dialect->flattened_count; i++) {
        const struct xml_flattened *flat = &dialect->flattened[i];
        if (strcmp(flat->member, name) == 0) {
            char entry[ELEMENT_NAME_BYTES];
            (void)snprintf(entry, sizeof(entry), "%sResultEntry", w->envelope->operation);
            put_items(w, container, flat->item != NULL ? flat->item : entry, flat->key, "Value");
            return;
        }
    }
    xml_begin(&w->xml, name);
    put_items(w, container, container->kind == VALUE_LIST ? "member" : "entry", "key", "value");
    xml_end(&w->xml);
}

static void put_members(struct writer *w, const struct value *structure)
{
    VALUE_FOR_EACH(member, structure)
    {
        put_value(w, (const char *)member->name.data, member);
    }
}

static void put_value(struct writer *w, const char *name, const struct value *value)
{
    char number[NUMBER_BYTES];
    switch (value->kind) {
    case VALUE_NULL:
        break;
    case VALUE_BOOL:
        xml_string(&w->xml, name, value->truth ? "true" : "false");
        break;
    case VALUE_INT:
        (void)snprintf(number, sizeof(number), "%" PRId64, value->number);
        xml_string(&w->xml, name, number);
        break;
    case VALUE_REAL:
        (void)snprintf(number, sizeof(number), "%.17g", value->real);
        xml_string(&w->xml, name, number);
        break;
    case VALUE_STRING:
        xml_text(&w->xml, name, value->bytes);
        break;
    case VALUE_BLOB:
        xml_base64(&w->xml, name, value->bytes);
        break;
    case VALUE_TIME:
        xml_time(&w->xml, name, (uint64_t)value->number);
        break;
    case VALUE_LIST:
    case VALUE_MAP:
        put_container(w, name, value);
        break;
    case VALUE_STRUCT:
        xml_begin(&w->xml, name);
        put_members(w, value);
        xml_end(&w->xml);
        break;
    }
}

enum status body_encode(enum aws_protocol protocol, const struct body_envelope *envelope,
                        const struct value *output, struct buf *out)
{
    static const struct value empty = {.kind = VALUE_STRUCT};
    if (protocol != AWS_QUERY) {
        output = output != NULL ? output : &empty;
        return protocol == AWS_CBOR ? cbor_v2_encode(output, out) : json_encode(output, out);
    }
    struct writer w = {.xml = xml_writer(out), .envelope = envelope};
    xml_response_begin(&w.xml, envelope->operation, envelope->dialect->xmlns);
    if (output != NULL) {
        xml_result_begin(&w.xml, envelope->operation);
        put_members(&w, output);
        xml_end(&w.xml);
    }
    xml_response_end(&w.xml, envelope->request_id);
    return xml_finish(&w.xml);
}
