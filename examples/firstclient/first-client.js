const { Kafka, logLevel } = require("kafkajs");

async function main() {
  const brokers = (process.env.KLAMM_BROKERS ?? "localhost:9092").split(",");
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });

  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "greetings", messages: [{ key: "node", value: "hello from Node" }] });
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId: "node", maxWaitTimeInMs: 500 });
  await consumer.connect();
  await consumer.subscribe({ topic: "greetings", fromBeginning: true });
  const message = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(message) }).catch(reject);
  });
  console.log(message.value.toString());
  await consumer.disconnect();
}

main();
