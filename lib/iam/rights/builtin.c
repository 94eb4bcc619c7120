#include <string.h>

#include "lib/iam/rights/private.h"

#define ALLOW(actions)                                                                   \
    "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", \"Action\": " \
    "[" actions "], \"Resource\": \"*\"}]}"

const struct rights_builtin rights_builtins[] = {
    {"AdministratorAccess", "Everything, rights included.", ALLOW("\"*\"")},
    {"AmazonKinesisFirehoseFullAccess", "All delivery streams.", ALLOW("\"firehose:*\"")},
    {"AmazonKinesisFullAccess", "All streams.", ALLOW("\"kinesis:*\"")},
    {"AmazonKinesisReadOnlyAccess", "Reading all streams.",
     ALLOW("\"kinesis:Get*\", \"kinesis:List*\", \"kinesis:Describe*\"")},
    {"WeirFullAccess", "What every access key and certificate could do before there were rights.",
     ALLOW("\"kinesis:*\", \"firehose:*\", \"kinesisanalytics:*\", \"dynamodb:*\", "
           "\"cloudwatch:*\", \"kms:GenerateDataKey\", \"kms:Decrypt\", \"kms:DescribeKey\", "
           "\"iam:PassRole\", \"weir:*Application\", \"weir:DescribeCluster\"")},
};

const size_t rights_builtin_count = sizeof(rights_builtins) / sizeof(rights_builtins[0]);

const struct rights_builtin *rights_builtin(const char *arn)
{
    size_t size = strlen(RIGHTS_BUILTIN_ARN);
    for (size_t i = 0; i < rights_builtin_count; i++) {
        if (strncmp(arn, RIGHTS_BUILTIN_ARN, size) == 0 &&
            strcmp(arn + size, rights_builtins[i].name) == 0) {
            return &rights_builtins[i];
        }
    }
    return NULL;
}
