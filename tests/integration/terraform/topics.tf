data "aws_kms_alias" "topics" {
  name = "alias/aws/sns"
}

resource "aws_sns_topic" "events" {
  name              = "events"
  display_name      = "Size ${var.size}"
  signature_version = var.size
  kms_master_key_id = data.aws_kms_alias.topics.name
  tags              = { "size-${var.size}" = "yes" }
}

resource "aws_sns_topic" "ordered" {
  name                        = "ordered.fifo"
  fifo_topic                  = true
  content_based_deduplication = var.size == "1"
  archive_policy              = var.size == "1" ? jsonencode({ MessageRetentionPeriod = "1" }) : null # else it cannot be destroyed
}

resource "aws_sns_topic_policy" "events" {
  arn = aws_sns_topic.events.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "events.amazonaws.com" }
      Action    = "sns:Publish"
      Resource  = aws_sns_topic.events.arn
    }]
  })
}

resource "aws_sns_topic_subscription" "jobs" {
  topic_arn            = aws_sns_topic.events.arn
  protocol             = "sqs"
  endpoint             = aws_sqs_queue.jobs.arn
  raw_message_delivery = var.size == "1"
  filter_policy_scope  = "MessageBody"
  filter_policy        = jsonencode({ order = { size = [var.size] } })
  redrive_policy       = jsonencode({ deadLetterTargetArn = aws_sqs_queue.dead.arn })
}

resource "aws_sns_topic_data_protection_policy" "events" {
  arn = aws_sns_topic.events.arn
  policy = jsonencode({ Name = "size-${var.size}", Version = "2021-06-01", Statement = [{
    Operation      = { Deny = {} }
    Principal      = ["*"]
    DataDirection  = "Inbound"
    DataIdentifier = ["arn:aws:dataprotection::aws:data-identifier/EmailAddress"]
  }] })
}
