#include "lib/sql/operator/zones.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/sql/operator/functions.h"

struct loaded_zone {
    struct loaded_zone *next;
    struct zone *zone;
};

void zones_release(struct loaded_zone **list)
{
    while (*list) {
        struct loaded_zone *first = *list;
        *list = first->next;
        zone_free(first->zone);
        free(first);
    }
}

static enum status find_or_load(struct zone_argument *argument, const char *name,
                                struct error *error)
{
    struct loaded_zone **at = argument->loaded;
    while (*at && strcmp(zone_name((*at)->zone), name) != 0) {
        at = &(*at)->next;
    }
    if (!*at) {
        struct zone *zone;
        errno = 0;
        enum status status = zone_load(name, &zone, error);
        if (status != STATUS_OK) {
            return errno == EMFILE || errno == ENFILE ? STATUS_NO_MEMORY : status;
        }
        *at = calloc(1, sizeof(**at));
        if (!*at) {
            zone_free(zone);
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        (*at)->zone = zone;
    }
    argument->zone = (*at)->zone;
    return STATUS_OK;
}

enum status zone_select(struct zone_argument *argument, struct bytes name, struct error *error)
{
    static const char midnight[] = "1970-01-01 00:00 ";
    char text[sizeof(midnight) + ZONE_NAME_BYTES];
    const char *own = text + strlen(midnight);
    int64_t ms;
    (void)snprintf(text, sizeof(text), "%s%.*s", midnight, (int)name.size,
                   name.size > 0 ? (const char *)name.data : "");
    bool is_whole = strlen(own) == name.size && strspn(own, " ") < name.size;
    if (is_whole && time_parse(TYPE_TIMESTAMP, bytes_of_string(text), &ms)) {
        argument->zone = NULL;
        argument->fixed.offset_s = (int32_t)(-ms / MS_SECOND);
        (void)snprintf(argument->fixed.abbreviation, ZONE_SHORT_BYTES, "%.*s", ZONE_SHORT_BYTES - 1,
                       own);
        return STATUS_OK;
    }
    /* With one spelling for each file, records cannot make the list longer than the database. */
    if (!is_whole || !zone_name_is_good(own) || strstr(own, "//")) {
        return error_set(error, STATUS_INVALID, "this is no name of a time zone");
    }
    return find_or_load(argument, own, error);
}

/* ---- functions ---- */

static enum fault select_for_row(const struct scalar *s, const union cell *a)
{
    struct zone_argument *argument = *s->memory;
    struct error error;
    enum status status = argument->is_constant
                             ? STATUS_OK
                             : zone_select(argument, a[s->e->argument_count - 1].text, &error);
    return status == STATUS_OK          ? FAULT_NONE
           : status == STATUS_NO_MEMORY ? FAULT_MEMORY
                                        : FAULT_INVALID_ARGUMENT;
}

static struct zone_at rule_at(const struct scalar *s, int64_t utc_ms)
{
    const struct zone_argument *argument = *s->memory;
    struct zone_at at = argument->fixed;
    if (argument->zone) {
        zone_find(argument->zone, floor_to(utc_ms, MS_SECOND) / MS_SECOND, &at);
    }
    return at;
}

static int64_t offset_at(const struct scalar *s, int64_t utc_ms)
{
    return (int64_t)rule_at(s, utc_ms).offset_s * MS_SECOND;
}

/* A local time that occurs twice, or not at all, takes the offset from before the change. */
static int64_t utc_of(const struct scalar *s, int64_t local)
{
    int64_t before = offset_at(s, local - MS_DAY), after = offset_at(s, local + MS_DAY);
    bool is_after = offset_at(s, local - before) != before && offset_at(s, local - after) == after;
    return local - (is_after ? after : before);
}

enum fault scalar_to_local_time(struct scalar *s, const union cell *a, union cell *out)
{
    enum fault fault = select_for_row(s, a);
    return fault != FAULT_NONE ? fault
                               : time_result(a[0].integer + offset_at(s, a[0].integer), out);
}

enum fault scalar_from_local_time(struct scalar *s, const union cell *a, union cell *out)
{
    enum fault fault = select_for_row(s, a);
    return fault != FAULT_NONE ? fault : time_result(utc_of(s, a[0].integer), out);
}

enum fault scalar_floor_in_zone(struct scalar *s, const union cell *a, union cell *out)
{
    enum fault fault = select_for_row(s, a);
    if (fault != FAULT_NONE) {
        return fault;
    }
    int64_t offset = offset_at(s, a[0].integer);
    return time_result(floor_to(a[0].integer + offset, s->e->parameter) - offset, out);
}

enum fault scalar_format_in_zone(struct scalar *s, const union cell *a, union cell *out)
{
    enum fault fault = select_for_row(s, a);
    const struct zone_at at = rule_at(s, a[1].integer);
    int64_t local = a[1].integer + (int64_t)at.offset_s * MS_SECOND;
    if (fault != FAULT_NONE) {
        return fault;
    }
    const struct zone_argument *argument = *s->memory;
    const struct time_pattern pattern = {.dialect = argument->dialect, .rest = a[0].text};
    const struct zoned_time time = {
        .local_ms = local, .offset_s = at.offset_s, .abbreviation = at.abbreviation};
    return time_is_valid(local) ? time_format_print(s, pattern, &time, out) : FAULT_OVERFLOW;
}

enum fault scalar_parse_in_zone(struct scalar *s, const union cell *a, union cell *out)
{
    enum fault fault = select_for_row(s, a);
    fault = fault != FAULT_NONE ? fault : scalar_char_to_timestamp(s, a, out);
    const struct time_pattern pattern = {.dialect = TIME_DIALECT_SQL, .rest = a[0].text};
    return fault != FAULT_NONE || time_pattern_count(pattern, "zZX") > 0
               ? fault
               : time_result(utc_of(s, out->integer), out);
}
