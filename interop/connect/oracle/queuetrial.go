//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// queueTrial copies messages between a topic and a queue. The first copy of each must arrive in order.
type queueTrial struct {
	*trial
	queue  queue
	isMQTT bool
	sent   []string

	mu       sync.Mutex // guards received
	received []string   // without repeats
}

func (r *rig) queueTrials(kind string) (trials []*trial) {
	plays := map[string]func(*queueTrial) error{
		"source-kills":   (*queueTrial).sourceKills,
		"source-bad":     (*queueTrial).sourceBad,
		"source-skipped": (*queueTrial).sourceSkipped,
		"source-full":    (*queueTrial).sourceFull,
		"sink-kills":     (*queueTrial).sinkKills,
		"sink-bad":       (*queueTrial).sinkBad,
		"sink-skipped":   (*queueTrial).sinkSkipped,
	}
	if kind == "rabbitmq" { // MQTT tells no publisher about the queues of subscribers
		plays["sink-full"] = (*queueTrial).sinkFull
	}

	for _, name := range slices.Sorted(maps.Keys(plays)) {
		trials = append(trials, r.trialsOf(kind+"/"+name, func(base *trial) (err error) {
			t := &queueTrial{trial: base, isMQTT: kind == "mosquitto"}
			switch {
			case t.isMQTT:
				t.queue, err = openMQTT(base)
			case strings.HasSuffix(name, "-full"):
				t.queue, err = openRabbitMQ(base, 20)
			default:
				t.queue, err = openRabbitMQ(base, 1_000_000)
			}
			if err != nil {
				return err
			}
			defer t.queue.close()

			if err := plays[name](t); err != nil {
				return err
			}
			return t.checkQuiet()
		})...)
	}
	return trials
}

// step is a part of a trial.
type step = func() error

func inTurn(steps ...step) error {
	for _, next := range steps {
		if err := next(); err != nil {
			return err
		}
	}
	return nil
}

func (t *queueTrial) sourceKills() error {
	round := []step{t.publish(40), t.restart, t.publish(40), t.verdict("")}
	return inTurn(slices.Concat([]step{t.startSource("none")}, slices.Repeat(round, 1+t.steps/6), []step{t.linger})...)
}

// linger keeps a source busy for some seconds, in which it must neither warn nor copy anything else.
func (t *queueTrial) linger() (err error) {
	for end := time.Now().Add(3 * time.Second); err == nil && time.Now().Before(end); {
		err = inTurn(t.publish(5), t.verdict(""))
	}
	return err
}

// sourceBad must lose nothing behind a message that is too large, and copy it once the topic allows that.
func (t *queueTrial) sourceBad() error {
	large := func() error { return t.publishOne(t.noise(2 * topicLimit)) }
	allow := func() error {
		limit := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("1000000")}}
		_, err := kadm.NewClient(t.kafka).AlterTopicConfigs(t.ctx, limit, t.id)
		return err
	}

	stuck := t.status("too.large")
	return inTurn(t.startSource("none"), t.publish(10), large, t.publish(50), stuck, t.restart, stuck,
		allow, t.restart, t.awaitAll, t.verdict("overtaken"))
}

func (t *queueTrial) sourceSkipped() error {
	large := func() error { return t.queue.publish(t.noise(2 * topicLimit)) }
	return inTurn(t.startSource("all"), t.publish(30), large, large, t.publish(30), t.verdict(""))
}

// sourceFull fills the queue while the worker is down. RabbitMQ refuses the rest, and Mosquitto drops it.
func (t *queueTrial) sourceFull() error {
	kill := func() error {
		t.pipeline.worker.Kill()
		return nil
	}
	return inTurn(t.startSource("none"), kill, t.publish(2*mosquittoQueue), t.restart, t.verdict("broker has dropped"))
}

// sinkKills stays below the length of Mosquitto's queue for the oracle's own subscription, even if all is repeated.
func (t *queueTrial) sinkKills() error {
	round := []step{t.produce(15), t.restart, t.produce(15), t.verdict("")}
	return inTurn(append([]step{t.consume, t.startSink("none")}, slices.Repeat(round, 4)...)...)
}

func (t *queueTrial) sinkBad() error {
	return inTurn(t.consume, t.startSink("none"), t.produce(10), t.produceLarge, t.produce(10),
		t.verdict(`message size|max\.message\.bytes`))
}

