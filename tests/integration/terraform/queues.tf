# After each change of a queue, the provider reads its attributes until they are what it has sent.
resource "aws_sqs_queue" "dead" {
  name              = "dead"
  kms_master_key_id = "alias/aws/sqs"
}

resource "aws_sqs_queue" "jobs" {
  name                       = "jobs"
  visibility_timeout_seconds = 60 * var.size
  sqs_managed_sse_enabled    = true
  redrive_policy             = jsonencode({ deadLetterTargetArn = aws_sqs_queue.dead.arn, maxReceiveCount = tonumber(var.size) })
  tags                       = { "size-${var.size}" = "yes" }
}

resource "aws_sqs_queue" "ordered" {
  name                        = "ordered.fifo"
  fifo_queue                  = true
  content_based_deduplication = var.size == "1"
  deduplication_scope         = "messageGroup"
  fifo_throughput_limit       = "perMessageGroupId"
  redrive_allow_policy        = jsonencode({ redrivePermission = "denyAll" })
}

resource "aws_sqs_queue_policy" "ordered" {
  queue_url = aws_sqs_queue.ordered.url
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Deny"
      Principal = "*"
      Action    = "sqs:*"
      Resource  = aws_sqs_queue.ordered.arn
      Condition = { Bool = { "aws:SecureTransport" = "false" } }
    }]
  })
}

resource "aws_sqs_queue" "payments" {
  name_prefix       = "payments-"
  kms_master_key_id = aws_kms_key.payments.key_id
}

resource "aws_sqs_queue_redrive_policy" "payments" {
  queue_url      = aws_sqs_queue.payments.url
  redrive_policy = jsonencode({ deadLetterTargetArn = aws_sqs_queue.dead.arn, maxReceiveCount = 3 })
}

resource "aws_sqs_queue_redrive_allow_policy" "dead" {
  queue_url            = aws_sqs_queue.dead.url
  redrive_allow_policy = jsonencode({ redrivePermission = "byQueue", sourceQueueArns = [aws_sqs_queue.jobs.arn, aws_sqs_queue.payments.arn] })
}
