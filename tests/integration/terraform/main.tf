# What people have in their modules. Endpoint, region and key come from the environment.
variable "size" {}

data "aws_caller_identity" "me" {}

locals {
  lake = "arn:aws:iam::${data.aws_caller_identity.me.account_id}:role/lake"
  tags = { "cost:centre" = var.size }

  units = var.size == "1" ? 5 : null
}

data "aws_iam_policy_document" "key" {
  statement {
    actions   = ["kms:*"]
    resources = ["*"]
    principals {
      type        = "AWS"
      identifiers = ["arn:aws:iam::${data.aws_caller_identity.me.account_id}:root"]
    }
  }
  statement {
    sid       = "Size${var.size}"
    actions   = ["kms:Decrypt", "kms:GenerateDataKey*"]
    resources = ["*"]
    principals {
      type        = "Service"
      identifiers = ["sns.amazonaws.com"]
    }
  }
}

resource "aws_kms_key" "payments" {
  description             = "Size ${var.size}"
  deletion_window_in_days = 7
  enable_key_rotation     = true
  policy                  = data.aws_iam_policy_document.key.json
  tags                    = local.tags
}

resource "aws_kms_alias" "payments" {
  name          = "alias/payments"
  target_key_id = aws_kms_key.payments.key_id
}

resource "aws_kinesis_stream" "payments" {
  name            = "payments"
  shard_count     = 1
  encryption_type = "KMS"
  kms_key_id      = var.size == "1" ? aws_kms_key.payments.key_id : aws_kms_key.payments.arn
}

resource "aws_kinesis_stream" "orders" {
  name                = "orders"
  shard_count         = var.size
  retention_period    = 24 * var.size
  shard_level_metrics = ["IncomingBytes"]
  encryption_type     = "KMS"
  kms_key_id          = "alias/aws/kinesis"
  tags                = local.tags
}

resource "aws_kinesis_stream_consumer" "billing" {
  name       = "billing"
  stream_arn = aws_kinesis_stream.orders.arn
}

resource "aws_dynamodb_table" "leases" {
  name           = "billing"
  billing_mode   = local.units == null ? "PAY_PER_REQUEST" : "PROVISIONED"
  read_capacity  = local.units
  write_capacity = local.units
  hash_key       = "leaseKey"
  tags           = local.tags
  global_secondary_index {
    name            = "owners"
    hash_key        = "leaseOwner"
    projection_type = "KEYS_ONLY"
    read_capacity   = local.units
    write_capacity  = local.units
  }
  attribute {
    name = "leaseOwner"
    type = "S"
  }
  attribute {
    name = "leaseKey"
    type = "S"
  }
}

data "aws_iam_policy_document" "put" {
  statement {
    sid       = "Size${var.size}"
    actions   = ["kinesis:PutRecord", "kinesis:PutRecords"]
    resources = [aws_kinesis_stream.orders.arn]
  }
}

resource "aws_iam_policy" "put" {
  name        = "put-orders"
  description = "Puts orders"
  policy      = data.aws_iam_policy_document.put.json
  tags        = local.tags
}

resource "aws_iam_user" "shop" {
  name          = "shop"
  path          = "/apps/"
  force_destroy = true
  tags          = local.tags
}

resource "aws_iam_access_key" "shop" {
  user = aws_iam_user.shop.name
}

resource "aws_iam_user_policy_attachment" "shop" {
  user       = aws_iam_user.shop.name
  policy_arn = aws_iam_policy.put.arn
}

resource "aws_iam_group" "apps" {
  name = "apps"
}

resource "aws_iam_user_group_membership" "shop" {
  user   = aws_iam_user.shop.name
  groups = [aws_iam_group.apps.name]
}

resource "aws_iam_role" "loader" {
  name                 = "loader"
  description          = "Size ${var.size}"
  max_session_duration = 3600 * var.size
  tags                 = local.tags
  assume_role_policy = jsonencode({ Version = "2012-10-17", Statement = [
    { Effect = "Allow", Action = "sts:AssumeRole", Principal = { AWS = aws_iam_user.shop.arn } },
    { Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "firehose.amazonaws.com" } },
  ] })
}

resource "aws_iam_role_policy_attachment" "loader" {
  role       = aws_iam_role.loader.name
  policy_arn = aws_iam_policy.put.arn
}

resource "aws_iam_instance_profile" "loader" {
  name = "loader"
  role = aws_iam_role.loader.name
  tags = local.tags
}

resource "aws_iam_role_policy" "loader" {
  role   = aws_iam_role.loader.id
  policy = data.aws_iam_policy_document.put.json
}

resource "aws_kinesis_firehose_delivery_stream" "orders" {
  name        = "orders"
  destination = "extended_s3"
  tags        = local.tags
  kinesis_source_configuration {
    kinesis_stream_arn = aws_kinesis_stream.orders.arn
    role_arn           = local.lake
  }
  extended_s3_configuration {
    role_arn           = local.lake
    bucket_arn         = "arn:aws:s3:::raw"
    buffering_interval = var.size
  }
}

resource "aws_kinesis_firehose_delivery_stream" "logs" {
  name        = "logs"
  destination = "extended_s3"
  server_side_encryption {
    enabled = true
  }
  extended_s3_configuration {
    role_arn            = local.lake
    bucket_arn          = "arn:aws:s3:::logs"
    buffering_size      = 64 * var.size
    compression_format  = "GZIP"
    prefix              = "user=!{partitionKeyFromQuery:user}/"
    error_output_prefix = "errors/!{firehose:error-output-type}/"
    dynamic_partitioning_configuration {
      enabled = true
    }
    processing_configuration {
      enabled = true
      processors {
        type = "AppendDelimiterToRecord"
      }
      processors {
        type = "MetadataExtraction"
        parameters {
          parameter_name  = "JsonParsingEngine"
          parameter_value = "JQ-1.6"
        }
        parameters {
          parameter_name  = "MetadataExtractionQuery"
          parameter_value = "{user:.user}"
        }
      }
    }
  }
}

resource "aws_kinesis_firehose_delivery_stream" "events" {
  name        = "events"
  destination = "http_endpoint"
  http_endpoint_configuration {
    url            = "https://localhost/in"
    access_key     = "secret"
    role_arn       = local.lake
    buffering_size = var.size
    s3_configuration {
      role_arn   = local.lake
      bucket_arn = "arn:aws:s3:::failed"
    }
  }
}

resource "aws_kinesis_firehose_delivery_stream" "search" {
  name        = "search"
  destination = "splunk"
  server_side_encryption {
    enabled  = true
    key_type = "CUSTOMER_MANAGED_CMK"
    key_arn  = aws_kms_key.payments.arn
  }
  splunk_configuration {
    hec_endpoint = "https://localhost:8088"
    hec_token    = "secret"
    s3_configuration {
      role_arn   = local.lake
      bucket_arn = "arn:aws:s3:::failed"
    }
  }
}

output "key" {
  value     = [aws_iam_access_key.shop.id, aws_iam_access_key.shop.secret]
  sensitive = true
}

resource "aws_kinesis_firehose_delivery_stream" "customers" {
  name        = "customers"
  destination = "iceberg"
  iceberg_configuration {
    role_arn       = local.lake
    catalog_arn    = "arn:aws:glue:us-east-1:000000000000:catalog"
    buffering_size = var.size
    destination_table_configuration {
      database_name = "shop"
      table_name    = "customers"
      unique_keys   = ["id"]
    }
    s3_configuration {
      role_arn   = local.lake
      bucket_arn = "arn:aws:s3:::failed"
    }
  }
}
