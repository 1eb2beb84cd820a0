package restproxy

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

// maxSharedRecordBytes is the largest record that surely fits into a batch of a session's producer.
const maxSharedRecordBytes = 900_000

// Records that a broker has refused because of another one in their batch are written again without it, up to so many times.
const (
	listRetries   = 0 // the records of a list belong together
	streamRetries = 8 // v3's records do not, and the proxy decides which of them share a batch
)

// outcome is what became of a record.
type outcome struct {
	partition int32
	offset    int64
	timestamp time.Time
	err       error
}

func outcomeOf(r *kgo.Record, err error) outcome {
	return outcome{partition: r.Partition, offset: r.Offset, timestamp: r.Timestamp, err: err}
}

// produce writes records of one topic, and returns an outcome for each. It takes over the records.
//
// Requests share a producer, and so its batches. A broker refuses a whole batch for one record, and the producer then fails all
// that follow it. So refused records get a second try on a connection of their own, which also learns the broker's reason.
func (s *Service) produce(ctx context.Context, session *session, batch []*kgo.Record, retries int) []outcome {
	var outcomes []outcome
	if slices.ContainsFunc(batch, func(r *kgo.Record) bool { return records.Size(r) > maxSharedRecordBytes }) {
		outcomes = s.produceAlone(ctx, session, batch, retries)
	} else {
		requested := client.Map(batch, func(r *kgo.Record) int32 { return r.Partition }) // the producer overwrites them
		if len(batch) > 0 {
			session.offer(ctx, batch[0].Topic)
		}
		outcomes = s.produceShared(session, batch)
		s.retryRefused(ctx, session, batch, requested, outcomes, retries)
	}

	failed := 0
	for _, o := range outcomes {
		if o.err != nil {
			failed++
		}
	}
	s.metrics.produced.Add(float64(len(batch) - failed))
	s.metrics.failed.Add(float64(failed))
	return outcomes
}

// produceShared waits even if the caller has left, because the records take memory until they are written.
func (s *Service) produceShared(session *session, batch []*kgo.Record) []outcome {
	outcomes := make([]outcome, len(batch))
	done := make(chan struct{})
	var pending atomic.Int64
	pending.Store(int64(len(batch)))

	for i, r := range batch {
		// The context of one record would cancel the whole batch, with the records of other requests.
		session.producer.Produce(context.Background(), r, func(r *kgo.Record, err error) {
			outcomes[i] = outcomeOf(r, err)
			if pending.Add(-1) == 0 {
				close(done)
			}
		})
	}

	timeout := time.NewTimer(session.client.Timeout)
	defer timeout.Stop()
	var err error
	select {
	case <-done:
		return outcomes
	case <-s.running.Done():
		err = refuse(http.StatusServiceUnavailable, "the proxy is stopping; the records may or may not have been written")
	case <-timeout.C:
		err = refuse(http.StatusGatewayTimeout,
			"the brokers did not answer within %s; the records may or may not have been written; "+
				"try: klamm cluster health", humanize.Duration(session.client.Timeout))
	}

	session.retire() // or the producer would keep trying
	return slices.Repeat([]outcome{{err: err}}, len(batch))
}

// retryRefused produces the records again that a broker has certainly not written, and updates their outcomes.
func (s *Service) retryRefused(ctx context.Context, session *session, batch []*kgo.Record, requested []int32,
	outcomes []outcome, retries int) {
	if !slices.ContainsFunc(outcomes, func(o outcome) bool { return o.err != nil }) {
		return
	}

	var indexes []int
	overtaken := map[int32]bool{} // partitions with a later record, which a retry would put out of order
	for i, o := range slices.Backward(outcomes) {
		switch {
		case o.err == nil:
			overtaken[o.partition] = true
			continue
		case !isInvalidRecord(o.err) && !isTooLarge(o.err):
			// The producer may keep the error, or the id of a topic that was deleted and created again.
			session.retire()
		}
		if isRefusal(o.err) && !overtaken[o.partition] {
			indexes = append(indexes, i)
		}
	}
	if len(indexes) == 0 {
		return
	}
	slices.Reverse(indexes)

	var again []*kgo.Record
	for _, i := range indexes {
		r := batch[i]
		again = append(again, &kgo.Record{
			Topic: r.Topic, Partition: requested[i], Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp,
		})
	}
	for i, o := range s.produceAlone(ctx, session, again, retries) {
		outcomes[indexes[i]] = o
	}
}

