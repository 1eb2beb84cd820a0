package records

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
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
