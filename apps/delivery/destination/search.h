/* Elasticsearch and OpenSearch: _bulk, where a document's id is its record's name. */
#pragma once

#include <stdint.h>

/* What the error of one item of a _bulk response is about. Pure. */
enum search_blame { SEARCH_BLAMES_DOCUMENT, SEARCH_BLAMES_INDEX, SEARCH_BLAMES_EITHER };
enum search_blame search_blame(int64_t code, const char *type, const char *reason);
