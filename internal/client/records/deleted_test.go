package records

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// longTopic is a topic t with more bytes than any read fetches ahead.
type longTopic struct {
	*testing.T
	cl *client.Client
}

const longTopicEnd = 12_000

func withLongTopic(t *testing.T, test func(longTopic)) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", 1, 1)
		cl := clientOf(t, c, kgo.ProducerBatchCompression(kgo.NoCompression()))

		value := make([]byte, 3000)
		var all []*kgo.Record
		for range longTopicEnd {
			all = append(all, &kgo.Record{Topic: "t", Value: value})
		}
		if err := cl.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
			t.Fatal(err)
		}

		test(longTopic{t, cl})
	})
}

// trim leaves the last ten records.
func (t longTopic) trim() {
	deleted, err := t.cl.Admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: longTopicEnd - 10}}.Offsets())
	if err := errors.Join(err, deleted.Error()); err != nil {
		t.Fatal(err)
	}
}

// readAndTrim trims at the first record, and returns the last offset that it has read.
func (t longTopic) readAndTrim(o ReadOptions) (last int64, err error) {
	err = Read(t.Context(), t.cl, []Span{{Topic: "t", End: longTopicEnd}}, o, func(r *kgo.Record) error {
		if r.Offset == 0 {
			t.trim()
		}

		last = r.Offset
		return nil
	})
	return last, err
}

func TestATrimThatOvertakesAReadStopsIt(t *testing.T) {
	withLongTopic(t, func(t longTopic) {
		last, err := t.readAndTrim(ReadOptions{})
		if err == nil {
			t.Fatal("the read has succeeded")
		}

		f := failure.From(err)
		expectText(t.T, f.Why, fmt.Sprintf("offsets %d to 11989 of t partition 0 were deleted", last+1))
		expectText(t.T, f.Try, "run it again")
	})
}

func TestAReadContinuesAfterATrimIfItIsAskedTo(t *testing.T) {
	withLongTopic(t, func(t longTopic) {
		var notes []string
		note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }

		last, err := t.readAndTrim(ReadOptions{SkipDeleted: true, Note: note})
		if err != nil || last != longTopicEnd-1 {
			t.Errorf("read up to offset %d: %v", last, err)
		}
		expectText(t.T, notes, "to 11989 of t partition 0 were deleted")
	})
}

func TestATrimThatOvertakesABulkReadStopsIt(t *testing.T) {
	withLongTopic(t, func(t longTopic) {
		err := ReadBatches(t.Context(), t.cl, []Span{{Topic: "t", End: longTopicEnd}}, nil, func(batch []*kgo.Record) error {
			if batch[0].Offset == 0 {
				t.trim()
			}
			return nil
		})
		expectText(t.T, err, "to 11989 of t partition 0 were deleted")
	})
}

func TestAReadStartsLaterUnlessItsSpanIsPinned(t *testing.T) {
	withLongTopic(t, func(t longTopic) {
		t.trim()

		read := 0
		count := func(batch []*kgo.Record) error {
			read += len(batch)
			return nil
		}

		spans := []Span{{Topic: "t", End: longTopicEnd}}
		if err := ReadBatches(t.Context(), t.cl, spans, nil, count); err != nil || read != 10 {
			t.Errorf("read %d records: %v", read, err)
		}
		expectText(t.T, ReadBatches(t.Context(), t.cl, Pin(spans), nil, count), "offsets 0 to 11989 of t partition 0")

		// Compaction moves the start of a log too, and loses nothing.
		compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
		if _, err := t.cl.Admin.AlterTopicConfigs(t.Context(), compact, "t"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := ReadBatches(t.Context(), t.cl, Pin(spans), nil, count); err != nil {
			t.Errorf("in a compacted topic: %v", err)
		}
	})
}
