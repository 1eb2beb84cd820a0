package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
)

// position says where a record was written.
type position struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// produceRecord writes one line of the input of klamm produce -f json.
func produceRecord(q *request) (any, error) {
	var body struct {
		Topic, Line string
		EncodeKey   bool `json:"encode_key"`
		EncodeValue bool `json:"encode_value"`
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	source, err := records.NewSource(strings.NewReader(body.Line), records.SourceOptions{Layout: "json", Quotes: true})
	if err != nil {
		return nil, err
	}
	r, err := source.Next()
	if err != nil {
		return nil, failure.Input(err, "the record is invalid")
	}
	if r.Topic = body.Topic; !r.HasPartition {
		r.Partition = -1
	}
	if body.EncodeKey || body.EncodeValue {
		err = budget.FromContext(q.ctx).Charge("the record", budget.JSONBytes(r.Key)+budget.JSONBytes(r.Value))
	}
	if body.EncodeKey && err == nil {
		err = q.encode(r, schema.Key)
	}
	if body.EncodeValue && err == nil {
		err = q.encode(r, schema.Value)
	}
	if err != nil {
		return nil, err
	}
	target, err := topics.FindOne(q.ctx, q.client, r.Topic)
	if err != nil {
		return nil, err
	}
	if int(r.Partition) >= len(target.Partitions) {
		return nil, failure.MissingPartition(r.Topic, r.Partition, len(target.Partitions))
	}
	return q.write(&r.Record)
}

func (q *request) encode(r *records.JSONRecord, part schema.Part) error {
	registry, err := q.registry()
	if err != nil {
		return err
	}

	targetOf := func(ctx context.Context, topic string) string { return delays.TargetOf(ctx, q.client, topic) }
	err = registry.NewEncoder(part, subjects.Choice{TargetOf: targetOf}).Encode(q.ctx, r)
	if mismatch, ok := errors.AsType[*subjects.MismatchError](err); ok {
		return failure.Input(mismatch.Err, "the %s does not match schema id %d", part, mismatch.ID)
	}
	return err
}

// replayRecord copies a record's bytes and timestamp to a topic. It keeps the partition if the topics have as many.
func replayRecord(q *request) (any, error) {
	var body struct{ To string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	r, err := q.readRecord()
	if err != nil {
		return nil, err
	}
	if outcome := records.OutcomeOf(q.ctx, q.client, r); outcome != records.Committed {
		return nil, &failure.Error{
			Code: failure.CodeRefused,
			What: "the record was not replayed",
			Why:  "the copy would count as committed, but the record's transaction is " + string(outcome),
		}
	}

	both, err := records.LookUp(q.ctx, q.client, []string{r.Topic, body.To})
	if err != nil {
		return nil, err
	}
	copied := &kgo.Record{Topic: body.To, Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	if len(both[r.Topic].Partitions) != len(both[body.To].Partitions) {
		copied.Partition = -1
	}
	return q.write(copied)
}

func (q *request) write(r *kgo.Record) (at position, err error) {
	cl, err := q.connectWriter(q.ctx)
	if err != nil {
		return at, err
	}
	defer cl.Close()
	w := records.NewWriter(q.ctx, cl, nil, nil)
	defer w.Close()
	w.FitBatchesTo(q.ctx, r.Topic)
	w.Write(r, func(written *kgo.Record) { at = position{written.Partition, written.Offset} })
	w.Flush()
	f := w.Failure(r.Topic)
	if f == nil {
		return at, nil
	}
	if f.What = "could not write to topic " + r.Topic; f.Code == failure.CodeAuth {
		// A user who may write nowhere is refused a producer id, with an error about the cluster.
		f.Why = "you lack the permission write on it"
		f.Try = fmt.Sprintf("klamm acl grant %s write topic:%s", humanize.Quote(cmp.Or(q.session.user, "USER")), r.Topic)
	}
	return position{}, f
}

// connectWriter returns a client of the user for a records.Writer. The caller must close it.
func (q *request) connectWriter(ctx context.Context) (*client.Client, error) {
	return q.client.Config.Connect(ctx, append(records.WriterOptions(), records.FixedPartitioner(), kgo.ProducerLinger(0))...)
}
