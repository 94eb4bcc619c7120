#include "lib/iam/operand.h"

#include "base/json_reader.h"
#include "lib/aws/api_time.h"

/* ---- numbers and times ---- */

static bool read_decimal(struct bytes text, int scale, int64_t *out)
{
    struct json_reader json = {.at = text.data, .end = text.data + text.size};
    struct json_decimal number;
    if (text.size == 0 || json_read_number(&json, &number) != STATUS_OK || json.at != json.end) {
        return false;
    }
    *out = json_integer(&number, scale);
    return true;
}

bool operand_number(struct bytes text, int64_t *out)
{
    return read_decimal(text, 3, out);
}

/* `count` digits, and the byte behind them when it is not 0. */
static bool take_digits(struct bytes *text, unsigned count, char behind, int *out)
{
    int value = 0;
    if (text->size < count + (behind != 0)) {
        return false;
    }
    for (unsigned i = 0; i < count; i++) {
        if (text->data[i] < '0' || text->data[i] > '9') {
            return false;
        }
        value = value * 10 + (text->data[i] - '0');
    }
    if (behind != 0 && text->data[count++] != (uint8_t)behind) {
        return false;
    }
    *text = bytes_of(text->data + count, text->size - count);
    *out = value;
    return true;
}

/* ".123" and more digits, of which three count. */
static bool take_fraction(struct bytes *text, int *out_ms)
{
    int scale = 100;
    *out_ms = 0;
    if (text->size == 0 || text->data[0] != '.') {
        return true;
    }
    *text = bytes_of(text->data + 1, text->size - 1);
    size_t before = text->size;
    while (text->size > 0 && text->data[0] >= '0' && text->data[0] <= '9') {
        *out_ms += scale * (text->data[0] - '0');
        scale /= 10;
        *text = bytes_of(text->data + 1, text->size - 1);
    }
    return text->size < before;
}

/* "Z", "+01:00", "+0100". In minutes. */
static bool take_zone(struct bytes *text, int *out)
{
    int hours, minutes;
    if (text->size == 1 && (text->data[0] | 0x20) == 'z') {
        text->size = 0;
        *out = 0;
        return true;
    }
    if (text->size == 0 || (text->data[0] != '+' && text->data[0] != '-')) {
        return false;
    }
    bool is_behind = text->data[0] == '-';
    *text = bytes_of(text->data + 1, text->size - 1);
    if (!take_digits(text, 2, text->size == 5 ? ':' : 0, &hours) ||
        !take_digits(text, 2, 0, &minutes) || minutes > 59) {
        return false;
    }
    *out = (is_behind ? -1 : 1) * (hours * 60 + minutes);
    return true;
}

bool operand_time(struct bytes text, int64_t *out)
{
    struct moment moment = {0};
    int fraction = 0, zone = 0;
    uint64_t ms;
    struct bytes rest = text;
    if (!take_digits(&rest, 4, '-', &moment.year)) {
        return read_decimal(text, 3, out);
    }
    bool is_good =
        take_digits(&rest, 2, '-', &moment.month) && take_digits(&rest, 2, 0, &moment.day);
    if (is_good && rest.size > 0) {
        is_good = (rest.data[0] | 0x20) == 't';
        rest = bytes_of(rest.data + 1, rest.size - 1);
        is_good = is_good && take_digits(&rest, 2, ':', &moment.hour) &&
                  take_digits(&rest, 2, 0, &moment.minute);
        if (is_good && rest.size > 0 && rest.data[0] == ':') {
            rest = bytes_of(rest.data + 1, rest.size - 1);
            is_good = take_digits(&rest, 2, 0, &moment.second) && take_fraction(&rest, &fraction);
        }
        is_good = is_good && take_zone(&rest, &zone);
    }
    if (!is_good || rest.size > 0 || !moment_unix_ms(&moment, &ms)) {
        return false;
    }
    *out = (int64_t)ms + fraction - (int64_t)zone * 60000;
    return true;
}
