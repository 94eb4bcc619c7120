/* Writes the object that a delivery would: lines from stdin, the object to stdout, and what does not fit
 * its columns to stderr.
 *
 * usage: weir-object DEFINITION      such as {"source":"s","target":"t","columns":"n int"} */
#include <stdio.h>

#include "apps/delivery/format/format.h"
#include "apps/delivery/record/convert.h"
#include "base/cleanup.h"

static enum status gather(struct bundle *bundle)
{
    AUTO(free_pointer) char *line = NULL;
    size_t capacity = 0;
    ssize_t length = 0;
    const struct item item = {.arrival_ms = 1};
    struct group *group = bundle_group(bundle, NULL, NULL, 0, 1);
    enum status status = group == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    while (status == STATUS_OK && (length = getline(&line, &capacity, stdin)) > 0) {
        status = bundle_add(bundle, group, bytes_of(line, (size_t)length), bytes_of("", 0), &item);
    }
    return status;
}

int main(int argc, char **argv)
{
    static struct spec spec;
    AUTO(columns_release) struct columns columns = {0};
    AUTO(bundle_release) struct bundle bundle = {0};
    AUTO(buf_release) struct buf out = {0};
    AUTO(buf_release) struct buf failed = {0};
    struct error error = {0};
    enum status status = argc == 2 ? spec_parse(bytes_of_string(argv[1]), &spec, &error)
                                   : error_set(&error, STATUS_INVALID, "one definition");
    status = status == STATUS_OK ? gather(&bundle) : status;
    if (status == STATUS_OK && spec.columns[0] != '\0') {
        status = columns_parse(spec.columns, &columns, &error);
        status = status == STATUS_OK ? convert(&spec, &columns, &bundle.groups[0], &out, &failed)
                                     : status;
    } else if (status == STATUS_OK) {
        status = format_pack(spec.format, buf_bytes(&bundle.groups[0].data), &out);
    }
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "weir-object: %s: %s\n", status_text(status), error.text);
        return 1;
    }
    return fwrite(out.data, 1, out.size, stdout) != out.size ||
           fwrite(failed.data, 1, failed.size, stderr) != failed.size;
}