// isRefusal reports whether an error proves that a record was not written, and a new producer may know better.
func isRefusal(err error) bool {
	return isInvalidRecord(err) || isTooLarge(err) ||
		errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition) ||
		strings.Contains(err.Error(), "invalid record partitioning choice") // the library has no value for it
}

// produceAlone writes records over a new connection, in batches that fit their topic.
func (s *Service) produceAlone(ctx context.Context, session *session, batch []*kgo.Record, retries int) []outcome {
	outcomes := make([]outcome, len(batch))
	isSettled := make([]bool, len(batch))
	invalid, err := s.write(ctx, session, batch, func(i int, err error) {
		outcomes[i] = outcomeOf(batch[i], err)
		isSettled[i] = true
	})

	var valid []int
	for i := range outcomes {
		if isSettled[i] {
			continue
		}

		outcomes[i].err = err
		if len(invalid) > 0 && !slices.Contains(invalid, i) {
			valid = append(valid, i)
		}
	}

	if len(valid) > 0 && retries > 0 {
		again := client.Map(valid, func(i int) *kgo.Record { return batch[i] })
		for i, o := range s.produceAlone(ctx, session, again, retries-1) {
			outcomes[valid[i]] = o
		}
	}
	return outcomes
}

// write calls settle for each record that was written or names a missing partition, and returns why the others were not written.
// invalid has the indexes of those that a broker has named as the reason.
func (s *Service) write(
	ctx context.Context, session *session, batch []*kgo.Record, settle func(int, error),
) (invalid []int, _ error) {
	ctx, account := budget.Scope(ctx)
	defer account.Close()
	if err := charge(ctx, "a connection to the brokers", clientBytes); err != nil {
		return nil, err
	}

	cl, err := session.client.Config.Connect(ctx, records.FixedPartitioner(), kgo.AllowAutoTopicCreation())
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	topic := batch[0].Topic
	detail, err := lookUp(ctx, cl, topic)
	exists := err == nil // otherwise the broker may yet create it

	w := records.NewWriter(s.running, cl, nil, nil)
	w.FitBatchesTo(ctx, topic)

	var sent []int
	for i, r := range batch {
		if err := checkPartition(detail, max(r.Partition, 0)); exists && err != nil {
			settle(i, err)
			continue
		}

		if r.Timestamp.IsZero() { // the response has it
			r.Timestamp = time.Now().Truncate(time.Millisecond)
		}

		sent = append(sent, i)
		w.Write(r, func(partition int32, offset int64) {
			r.Partition, r.Offset = partition, offset
			settle(i, nil)
		})
	}
	w.Flush()
	w.Close()

	return client.Map(w.Invalid(), func(number int64) int { return sent[number-1] }), writeProblemOf(w, topic)
}

// writeProblemOf returns why a writer has failed, or nil.
func writeProblemOf(w *records.Writer, topic string) error {
	f := w.Failure(topic)
	if f == nil {
		return nil
	}

	f.What = "could not write to topic " + topic
	if isInvalidRecord(w.Err()) {
		f.Try = "klamm topic config " + topic // the writer's advice is about flags
	}
	p := problemOf(f)
	p.Code = codeOf(f, w.Err())
	return p
}

// produceProblem returns the problem of a record that was not written.
func produceProblem(err error, topic string) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}

	switch failure.From(err).Code {
	case failure.CodeAuth: // a user who may write nowhere is refused a producer id, with an error about the cluster
		return refuse(codeForbidden, "you may not write to topic %s; try: klamm acl grant USER write topic:%[1]s", topic)
	case failure.CodeNotFound:
		return refuse(codeTopicNotFound, "topic %s was not found; try: klamm topic create %[1]s", topic)
	}
	return within(err, "could not write to topic %s", topic)
}
