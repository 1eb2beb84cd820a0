// The logins of ./suite for kafkajs: one line "ok NAME" or "FAIL NAME: why" each.
const { Kafka, logLevel } = require('kafkajs')
const fs = require('fs')
const token = fs.readFileSync('token', 'utf8')

async function login (mechanism, tls, password) {
  const sasl = mechanism === 'oauthbearer'
    ? { mechanism, oauthBearerProvider: async () => ({ value: password === 'secret' ? token : token.slice(0, -4) + 'AAAA' }) }
    : { mechanism, username: 'alice', password }
  const kafka = new Kafka({ brokers: [tls ? process.env.TLS : process.env.BOOTSTRAP], ssl: tls && { ca: [fs.readFileSync('ca.pem')] }, sasl, logLevel: logLevel.NOTHING, retry: { retries: 5 } })
  const topic = `login-js-${mechanism}-${tls}`
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value: 'x' }] })
  await producer.disconnect()
}

(async () => {
  for (const [mechanism, tls] of [['plain'], ['scram-sha-256'], ['scram-sha-512'], ['oauthbearer'], ['scram-sha-512', true]]) {
    const name = `kafkajs/${mechanism}${tls ? '-tls' : ''}`
    try {
      await login(mechanism, tls, 'secret')
      const refused = await login(mechanism, tls, 'wrong').then(() => false, () => true)
      if (!refused) throw new Error('a wrong password was accepted')
      console.log('ok', name)
    } catch (e) {
      console.log(`FAIL ${name}: ${e}`.replace(/\n/g, ' '))
    }
  }
  try {
    const producer = new Kafka({ ...require(process.env.FILES + '/kafkajs.cjs'), logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    await producer.send({ topic: 'files', messages: [{ value: 'x' }] })
    console.log('ok kafkajs/file')
  } catch (e) {
    console.log(`FAIL kafkajs/file: ${e}`.replace(/\n/g, ' '))
  }
  process.exit() // a client that was refused may keep its connection
})()
