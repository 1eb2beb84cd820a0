//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	producerTopic    = "numbers"
	producerInterval = 10 * time.Millisecond
)

// producer writes the numbers from 0 on, one at a time.
type producer struct {
	client *kgo.Client
	stop   chan struct{}
	done   chan struct{}

	// The rest is valid once done is closed.
	acknowledged int
	slowest      time.Duration
	failure      error
}

func startProducer(ctx context.Context, brokers string) (*producer, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.DefaultProduceTopic(producerTopic), kgo.ProducerLinger(0),
		kgo.RecordDeliveryTimeout(time.Minute))
	if err != nil {
		return nil, err
	}

	p := &producer{client: client, stop: make(chan struct{}), done: make(chan struct{})}
	go p.run(ctx)
	return p, nil
}

func (p *producer) run(ctx context.Context) {
	defer close(p.done)

	ticker := time.NewTicker(producerInterval)
	defer ticker.Stop()

	for {
		began := time.Now()
		p.failure = p.client.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(p.acknowledged))).FirstErr()
		if p.failure != nil {
			return
		}
		p.acknowledged++
		p.slowest = max(p.slowest, time.Since(began))

		select {
		case <-ticker.C:
		case <-p.stop:
			return
		}
	}
}

// finish stops the producer, and checks that the topic has each number once, in order.
func (p *producer) finish(ctx context.Context) (figures string, _ error) {
	defer p.client.Close()

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	close(p.stop)
	select {
	case <-p.done:
	case <-ctx.Done():
		return "", errors.New("the last record gets no answer")
	}
	if p.failure != nil {
		return "", p.failure
	}

	p.client.AddConsumeTopics(producerTopic)
	for read := 0; read < p.acknowledged; {
		fetches := p.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return "", fmt.Errorf("after %d of %d records: %w", read, p.acknowledged, err)
		}

		for _, r := range fetches.Records() {
			if string(r.Value) != strconv.Itoa(read) {
				return "", fmt.Errorf("record %d has the number %s", read, r.Value)
			}
			read++
		}
	}

	return fmt.Sprintf("%d records acknowledged and read, slowest %.2f s", p.acknowledged, p.slowest.Seconds()), nil
}
