package erasures

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/kafka/frontier"
)

// isCaptured looks at up to sampleRecords records, among the last sampleOffsets of each partition.
const (
	sampleRecords = 64
	sampleOffsets = 8
)

// isCaptured reports whether a topic has the changes of a database's table. It goes by the records, because Java's Debezium
// leaves no other trace.
func isCaptured(ctx context.Context, cl *client.Client, topic string, events *eventCodec) (captured bool, err error) {
	query := records.Query{Topics: []string{topic}, Range: records.Last(sampleOffsets)}
	query.Range.To = records.Whole().To
	query.ReadOptions = records.ReadOptions{
		Limit: sampleRecords, PartitionBytes: 1, Skips: &records.Skips{Allowed: true}, SkipDeleted: true,
	}

	var unreadable error
	hasColumnKeys := false
	err = records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		if r.Key == nil || unreadable != nil {
			return nil
		}

		var key, value document
		if value, unreadable = events.open(ctx, r, schema.Value); unreadable == nil {
			key, _ = events.open(ctx, r, schema.Key) // a binary number begins like an id
		}
		hasColumnKeys = hasColumnKeys || key.plain != nil
		captured = captured || value.isEvent() || key.isCapturedKey()
		return nil
	})
	if err != nil || captured || unreadable == nil && !hasColumnKeys {
		return captured, err
	}

	// Only a frontier tells the rows of a table from other JSON without a schema. An outbox has one too, but plain keys.
	if captured, err = hasFrontier(ctx, cl, topic); captured && unreadable != nil {
		f := failure.Wrap(unreadable, "the change events of topic %s cannot be read, so no delete can be appended", topic)
		f.Try = "--registry URL, with the schema registry of the topic"
		return false, f
	}
	return captured, err
}

func hasFrontier(ctx context.Context, cl *client.Client, topic string) (bool, error) {
	if len(readable(ctx, cl, []string{frontier.TopicName})) == 0 {
		return false, nil
	}

	statuses, err := frontier.NewTracker().Statuses(ctx, cl.Client, []string{topic}, 0)
	_, found := statuses[topic]
	return found, err
}

// readable returns the topics that the user may read. The user has not named them, so the audit log must show no attempt.
func readable(ctx context.Context, cl *client.Client, topics []string) []string {
	spans := client.Map(topics, func(topic string) records.Span { return records.Span{Topic: topic} })
	spans, _ = records.Readable(client.WithRightsCheck(ctx, acls.RightsCheck(cl)), spans)
	return client.Map(spans, func(s records.Span) string { return s.Topic })
}
