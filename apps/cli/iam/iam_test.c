/* weirctl iam test: policies tried on cases, without a cluster. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/input.h"
#include "apps/cli/common/print.h"
#include "apps/cli/iam/iam.h"
#include "base/split.h"
#include "base/text.h"
#include "lib/iam/cases.h"

enum { FILE_MAX = 256 * 1024 * 1024 };

enum status iam_read_file(const struct program *program, const char *path, struct buf *out,
                          struct error *error)
{
    enum status status = input_read_text(program, path, FILE_MAX, out, error);
    if (status == STATUS_OK && out->size >= FILE_MAX) {
        return error_set(error, STATUS_IO, "%s is longer than 256 MiB", path);
    }
    buf_consume(out, utf8_mark(buf_bytes(out)));
    return status == STATUS_NOT_FOUND ? STATUS_IO : status;
}

static int print_json(const struct program *program, struct bytes lines, struct iam_tally tally)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_number(&json, "cases", tally.cases);
    json_number(&json, "wrong", tally.wrong);
    json_array_begin(&json, "results");
    while (lines.size > 0) {
        json_text(&json, NULL, bytes_split(&lines, '\n'));
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_iam_test(struct program *program, const char *const *words)
{
    struct buf file = {0}, lines = {0};
    struct iam_tally tally = {0};
    struct error error;
    enum status status = iam_read_file(program, words[0], &file, &error);
    if (status == STATUS_OK) {
        status = iam_run_cases(buf_bytes(&file), &lines, &tally, &error);
    }
    int code = EXIT_CODE_OK;
    if (program->json && status == STATUS_OK) {
        code = print_json(program, buf_bytes(&lines), tally);
    } else if (!program->json && lines.size > 0) {
        (void)print_lines(stdout, buf_bytes(&lines));
    }
    if (status != STATUS_OK) {
        code = program_fail(program, status == STATUS_INVALID ? WEIR_INVALID : WEIR_IO, "%s",
                            error.text);
    } else if (tally.wrong > 0) {
        code = program_fail(program, WEIR_INTERNAL, "%u of %u cases are not as expected",
                            tally.wrong, tally.cases);
    }
    buf_release(&file);
    buf_release(&lines);
    return code;
}
