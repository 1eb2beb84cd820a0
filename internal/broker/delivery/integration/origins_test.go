package integration_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

func (f *fixture) stored(topic string) (jobs []*kgo.Record) {
	f.Helper()

	query := records.Query{Topics: []string{topic}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}
	f.must(records.Scan(f.Context(), f.cl, query, func(job *kgo.Record) error {
		jobs = append(jobs, job)
		return nil
	}))
	return jobs
}

func (f *fixture) setWindow() {
	f.must(queues.Alter(f.Context(), f.cl, "q", queues.Spec{Topic: map[string]string{dedup.KeyWindow: "3600000"}}))
	time.Sleep(time.Second) // until every broker knows
}

func idHeader(id string) kgo.RecordHeader {
	return kgo.RecordHeader{Key: queue.HeaderID, Value: []byte(id)}
}

func TestAJobWithTheHeadersOfAnotherIsANewJob(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		f.setWindow()
		copied := []kgo.RecordHeader{
			{Key: "trace-id", Value: []byte("7")},
			{Key: queue.OriginHeader("q"), Value: []byte("q.later:0:0:1000")},
			{Key: queue.DueHeader("q"), Value: []byte("2000")},
		}

		for _, topic := range []string{"q", "q.later"} {
			job := func(more ...kgo.RecordHeader) *kgo.Record {
				return &kgo.Record{Topic: topic, Value: []byte("child"), Headers: slices.Concat(copied, more)}
			}
			f.must(f.cl.ProduceSync(f.Context(), job(), job(idHeader("b")), job(idHeader("b"))).FirstErr())
			f.must(f.cl.ProduceSync(f.Context(), job(idHeader("b"))).FirstErr())

			jobs := f.stored(topic)
			if len(jobs) != 2 || len(jobs[0].Headers) != 1 || len(jobs[1].Headers) != 2 || string(jobs[1].Value) != "child" {
				f.Errorf("%s has %+v", topic, jobs)
			}
		}
	})
}

func TestARetryAndARedriveKeepAJobsOriginAndPassDeduplication(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		f.setWindow()
		f.command(queues.WorkOptions{Parallel: 1, Handle: func(*kgo.Record) (sharemember.Verdict, error) {
			return sharemember.Reject, nil
		}})

		job := &kgo.Record{Topic: "q", Key: []byte("0"), Headers: []kgo.RecordHeader{idHeader("a")}}
		f.must(f.cl.ProduceSync(f.Context(), job).FirstErr())
		first := f.awaitDead(1)["0"]

		time.Sleep(time.Second)
		_, err := shares.Redrive(f.Context(), f.cl, "q", shares.RedriveOptions{Remove: true})
		f.must(err)
		redriven := f.awaitDead(1)["0"]

		_, err = queues.Retry(f.Context(), f.cl, "q", queues.SettleOptions{})
		f.must(err)
		retried := f.awaitDead(1)["0"]

		if redriven.SentAt != first.SentAt || retried.SentAt != first.SentAt || retried.ID != "a" {
			f.Errorf("%+v has become %+v and %+v", first, redriven, retried)
		}
		for _, job := range f.stored("q")[1:] {
			if len(job.Headers) != 2 {
				f.Errorf("offset %d has the headers %q", job.Offset, job.Headers)
			}
		}
	})
}

func TestAnIDThatCouldMissItsDuplicatesIsRefused(t *testing.T) {
	withQueue(t, 1, 2, nil, func(f *fixture) {
		f.setWindow()
		home := int32(dedup.Partition([]byte("a"), 2))
		send := func(topic string, partition int32) error {
			job := &kgo.Record{Topic: topic, Partition: partition, Key: []byte("a"), Headers: []kgo.RecordHeader{idHeader("a")}}
			return f.cl.ProduceSync(f.Context(), job).FirstErr()
		}

		f.must(send("q", home), send("q.later", home))
		if err := send("q", 1-home); !errors.Is(err, kerr.InvalidRecord) {
			f.Errorf("with another partitioner: %v", err)
		}

		off := []settings.Change{{Key: dedup.KeyWindow, Op: kmsg.IncrementalAlterConfigOpDelete}}
		f.must(settings.Alter(f.Context(), f.cl, kmsg.ConfigResourceTypeTopic, []string{"q.later"}, off, false)[0].Err)
		time.Sleep(time.Second)
		if err := send("q.later", home); !errors.Is(err, kerr.InvalidRecord) {
			f.Errorf("in a delay topic without a window: %v", err)
		}

		f.must(queues.Alter(f.Context(), f.cl, "q", queues.Spec{Partitions: 4, Topic: map[string]string{dedup.KeyWindow: "0"}}))
	})
}
