package records

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// lookIntoGap checks a gap of one offset in t, as if a consumer had skipped it.
func lookIntoGap(t *testing.T, cl *client.Client, offset int64) (checked int64, err error) {
	return checkBatches(t.Context(), logOffset{cl: cl, topic: "t", offset: offset}, offset+1)
}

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

		if _, err := lookIntoGap(t, cl, 0); err != nil {
			t.Fatal(err)
		}

		c.Kill(c.Leader(t, "t", 0))
		if checked, err := lookIntoGap(t, cl, 1); err != nil || checked != 2 {
			t.Errorf("the gap is checked up to offset %d, want 2: %v", checked, err)
		}
	})
}

// To a client, an empty partition looks like one whose new leader has not caught up with the high watermark.
func TestALookIntoAGapWaitsForTheHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", 1, 1, "klamm.check.compressed.batches=false")
		cl := clientOf(t, c, kgo.WithCompressor(truncatingCompressor{}))

		_, err := lookIntoGap(t, cl, 0)
		expectText(t, err, "could not read partition 0 of t from offset 0")

		time.AfterFunc(time.Second, func() { cl.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil) })
		_, err = lookIntoGap(t, cl, 0)
		expectText(t, err, "could not read partition 0 of t from offset 0", "fewer records")
	})
}

func TestALookIntoAGapWaitsForTheStore(t *testing.T) {
	withFaultyStore(t, delayBy(5*time.Second), func(t *testing.T, cl *client.Client, _ *faultyStore) {
		if checked, err := lookIntoGap(t, cl, 0); err != nil || checked != 1 {
			t.Errorf("the gap is checked up to offset %d, want 1: %v", checked, err)
		}
	})
}

func TestALookIntoAGapReportsDamage(t *testing.T) {
	withFaultyStore(t, lose, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		_, err := lookIntoGap(t, cl, 0)
		expectText(t, err, "could not read partition 0 of t from offset 0", "an object is missing")
	})
}
