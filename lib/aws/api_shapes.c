#include "lib/aws/api_shapes.h"

#define API_SHAPE(name) api_shape_##name
#define API_PACKAGE     "com.amazonaws.kinesis.v20131202"
#include "lib/aws/api_define.def"

#include "lib/aws/api.def"

const struct api_operation api_operations[API_OPERATIONS] = {
#define OPERATION(operation, function, in, out, reply, on, limit, of) \
    {.name = #operation,                                              \
     .action = "kinesis:" #operation,                                 \
     .input = &api_shape_##in,                                        \
     .output = &api_shape_##out,                                      \
     .answer = API_ANSWER_##reply,                                    \
     .resource = API_RESOURCE_##on,                                   \
     .rate = (limit),                                                 \
     .per = API_PER_##of},
#include "lib/aws/api.def"
};

const struct shape_member *shape_member(const struct shape *structure, struct bytes name)
{
    for (uint32_t i = 0; i < structure->member_count; i++) {
        const struct shape_member *member = &structure->members[i];
        if (name.size && name.data[0] == (uint8_t)member->name[0] &&
            bytes_equal(name, bytes_of_string(member->name))) {
            return member;
        }
    }
    return NULL;
}

/* "PutRecord" of "Kinesis_20131202.PutRecord"; empty: it is of another service. */
static struct bytes name_in(struct bytes target)
{
    static const char service[] = "Kinesis_20131202.";
    const size_t length = sizeof service - 1;
    if (target.size <= length || memcmp(target.data, service, length) != 0) {
        return (struct bytes){0};
    }
    return bytes_of(target.data + length, target.size - length);
}

enum api_operation_id api_operation_find(struct bytes target)
{
    struct bytes name = name_in(target);
    unsigned id = 0;
    while (id < API_OPERATIONS && !bytes_equal(name, bytes_of_string(api_operations[id].name))) {
        id++;
    }
    return (enum api_operation_id)id;
}
