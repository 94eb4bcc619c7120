/* A directory on the workers' machines. */
#include "lib/delivery/spec/usable.h"

static enum status check_folder_spec(const struct spec *spec, struct error *error)
{
    if (spec->storage_class[0] != '\0') {
        return error_set(error, STATUS_INVALID,
                         "the target %s is a directory, which has no storage class %s",
                         spec->target, spec->storage_class);
    }
    return spec_check_folder(spec, SPEC_PREFIX_DATA, spec->target, spec->kms_key, error);
}

const struct target_traits folder_traits = {.has_objects = true,
                                            .is_local = true,
                                            .adds_columns = TARGET_ADDS_COLUMNS,
                                            .check = target_check_directory,
                                            .check_spec = check_folder_spec};
