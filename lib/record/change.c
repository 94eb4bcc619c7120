#include "lib/record/change.h"

#include "lib/record/names.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"

bool change_text_deletes(struct bytes text)
{
    int64_t truth = 0;
    return text.size > 0 && scalar_read_boolean(scalar_trimmed(text), &truth) == NULL && truth != 0;
}

bool change_is_deletion(struct bytes object)
{
    if (object.size == 0 || memmem(object.data, object.size, "\"__", 3) == NULL) {
        return false;
    }
    struct json_reader json = scan_of(scan_trimmed(object), NULL);
    struct scan_string name;
    struct bytes value;
    bool is_deletion = false;
    for (bool more = json_take(&json, '{');
         more && scan_name(&json, &name) && scan_value(&json, &value);
         more = json_take(&json, ',')) {
        if (names_match(name.raw, bytes_of_string(CHANGE_DELETED))) {
            is_deletion = change_text_deletes(
                value.data[0] == '"' ? bytes_of(value.data + 1, value.size - 2) : value);
        }
    }
    return is_deletion;
}

bool change_is_tombstone(struct bytes record)
{
    record = record.size > 0 ? scalar_trimmed(record) : record;
    return record.size == 0 || bytes_equal(record, bytes_of_string("null"));
}
