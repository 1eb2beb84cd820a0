package sharestate

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The leader of a queue can add a note to a batch, in the tagged field JobNote. The coordinator keeps it with the batch, and
// does not read it. Notes have a record of their own, after the record with their batches. Older releases skip its type,
// whereas they would refuse a record of Kafka's with many tagged fields.
const (
	// notesType has the key and the value of an update, with only the batches that have a note.
	notesType = 10000

	// recordBytes is what a record and its notes may take together, so that they fit into one batch of the log.
	recordBytes = 960 << 10
	// notedBatchBytes is what a batch takes in the record of the notes, without the note itself.
	notedBatchBytes = 26
)

func noteOf(b Batch) []byte {
	note, _ := b.Tags.Field(tagged.JobNote)
	return note
}

// ownNote returns a batch with a copy of its note, and without other tagged fields.
func ownNote(b Batch) Batch {
	note := noteOf(b)
	b.Tags = nil
	if len(note) > 0 {
		b.Tags = wire.OneTag(tagged.JobNote, bytes.Clone(note))
	}

	return b
}

// withNotes returns a record about p, and the record of its notes if it has any. A leader can do without notes, so the
// longest are left out if there is no room for all.
func withNotes(r machine.Record, k Key, p *partition) []machine.Record {
	noted := slices.DeleteFunc(slices.Clone(p.batches), func(b Batch) bool { return b.Tags == nil })
	slices.SortStableFunc(noted, func(a, b Batch) int { return cmp.Compare(len(noteOf(a)), len(noteOf(b))) })

	v := wire.NewShareUpdateValue()
	room := recordBytes - len(r.Key)*2 - len(r.Value)
	for _, b := range noted {
		if room -= notedBatchBytes + len(noteOf(b)); room >= 0 {
			v.StateBatches = append(v.StateBatches, wire.ShareUpdateValueStateBatch(b))
		}
	}
	if len(v.StateBatches) == 0 {
		return []machine.Record{r}
	}

	slices.SortFunc(v.StateBatches, func(a, b wire.ShareUpdateValueStateBatch) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})

	key := wire.ShareUpdateKey{GroupId: k.Group, TopicId: k.Topic, Partition: k.Partition}
	notes := machine.Record{Key: key.Append(header(notesType), 0), Value: v.Append(header(recordVersion), recordVersion)}
	return []machine.Record{r, notes}
}

// annotate applies the value of a record of notes.
func (p *partition) annotate(value []byte) error {
	v := wire.NewShareUpdateValue()
	d := wire.NewDecoder(value)
	if v.Decode(&d, recordVersion); d.Err() != nil {
		return d.Err()
	}

	p.batches = merge(p.batches, batchesOf(v), p.start)
	return nil
}
