/* AWS's managed policies that the roles of producers and consumers have, each with only what it allows
 * of the services here. */
#include <string.h>

#include "lib/iam/rights/private.h"

#define ALLOW(actions)                                                                   \
    "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", \"Action\": " \
    "[" actions "], \"Resource\": \"*\"}]}"

/* About other services only. A document needs an action: it gets one of them. */
#define INERT(path, name, action)                                         \
    {                                                                     \
        path, name, "Allows nothing here.", ALLOW("\"" action "\""), true \
    }

#define VIEWING                                                                                 \
    "\"cloudwatch:Get*\", \"cloudwatch:List*\", \"dynamodb:Describe*\", \"dynamodb:List*\", "   \
    "\"firehose:Describe*\", \"firehose:List*\", \"kinesis:Describe*\", \"kinesis:List*\", "    \
    "\"kinesisanalytics:Describe*\", \"kinesisanalytics:List*\", \"sns:Get*\", \"sns:List*\", " \
    "\"sqs:Get*\", \"sqs:List*\", \"weir:Describe*\", \"weir:ListEvents\", "                    \
    "\"lambda:Get*\", \"lambda:List*\", \"kafka-cluster:Describe*\""

#define BESIDE_LAMBDA                                                                       \
    "\"cloudwatch:GetMetricData\", \"cloudwatch:ListMetrics\", \"kms:ListAliases\", "       \
    "\"iam:GetPolicy\", \"iam:GetPolicyVersion\", \"iam:GetRole\", \"iam:GetRolePolicy\", " \
    "\"iam:ListAttachedRolePolicies\", \"iam:ListRolePolicies\", \"iam:ListRoles\""

