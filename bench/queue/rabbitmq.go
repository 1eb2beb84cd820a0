package main

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"
)

func (b *bench) startRabbitMQ(ctx context.Context) (s side, err error) {
	const servers = "interop/connect/systems/servers"
	dir, first := filepath.Join(b.dir, "rabbitmq"), strconv.Itoa(*port+1)

	if _, err := b.start(ctx, address(2), servers, "run", "epmd", dir, first); err != nil {
		return s, err
	}

	s.send, s.work = withChannel(sendToRabbitMQ), withChannel(workOnRabbitMQ)
	if s.pid, err = b.start(ctx, address(1), servers, "run", "rabbitmq", dir, first); err != nil {
		return s, err
	}

	// The queue is created first, because the sender and the worker would race to do it.
	return s, withChannel(func(context.Context, *amqp.Channel, load) error { return nil })(ctx, load{})
}

// withChannel gives f a connection of its own, and the queue.
func withChannel(f func(context.Context, *amqp.Channel, load) error) func(context.Context, load) error {
	return func(ctx context.Context, l load) error {
		connection, err := amqp.Dial("amqp://klamm:klamm-test@" + address(1))
		if err != nil {
			return err
		}
		defer connection.Close()

		channel, err := connection.Channel()
		if err != nil {
			return err
		}
		if _, err := channel.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "quorum"}); err != nil {
			return err
		}

		return errors.Join(f(ctx, channel, l), channel.Close())
	}
}

func sendToRabbitMQ(ctx context.Context, channel *amqp.Channel, l load) error {
	if err := channel.Confirm(false); err != nil {
		return err
	}
	confirmations := channel.NotifyPublish(make(chan amqp.Confirmation, l.window))

	job := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, jobBytes)}
	for n := range l.jobs + l.window {
		if n >= l.window && !(<-confirmations).Ack {
			return errors.New("a job was not confirmed")
		}
		if n >= l.jobs {
			continue
		}

		if err := channel.PublishWithContext(ctx, "", name, false, false, job); err != nil {
			return err
		}
	}

	return nil
}

func workOnRabbitMQ(ctx context.Context, channel *amqp.Channel, l load) error {
	if err := channel.Qos(l.window, 0, false); err != nil {
		return err
	}
	jobs, err := channel.ConsumeWithContext(ctx, name, "", false, false, false, false, nil)
	if err != nil {
		return err
	}

	for range l.jobs {
		if err := (<-jobs).Ack(false); err != nil {
			return err
		}
	}

	return nil
}
