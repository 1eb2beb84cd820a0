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
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
)

// position says where a record was written.
type position struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// topicSchemas says which parts of a topic's records have a schema.
type topicSchemas struct {
	Key   bool `json:"key"`
	Value bool `json:"value"`
}

func showTopicSchemas(q *request) (any, error) { return q.schemasOf(q.query.Get("name")) }

// schemasOf fails if the registry does not answer, because a record without its schema would break the topic's consumers.
func (q *request) schemasOf(topic string) (found topicSchemas, err error) {
	if q.console.o.Registry[registryclient.KeyURL] == "" {
		return found, nil
	}

	if found.Key, err = q.hasSchema(topic, schema.Key); err != nil {
		return found, err
	}
	found.Value, err = q.hasSchema(topic, schema.Value)
	return found, err
}

func (q *request) hasSchema(topic string, part schema.Part) (bool, error) {
	registry, err := q.registry()
	if err != nil {
		return false, err
	}

	_, err = registry.Find(q.ctx, topic, part, q.latestSchema())
	if err != nil && failure.From(err).Code == failure.CodeNotFound {
		return false, nil
	}
	return err == nil, err
}

// latestSchema chooses the schema as klamm produce --encode does.
func (q *request) latestSchema() subjects.Choice {
	return subjects.Choice{TargetOf: func(ctx context.Context, topic string) string { return delays.TargetOf(ctx, q.client, topic) }}
}

// produceRecord writes one line of the input of klamm produce -f json.
func produceRecord(q *request) (any, error) {
	var body struct {
		Topic, Line string
		EncodeKey   bool `json:"encode_key"`
		EncodeValue bool `json:"encode_value"`
		// Raw says that the user wants no schema, whatever the topic has. RawKey says so only for the key.
		Raw    bool
		RawKey bool `json:"raw_key"`
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	if !body.Raw {
		has, err := q.schemasOf(body.Topic)
		if err != nil {
			return nil, err
		}
		if has.Value && !body.EncodeValue || has.Key && !body.EncodeKey && !body.RawKey {
			return nil, &failure.Error{
				Code: failure.CodeRefused,
				What: "nothing was written, because topic " + body.Topic + " has a schema now",
				Try:  "check that the record fits it, and produce it again",
			}
		}
	}

	source, err := records.NewSource(strings.NewReader(body.Line), records.SourceOptions{Layout: "json"})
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
	key := keyAsJSON(r)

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

	if body.EncodeKey && r.Key != nil && r.Value == nil {
		tombstones, err := q.tombstonesFor(r, key)
		if err != nil {
			return nil, err
		}
		if len(tombstones) > 0 {
			return q.write(tombstones...)
		}
	}
	return q.write(&r.Record)
}

func (q *request) encode(r *records.JSONRecord, part schema.Part) error {
	registry, err := q.registry()
	if err != nil {
		return err
	}

	err = registry.NewEncoder(part, q.latestSchema()).Encode(q.ctx, r)
	if mismatch, ok := errors.AsType[*subjects.MismatchError](err); ok {
		return failure.Input(mismatch.Err, "the %s does not match schema id %d", part, mismatch.ID)
	}
	return err
}

// replayRecord copies a record's bytes and timestamp to a topic. It keeps the partition if the topics have as many.
func replayRecord(q *request) (any, error) {
	var body struct{ To, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	r, err := q.readRecord()
	if err != nil {
		return nil, err
	}
	if err := checkSeen("the record", body.Seen, recordVersion(r)); err != nil {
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

// write writes records to one topic, and returns where one of them is.
func (q *request) write(all ...*kgo.Record) (at position, err error) {
	topic := all[0].Topic
	cl, err := q.connectWriter(q.ctx)
	if err != nil {
		return at, err
	}
	defer cl.Close()
	w := records.NewWriter(q.ctx, cl, nil, nil)
	defer w.Close()
	w.FitBatchesTo(q.ctx, topic)
	for _, r := range all {
		w.Write(r, func(partition int32, offset int64) { at = position{partition, offset} })
	}
	w.Flush()
	f := w.Failure(topic)
	if f == nil {
		return at, nil
	}

	f.What = "could not write to topic " + topic
	if f.Code == failure.CodeAuth {
		// A user who may write nowhere is refused a producer id, with an error about the cluster.
		f.Why = "you lack the permission write on it"
		f.Try = fmt.Sprintf("klamm acl grant %s write topic:%s", humanize.Quote(cmp.Or(q.session.user, "USER")), topic)
	}
	return position{}, f
}

// connectWriter returns a client of the user for a records.Writer. The caller must close it.
func (q *request) connectWriter(ctx context.Context) (*client.Client, error) {
	return q.client.Config.Connect(ctx, records.FixedPartitioner(), kgo.ProducerLinger(0))
}
