package streams_test

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

// runToEnd produces records, and runs a bounded application with an empty state directory.
func (c *cluster) runToEnd(b *streams.Builder, records ...*kgo.Record) {
	c.t.Helper()
	cl := testclient.Connect(c.t, c.broker.Addr(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := cl.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
	config := c.config()
	config.Bounded = true
	app, err := streams.New(b, config)
	if err == nil {
		err = app.Run(c.t.Context())
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// A join by foreign key sends records in a circle. Here a window feeds two such joins, so they still have work after it has closed.
func TestABoundedRunWaitsForRecordsThatGoInACircle(t *testing.T) {
	c := startCluster(t)
	b := streams.NewBuilder()
	lines := streams.From[string, string](b, "lines").GroupByKey()
	last := streams.Window(lines, streams.Tumbling(time.Hour).Final()).Reduce(func(_, v string) string { return v }).ToStream()
	joined := streams.Process(last, func(c *streams.Context[string, string]) streams.Processor[streams.Windowed[string], string] {
		return func(r streams.Record[streams.Windowed[string], string]) error {
			c.Forward(streams.Record[string, string]{Key: r.Key.Key, Value: r.Value, Time: r.Time})
			return nil
		}
	}).ToTable()
	next := streams.FromTable[string, string](b, "word-counts")
	byValue := func(_, value string) (string, bool) { return value, true }
	for range 2 {
		joined = streams.JoinForeignKey(joined, next, byValue, func(_, _, right string) string { return right })
	}
	var got string
	joined.ToStream().Peek(func(k, v string) { got = k + "=" + v })

	record := func(topic, key, value string) *kgo.Record {
		r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: at(1e12)}
		partitions := map[string]int{"lines": 4, "word-counts": 2}[topic]
		r.Partition = int32(kgo.StickyKeyPartitioner(nil).ForTopic(topic).Partition(r, partitions))
		return r
	}
	c.runToEnd(b, record("lines", "a", "b"), record("word-counts", "b", "c"), record("word-counts", "c", "d"))
	if got != "a=d" {
		t.Errorf("got %q", got)
	}
}

// Java emits final results at most once a second, so it can stop with windows that have closed and have no result yet.
func TestFinalWindowsGoOnWhereJavaStoppedEmitting(t *testing.T) {
	for name, windows := range map[string]streams.Windows{
		"tumbling": streams.Tumbling(5 * time.Second),
		"sessions": streams.Sessions(5 * time.Second),
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t)
			var got []int64
			count := func(w streams.Windows) *streams.Builder {
				b := streams.NewBuilder()
				counts := streams.Window(streams.From[string, string](b, "lines").GroupByKey(), w.Grace(time.Second)).Count(streams.As("s"))
				counts.ToStream().Peek(func(w streams.Windowed[string], _ int64) { got = append(got, w.Start.Unix()-1e9) })
				return b
			}
			var records []*kgo.Record
			for i := range int64(4) {
				records = append(records, &kgo.Record{Topic: "lines", Key: []byte("k"), Value: []byte("v"), Timestamp: at(1e12 + i*10_000)})
			}
			c.runToEnd(count(windows.Retention(time.Hour)), records...)

			// The format, the partition's time, and one entry: the store "s" has emitted what ended before the second record.
			metadata := binary.BigEndian.AppendUint64([]byte{2}, 1e12+30_000)
			metadata = binary.BigEndian.AppendUint64(append(metadata, 0, 0, 0, 1, 0, 0, 0, 1, 's'), 1e12+10_000)
			var offsets kadm.Offsets
			offsets.Add(kadm.Offset{Topic: "lines", At: 4, LeaderEpoch: -1, Metadata: base64.StdEncoding.EncodeToString(metadata)})
			admin := testclient.Connect(t, c.broker.Addr()).Admin
			await(t, "the group is empty", func() bool { return admin.CommitAllOffsets(t.Context(), "app", offsets) == nil })

			got = nil
			c.runToEnd(count(windows.Final()))
			if !slices.Equal(got, []int64{10, 20, 30}) {
				t.Errorf("the windows at the seconds %v have results", got)
			}
		})
	}
}
