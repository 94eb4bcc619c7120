// node sqs.mjs QUEUE-URL: sends three messages, consumes them, and prints how often each was received.
// The SDK checks the MD5 of every body.
import { setTimeout as sleep } from 'node:timers/promises'
import { SQS } from '@aws-sdk/client-sqs'
import { Consumer } from 'sqs-consumer'

const [queueUrl] = process.argv.slice(2)
const sqs = new SQS({ endpoint: process.env.WEIR_KINESIS_ENDPOINT })
const receives = { 'größer': 0, 'fails once': 0, slow: 0 }
const Entries = Object.keys(receives).map((MessageBody, i) => ({ Id: `${i}`, MessageBody }))
const missing = await sqs.getQueueUrl({ QueueName: 'absent' }).catch((error) => error.name)
await sqs.sendMessageBatch({ QueueUrl: queueUrl, Entries })

async function handleMessage(message) {
  if (++receives[message.Body] === 1 && message.Body === 'fails once') throw new Error('try again')
  if (message.Body === 'slow') await sleep(8000) // only heartbeats keep it from the other consumer
  return message
}

let left = Entries.length
for (let i = 0; i < 2; i++) {
  Consumer.create({ sqs, queueUrl, handleMessage, visibilityTimeout: 6, heartbeatInterval: 1, terminateVisibilityTimeout: true })
    .on('message_processed', () => {
      if (--left === 0) process.stdout.write(JSON.stringify({ receives, missing }), () => process.exit(0))
    })
    .start()
}
