//go:build unix

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	crashTopic = "franz-go"
	// valueBytes is the size of a value. It begins with the record's number and its due time, and the rest does not compress.
	valueBytes = 100
)

// checkCrashes schedules records with random delays, and kills the scheduler and brokers while they become due.
func (c *cluster) checkCrashes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.spread+5*time.Minute)
	defer cancel()

	var lateness []time.Duration
	tasks, ctx := errgroup.WithContext(ctx)
	tasks.Go(func() (err error) {
		lateness, err = c.receive(ctx)
		return err
	})
	tasks.Go(func() error {
		if err := c.schedule(ctx, crashTopic, c.records, 0, c.spread); err != nil {
			return err
		}
		return c.kill(ctx)
	})
	if err := tasks.Wait(); err != nil {
		return err
	}

	slices.Sort(lateness)
	fmt.Printf("ok crashes franz-go got %d records once and never early; late by %s at the median, and %s at most\n",
		len(lateness), lateness[len(lateness)/2], lateness[len(lateness)-1])
	return nil
}

// schedule writes records to the delay topic of a target, with random delays between two bounds.
func (c *cluster) schedule(ctx context.Context, target string, count int, shortest, longest time.Duration) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...), kgo.DefaultProduceTopic(target+".later"))
	if err != nil {
		return err
	}
	defer cl.Close()

	first := kgo.AbortingFirstErrPromise(cl)
	filler := rand.NewChaCha8([32]byte{})
	delays := rand.New(rand.NewPCG(c.seed, 0))
	for number := range count {
		wait := (shortest + time.Duration(delays.Int64N(int64(longest-shortest)))).Milliseconds()
		value := make([]byte, valueBytes)
		_, _ = filler.Read(value)
		binary.BigEndian.PutUint64(value, uint64(number))
		binary.BigEndian.PutUint64(value[8:], uint64(time.Now().UnixMilli()+wait))

		headers := []kgo.RecordHeader{{Key: "x-delay", Value: strconv.AppendInt(nil, wait, 10)}}
		cl.Produce(ctx, &kgo.Record{Value: value, Headers: headers}, first.Promise())
	}

	return errors.Join(cl.Flush(ctx), first.Err())
}

// kill kills the scheduler and the brokers in turn, within the first half of the delays.
func (c *cluster) kill(ctx context.Context) error {
	for round := range c.kills {
		for _, victim := range []*launcher.Process{c.scheduler, c.brokers[round%len(c.brokers)]} {
			select {
			case <-time.After(c.spread / time.Duration(4*c.kills)):
			case <-ctx.Done():
				return ctx.Err()
			}

			victim.Kill()
			if err := victim.Start(); err != nil {
				return err
			}
		}
	}

	return nil
}

// receive reads until each record has arrived, and then until nothing is pending. It returns how late each one was.
func (c *cluster) receive(ctx context.Context) (lateness []time.Duration, err error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...), kgo.ConsumeTopics(crashTopic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	arrived := make([]bool, c.records)
	check := func(r *kgo.Record) {
		number := binary.BigEndian.Uint64(r.Value)
		due := time.UnixMilli(int64(binary.BigEndian.Uint64(r.Value[8:])))
		if arrived[number] || r.Timestamp.Before(due) {
			err = fmt.Errorf("record %d was due at %s, and was sent at %s; a duplicate: %t",
				number, due, r.Timestamp, arrived[number])
		}

		arrived[number] = true
		lateness = append(lateness, time.Since(due).Round(time.Millisecond))
	}

	for err == nil && len(lateness) < c.records {
		if ctx.Err() != nil {
			return nil, fmt.Errorf("only %d of %d records have arrived: %w", len(lateness), c.records, ctx.Err())
		}
		cl.PollFetches(ctx).EachRecord(check)
	}
	if err != nil {
		return nil, err
	}

	if err := c.awaitPending(ctx, crashTopic, 0); err != nil {
		return nil, err
	}

	last, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	cl.PollFetches(last).EachRecord(check)
	return lateness, err
}
