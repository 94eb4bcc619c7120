/* Which errors of a search service are about one document. */
#include "apps/delivery/destination/search.h"

#include "tests/support/test.h"

TEST(an_item_blames_its_document_for_its_contents_only)
{
    static const struct {
        int64_t code;
        const char *type, *reason;
        enum search_blame blame;
    } all[] = {
        {400, "mapper_parsing_exception", "failed to parse field [n]", SEARCH_BLAMES_DOCUMENT},
        {400, "document_parsing_exception", "failed to parse", SEARCH_BLAMES_DOCUMENT},
        {400, "strict_dynamic_mapping_exception", "mapping set to strict", SEARCH_BLAMES_DOCUMENT},
        {400, "illegal_argument_exception", "Limit of total fields [1000] has been exceeded",
         SEARCH_BLAMES_DOCUMENT},
        {500, "fail_processor_exception", "no user", SEARCH_BLAMES_DOCUMENT},
        {400, "index_closed_exception", "closed", SEARCH_BLAMES_INDEX},
        {400, "invalid_index_name_exception", "must be lowercase", SEARCH_BLAMES_INDEX},
        {400, "validation_exception", "this action would add [2] shards", SEARCH_BLAMES_INDEX},
        {400, "illegal_argument_exception", "no write index is defined for alias [logs]",
         SEARCH_BLAMES_INDEX},
        {400, "illegal_argument_exception", "pipeline with id [geo] does not exist",
         SEARCH_BLAMES_INDEX},
        {400, "mapper_parsing_exception", "Failed to parse mapping: analyzer [x] is not configured",
         SEARCH_BLAMES_INDEX},
        {403, "cluster_block_exception", "read-only", SEARCH_BLAMES_INDEX},
        {429, "es_rejected_execution_exception", "the queue is full", SEARCH_BLAMES_INDEX},
        {503, "unavailable_shards_exception", "primary shard is not active", SEARCH_BLAMES_INDEX},
        {400, "exception_of_a_plugin", "no", SEARCH_BLAMES_EITHER},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        if (search_blame(all[i].code, all[i].type, all[i].reason) != all[i].blame) {
            fail_msg("%s: %s", all[i].type, all[i].reason);
        }
    }
}
