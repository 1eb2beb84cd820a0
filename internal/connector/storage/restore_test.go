package storage

import (
	"context"
	"testing"

	"github.com/klamm/klamm/connect"
)

// startIn is start in a cluster that may have been restored.
func (f *fixture) startIn(restore connect.Restore) (*task, error) {
	started := f.open()
	started.env.FindRestore = func(context.Context, connect.TopicPartition) (connect.Restore, error) { return restore, nil }

	_, err := started.Assign(f.t.Context(), []connect.TopicPartition{orders})
	return started, err
}

func TestFilesFromAfterARestorePointStopTheTask(t *testing.T) {
	f := newFixture(t, fakeS3URL)
	f.write(f.start(), numbered(0, 6)...)

	for range 2 {
		_, err := f.startIn(connect.Restore{ID: "x", End: 4})
		wantError(t, err, "restored up to offset 4")
	}
	f.wantRecords(6)
}

func TestFilesFromBeforeARestorePointAreContinued(t *testing.T) {
	f := newFixture(t, fakeS3URL)
	f.write(f.start(), numbered(0, 3)...)

	// The second task finds a state that is past the point, and is its own.
	for _, next := range []int{3, 6} {
		started, err := f.startIn(connect.Restore{ID: "x", End: 3})
		if err != nil {
			t.Fatal(err)
		}
		f.write(started, numbered(next, next+3)...)
	}
	f.wantRecords(9)

	_, err := f.startIn(connect.Restore{})
	wantError(t, err, "from a restored copy")
}
