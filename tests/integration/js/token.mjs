// node token.mjs QUEUE-URL: sends a message, with only what the environment gives the SDK.
import { SQS } from '@aws-sdk/client-sqs'

await new SQS().sendMessage({ QueueUrl: process.argv[2], MessageBody: 'by token' })
