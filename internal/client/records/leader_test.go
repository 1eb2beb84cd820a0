package records

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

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
