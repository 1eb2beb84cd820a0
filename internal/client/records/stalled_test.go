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

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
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
		for client.Sleep(ctx, silence/2) {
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

// quietReader returns a reader that follows the partitions of t, and has got nothing from them.
func quietReader(cl *client.Client, partitions int32) *reader {
	r := &reader{cl: cl, idle: cl, open: map[kadm.Partition]*cursor{}, seeks: map[string]map[int32]kgo.EpochOffset{}}
	for index := range partitions {
		c := &cursor{topic: "t", index: index, spans: []Span{{End: Open}}}
		r.open[c.key()] = c
	}
	return r
}

// truncatingCompressor keeps only the first byte of a batch's records. The batch still has a valid checksum.
type truncatingCompressor struct{}

func (truncatingCompressor) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	const length, literalTag = 1, 0
	return []byte{length, literalTag, src[0]}, kgo.CodecSnappy
}

func TestALookForStalledPartitionsFindsABatchThatOnlyTheClientCannotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", 1, 1, "klamm.check.compressed.batches=false")
		cl := clientOf(t, c, kgo.WithCompressor(truncatingCompressor{}))
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}

		r := quietReader(cl, 1)
		expectText(t, r.findStalled(t.Context()), "could not read partition 0 of t from offset 0", "fewer records")

		r.o.Skips = &Skips{Allowed: true}
		if err := r.findStalled(t.Context()); err != nil {
			t.Fatal(err)
		}
		expectText(t, r.o.Skips.Failure(), "skipped 1 offset")
		if next := r.seeks["t"][0].Offset; next != 1 {
			t.Errorf("the consumer continues at offset %d, want 1", next)
		}
	})
}

func TestALookForStalledPartitionsDoesNotWaitForOneWithoutALeader(t *testing.T) {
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

		// With the test cluster's short backoff, retries would hardly show.
		backoff := kgo.RetryBackoffFn(func(int) time.Duration { return stalledPatience / 2 })
		cl := clientOf(t, c, backoff, kgo.SeedBrokers(c.Nodes[1].Addr))
		c.Until(t, "a partition has no leader", func(ctx context.Context) bool {
			topics, err := cl.Admin.ListTopics(ctx, "t")
			return err == nil && topics["t"].Partitions[leaderless].Leader < 0
		})

		r := quietReader(cl, 2)

		// The bubble's clock only moves while the look waits.
		began := time.Now()
		if err := r.findStalled(t.Context()); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited >= stalledPatience/2 {
			t.Errorf("the look has held up the read for %s", waited)
		}

		for _, quiet := range r.open {
			if probed := !quiet.probed.IsZero(); probed != (quiet.index == led) {
				t.Errorf("partition %d was probed: %t, and only %d has a leader", quiet.index, probed, led)
			}
		}
	})
}
