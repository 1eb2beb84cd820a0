package main

import (
	"bytes"
	"context"
	"slices"
	"strconv"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	serversScript = "interop/connect/systems/servers"

	// maxMessages limits the input, because these brokers take tens of microseconds for each message. MQTT has 65,535 ids
	// for messages in flight.
	maxMessages = 20_000
)

var messagingRows = slices.Concat(
	messageRows("mqtt", "Paho", newMQTTQueue),
	messageRows("rabbitmq", "amqp091-go", newRabbitQueue),
)

// messageQueue is the trial's queue in another broker. It keeps its messages until someone subscribes.
type messageQueue struct {
	// publish sends each line, and waits for the confirmations.
	publish   func(lines []byte)
	subscribe func(into *inbox)
	// source and sink are the settings of the connectors.
	source, sink []string
}

// messageRows compares a broker's connectors with a client that only subscribes or publishes.
func messageRows(name, client string, newQueue func(*trial) messageQueue) []row {
	readsQueue := func(t *trial) {
		q := newQueue(t)
		q.publish(t.readFile(t.fixture("lines")))
		source(writes(asLines, sameLines), with(q.source,
			"kafka.topic=$new", "key.converter=StringConverter", "value.converter=ByteArrayConverter")...)(t)
	}

	subscribes := func(t *trial) {
		q, received := newQueue(t), new(inbox)
		q.publish(t.readFile(t.fixture("lines")))
		t.measureUntil(func() { q.subscribe(received) }, t.filled(received))
		t.checkInbox(received, asLines, sameLines)
	}

	fillsQueue := func(t *trial) {
		q, received := newQueue(t), new(inbox)
		q.subscribe(received)
		t.measureConnector(t.filled(received), with(with(plainText, q.sink...), "topics=$topic")...)
		t.checkInbox(received, asLines, sameLines)
	}

	publishes := func(t *trial) {
		q, received, lines := newQueue(t), new(inbox), t.readFile(t.fixture("lines"))
		q.subscribe(received)
		t.measureUntil(func() { q.publish(lines) }, t.filled(received))
		t.checkInbox(received, asLines, sameLines)
	}

	return []row{
		{name: name + "/source", maxRecords: maxMessages, ours: readsQueue, peer: peer{client + " subscribes", subscribes}},
		{name: name + "/sink", maxRecords: maxMessages, ours: fillsQueue, peer: peer{client + " publishes", publishes}},
	}
}

// newMQTTQueue returns a persistent session in Mosquitto, which either the source or the subscriber resumes.
func newMQTTQueue(t *trial) messageQueue {
	t.startOther(serversScript, "mosquitto", mosquittoPort, "/usr/sbin/mosquitto")
	uri := "tcp://" + address(mosquittoPort)

	wait := func(token mqtt.Token) {
		select {
		case <-token.Done():
			t.must(token.Error())
		case <-t.ctx.Done():
			t.must(t.ctx.Err())
		}
	}
	connect := func(id string, handler mqtt.MessageHandler) mqtt.Client {
		client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(uri).SetClientID(id).
			SetCleanSession(false).SetAutoReconnect(false).SetDefaultPublishHandler(handler))
		wait(client.Connect())
		t.cleanUp(func() { client.Disconnect(100) })
		return client
	}

	session := connect(t.name, nil)
	wait(session.Subscribe(t.name, 1, nil))
	session.Disconnect(100)

	return messageQueue{
		publish: func(lines []byte) {
			client := connect(t.name+"-publisher", nil)

			var last mqtt.Token
			for line := range bytes.Lines(lines) {
				last = client.Publish(t.name, 1, false, line[:len(line)-1])
			}
			wait(last) // confirmations keep their order
		},
		subscribe: func(into *inbox) {
			connect(t.name, func(_ mqtt.Client, m mqtt.Message) { into.add(m.Payload()) })
		},
		source: []string{"connector.class=MqttSource", "mqtt.server.uri=" + uri, "mqtt.topics=$name", "klamm.mqtt.client.id=$name"},
		sink: []string{
			"connector.class=MqttSink", "mqtt.server.uri=" + uri, "mqtt.retained.enabled=false",
			"transforms=route", "transforms.route.type=RegexRouter", "transforms.route.regex=.+", "transforms.route.replacement=$name",
		},
	}
}

// newRabbitQueue returns a durable classic queue.
func newRabbitQueue(t *trial) messageQueue {
	const installed = "/usr/lib/rabbitmq/bin/rabbitmq-server"
	t.startOther(serversScript, "epmd", epmdPort, installed)
	t.startOther(serversScript, "rabbitmq", rabbitMQPort, installed)

	openChannel := func() *amqp.Channel {
		conn, err := amqp.Dial("amqp://klamm:klamm-test@" + address(rabbitMQPort))
		t.must(err)
		t.cleanUp(func() { conn.Close() })

		channel, err := conn.Channel()
		t.must(err)
		return channel
	}

	publisher := openChannel()
	t.must(publisher.Confirm(false))
	_, err := publisher.QueueDeclare(t.name, true, false, false, false, nil)
	t.must(err)

	server := []string{
		"rabbitmq.host=127.0.0.1", "rabbitmq.port=" + strconv.Itoa(*port+rabbitMQPort),
		"rabbitmq.username=klamm", "rabbitmq.password=klamm-test",
	}
	return messageQueue{
		publish: func(lines []byte) {
			var last *amqp.DeferredConfirmation
			for line := range bytes.Lines(lines) {
				message := amqp.Publishing{Body: line[:len(line)-1], DeliveryMode: amqp.Persistent}
				last, err = publisher.PublishWithDeferredConfirm("", t.name, false, false, message)
				t.must(err)
			}

			_, err := last.WaitContext(t.ctx)
			t.must(err)
		},
		subscribe: func(into *inbox) {
			subscriber := openChannel()
			t.must(subscriber.Qos(1024, 0, false))

			deliveries, err := subscriber.Consume(t.name, "", false, false, false, false, nil)
			t.must(err)

			t.background(func(ctx context.Context) {
				context.AfterFunc(ctx, func() { subscriber.Close() })
				for delivery := range deliveries {
					into.add(delivery.Body)
					_ = delivery.Ack(false) // it fails only when the channel has closed
				}
			})
		},
		source: with(server, "connector.class=RabbitMQSource", "rabbitmq.queue=$name"),
		sink:   with(server, "connector.class=RabbitMQSink", "rabbitmq.routing.key=$name"),
	}
}
