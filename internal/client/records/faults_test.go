package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// followBesideBusyTopic reads t and a topic that never falls silent, for a minute.
func followBesideBusyTopic(t *testing.T, cl *client.Client, skips *Skips) (notes []string, err error) {
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "busy"); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var producing sync.WaitGroup
	defer producing.Wait()
	defer cancel()
	producing.Go(func() {
		for client.Sleep(ctx, checkInterval/2) {
			cl.Produce(ctx, &kgo.Record{Topic: "busy"}, nil)
		}
	})

	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	spans := []Span{{Topic: "t", End: Open}, {Topic: "busy", End: Open}}
	err = Read(ctx, cl, spans, ReadOptions{Note: note, Skips: skips}, func(*kgo.Record) error { return nil })
	return notes, err
}

func TestABusyPartitionDoesNotHideOneThatWaitsForTheStore(t *testing.T) {
	withFaultyStore(t, refuse, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		notes, err := followBesideBusyTopic(t, cl, nil)
		if !errors.Is(err, context.DeadlineExceeded) || len(notes) != 1 {
			t.Fatalf("got %v, and the notes %q", err, notes)
		}
		expectText(t, notes[0], "waiting for partition 0 of t", storeIsDown)
	})
}

func TestABusyPartitionDoesNotHideOneThatIsDamaged(t *testing.T) {
	withFaultyStore(t, lose, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		_, err := followBesideBusyTopic(t, cl, nil)
		expectText(t, err, "could not read partition 0 of t", "an object is missing")
	})
}

func TestDamageBesideABusyPartitionIsSkippedAndCounted(t *testing.T) {
	withFaultyStore(t, lose, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		skips := &Skips{Allowed: true}
		notes, err := followBesideBusyTopic(t, cl, skips)
		if !errors.Is(err, context.DeadlineExceeded) || len(notes) != 1 {
			t.Fatalf("got %v, and the notes %q", err, notes)
		}

		expectText(t, notes[0], "skipped offsets 0 to 0 of t partition 0", "an object is missing")
		expectText(t, skips.Failure(), "skipped 1 offset")
	})
}

func TestABusyPartitionDoesNotHideAStoreThatHangs(t *testing.T) {
	withFaultyStore(t, delayBy(time.Hour), func(t *testing.T, cl *client.Client, _ *faultyStore) {
		notes, err := followBesideBusyTopic(t, cl, nil)
		if !errors.Is(err, context.DeadlineExceeded) || len(notes) != 1 {
			t.Fatalf("got %v, and the notes %q", err, notes)
		}
		expectText(t, notes[0], "waiting for partition 0 of t", storeIsDown)
	})
}

// truncatingCompressor keeps only the first byte of a batch's records. The batch still has a valid checksum.
type truncatingCompressor struct{}

func (truncatingCompressor) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	const length, literalTag = 1, 0
	return []byte{length, literalTag, src[0]}, kgo.CodecSnappy
}

func TestABusyPartitionDoesNotHideABatchThatOnlyTheClientCannotRead(t *testing.T) {
	for _, skips := range []*Skips{nil, {Allowed: true}} {
		synctest.Test(t, func(t *testing.T) {
			c := testcluster.Start(t, 1)
			c.CreateTopic(t, "t", 1, 1, "klamm.check.compressed.batches=false")
			producer := c.Client(t, kgo.WithCompressor(truncatingCompressor{}))
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}

			_, err := followBesideBusyTopic(t, clientOf(t, c), skips)
			if skips == nil {
				expectText(t, err, "could not read partition 0 of t from offset 0", "fewer records")
			} else {
				expectText(t, skips.Failure(), "skipped 1 offset")
			}
		})
	}
}

func TestAPartitionWithoutALeaderHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.StartWithOneVoter(t, 2)
		c.CreateTopic(t, "t", 2, 1)
		var led, leaderless int32 = 0, 1
		if c.Leader(t, "t", led) == 2 {
			led, leaderless = leaderless, led
		}

		producer := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: led}).FirstErr(); err != nil {
			t.Fatal(err)
		}

		c.Stop(2)
		cl := clientOf(t, c, kgo.SeedBrokers(c.Nodes[1].Addr))
		c.Until(t, "a partition has no leader", func(ctx context.Context) bool {
			topics, err := cl.Admin.ListTopics(ctx, "t")
			return err == nil && topics["t"].Partitions[leaderless].Leader < 0
		})

		// The bubble's clock only moves while the read waits.
		began, waited := time.Now(), time.Hour
		spans := []Span{{Topic: "t", Partition: leaderless, End: 1}, {Topic: "t", Partition: led, End: 1}}
		err := Read(t.Context(), cl, spans, ReadOptions{}, func(*kgo.Record) error {
			waited = time.Since(began)
			return nil
		})

		if waited >= checkInterval {
			t.Errorf("the record has arrived after %s", waited)
		}
		expectText(t, err, fmt.Sprintf("could not read partition %d of t from offset 0 for 30 s", leaderless))
	})
}

// The span's end may come from a former leader.
func TestAReadSkipsNothingBeyondTheLeadersHighWatermark(t *testing.T) {
	for _, committed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := testcluster.Start(t, 1)
			c.CreateTopic(t, "t", 1, 1)
			cl := clientOf(t, c)
			time.AfterFunc(10*time.Second, func() { cl.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil) })

			read := 0
			err := Read(t.Context(), cl, []Span{{Topic: "t", End: 2}}, ReadOptions{Committed: committed}, func(*kgo.Record) error {
				read++
				return nil
			})

			if read != 1 {
				t.Errorf("committed=%t: read %d records, want 1", committed, read)
			}
			expectText(t, err, "could not read partition 0 of t from offset 1 for 30 s")
		})
	}
}

func TestReplacedRecordsStopARead(t *testing.T) {
	lost := &fetch.TruncatedError{Offset: 8, Lost: 3}
	p := &partition{topic: "t", spans: []Span{{Start: 8, End: Open}}}

	err := new(reader).failed(t.Context(), p, 8, lost)
	if err == nil || failure.From(err).Try != "klamm consume t -p 0 -o 3" {
		t.Errorf("got %v", err)
	}

	skipping := &reader{o: ReadOptions{Skips: &Skips{Allowed: true}}}
	if err := skipping.failed(t.Context(), p, 8, lost); err != nil || !p.reopen {
		t.Errorf("with skipping: got %v", err)
	}
	expectText(t, skipping.o.Skips.Failure(), "skipped 5 offsets")
}

func TestTheEndOfDamageIsFound(t *testing.T) {
	for _, end := range []int64{6, 7, 8, 9, 100, 12345} {
		asked := 0
		got, err := search(5, func(offset int64) (bool, error) { asked++; return offset < end, nil })
		if got != end || err != nil || asked > 30 {
			t.Errorf("offsets 5 to %d are damaged, and %d is found after %d questions, %v", end-1, got, asked, err)
		}
	}

	lost := errors.New("lost")
	if _, err := search(5, func(int64) (bool, error) { return true, lost }); !errors.Is(err, lost) {
		t.Errorf("%v", err)
	}
}
