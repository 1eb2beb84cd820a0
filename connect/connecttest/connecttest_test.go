package connecttest

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/connect"
)

const total = 5

// counter is a source of numbers whose offsets are off by skew.
type counter struct{ skew, next int64 }

func (*counter) Definition() connect.Definition { return connect.Definition{Class: "Counter"} }
func (*counter) CanReplay(connect.Config) bool  { return true }
func (*counter) Close() error                   { return nil }

func (c *counter) OpenSource(_ context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	next, _ := env.Offset(nil)["next"].(int64)
	return &counter{c.skew, next}, nil
}

func (c *counter) Poll(ctx context.Context) ([]connect.Record, error) {
	if c.next >= total {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	c.next++
	return []connect.Record{{Topic: "t", Value: c.next - 1, SourceOffset: map[string]any{"next": c.next + c.skew}}}, nil
}

// buffer is a sink that writes three records at a time, and the rest when it is idle or closed.
type buffer struct {
	target          *[]string
	lies, remembers bool
	held            []string
	idle            bool
}

func (*buffer) Definition() connect.Definition  { return connect.Definition{Class: "Buffer"} }
func (*buffer) Revoke([]connect.TopicPartition) {}

func (b *buffer) OpenSink(context.Context, connect.SinkEnv) (connect.SinkTask, error) {
	return new(*b), nil
}

func (b *buffer) Assign(_ context.Context, p []connect.TopicPartition) (map[connect.TopicPartition]int64, error) {
	if !b.remembers {
		return nil, nil
	}
	return map[connect.TopicPartition]int64{p[0]: int64(len(*b.target))}, nil
}

func (b *buffer) Put(_ context.Context, records []connect.Record) error {
	for _, r := range records {
		b.held, b.idle = append(b.held, value(r)), false
	}
	return nil
}

func (b *buffer) Flush(_ context.Context, next map[connect.TopicPartition]int64) (map[connect.TopicPartition]int64, error) {
	if len(b.held) >= 3 || b.idle {
		*b.target, b.held = append(*b.target, b.held...), nil
	}
	b.idle = true
	for p := range next {
		if !b.lies {
			next[p] -= int64(len(b.held))
		}
	}
	return next, nil
}

func (b *buffer) Close() error {
	if b.lies {
		*b.target = append(*b.target, b.held...)
	}
	return nil
}

func value(r connect.Record) string { return fmt.Sprint(r.Value) }

func sourceTest(skew int64) Source {
	return Source{Connector: &counter{skew: skew}, Setup: func(testing.TB) map[string]string { return nil }, Records: total, ID: value}
}

func sinkTest(b *buffer) Sink {
	s := Sink{Connector: b, ID: value, ExactlyOnce: true}
	s.Setup = func(testing.TB) (map[string]string, func() []string) {
		b.target = new([]string)
		return nil, func() []string { return *b.target }
	}
	for i := range total {
		s.Records = append(s.Records, connect.Record{Value: strconv.Itoa(i)})
	}
	return s
}

func TestCorrectConnectorsPass(t *testing.T) {
	if records := sourceTest(0).Run(t); len(records) != total {
		t.Errorf("got %v", records)
	}
	sourceTest(0).Crash(t)
	sinkTest(&buffer{remembers: true}).Run(t)
	sinkTest(&buffer{remembers: true}).Crash(t)
}

func TestFaultyConnectorsAreCaught(t *testing.T) {
	source := func(skew int64) func(testing.TB, *crasher) error {
		return func(t testing.TB, c *crasher) error {
			_, err := sourceTest(skew).run(t, c)
			return err
		}
	}
	for want, run := range map[string]func(testing.TB, *crasher) error{
		"only 4 of 5 records": source(1),
		"written twice":       source(-1),
		"the target lacks":    sinkTest(&buffer{lies: true}).run,
		"has record 0 twice":  sinkTest(&buffer{}).run,
	} {
		synctest.Test(t, func(t *testing.T) {
			var err error
			for at := 0; err == nil && at < 20; at++ {
				err = run(t, &crasher{at: at})
			}
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		})
	}
}