/* Sorted as by strcmp(). */
const struct rights_builtin rights_builtins[] = {
    {"/", "AWSDenyAll", "Denies everything.",
     "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Deny\", \"Action\": \"*\", "
     "\"Resource\": \"*\"}]}",
     false},
    INERT("/", "AWSGlueSchemaRegistryFullAccess", "glue:*Schema*"),
    INERT("/", "AWSGlueSchemaRegistryReadonlyAccess", "glue:GetSchema*"),
    {"/service-role/", "AWSGlueServiceRole", "Publishing metrics, and reading roles.",
     ALLOW("\"cloudwatch:PutMetricData\", \"iam:GetRole\", \"iam:GetRolePolicy\", "
           "\"iam:ListRolePolicies\""),
     false},
    {"/", "AWSKeyManagementServicePowerUser", "Creating and describing keys.",
     ALLOW("\"kms:CreateAlias\", \"kms:CreateKey\", \"kms:DeleteAlias\", \"kms:Describe*\", "
           "\"kms:Get*\", \"kms:List*\", \"kms:TagResource\", \"kms:UntagResource\", "
           "\"iam:ListGroups\", \"iam:ListRoles\", \"iam:ListUsers\""),
     false},
    INERT("/service-role/", "AWSLambdaBasicExecutionRole", "logs:PutLogEvents"),
    INERT("/service-role/", "AWSLambdaDynamoDBExecutionRole", "logs:PutLogEvents"),
    INERT("/service-role/", "AWSLambdaENIManagementAccess", "ec2:CreateNetworkInterface"),
    INERT("/", "AWSLambdaExecute", "logs:*"),
    {"/", "AWSLambdaInvocation-DynamoDB", "Naming any function as a subscriber.",
     ALLOW("\"lambda:InvokeFunction\""), false},
    {"/service-role/", "AWSLambdaKinesisExecutionRole", "Reading all streams.",
     ALLOW("\"kinesis:ListStreams\", \"kinesis:DescribeStream\", "
           "\"kinesis:DescribeStreamSummary\", \"kinesis:GetRecords\", "
           "\"kinesis:GetShardIterator\", \"kinesis:ListShards\", "
           "\"kinesis:SubscribeToShard\""),
     false},
    {"/service-role/", "AWSLambdaRole", "Naming any function as a subscriber.",
     ALLOW("\"lambda:InvokeFunction\""), false},
    {"/service-role/", "AWSLambdaSQSQueueExecutionRole", "Consuming from all queues.",
     ALLOW("\"sqs:ReceiveMessage\", \"sqs:DeleteMessage\", \"sqs:GetQueueAttributes\""), false},
    INERT("/service-role/", "AWSLambdaVPCAccessExecutionRole", "ec2:CreateNetworkInterface"),
    {"/", "AWSLambda_FullAccess", "All functions and event source mappings.",
     ALLOW("\"lambda:*\", " BESIDE_LAMBDA), false},
    {"/", "AWSLambda_ReadOnlyAccess", "Describing all event source mappings.",
     ALLOW("\"lambda:Get*\", \"lambda:List*\", " BESIDE_LAMBDA), false},
    INERT("/", "AWSXRayDaemonWriteAccess", "xray:PutTraceSegments"),
    INERT("/", "AWSXrayWriteOnlyAccess", "xray:PutTraceSegments"),
    {"/", "AdministratorAccess", "Everything, rights included.", ALLOW("\"*\""), false},
    INERT("/service-role/", "AmazonAPIGatewayPushToCloudWatchLogs", "logs:PutLogEvents"),
    {"/", "AmazonDynamoDBFullAccess", "All tables.",
     ALLOW("\"dynamodb:*\", \"cloudwatch:GetMetricStatistics\", "
           "\"cloudwatch:GetMetricData\", \"cloudwatch:ListMetrics\", \"iam:GetRole\", "
           "\"iam:ListRoles\", \"kms:DescribeKey\", \"kms:ListAliases\", "
           "\"kinesis:ListStreams\", \"kinesis:DescribeStream\", "
           "\"kinesis:DescribeStreamSummary\""),
     false},
    {"/", "AmazonDynamoDBFullAccess_v2", "All tables.",
     ALLOW("\"dynamodb:*\", \"cloudwatch:GetMetricStatistics\", "
           "\"cloudwatch:GetMetricData\", \"iam:ListRoles\", \"kms:DescribeKey\", "
           "\"kms:ListAliases\", \"kinesis:ListStreams\", \"kinesis:DescribeStream\", "
           "\"kinesis:DescribeStreamSummary\""),
     false},
    {"/", "AmazonDynamoDBReadOnlyAccess", "Reading all tables.",
     ALLOW("\"dynamodb:BatchGetItem\", \"dynamodb:Describe*\", \"dynamodb:List*\", "
           "\"dynamodb:GetItem\", \"dynamodb:Query\", \"dynamodb:Scan\", "
           "\"cloudwatch:GetMetricStatistics\", \"cloudwatch:GetMetricData\", "
           "\"cloudwatch:ListMetrics\", \"iam:GetRole\", \"iam:ListRoles\", "
           "\"kms:DescribeKey\", \"kms:ListAliases\", \"kinesis:ListStreams\", "
           "\"kinesis:DescribeStream\", \"kinesis:DescribeStreamSummary\""),
     false},
    INERT("/", "AmazonEC2ContainerRegistryFullAccess", "ecr:*"),
    INERT("/", "AmazonEC2ContainerRegistryPowerUser", "ecr:PutImage"),
    INERT("/", "AmazonEC2ContainerRegistryPullOnly", "ecr:BatchGetImage"),
    INERT("/", "AmazonEC2ContainerRegistryReadOnly", "ecr:BatchGetImage"),
    INERT("/service-role/", "AmazonEC2ContainerServiceforEC2Role", "ecs:Poll"),
    {"/service-role/", "AmazonEC2RoleforSSM", "Publishing metrics.",
     ALLOW("\"cloudwatch:PutMetricData\""), false},
    INERT("/service-role/", "AmazonECSTaskExecutionRolePolicy", "ecr:BatchGetImage"),
    INERT("/", "AmazonEKSWorkerNodePolicy", "eks:DescribeCluster"),
    INERT("/", "AmazonEKS_CNI_Policy", "ec2:CreateNetworkInterface"),
    {"/service-role/", "AmazonElasticMapReduceforEC2Role",
     "All tables, queues and metrics, and using all streams.",
     ALLOW("\"cloudwatch:*\", \"dynamodb:*\", \"kinesis:CreateStream\", "
           "\"kinesis:DeleteStream\", \"kinesis:DescribeStream\", \"kinesis:GetRecords\", "
           "\"kinesis:GetShardIterator\", \"kinesis:MergeShards\", \"kinesis:PutRecord\", "
           "\"kinesis:SplitShard\", \"sqs:*\""),
     false},
    {"/", "AmazonKinesisAnalyticsFullAccess", "All SQL applications.",
     ALLOW("\"kinesisanalytics:*\", \"kinesis:CreateStream\", \"kinesis:DeleteStream\", "
           "\"kinesis:DescribeStream\", \"kinesis:ListStreams\", \"kinesis:PutRecord\", "
           "\"kinesis:PutRecords\", \"firehose:DescribeDeliveryStream\", "
           "\"firehose:ListDeliveryStreams\", \"cloudwatch:GetMetricStatistics\", "
           "\"cloudwatch:ListMetrics\", \"iam:ListPolicyVersions\", \"iam:ListRoles\""),
     false},
    {"/", "AmazonKinesisAnalyticsReadOnly", "Describing all SQL applications.",
     ALLOW("\"kinesisanalytics:Describe*\", \"kinesisanalytics:List*\", "
           "\"kinesis:DescribeStream\", \"kinesis:ListStreams\", "
           "\"firehose:DescribeDeliveryStream\", \"firehose:ListDeliveryStreams\", "
           "\"cloudwatch:GetMetricStatistics\", \"cloudwatch:ListMetrics\", "
           "\"iam:ListPolicyVersions\", \"iam:ListRoles\""),
     false},
    {"/", "AmazonKinesisFirehoseFullAccess", "All delivery streams.", ALLOW("\"firehose:*\""),
     false},
    {"/", "AmazonKinesisFirehoseReadOnlyAccess", "Describing all delivery streams.",
     ALLOW("\"firehose:Describe*\", \"firehose:List*\""), false},
    {"/", "AmazonKinesisFullAccess", "All streams.", ALLOW("\"kinesis:*\""), false},
    {"/", "AmazonKinesisReadOnlyAccess", "Reading all streams.",
     ALLOW("\"kinesis:Get*\", \"kinesis:List*\", \"kinesis:Describe*\""), false},
    INERT("/", "AmazonOpenSearchServiceFullAccess", "es:*"),
    INERT("/", "AmazonS3FullAccess", "s3:*"),
    INERT("/", "AmazonS3ReadOnlyAccess", "s3:Get*"),
    {"/", "AmazonSNSFullAccess", "All topics.", ALLOW("\"sns:*\""), false},
    {"/", "AmazonSNSReadOnlyAccess", "Describing all topics.", ALLOW("\"sns:Get*\", \"sns:List*\""),
     false},
    {"/", "AmazonSQSFullAccess", "All queues.", ALLOW("\"sqs:*\""), false},
    {"/", "AmazonSQSReadOnlyAccess", "Describing all queues.", ALLOW("\"sqs:Get*\", \"sqs:List*\""),
     false},
    INERT("/", "AmazonSSMManagedInstanceCore", "ssm:UpdateInstanceInformation"),
    INERT("/", "AmazonSSMReadOnlyAccess", "ssm:Get*"),
    {"/", "CloudWatchAgentServerPolicy", "Publishing metrics.",
     ALLOW("\"cloudwatch:PutMetricData\""), false},
    {"/service-role/", "CloudWatchEventsInvocationAccess",
     "Putting single records into all streams.", ALLOW("\"kinesis:PutRecord\""), false},
    {"/", "CloudWatchFullAccess", "All metrics.",
     ALLOW("\"cloudwatch:*\", \"iam:GetPolicy\", \"iam:GetPolicyVersion\", \"iam:GetRole\""),
     false},
    {"/", "CloudWatchFullAccessV2", "All metrics.",
     ALLOW("\"cloudwatch:*\", \"iam:GetPolicy\", \"iam:GetPolicyVersion\", \"iam:GetRole\""),
     false},
    INERT("/", "CloudWatchLambdaInsightsExecutionRolePolicy", "logs:PutLogEvents"),
    INERT("/", "CloudWatchLogsFullAccess", "logs:*"),
    {"/", "CloudWatchReadOnlyAccess", "Reading all metrics.",
     ALLOW("\"cloudwatch:Describe*\", \"cloudwatch:Get*\", \"cloudwatch:List*\""), false},
    {"/", "IAMFullAccess", "All users, groups, roles and policies.", ALLOW("\"iam:*\""), false},
    {"/", "IAMReadOnlyAccess", "Reading users, groups, roles and policies.",
     ALLOW("\"iam:Get*\", \"iam:List*\", \"iam:SimulateCustomPolicy\", "
           "\"iam:SimulatePrincipalPolicy\""),
     false},
    {"/", "PowerUserAccess", "All AWS services but IAM, and running native consumers.",
     "{\"Version\": \"2012-10-17\", \"Statement\": [{\"Effect\": \"Allow\", \"NotAction\": "
     "[\"iam:*\", \"weir:*\"], \"Resource\": \"*\"}, {\"Effect\": \"Allow\", \"Action\": "
     "[\"iam:ListRoles\", \"weir:*Application\", \"weir:DescribeCluster\"], \"Resource\": \"*\"}]}",
     false},
    {"/", "ReadOnlyAccess", "Reading everything.",
     ALLOW("\"cloudwatch:Describe*\", \"cloudwatch:Get*\", \"cloudwatch:List*\", "
           "\"dynamodb:BatchGet*\", \"dynamodb:Describe*\", \"dynamodb:Get*\", "
           "\"dynamodb:List*\", \"dynamodb:Query\", \"dynamodb:Scan\", "
           "\"firehose:Describe*\", \"firehose:List*\", \"iam:Get*\", \"iam:List*\", "
           "\"iam:Simulate*\", \"kinesis:Describe*\", \"kinesis:Get*\", \"kinesis:List*\", "
           "\"kinesisanalytics:Describe*\", \"kinesisanalytics:Discover*\", "
           "\"kinesisanalytics:List*\", \"kms:Describe*\", \"kms:Get*\", \"kms:List*\", "
           "\"sqs:Get*\", \"sqs:List*\", \"sqs:Receive*\", \"sns:Get*\", \"sns:List*\", "
           "\"lambda:Get*\", \"lambda:List*\", \"kafka-cluster:Describe*\""),
     false},
    {"/", "SecretsManagerReadWrite", "Listing keys.",
     ALLOW("\"kms:DescribeKey\", \"kms:ListAliases\", \"kms:ListKeys\""), false},
    {"/", "WeirFullAccess",
     "What every access key and certificate could do before there were rights.",
     ALLOW("\"kinesis:*\", \"firehose:*\", \"kinesisanalytics:*\", \"dynamodb:*\", "
           "\"cloudwatch:*\", \"kms:GenerateDataKey\", \"kms:Decrypt\", \"kms:DescribeKey\", "
           "\"iam:PassRole\", \"weir:*Application\", \"weir:DescribeCluster\", \"sqs:*\", "
           "\"sns:*\", \"lambda:*\", \"kafka-cluster:*\""),
     false},
    {"/", "WeirOperator", "Viewing and operating the cluster, without records.",
     ALLOW(VIEWING ", \"weir:OperateCluster\", \"weir:ReadAudit\", \"weir:ReadLogs\", "
                   "\"kinesis:MergeShards\", \"kinesis:SplitShard\", \"kinesis:UpdateShardCount\", "
                   "\"kinesis:IncreaseStreamRetentionPeriod\", \"kinesis:UpdateStreamMode\", "
                   "\"weir:ReadUsage\""),
     false},
    {"/", "WeirViewer", "Viewing the cluster, without records.", ALLOW(VIEWING), false},
};

const size_t rights_builtin_count = sizeof(rights_builtins) / sizeof(rights_builtins[0]);

/* `text`: "service-role/NAME", or "NAME" if the path is "/". */
static const struct rights_builtin *find(const char *text, bool needs_path)
{
    for (size_t i = 0; i < rights_builtin_count; i++) {
        const struct rights_builtin *one = &rights_builtins[i];
        const char *folder = &one->path[1];
        size_t size = strlen(folder);
        if ((strncmp(text, folder, size) == 0 && strcmp(text + size, one->name) == 0) ||
            (!needs_path && strcmp(text, one->name) == 0)) {
            return one;
        }
    }
    return NULL;
}

const struct rights_builtin *rights_builtin(const char *arn)
{
    size_t size = strlen(RIGHTS_BUILTIN_ARN);
    return strncmp(arn, RIGHTS_BUILTIN_ARN, size) == 0 ? find(arn + size, true) : NULL;
}

const struct rights_builtin *rights_builtin_named(const char *name)
{
    return find(name, false);
}