func (t *queueTrial) sinkSkipped() error {
	return inTurn(t.consume, t.startSink("all"), t.produce(30), t.produceLarge, t.produce(30), t.verdict(""))
}

// sinkFull must skip nothing, even if it tolerates bad records.
func (t *queueTrial) sinkFull() error {
	return inTurn(t.startSink("all"), t.produce(300), t.status("may be full"), t.restart, t.status("may be full"),
		t.consume, t.verdict(""))
}

func (t *queueTrial) startWith(config settings, tolerance string) error {
	config["key.converter"] = "StringConverter"
	config["value.converter"] = "ByteArrayConverter"
	config["errors.tolerance"] = tolerance
	return t.start(config)
}

// startSource repeats an empty message until it arrives, because MQTT keeps nothing from before a subscription.
func (t *queueTrial) startSource(tolerance string) step {
	return func() error {
		config := t.queue.source()
		config["kafka.topic"] = t.id
		if err := t.startWith(config, tolerance); err != nil {
			return err
		}

		t.kafka.AddConsumeTopics(t.id)
		t.sent = []string{""}
		return t.await("", func() error { return errors.Join(t.queue.publish([]byte{}), t.compare()) })
	}
}

func (t *queueTrial) startSink(tolerance string) step {
	config := t.queue.sink()
	maps.Copy(config, t.sinkSettings())
	if t.isMQTT && tolerance == "all" {
		config["klamm.mqtt.max.message.bytes"] = fmt.Sprint(brokerLimit)
	}
	return func() error { return t.startWith(config, tolerance) }
}

// noise returns the next message, with bytes that no codec shortens.
func (t *queueTrial) noise(size int) []byte {
	body := fmt.Appendf(nil, "%05d ", len(t.sent))
	for range size {
		body = append(body, byte(t.rng.Uint32()))
	}
	return body
}

func (t *queueTrial) publish(count int) step {
	one := func() error { return t.publishOne(t.noise(t.rng.IntN(20))) }
	return func() error { return inTurn(slices.Repeat([]step{one}, count)...) }
}

func (t *queueTrial) publishOne(body []byte) error {
	err := t.queue.publish(body)
	if errors.Is(err, errRefused) {
		return nil
	}

	t.sent = append(t.sent, string(body))
	return err
}

func (t *queueTrial) produce(count int) step {
	return func() error {
		records := make([]*kgo.Record, count)
		for i := range records {
			records[i] = kgo.SliceRecord(t.noise(t.rng.IntN(20)))
			t.sent = append(t.sent, string(records[i].Value))
		}
		return t.kafka.ProduceSync(t.ctx, records...).FirstErr()
	}
}

// produceLarge writes a record that fits the topic once it is compressed, but no queue.
func (t *queueTrial) produceLarge() error {
	return t.kafka.ProduceSync(t.ctx, kgo.SliceRecord(make([]byte, brokerLimit+1000))).FirstErr()
}

func (t *queueTrial) consume() error { return t.queue.consume(t.receive) }

func (t *queueTrial) receive(body []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !slices.Contains(t.received, string(body)) {
		t.received = append(t.received, string(body))
	}
}

func (t *queueTrial) status(pattern string) step {
	return func() error { return t.awaitStatus(pattern) }
}

func (t *queueTrial) verdict(cause string) step {
	return func() error { return t.await(cause, t.compare) }
}

// awaitAll waits until every message has arrived, in any order.
func (t *queueTrial) awaitAll() error {
	return t.await("", func() error {
		difference := t.compare()

		t.mu.Lock()
		defer t.mu.Unlock()

		if slices.Equal(slices.Sorted(slices.Values(t.received)), t.sent) {
			return nil
		}
		return difference
	})
}

func (t *queueTrial) compare() error {
	ctx, cancel := context.WithTimeout(t.ctx, 50*time.Millisecond)
	defer cancel()
	t.kafka.PollFetches(ctx).EachRecord(func(r *kgo.Record) { t.receive(r.Value) })

	t.mu.Lock()
	defer t.mu.Unlock()

	for i, body := range t.received {
		if i >= len(t.sent) || body != t.sent[i] {
			return fmt.Errorf("message %d is %.6q; %d of %d have arrived", i, body, len(t.received), len(t.sent))
		}
	}
	if len(t.received) < len(t.sent) {
		return fmt.Errorf("only %d of %d messages have arrived", len(t.received), len(t.sent))
	}
	return nil
}
