#include "apps/status/prom.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* Behind the name of a line that is a sample of it; NULL: it is another line. */
static const char *behind_name(const char *line, const char *name)
{
    size_t size = strlen(name);
    bool same = strncmp(line, name, size) == 0 && (line[size] == ' ' || line[size] == '{');
    return same ? line + size : NULL;
}

/* Behind the label's closing quote; `at` is behind the opening one. */
static const char *take_value(const char *at, char *out, size_t capacity)
{
    size_t size = 0;
    while (*at != '\0' && *at != '\n' && *at != '"') {
        if (*at == '\\' && at[1] != '\0' && at[1] != '\n') {
            at++;
        }
        if (size + 1 < capacity) {
            out[size++] = *at;
        }
        at++;
    }
    out[size] = '\0';
    return *at == '"' ? at + 1 : at;
}

/* Behind the closing brace. */
static const char *take_labels(const char *at, const char *label, char out[PROM_LABEL_BYTES])
{
    char ignored[PROM_LABEL_BYTES];
    size_t size = strlen(label);
    at++;
    while (*at != '\0' && *at != '\n' && *at != '}') {
        const char *equals = at + strcspn(at, "=\n}");
        if (equals[0] != '=' || equals[1] != '"') {
            return at + strcspn(at, "\n");
        }
        bool wanted = (size_t)(equals - at) == size && memcmp(at, label, size) == 0;
        at = take_value(equals + 2, wanted ? out : ignored, PROM_LABEL_BYTES);
        at += *at == ',' ? 1 : 0;
    }
    return *at == '}' ? at + 1 : at;
}

bool prom_next(const char **at, const char *name, const char *label,
               char out_label[PROM_LABEL_BYTES], double *out_value)
{
    for (const char *line = *at; *line != '\0';) {
        const char *end = line + strcspn(line, "\n");
        const char *next = *end == '\n' ? end + 1 : end;
        const char *rest = behind_name(line, name);
        if (rest != NULL) {
            out_label[0] = '\0';
            if (*rest == '{') {
                rest = take_labels(rest, label, out_label);
            }
            *out_value = strtod(rest, NULL);
            *at = next;
            return true;
        }
        line = next;
    }
    return false;
}

double prom_sum(const char *text, const char *name)
{
    char label[PROM_LABEL_BYTES];
    double sum = 0, value = 0;
    while (prom_next(&text, name, "", label, &value)) {
        sum += value;
    }
    return sum;
}

double prom_max(const char *text, const char *name)
{
    char label[PROM_LABEL_BYTES];
    double most = 0, value = 0;
    while (prom_next(&text, name, "", label, &value)) {
        most = value > most ? value : most;
    }
    return most;
}

/* ---- all of it ---- */

/* Behind the closing brace, or where it is broken. */
static const char *labels_as_json(const char *at, struct json *json)
{
    enum { VALUE_BYTES = 1024 };
    char value[VALUE_BYTES];
    while (*at != '\0' && *at != '\n' && *at != '}') {
        size_t size = strcspn(at, "=\n}");
        if (at[size] != '=' || at[size + 1] != '"') {
            return at;
        }
        json_key(json, bytes_of(at, size));
        at = take_value(at + size + 2, value, sizeof(value));
        json_string(json, NULL, value);
        at += *at == ',' ? 1 : 0;
    }
    return *at == '}' ? at + 1 : at;
}

static void sample_as_json(const char *line, struct json *json)
{
    size_t size = strcspn(line, " {\n");
    const char *rest = line + size;
    json_object_begin(json, NULL);
    json_text(json, "name", bytes_of(line, size));
    json_object_begin(json, "labels");
    if (*rest == '{') {
        rest = labels_as_json(rest + 1, json);
    }
    json_object_end(json);
    rest += *rest == ' ';
    if (strchr("-0123456789", *rest) != NULL && *rest != '\0' && isfinite(strtod(rest, NULL))) {
        json_raw(json, "value", bytes_of(rest, strcspn(rest, " \n")));
    } else {
        json_null(json, "value");
    }
    json_object_end(json);
}

void prom_as_json(const char *text, struct json *json)
{
    while (*text != '\0') {
        size_t size = strcspn(text, "\n");
        if (size > 0 && *text != '#') {
            sample_as_json(text, json);
        }
        text += size + (text[size] == '\n');
    }
}
