package recordcmd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
)

// cluster is a broker with a client and an App that is connected to it.
type cluster struct {
	*app.App
	addr string
	cl   *client.Client
	adm  *kadm.Client
	said *bytes.Buffer
}

// newCluster runs a broker until the test ends, or takes the one that KLAMM_TEST_BROKER names (kafka=HOST:PORT).
func newCluster(t *testing.T) *cluster {
	t.Helper()
	_, addr, other := strings.Cut(os.Getenv("KLAMM_TEST_BROKER"), "=")
	if !other {
		addr = apptest.Broker(t)
	}
	c := &cluster{addr: addr, said: &bytes.Buffer{}}
	c.App = &app.App{In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: c.said, Env: func(k string) string {
		if k == "KLAMM_BROKERS" {
			return addr
		}
		return ""
	}}
	cl, err := c.Client(context.Background(), &cobra.Command{Use: "test"}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	c.cl, c.adm = cl, cl.Admin
	return c
}

// topic makes a topic with n records in each of its partitions, "partition-number".
func (c *cluster) topic(t *testing.T, name string, partitions int32, n int) {
	t.Helper()
	if _, err := c.adm.CreateTopic(context.Background(), partitions, 1, nil, name); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.adm.DeleteTopic(context.Background(), name) })
	var recs []*kgo.Record
	for p := range partitions {
		for i := range n {
			recs = append(recs, &kgo.Record{Topic: name, Partition: p, Value: fmt.Appendf(nil, "%d-%d", p, i)})
		}
	}
	if err := c.cl.ProduceSync(context.Background(), recs...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// read reads a range of topics whole.
func (c *cluster) read(t *testing.T, text string, o records.ReadOptions, topics ...string) (got []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	r, err := records.ParseRange(text, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	spans, err := records.Resolve(ctx, c.cl, topics, nil, r, o.Committed)
	if err != nil {
		t.Fatal(err)
	}
	if err := records.Read(ctx, c.cl, spans, o, func(r *kgo.Record) error { got = append(got, r); return nil }); err != nil {
		t.Fatalf("%s of %v: %v after %d records", text, topics, err, len(got))
	}
	return got
}

func TestEveryRecordOfARangeIsReadOnceAndInItsOrder(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "a", 7, 1000)
	c.topic(t, "b", 1, 10)
	c.topic(t, "none", 3, 0)
	got := c.read(t, "start:end", records.ReadOptions{}, "a", "b", "none")
	next := map[kadm.Partition]int64{}
	for _, r := range got {
		at := kadm.Partition{Topic: r.Topic, Partition: r.Partition}
		if r.Offset != next[at] || string(r.Value) != fmt.Sprintf("%d-%d", r.Partition, r.Offset) {
			t.Fatalf("%s partition %d: offset %d (%s) follows %d", r.Topic, r.Partition, r.Offset, r.Value, next[at]-1)
		}
		next[at]++
	}
	if len(got) != 7010 {
		t.Errorf("%d records were read", len(got))
	}
	if got := c.read(t, "200:+5", records.ReadOptions{}, "a"); len(got) != 7*5 {
		t.Errorf("200:+5 is %d records of 7 partitions", len(got))
	}
	if got := c.read(t, "start", records.ReadOptions{Limit: 42}, "a", "b"); len(got) != 42 {
		t.Errorf("the limit of 42 gave %d", len(got))
	}
	var asked atomic.Int64
	if got := c.read(t, "start:end", records.ReadOptions{Filter: func(r *kgo.Record) bool { asked.Add(1); return bytes.HasSuffix(r.Value, []byte("-777")) }}, "a"); len(got) != 7 || asked.Load() != 7000 {
		t.Errorf("the filter was asked %d times and left %d", asked.Load(), len(got))
	}
}

func TestARangeThatEndsInControlRecordsOrAbortedOnesEnds(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "a", 1, 3)
	tx, err := kgo.NewClient(kgo.SeedBrokers(c.addr), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("a"),
		kgo.ConsumeTopics("a"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Close()
	ctx := context.Background()
	write := func(end kgo.TransactionEndTry, values ...string) {
		t.Helper()
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for _, v := range values {
			if err := tx.ProduceSync(ctx, kgo.StringRecord(v)).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if err := kgotxn.End(ctx, tx, bool(end)); err != nil {
			t.Fatal(err)
		}
		// The coordinator answers before it writes the marker.
		for marked := false; !marked; {
			fetches := tx.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) { marked = r.Attrs.IsControl() })
		}
	}
	if _, _, err := tx.ProducerID(ctx); err != nil {
		t.Fatal(err)
	}
	write(kgo.TryCommit, "yes")
	write(kgo.TryAbort, "no", "nor this")
	if got := c.read(t, "start:end", records.ReadOptions{}, "a"); len(got) != 6 {
		t.Errorf("uncommitted: %d records", len(got))
	}
	if got := c.read(t, "start:end", records.ReadOptions{Committed: true}, "a"); len(got) != 4 || string(got[3].Value) != "yes" {
		t.Errorf("committed: %d records", len(got))
	}
	if got := c.read(t, "-1:end", records.ReadOptions{}, "a"); len(got) != 1 || string(got[0].Value) != "nor this" {
		t.Errorf("the last record is before a control record, and %d were read", len(got))
	}
	// With an open transaction, read_committed ends before it.
	if err := tx.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := tx.ProduceSync(ctx, kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.topic(t, "more", 1, 1)
	if got := c.read(t, "start:end", records.ReadOptions{Committed: true}, "a", "more"); len(got) != 5 {
		t.Errorf("committed, with one open: %d records", len(got))
	}
	_ = tx.EndTransaction(ctx, kgo.TryAbort)
}

func TestSeveralSpansOfAPartitionAreReadInTurn(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "a", 2, 1000)
	var spans []records.Span
	for _, s := range []records.Span{{Start: 5, End: 7}, {Start: 6, End: 8}, {Start: 500, End: 1000, Most: 1}, {Start: 100, End: 1000, Most: 2}} {
		for p := range int32(2) {
			s.Topic, s.Partition, s.Next = "a", p, 1000
			spans = append(spans, s)
		}
	}
	got := map[int32][]int64{}
	err := records.Read(t.Context(), c.cl, spans, records.ReadOptions{PartitionBytes: 1}, func(r *kgo.Record) error {
		got[r.Partition] = append(got[r.Partition], r.Offset)
		return nil
	})
	if want := []int64{5, 6, 7, 500, 501, 502}; err != nil || !slices.Equal(got[0], want) || !slices.Equal(got[1], want) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestATopicThatIsDeletedWhileItIsReadIsAFailure(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "a", 2, 10)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	spans, err := records.Resolve(ctx, c.cl, []string{"a"}, nil, records.Range{}, false)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	err = records.Read(ctx, c.cl, spans, records.ReadOptions{}, func(*kgo.Record) error {
		if n++; n == 20 {
			if _, err := c.adm.DeleteTopics(ctx, "a"); err != nil {
				return err
			}
		}
		return nil
	})
	var f *failure.Error
	if !errors.As(err, &f) || app.ExitCode(f) != app.ExitNotFound || !strings.Contains(f.What, "deleted in the meantime") {
		t.Errorf("%v", err)
	}
}

func TestWhoFollowsReadsPartitionsThatCome(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "a", 1, 1)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	o := consuming{app: c.App}
	match := func(s string) bool { return strings.HasPrefix(s, "a") }
	o.regex = true
	spans, err := records.Resolve(ctx, c.cl, []string{"a"}, nil, records.Range{}, false)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	err = records.Read(ctx, c.cl, spans, records.ReadOptions{Grow: func(ctx context.Context) ([]records.Span, error) { return o.grown(ctx, c.cl, nil, match) }}, func(r *kgo.Record) error {
		got = append(got, r.Topic)
		if len(got) == 1 {
			c.topic(t, "ab", 1, 1)
			return nil
		}
		return records.ErrStop
	})
	if err != nil || strings.Join(got, ",") != "a,ab" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestReadEndsWithItsContext(t *testing.T) {
	c := newCluster(t)
	c.topic(t, "a", 3, 5)
	ctx, cancel := context.WithCancel(context.Background())
	spans, err := records.Resolve(ctx, c.cl, []string{"a"}, nil, records.Range{}, false)
	if err != nil {
		t.Fatal(err)
	}
	n, idle := 0, 0
	err = records.Read(ctx, c.cl, spans, records.ReadOptions{Idle: func() error {
		idle++
		if n == 15 {
			cancel()
		}
		return nil
	}}, func(*kgo.Record) error { n++; return nil })
	if !errors.Is(err, context.Canceled) || n != 15 || idle == 0 {
		t.Errorf("%v after %d records, idle %d times", err, n, idle)
	}
}

// unreadable appends a batch to partition 0 whose checksum is right and which holds three records that nobody can read.
func (c *cluster) unreadable(t *testing.T, topic string, attributes int16, records []byte) {
	t.Helper()
	b := kmsg.NewRecordBatch()
	b.LastOffsetDelta, b.Magic, b.NumRecords, b.Attributes, b.Records = 2, 2, 3, attributes, records
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = -1, -1, -1
	b.FirstTimestamp, b.MaxTimestamp = time.Now().UnixMilli(), time.Now().UnixMilli()
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	req, q, p := kmsg.NewPtrProduceRequest(), kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	p.Records = raw
	found, err := c.adm.ListTopics(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	q.Topic, q.TopicID, q.Partitions = topic, found[topic].ID, append(q.Partitions, p)
	req.Acks, req.TimeoutMillis, req.Topics = -1, 10_000, append(req.Topics, q)
	res, err := req.RequestWith(t.Context(), c.cl)
	if err == nil {
		err = kerr.ErrorForCode(res.Topics[0].Partitions[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestReadSkipsWhatCannotBeReadOnlyWhenTold(t *testing.T) {
	c := newCluster(t)
	trust := "false"
	if _, err := c.adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"klamm.check.compressed.batches": &trust}, "a"); err != nil {
		t.Fatal(err)
	}
	put := func(value string) {
		if err := c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	put("first")
	c.unreadable(t, "a", 1, []byte("this is not gzip"))
	put("second")
	zeros := []byte{10, 36, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0} // ten zeros, compressed with snappy
	c.unreadable(t, "a", 2, zeros)
	put("third") // in the same response as the zeros, which the client library then skips
	c.unreadable(t, "a", 2, zeros)
	spans, err := records.Resolve(t.Context(), c.cl, []string{"a"}, nil, records.Whole(), false)
	if err != nil {
		t.Fatal(err)
	}
	read := func(s *records.Skips) (got string, notes []string, err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		err = records.Read(ctx, c.cl, spans, records.ReadOptions{Skips: s, Note: func(f string, args ...any) { notes = append(notes, fmt.Sprintf(f, args...)) }}, func(r *kgo.Record) error {
			got += string(r.Value) + " "
			return nil
		})
		return got, notes, err
	}
	if got, _, err := read(nil); got != "first " || err == nil || !strings.Contains(failure.From(err).What, "offset 1") {
		t.Errorf("without the flag: read %q, %v", got, err)
	}
	// A consumer in a group also stops there, and the group remembers its position.
	for _, want := range []string{"second\n", ""} {
		r := apptest.Run(t, build, c.addr, "", "consume", "a", "-g", "g", "-o", "4", "-n", "2")
		if r.Out != want || r.Exit != app.ExitFailed || !strings.Contains(r.Err, "could not read partition 0 of a from offset 5") {
			t.Errorf("in a group, want %q: %+v", want, r)
		}
	}
	skips := records.Skips{Allowed: true}
	got, notes, err := read(&skips)
	if got != "first second third " || err != nil || len(notes) != 3 || !strings.Contains(notes[0], "offsets 1 to 3") || !strings.Contains(notes[1], "offsets 5 to 7") || !strings.Contains(notes[2], "offsets 9 to 11") {
		t.Errorf("with the flag: read %q, %v, said %q", got, err, notes)
	}
	if f := skips.Failure(); app.ExitCode(f) != app.ExitPartly || !strings.Contains(failure.From(f).What, "9 offsets") {
		t.Errorf("in the end: %v", f)
	}
}
