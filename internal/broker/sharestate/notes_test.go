package sharestate

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var jobs = Key{"jobs", topic, 0}

func noted(first, last int64, deliveries int16, note string) Batch {
	b := Batch{FirstOffset: first, LastOffset: last, DeliveryCount: deliveries}
	if note != "" {
		b.Tags = wire.OneTag(tagged.JobNote, []byte(note))
	}

	return b
}

func (s *shard) expectNotes(want string) {
	s.t.Helper()

	var got []string
	for _, b := range s.expect(Read(jobs, 0), code.None).Batches {
		got = append(got, fmt.Sprintf("%d-%d:%s", b.FirstOffset, b.LastOffset, noteOf(b)))
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("the batches are %s, want %s", got, want)
	}
}

func TestTheLatestNoteOfEachJobSurvivesFailoversAndSnapshots(t *testing.T) {
	s := newShard(t, 1)
	s.expect(Initialize(jobs, 1, 0), code.None)

	for _, step := range []struct {
		write Batch
		want  string
	}{
		{noted(0, 9, 1, "a"), "0-9:a"},
		{noted(2, 3, 1, "b"), "0-1:a 2-3:b 4-9:a"},
		{noted(8, 9, 1, ""), "0-1:a 2-3:b 4-7:a 8-9:"},
		{noted(0, 9, 0, "stale"), "0-1:a 2-3:b 4-7:a 8-9:"},
		{noted(2, 3, 1, "a"), "0-7:a 8-9:"},
		{noted(0, 8, 2, "c"), "0-8:c 9-9:"},
	} {
		s.expect(Write(jobs, Change{StateEpoch: 1, Batches: []Batch{step.write}}), code.None)
		s.expectNotes(step.want)
		s.reload()
		s.expectNotes(step.want)
	}

	s.shorten()
	s.reload()
	s.expectNotes("0-8:c 9-9:")

	// An older release skips the notes, and has all the rest.
	s.log = slices.DeleteFunc(s.log, func(r machine.Record) bool { return binary.BigEndian.Uint16(r.Key) == notesType })
	s.reload()
	s.expectNotes("0-8: 9-9:")
}

func TestNotesFitIntoABatchOfTheLogAndTheShortestStay(t *testing.T) {
	s := newShard(t, 1)
	s.expect(Initialize(jobs, 1, 0), code.None)

	var batches []Batch
	for at := range int64(15_000) {
		batches = append(batches, noted(2*at, 2*at, 1, strings.Repeat("x", int(8+at%2*500))))
	}
	s.expect(Write(jobs, Change{StateEpoch: 1, Batches: batches}), code.None)
	s.shorten()

	size := 0
	for _, r := range s.log {
		size += len(r.Key) + len(r.Value)
	}
	if size > recordBytes+100 {
		t.Errorf("the records have %d bytes", size)
	}

	s.reload()
	for i, b := range s.expect(Read(jobs, 0), code.None).Batches {
		if i%2 == 0 && len(noteOf(b)) != 8 {
			t.Fatalf("offset %d has lost its short note", b.FirstOffset)
		}
	}
}
