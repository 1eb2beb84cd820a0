package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
)

func TestReplacedRecordsStopARead(t *testing.T) {
	fetch := func(p kgo.FetchPartition) kgo.Fetch {
		return kgo.Fetch{Topics: []kgo.FetchTopic{{Topic: "t", Partitions: []kgo.FetchPartition{p}}}}
	}
	fetches := kgo.Fetches{
		fetch(kgo.FetchPartition{Records: []*kgo.Record{{Offset: 8}}}),
		fetch(kgo.FetchPartition{Err: &kgo.ErrDataLoss{Topic: "t", ConsumedTo: 8, ResetTo: 3}}),
	}
	r := &reader{open: map[kadm.Partition]*cursor{{Topic: "t"}: {}}}

	if err := r.checkHistory(fetches[:1]); err != nil {
		t.Error(err)
	}
	if err := r.checkHistory(fetches); err == nil || failure.From(err).Try != "klamm consume t -p 0 -o 3" {
		t.Errorf("got %v", err)
	}
}
