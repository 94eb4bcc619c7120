// node sns.cjs ENVELOPE...: prints what AWS's sns-validator says of each.
const { promisify } = require('node:util')
const Validator = require('sns-validator')

const validator = new Validator(/^127\.0\.0\.1:\d+$/)
const validate = promisify(validator.validate.bind(validator))
Promise.allSettled(process.argv.slice(2).map((envelope) => validate(envelope)))
  .then((results) => console.log(JSON.stringify(results.map(({ reason }) => reason?.message ?? 'valid'))))
