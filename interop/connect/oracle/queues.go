//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// The limits in bytes of a trial's topic and of both message brokers, and the most messages that Mosquitto queues.
const (
	topicLimit     = 20_000
	brokerLimit    = 100_000
	mosquittoQueue = 200
)

// queue is a queue of RabbitMQ or a topic of MQTT, as an application uses it.
type queue interface {
	// source and sink return the settings of the connectors.
	source() settings
	sink() settings
	// publish returns once the broker has confirmed a message, or errRefused.
	publish(body []byte) error
	consume(receive func(body []byte)) error
	close()
}

var errRefused = errors.New("the queue refuses the message")

// runQueues runs the trials of mosquitto or rabbitmq.
func (r *rig) runQueues(ctx context.Context, kind string) error {
	trials := r.queueTrials(kind)
	if len(trials) == 0 {
		return nil
	}

	names := []string{kind}
	if kind == "rabbitmq" {
		names = []string{"epmd", kind}
	}

	for _, name := range names {
		dir := filepath.Join(r.dir, name)
		server := launcher.Process{Log: dir + ".log", Args: []string{
			"env", fmt.Sprint("MAX_QUEUED=", mosquittoQueue),
			"interop/connect/systems/servers", "run", name, dir, fmt.Sprint(r.port),
		}}
		defer server.Kill()

		port := r.port
		if name == "epmd" {
			port++
		}
		if err := errors.Join(server.Start(), awaitPort(ctx, port)); err != nil {
			return err
		}
	}

	r.runTrials(ctx, trials)
	return nil
}

func awaitPort(ctx context.Context, port int) error {
	return launcher.Retry(ctx, func() error {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

type mqttTopic struct {
	client         paho.Client
	uri, name, qos string
}

func openMQTT(t *trial) (queue, error) {
	q := &mqttTopic{uri: fmt.Sprint("tcp://127.0.0.1:", t.port), name: t.id, qos: fmt.Sprint(1 + t.rng.IntN(2))}
	q.client = paho.NewClient(paho.NewClientOptions().AddBroker(q.uri).SetClientID(t.id))
	return q, paho.WaitTokenTimeout(q.client.Connect(), time.Minute)
}

func (q *mqttTopic) source() settings {
	return settings{"connector.class": "MqttSource", "mqtt.server.uri": q.uri, "mqtt.qos": q.qos, "mqtt.topics": q.name}
}

func (q *mqttTopic) sink() settings {
	return settings{"connector.class": "MqttSink", "mqtt.server.uri": q.uri, "mqtt.qos": q.qos}
}

func (q *mqttTopic) publish(body []byte) error {
	return paho.WaitTokenTimeout(q.client.Publish(q.name, 2, false, body), time.Minute)
}

func (q *mqttTopic) consume(receive func([]byte)) error {
	token := q.client.Subscribe(q.name, 1, func(_ paho.Client, m paho.Message) { receive(m.Payload()) })
	return paho.WaitTokenTimeout(token, time.Minute)
}

func (q *mqttTopic) close() { q.client.Disconnect(0) }

type rabbitQueue struct {
	conn    *amqp.Connection
	channel *amqp.Channel
	name    string
	port    int
}

// openRabbitMQ declares a classic or a quorum queue, which refuses messages beyond a length.
func openRabbitMQ(t *trial, length int) (_ queue, err error) {
	q := &rabbitQueue{name: t.id, port: t.port}
	if q.conn, err = amqp.Dial(fmt.Sprint("amqp://klamm:klamm-test@127.0.0.1:", t.port)); err != nil {
		return nil, err
	}
	if q.channel, err = q.conn.Channel(); err != nil {
		return nil, err
	}

	args := amqp.Table{"x-max-length": length, "x-overflow": "reject-publish"}
	if t.rng.IntN(2) == 0 {
		args["x-queue-type"] = "quorum"
		args["x-delivery-limit"] = 20
	}
	_, err = q.channel.QueueDeclare(q.name, true, false, false, false, args)
	return q, errors.Join(err, q.channel.Confirm(false))
}

func (q *rabbitQueue) source() settings { return q.settings("RabbitMQSource", "rabbitmq.queue") }
func (q *rabbitQueue) sink() settings   { return q.settings("RabbitMQSink", "rabbitmq.routing.key") }

func (q *rabbitQueue) settings(class, queueKey string) settings {
	return settings{
		"connector.class":   class,
		"rabbitmq.host":     "127.0.0.1",
		"rabbitmq.port":     fmt.Sprint(q.port),
		"rabbitmq.username": "klamm",
		"rabbitmq.password": "klamm-test",
		queueKey:            q.name,
	}
}

// publish adds headers that are hard to convert.
func (q *rabbitQueue) publish(body []byte) error {
	headers := amqp.Table{
		"bytes":  "\xff",
		"nested": []any{nil, amqp.Table{"price": amqp.Decimal{Scale: 2, Value: -5}}, time.Unix(1, 0)},
	}
	message := amqp.Publishing{Body: body, Headers: headers}

	answer, err := q.channel.PublishWithDeferredConfirm("", q.name, false, false, message)
	if err == nil && !answer.Wait() {
		return errRefused
	}
	return err
}

func (q *rabbitQueue) consume(receive func([]byte)) error {
	messages, err := q.channel.Consume(q.name, "", true, false, false, false, nil)
	if err != nil {
		return err
	}

	go func() { // until close
		for m := range messages {
			receive(m.Body)
		}
	}()
	return nil
}

func (q *rabbitQueue) close() { _ = q.conn.Close() }
