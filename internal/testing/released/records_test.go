package released

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// produce writes records, each in a batch of its own.
func (p *program) produce(records ...*kgo.Record) {
	p.t.Helper()
	cl := p.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()

	for _, r := range records {
		must(p.t, cl.ProduceSync(p.t.Context(), r).FirstErr())
	}
}

// transact writes records in one transaction, and leaves it open.
func (p *program) transact(id string, records ...*kgo.Record) *kgo.Client {
	p.t.Helper()
	cl := p.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	must(p.t, cl.BeginTransaction())
	must(p.t, cl.ProduceSync(p.t.Context(), records...).FirstErr())

	return cl
}

// abortAndCommit writes the values "aborted" and "committed" in a transaction each. With the markers, that takes four offsets.
func (p *program) abortAndCommit(topic string) {
	p.t.Helper()
	for _, value := range []string{"aborted", "committed"} {
		cl := p.transact("writer", textRecord(topic, value))
		must(p.t, kgotxn.End(p.t.Context(), cl, value == "committed"))
	}

	// The last marker has to come before whatever the caller writes next.
	p.awaitValue(topic, "committed")
}

func textRecord(topic, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Value: []byte(value), Timestamp: time.UnixMilli(recordedAt)}
}

// commit sets a group's offset in the first partition of a topic.
func (p *program) commit(group, topic string, offset int64) {
	p.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	must(p.t, kadm.NewClient(p.client()).CommitAllOffsets(p.t.Context(), group, offsets))
}

// expectOffset checks a group's offset in the first partition of a topic.
func (p *program) expectOffset(group, topic string, want int64) {
	p.t.Helper()
	offsets, err := kadm.NewClient(p.client()).FetchOffsets(p.t.Context(), group)
	must(p.t, err)

	if got, _ := offsets.Lookup(topic, 0); got.At != want {
		p.t.Errorf("group %s has offset %d in %s, want %d", group, got.At, topic, want)
	}
}

// values returns the values of a topic's committed records, without their padding.
func (p *program) values(topic string) (values []string) {
	cl := p.client()
	defer cl.Close()

	for _, r := range p.records(kadm.NewClient(cl), topic) {
		values = append(values, strings.TrimSpace(string(r.Value)))
	}

	return values
}

// awaitValue waits for a committed record whose value contains a text.
func (p *program) awaitValue(topic, text string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), testcluster.Patience)
	defer cancel()

	cl := p.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()

	for {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			p.t.Fatalf("%s has no record with %s: %v", topic, text, err)
		}

		for r := range fetches.RecordsAll() {
			if strings.Contains(string(r.Value), text) {
				return
			}
		}
	}
}
