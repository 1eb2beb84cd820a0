package erasure

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
)

func TestApplyLeavesTheOtherRecordsAndTheHeader(t *testing.T) {
	const base, epoch, count = 100, 3, 4
	codecs := record.NewCodecs(1)

	for codec := record.None; codec <= record.Zstd; codec++ {
		w := record.NewBuilder(codecs, record.BuilderOptions{
			BaseOffset:    base,
			LeaderEpoch:   epoch,
			Codec:         codec,
			Producer:      &record.Producer{ID: 7, Epoch: 2, Sequence: 40},
			Transactional: true,
			DeleteHorizon: 5000,
		})
		for i := range int64(count) {
			w.Append(1000+i, fmt.Append(nil, "key", base+i), fmt.Append(nil, "value", base+i))
		}
		b, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}

		for chosen := range 1 << count {
			var erased []Record
			var want []string
			for i := range int64(count) {
				if chosen>>i&1 == 1 {
					erased = append(erased, Record{base + i, epoch})
					continue
				}
				erased = append(erased, Record{base + i, epoch + 1})
				want = append(want, fmt.Sprintf("%d %d key%[1]d value%[1]d", base+i, 1000+i))
			}

			set := NewSet(erased...)
			left, err := set.Apply(b, codecs, 1<<20)
			if err != nil || left.Check() != nil || left.Validate(record.FromReplica) != nil {
				t.Fatalf("%s, %04b: the result is invalid: %v", codec, chosen, err)
			}
			if set.Affects(b) != (chosen != 0) || chosen == 0 && &left[0] != &b[0] {
				t.Errorf("%s, %04b: Affects is %t", codec, chosen, set.Affects(b))
			}

			var got []string
			err = left.Each(codecs, 1<<20, func(r record.Record) error {
				got = append(got, fmt.Sprintf("%d %d %s %s", r.Offset, r.Timestamp, r.Key, r.Value))
				return nil
			})
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s, %04b: got %q, want %q: %v", codec, chosen, got, want, err)
			}
			if header(left) != header(b) {
				t.Errorf("%s, %04b: the header is %s, want %s", codec, chosen, header(left), header(b))
			}
			if again, _ := set.Apply(left, codecs, 1<<20); &again[0] != &left[0] {
				t.Errorf("%s, %04b: a second call changes the batch again", codec, chosen)
			}
		}
	}
}

func header(b record.Batch) string {
	return fmt.Sprint(b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(),
		b.IsTransactional(), b.DeleteHorizon())
}

func TestApplyNeverChangesAMarker(t *testing.T) {
	w := record.NewBuilder(nil, record.BuilderOptions{Producer: &record.Producer{ID: 7}, Transactional: true, Control: true})
	w.AppendEndTxn(1000, record.ControlCommit, 1)
	marker, _ := w.Finish()

	if left, err := NewSet(Record{}).Apply(marker, nil, 0); err != nil || !bytes.Equal(left, marker) {
		t.Errorf("the marker has changed: %v", err)
	}
}

func TestAMalformedBatchCanOnlyBeErasedAsAWhole(t *testing.T) {
	w := record.NewBuilder(nil, record.BuilderOptions{})
	w.Append(1000, nil, []byte("first"))
	w.Append(1000, nil, []byte("second"))
	b, _ := w.Finish()
	b[record.HeaderSize] = 0x7f
	b.Seal()

	if _, err := NewSet(Record{Offset: 1}).Apply(b, nil, 0); err == nil {
		t.Error("a part of the batch was erased")
	}
	if left, err := NewSet(Record{}, Record{Offset: 1}).Apply(b, nil, 0); err != nil || len(left) != record.HeaderSize {
		t.Errorf("%d bytes are left: %v", len(left), err)
	}
}
