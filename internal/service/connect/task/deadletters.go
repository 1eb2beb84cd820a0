package task

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// maxReasonBytes limits the error in a dead letter's headers, so that it does not make the record too large.
const maxReasonBytes = 4 << 10

// deadLetters writes a sink's bad records to a topic. A nil one drops them.
type deadLetters struct {
	task  *Task
	cl    *client.Client
	topic string
}

func openDeadLetters(ctx context.Context, t *Task) (*deadLetters, error) {
	const prefix = "errors.deadletterqueue.topic."
	config := t.Spec.Config
	topic := store.Topic{
		Name: config.String(prefix + "name"), Partitions: 1, ReplicationFactor: int16(config.Int(prefix + "replication.factor")),
	}
	if topic.Name == "" || config.String("errors.tolerance") != "all" {
		return nil, nil
	}
	if err := spec.CheckTarget(topic.Name); err != nil {
		return nil, fmt.Errorf("%sname %q: %w", prefix, topic.Name, err)
	}
	if err := WithClient(ctx, t.Spec, "admin", func(cl *client.Client) error { return topic.Create(ctx, cl) }); err != nil {
		return nil, err
	}
	cl, err := dial(ctx, t.Spec, "producer", t.ID)
	if err != nil {
		return nil, err
	}
	return &deadLetters{t, cl, topic.Name}, nil
}

func (d *deadLetters) write(ctx context.Context, rejections []rejection) error {
	if d == nil {
		return nil
	}
	return store.Produce(ctx, d.cl, client.Map(rejections, d.letter)...)
}

func (d *deadLetters) letter(r rejection) *kgo.Record {
	in, c := r.record, d.task.Spec
	out := &kgo.Record{Topic: d.topic, Key: in.Key, Value: in.Value, Headers: slices.Clone(in.Headers), Timestamp: in.Timestamp}
	if !c.Config.Bool("errors.deadletterqueue.context.headers.enable") {
		return out
	}
	limited := func(err error) string {
		message := c.Scrub(err.Error())
		return message[:min(len(message), maxReasonBytes)]
	}
	for _, h := range [][2]string{
		{"topic", in.Topic},
		{"partition", strconv.Itoa(int(in.Partition))},
		{"offset", strconv.FormatInt(in.Offset, 10)},
		{"connector.name", c.Name},
		{"task.id", strconv.Itoa(d.task.ID)},
		{"stage", r.reason.stage},
		{"class.name", r.reason.class},
		{"exception.class.name", "org.apache.kafka.connect.errors.DataException"},
		{"exception.message", limited(r.reason.cause)},
		{"exception.stacktrace", limited(fmt.Errorf("%s: %w", sinkPosition(in), r.reason))},
	} {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: "__connect.errors." + h[0], Value: []byte(h[1])})
	}
	return out
}

func (d *deadLetters) close() {
	if d != nil {
		d.cl.Close()
	}
}
