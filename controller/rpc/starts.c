#include "controller/rpc/starts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { PATH_BYTES = 4096, LINE_BYTES = STARTS_TEXT_BYTES / STARTS_MAX };

const struct start *starts_find(const struct starts *starts, uint32_t id)
{
    for (uint32_t i = 0; i < starts->count; i++) {
        if (starts->start[i].id == id) {
            return &starts->start[i];
        }
    }
    return NULL;
}

static struct start *add(struct starts *starts)
{
    if (starts->count < STARTS_MAX) {
        return &starts->start[starts->count++];
    }
    struct start *oldest = &starts->start[0];
    for (uint32_t i = 1; i < starts->count; i++) {
        oldest = starts->start[i].id < oldest->id ? &starts->start[i] : oldest;
    }
    return oldest;
}

enum starts_verdict starts_note(struct starts *starts, const struct start *seen)
{
    const struct start *known = starts_find(starts, seen->id);
    if (known == NULL) {
        *add(starts) = *seen;
        return STARTS_NEW;
    }
    bool same = known->process == seen->process || known->process == 0 || seen->process == 0;
    if (seen->boot < known->boot || (seen->boot == known->boot && !same)) {
        return STARTS_AGAIN;
    }
    if (seen->boot == known->boot && (known->process == seen->process || seen->process == 0)) {
        return STARTS_KNOWN;
    }
    starts->start[known - starts->start] = *seen;
    return STARTS_NEW;
}

static size_t print_line(const struct start *s, char out[LINE_BYTES])
{
    return (size_t)snprintf(out, LINE_BYTES, "%" PRIu32 " %" PRIu64 " %016" PRIx64 "\n", s->id,
                            s->boot, s->process);
}

void starts_print(const struct starts *starts, char out[STARTS_TEXT_BYTES])
{
    char *end = out;
    *end = '\0';
    for (uint32_t i = 0; i < starts->count; i++) {
        end += print_line(&starts->start[i], end);
    }
}

void starts_parse(const char *text, struct starts *out)
{
    *out = (struct starts){.count = 0};
    while (*text != '\0') {
        struct start start;
        char line[LINE_BYTES];
        /* NOLINTNEXTLINE(cert-err34-c): what does not fit is not written like this */
        if (sscanf(text, "%" SCNu32 " %" SCNu64 " %" SCNx64, &start.id, &start.boot,
                   &start.process) == 3) {
            size_t size = print_line(&start, line);
            if (strncmp(text, line, size) == 0) {
                (void)starts_note(out, &start);
            }
        }
        const char *end = strchr(text, '\n');
        text = end == NULL ? "" : end + 1;
    }
}

void starts_load(const char *dir, const char *name, struct starts *out)
{
    char path[PATH_BYTES], text[STARTS_TEXT_BYTES] = "";
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
        (void)fclose(file);
    }
    starts_parse(text, out);
}

/* Not synced: this runs on the loop, and a power cut costs no more than the knowledge. */
enum status starts_save(const char *dir, const char *name, const struct starts *starts)
{
    char path[PATH_BYTES], temporary[PATH_BYTES + 4], text[STARTS_TEXT_BYTES];
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    (void)snprintf(temporary, sizeof(temporary), "%s.new", path);
    starts_print(starts, text);
    FILE *file = fopen(temporary, "we");
    if (file == NULL) {
        return STATUS_IO;
    }
    bool good = fputs(text, file) >= 0;
    good = fclose(file) == 0 && good;
    return good && rename(temporary, path) == 0 ? STATUS_OK : STATUS_IO;
}
