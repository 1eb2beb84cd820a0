package integration_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// skewedTopic writes records with rising timestamps. One partition gets most of them, and one none.
func skewedTopic(t *testing.T, n int, random *rand.Rand) (*client.Client, []*kgo.Record) {
	cl := testclient.Connect(t, apptest.Broker(t), records.FixedPartitioner())
	if _, err := cl.Admin.CreateTopic(t.Context(), 4, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	began := time.Now().Add(-time.Hour)
	all := make([]*kgo.Record, n)
	for i := range all {
		all[i] = &kgo.Record{
			Topic: "t", Partition: max(random.Int32N(10)-7, 0), Timestamp: began.Add(time.Duration(i) * time.Millisecond),
			Value: []byte{byte(random.IntN(100))},
		}
	}
	if err := cl.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return cl, all
}

func place(r *kgo.Record) string { return fmt.Sprint(r.Partition, "@", r.Offset) }

func TestThePagesOfBrowseAreTheSelectedRecordsInOrder(t *testing.T) {
	const seed = 1
	random := rand.New(rand.NewPCG(seed, 0))
	cl, all := skewedTopic(t, 600, random)
	for _, order := range []records.Order{records.Newest, records.Oldest, records.ByOffset} {
		for _, percent := range []byte{0, 3, 40, 100} {
			o := records.BrowseOptions{Order: order}
			o.Limit = 1 + int64(percent) + random.Int64N(1+int64(percent))
			want := slices.DeleteFunc(slices.Clone(all), func(r *kgo.Record) bool { return r.Value[0] >= percent })
			if percent < 100 {
				o.Filter = func(r *kgo.Record) bool { return r.Value[0] < percent }
			}
			if order == records.Newest {
				slices.Reverse(want)
			} else if order == records.ByOffset {
				slices.SortStableFunc(want, func(x, y *kgo.Record) int { return int(x.Partition - y.Partition) })
			}
			var got []string
			rest, err := records.Resolve(t.Context(), cl, []string{"t"}, nil, records.Whole(), false)
			for err == nil && len(rest) > 0 {
				before := len(got)
				rest, err = records.Browse(t.Context(), cl, rest, o, func(r *kgo.Record) error {
					got = append(got, place(r))
					return nil
				})
				if page := int64(len(got) - before); page > o.Limit || page < o.Limit && len(rest) > 0 {
					t.Fatalf("seed %d, order %d, %d %%: a page has %d records, and the limit is %d", seed, order, percent, page, o.Limit)
				}
			}
			if err != nil || !slices.Equal(got, client.Map(want, place)) {
				t.Errorf("seed %d, order %d, %d %%: %v\ngot  %v\nwant %v", seed, order, percent, err, got, client.Map(want, place))
			}
		}
	}
}

func TestBrowseFindsTheNewestRecordsWithoutReadingTheOldOnes(t *testing.T) {
	cl, all := skewedTopic(t, 20_000, rand.New(rand.NewPCG(1, 0)))
	spans, err := records.Resolve(t.Context(), cl, []string{"t"}, nil, records.Whole(), false)
	if err != nil {
		t.Fatal(err)
	}
	var read int64
	var got []string
	last := all[len(all)-1]
	o := records.BrowseOptions{}
	o.Limit, o.Progress = 1, func(n, _ int64) { read += n }
	o.Filter = func(r *kgo.Record) bool { return place(r) == place(last) }
	_, err = records.Browse(t.Context(), cl, spans, o, func(r *kgo.Record) error {
		got = append(got, place(r))
		return nil
	})
	if err != nil || !slices.Equal(got, []string{place(last)}) || read > 1000 {
		t.Errorf("found %v after %d records: %v", got, read, err)
	}
}
