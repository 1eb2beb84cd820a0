package integration_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// writerClient returns a client of a new broker, whose topic t has three partitions and one setting.
func writerClient(t *testing.T, key, value string) *client.Client {
	cl := connectTo(t, testcluster.Start(t, 1))
	if _, err := cl.Admin.CreateTopic(t.Context(), 3, 1, map[string]*string{key: &value}, "t"); err != nil {
		t.Fatal(err)
	}
	return cl
}

// valuesAt returns the values of topic t.
func valuesAt(t *testing.T, cl *client.Client) map[records.Position]string {
	values := map[records.Position]string{}
	query := records.Query{Topics: []string{"t"}, Range: records.Whole()}

	err := records.Scan(t.Context(), cl, query, func(r *kgo.Record) error {
		values[records.Position{Partition: r.Partition, Offset: r.Offset}] = string(r.Value)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestAWriterReportsEachPlaceAlthoughItsBatchesAreSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seed, total = 1, 6000
		random := rand.New(rand.NewPCG(seed, 0))
		cl := writerClient(t, "max.message.bytes", "5000")

		w := records.NewWriter(t.Context(), cl, nil, nil)
		places := make([]records.Position, total)
		keys := make([]int, total)

		var r kgo.Record // the Writer must not keep it
		for i := range total {
			keys[i] = random.IntN(1 + random.IntN(20))
			r = kgo.Record{Topic: "t", Partition: -1, Key: fmt.Append(r.Key[:0], keys[i]), Value: r.Value[:0]}
			r.Value = fmt.Appendf(r.Value, "%d %x%s", i, random.Uint64(), strings.Repeat(".", 600))
			w.Write(&r, func(partition int32, offset int64) {
				places[i] = records.Position{Partition: partition, Offset: offset}
			})
		}
		w.Flush()
		w.Close()

		values := valuesAt(t, cl)
		if written, _ := w.Written(); w.Err() != nil || written != total || len(values) != total {
			t.Fatalf("%d are written, and %d read: %v", written, len(values), w.Err())
		}

		last := map[int]records.Position{}
		for i, at := range places {
			if !strings.HasPrefix(values[at], fmt.Sprint(i, " ")) {
				t.Fatalf("record %d is not at %v", i, at)
			}
			if before, seen := last[keys[i]]; seen && (before.Partition != at.Partition || before.Offset >= at.Offset) {
				t.Fatalf("record %d is at %v, and the previous one with its key at %v", i, at, before)
			}
			last[keys[i]] = at
		}
	})
}

func TestAWriterNamesAnInvalidRecordAndServesTheOtherPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := writerClient(t, "cleanup.policy", "compact")

		w := records.NewWriter(t.Context(), cl, nil, nil)
		w.Write(&kgo.Record{Topic: "t", Partition: 0, Key: []byte("a")}, nil)
		w.Write(&kgo.Record{Topic: "t", Partition: 1, Key: []byte("b")}, nil)
		w.Write(&kgo.Record{Topic: "t", Partition: 1}, nil)
		w.Flush()

		w.Write(&kgo.Record{Topic: "t", Partition: 1, Key: []byte("b")}, nil) // it would overtake
		w.Write(&kgo.Record{Topic: "t", Partition: 2, Key: []byte("c")}, nil)
		w.Flush()
		w.Close()

		f := w.Failure("t")
		const want = "could not write record 2 to t; 1 record before it was written, and 1 record after it in other partitions"
		if f == nil || f.What != want || !strings.Contains(f.Why, "\nrecord 3: ") {
			t.Errorf("the failure is %+v", f)
		}
		if values := valuesAt(t, cl); len(values) != 2 {
			t.Errorf("the topic has %v", values)
		}
	})
}

func TestAWriterTriesStrongerCodecsForALargeRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := writerClient(t, "max.message.bytes", "20000")
		fitsWithGzip := bytes.Repeat([]byte("abcdefg"), 300_000)
		noise := make([]byte, 1<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)

		w := records.NewWriter(t.Context(), cl, nil, nil)
		defer w.Close()

		w.Write(&kgo.Record{Topic: "t", Value: fitsWithGzip}, nil)
		if written, _ := w.Written(); written != 1 {
			t.Errorf("the record is not written: %v", w.Err())
		}

		w.Write(&kgo.Record{Topic: "t", Value: noise}, nil)
		if !errors.Is(w.Err(), kerr.MessageTooLarge) {
			t.Errorf("got %v before the next record", w.Err())
		}
	})
}

