package debug

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// The number of records that are measured, and of those that are sent before them.
const (
	trips  = 20
	warmUp = 3
)

// roundTrip measures records that it sends one by one through a temporary topic, and compares the clocks.
func roundTrip(ctx context.Context, a *app.App, c *cobra.Command) []check {
	var id [4]byte
	_, _ = rand.Read(id[:])
	topic := "klamm-doctor-" + hex.EncodeToString(id[:])
	cl, err := a.Client(ctx, c, kgo.RetryTimeout(answerTimeout), kgo.RecordDeliveryTimeout(2*answerTimeout), kgo.ProducerLinger(0), kgo.DefaultProduceTopic(topic),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(0)}}), kgo.FetchMaxWait(time.Second))
	if err != nil {
		return []check{{"round_trip", bad, failure.From(err).Error(), ""}}
	}
	defer cl.Close()
	appendTime := "LogAppendTime"
	_, err = cl.Admin.CreateTopic(ctx, 1, -1, map[string]*string{"message.timestamp.type": &appendTime}, topic)
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.PolicyViolation) {
		return []check{{"round_trip", warn, "skipped, because this client may not create topics", ""}}
	}
	if err != nil {
		return []check{{"round_trip", bad, fmt.Sprintf("could not create topic %s: %s", topic, failure.From(err).Error()), "klamm cluster health"}}
	}
	checks := travel(ctx, cl)
	// Delete the topic even after Ctrl-C or a timeout.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*answerTimeout)
	defer cancel()
	if _, err := cl.Admin.DeleteTopic(ctx, topic); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		checks = append(checks, check{"clean_up", bad, fmt.Sprintf("could not delete topic %s: %s", topic, failure.From(err).Error()), "klamm topic delete " + topic + " -y"})
	}
	return checks
}

// travel measures the records.
func travel(ctx context.Context, cl *client.Client) []check {
	ctx, cancel := context.WithTimeout(ctx, 3*answerTimeout)
	defer cancel()
	var acked, read []time.Duration
	var drift *time.Duration
	for i := range warmUp + trips {
		began := time.Now()
		if err := cl.ProduceSync(ctx, kgo.StringRecord("klamm doctor")).FirstErr(); err != nil {
			return []check{{"round_trip", bad, "could not produce a record: " + failure.From(err).Error(), "klamm cluster health"}}
		}
		ack := time.Now()
		r, err := next(ctx, cl)
		if err != nil {
			return []check{{"round_trip", bad, "could not consume the record that was produced: " + failure.From(err).Error(), "klamm cluster health"}}
		}
		if i < warmUp {
			continue
		}
		acked, read = append(acked, ack.Sub(began)), append(read, time.Since(began))
		if d := apart(r.Timestamp, began, ack); drift == nil || d.Abs() < drift.Abs() {
			drift = &d
		}
	}
	slices.Sort(acked)
	slices.Sort(read)
	trip := check{"round_trip", ok, fmt.Sprintf("acknowledged in %s, consumed in %s (medians of %d); slowest %s", shortText(acked[trips/2]), shortText(read[trips/2]), trips, shortText(read[trips-1])), ""}
	if read[trips/2] > 250*time.Millisecond {
		trip.Status, trip.Try = warn, "klamm cluster health, and klamm doctor on the broker's machine"
	}
	return []check{trip, clock(*drift)}
}

// next returns the next record.
func next(ctx context.Context, cl *client.Client) (*kgo.Record, error) {
	for {
		fetches := cl.PollRecords(ctx, 1)
		if fetches.NumRecords() > 0 {
			return fetches.Records()[0], nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for _, e := range fetches.Errors() {
			if !kerr.IsRetriable(e.Err) {
				return nil, e.Err
			}
		}
	}
}

// apart returns how far a broker's time, in whole milliseconds, is outside the interval in which it was taken. It is
// positive if the broker's clock is ahead.
func apart(given, from, to time.Time) time.Duration {
	from, to = from.Truncate(time.Millisecond), to.Truncate(time.Millisecond)
	switch {
	case given.Before(from):
		return given.Sub(from)
	case given.After(to):
		return given.Sub(to)
	}
	return 0
}

// clock returns the check of the clocks.
func clock(drift time.Duration) check {
	k := check{"clock", ok, "the broker's clock agrees with this machine's to the millisecond", ""}
	if drift == 0 {
		return k
	}
	side := "ahead of"
	if drift < 0 {
		side = "behind"
	}
	k.Detail = fmt.Sprintf("the broker's clock is %s %s this machine's", shortText(drift.Abs()), side)
	switch {
	case drift.Abs() >= time.Minute:
		k.Status = bad
	case drift.Abs() >= time.Second:
		k.Status = warn
	}
	if k.Status != ok {
		k.Try = "synchronize the clocks with NTP (chrony, systemd-timesyncd); timestamps and retention depend on them"
	}
	return k
}
