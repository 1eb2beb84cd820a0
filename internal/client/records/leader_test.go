package records

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestALookIntoAGapOutlastsTheLeadersDeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "t", 1, 3)
		cl := clientOf(t, c)
		for range 2 {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}

		r := quietReader(cl, 1)
		r.gaps = map[string]bool{"t": false}
		cursor := r.open[kadm.Partition{Topic: "t"}]
		if err := r.missed(t.Context(), cursor, 1); err != nil {
			t.Fatal(err)
		}

		c.Kill(c.Leader(t, "t", 0))
		if err := r.missed(t.Context(), cursor, 2); err != nil || cursor.checked != 2 {
			t.Errorf("the gap is checked up to offset %d, want 2: %v", cursor.checked, err)
		}
	})
}

// lookIntoGap checks a gap at the first offset of t, as if the consumer had begun with the second.
func lookIntoGap(t *testing.T, cl *client.Client) (checked int64, err error) {
	r := quietReader(cl, 1)
	r.gaps = map[string]bool{"t": false}
	cursor := r.open[kadm.Partition{Topic: "t"}]

	err = r.missed(t.Context(), cursor, 1)
	return cursor.checked, err
}

// To a client, an empty partition looks like one whose new leader has not caught up with the high watermark.
func TestALookIntoAGapWaitsForTheHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", 1, 1, "klamm.check.compressed.batches=false")
		cl := clientOf(t, c, kgo.WithCompressor(truncatingCompressor{}))

		_, err := lookIntoGap(t, cl)
		expectText(t, err, "could not read partition 0 of t from offset 0")

		time.AfterFunc(time.Second, func() { cl.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil) })
		_, err = lookIntoGap(t, cl)
		expectText(t, err, "could not read partition 0 of t from offset 0", "fewer records")
	})
}

func TestALookIntoAGapWaitsForTheStore(t *testing.T) {
	withFaultyStore(t, delayBy(5*time.Second), func(t *testing.T, cl *client.Client, _ *faultyStore) {
		if checked, err := lookIntoGap(t, cl); err != nil || checked != 1 {
			t.Errorf("the gap is checked up to offset %d, want 1: %v", checked, err)
		}
	})
}

func TestAProbeSkipsNothingBeyondTheLeadersHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", 1, 1)
		cl := clientOf(t, c)
		topics, err := cl.Admin.ListTopics(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}

		const formerLeadersEnd = 2
		for _, committed := range []bool{false, true} {
			r := quietReader(cl, 1)
			r.o.Committed = committed
			r.memory = newFetchMemory(t.Context(), nil)
			cursor := r.open[kadm.Partition{Topic: "t"}]

			err := r.probe(t.Context(), cursor, c.Leader(t, "t", 0), topics["t"].ID, formerLeadersEnd, silence)
			if next := cursor.spans[0].Start; err != nil || next != 0 {
				t.Errorf("committed=%v: the read continues at offset %d, want 0: %v", committed, next, err)
			}
		}
	})
}

func TestALookIntoAGapReportsDamage(t *testing.T) {
	withFaultyStore(t, lose, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		_, err := lookIntoGap(t, cl)
		expectText(t, err, "could not read partition 0 of t from offset 0", "an object is missing")
	})
}