func TestAWriterObeysTheLimitOfRetries(t *testing.T) {
	broker, err := klamm.Start(t.Context(), klamm.Options{Topics: []klamm.Topic{{Name: "t"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	if _, err := broker.Inject(klamm.Fault{API: "Produce", Error: "KAFKA_STORAGE_ERROR"}); err != nil {
		t.Fatal(err)
	}

	cl := testclient.Connect(t, broker.Addr(), kgo.RecordRetries(2))
	w := records.NewWriter(t.Context(), cl, nil, nil)
	defer w.Close()

	w.Write(&kgo.Record{Topic: "t"}, nil)
	w.Flush()
	if w.Err() != kerr.KafkaStorageError {
		t.Errorf("got %v", w.Err())
	}
}

func TestAWriterAvoidsAPartitionWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "t", 3, 1)
		c.Stop(c.Leader(t, "t", 1))

		raw := c.Client(t, records.FixedPartitioner())
		cl := &client.Client{Client: raw, Admin: kadm.NewClient(raw), Timeout: time.Minute}
		w := records.NewWriter(t.Context(), cl, nil, nil)
		defer w.Close()

		const total = 30
		for range total { // each is large enough for another choice
			w.Write(&kgo.Record{Topic: "t", Partition: -1, Value: make([]byte, 64<<10)}, nil)
		}
		w.Flush()

		if written, _ := w.Written(); written != total {
			t.Errorf("%d are written: %v", written, w.Err())
		}
	})
}

func TestAWriterQuotesTheBrokersReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := writerClient(t, "message.timestamp.before.max.ms", "1000")

		w := records.NewWriter(t.Context(), cl, nil, nil)
		w.Write(&kgo.Record{Topic: "t", Timestamp: time.Now().Add(-time.Hour)}, nil)
		w.Flush()
		w.Close()

		if f := w.Failure("t"); f == nil || !strings.Contains(f.Why, "message.timestamp.before.max.ms") {
			t.Errorf("the failure is %+v", f)
		}
	})
}

func TestAWriterThatGivesUpNamesTheFirstRecordWithoutAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker, err := klamm.Start(t.Context(), klamm.Options{DialerOnly: true, Topics: []klamm.Topic{{Name: "a"}, {Name: "b"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer broker.Close()
		if _, err := broker.Inject(klamm.Fault{API: "Produce", Topic: "a", DropAnswer: true}); err != nil {
			t.Fatal(err)
		}

		raw, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()))
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()

		w := records.NewWriter(t.Context(), &client.Client{Client: raw, Timeout: 10 * time.Second}, nil, nil)
		w.Write(&kgo.Record{Topic: "a"}, nil)
		w.Write(&kgo.Record{Topic: "a"}, nil)
		w.Flush()
		w.Close()

		const want = "could not write record 1 to a; 0 records before it were written; " +
			"2 records got no response, and may have been written too"
		if f := w.Failure("a"); f == nil || f.What != want {
			t.Errorf("the failure is %+v", f)
		}
	})
}

func TestAWriterFindsAPartitionThatWasAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := writerClient(t, "cleanup.policy", "delete")

		w := records.NewWriter(t.Context(), cl, nil, nil)
		defer w.Close()

		w.Write(&kgo.Record{Topic: "t", Partition: 0}, nil)
		if _, err := cl.Admin.UpdatePartitions(t.Context(), 4, "t"); err != nil {
			t.Fatal(err)
		}
		w.Write(&kgo.Record{Topic: "t", Partition: 3}, nil)
		w.Flush()

		if written, _ := w.Written(); written != 2 {
			t.Errorf("%d are written: %v", written, w.Err())
		}
	})
}

func TestAWriterOutlastsAQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, total, bytesPerSecond = 48, 12_000, 20_000
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", partitions, 1)

		raw := c.Client(t, records.FixedPartitioner(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		cl := &client.Client{Client: raw, Admin: kadm.NewClient(raw), Timeout: 30 * time.Second}
		_, err := cl.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: bytesPerSecond}},
		}})
		if err != nil {
			t.Fatal(err)
		}

		var notes []string
		w := records.NewWriter(t.Context(), cl, nil, func(format string, _ ...any) { notes = append(notes, format) })
		value := make([]byte, 1000)
		for i := range int32(total) {
			w.Write(&kgo.Record{Topic: "t", Partition: i % partitions, Value: value}, nil)
		}
		w.Flush()
		w.Close()

		if written, _ := w.Written(); written != total || len(valuesAt(t, cl)) != total {
			t.Errorf("%d are written: %v", written, w.Err())
		}
		if len(notes) == 0 || !strings.Contains(notes[0], "quota") {
			t.Errorf("the notes are %q", notes)
		}
	})
}
