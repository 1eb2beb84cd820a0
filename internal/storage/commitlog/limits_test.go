package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// claim returns a batch whose header counts more records than it has.
func claim(t *testing.T, o record.BuilderOptions, records int32) record.Batch {
	t.Helper()
	const checksumAt, deltaAt, countAt = 17, 23, 57
	b := batch(t, o, 5, 1, 5000)
	binary.BigEndian.PutUint32(b[deltaAt:], uint32(records-1))
	binary.BigEndian.PutUint32(b[countAt:], uint32(records))
	binary.BigEndian.PutUint32(b[checksumAt:], crc32.Checksum(b[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// Every lap of the sequence numbers has the same batches, and the leader changes at random.
func TestBatchesOfAnEarlierLapAreNotDuplicates(t *testing.T) {
	for name, lap := range map[string][]int32{
		"more batches than are remembered": {1, 1, 1 << 29, 1 << 29, 1, 1 << 29, 1<<29 - 5, 1, 1},
		"fewer":                            {1, 1 << 30, 1<<30 - 2, 1},
		"one of nearly a whole lap":        {1, math.MaxInt32},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, leader := memLog(t, DefaultOptions())
			_, _, follower := memLog(t, DefaultOptions())
			random := rand.New(rand.NewPCG(1, 2))
			var leaderEpoch, sequence int32
			send := func(sequence, records int32) *Entry {
				e := &Entry{Records: claim(t, idempotent(9, 0, sequence), records), Client: true}
				if err := leader.Append([]*Entry{e}, leaderEpoch, time.Now()); err != nil {
					t.Fatal(err)
				}
				return e
			}

			for i := range 10 * len(lap) {
				records := lap[i%len(lap)]
				next := record.AddSequence(sequence, records)
				end := leader.Bounds().End

				if i > 0 && records == 1 && len(lap) > 2 && lap[(i+1)%len(lap)] == 1 {
					if e := send(next, 1); !errors.Is(e.Err, code.OutOfOrderSequenceNumber) {
						t.Fatalf("batch %d came early, and got offset %d: %v", i+1, e.BaseOffset, e.Err)
					}
				}

				e := send(sequence, records)
				if e.Err != nil || e.Duplicate || e.BaseOffset != end {
					t.Fatalf("batch %d got offset %d instead of %d: %v", i, e.BaseOffset, end, e.Err)
				}
				if err := follower.AppendAsFollower(e.Records); err != nil {
					t.Fatal(err)
				}

				if random.IntN(12) == 0 {
					leader, follower = follower, leader
					leaderEpoch++
				}
				if e := send(sequence, records); e.Err != nil || !e.Duplicate || e.BaseOffset != end {
					t.Fatalf("the retry of batch %d got offset %d instead of %d: %v", i, e.BaseOffset, end, e.Err)
				}
				sequence = next
			}
		})
	}
}

func TestARetryIsADuplicateAcrossTheWrapAndAfterBillionsOfOtherRecords(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	send := func(leaderEpoch int32, b record.Batch) *Entry {
		e := &Entry{Records: b, Client: true}
		if err := l.Append([]*Entry{e}, leaderEpoch, time.Now()); err != nil || e.Err != nil {
			t.Fatal(err, e.Err)
		}
		return e
	}

	send(0, claim(t, idempotent(9, 0, math.MaxInt32-1), 3))
	for sequence := range int32(2 * producer.RememberedBatches) {
		send(1, claim(t, plain(), math.MaxInt32))
		send(1, claim(t, idempotent(9, 0, 1+sequence), 1))
	}

	if e := send(1, claim(t, idempotent(9, 0, math.MaxInt32-1), 3)); !e.Duplicate || e.BaseOffset != 0 {
		t.Errorf("the retry got offset %d", e.BaseOffset)
	}
}

func TestTheFirstAppendOfALogRollsBeforeItsIndexOverflows(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	var entries []*Entry
	for range 6 {
		entries = append(entries, &Entry{Records: claim(t, plain(), math.MaxInt32), Client: true})
	}
	if err := l.Append(entries, 0, time.Now()); err != nil {
		t.Fatal(err)
	}

	var s Slice
	defer s.Release()
	for _, e := range entries {
		if err := l.Read(&s, e.LastOffset, l.Bounds().End, 1, true, ReadBytes); err != nil {
			t.Fatal(err)
		}
		if got := record.Batch(s.Bytes()).BaseOffset(); got != e.BaseOffset {
			t.Errorf("offset %d was found in the batch at %d, instead of %d", e.LastOffset, got, e.BaseOffset)
		}
	}
	if n := len(l.Segments()); n != len(entries) {
		t.Errorf("%d batches with 2^31 offsets each are in %d segments", len(entries), n)
	}
}

func TestALogRefusesRecordsBeforeItsOffsetsOverflow(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	if err := l.ResetTo(maxEndOffset - 10); err != nil {
		t.Fatal(err)
	}

	fits := &Entry{Records: claim(t, plain(), 10), Client: true}
	beyond := &Entry{Records: claim(t, plain(), 1), Client: true}
	if err := l.Append([]*Entry{fits, beyond}, 0, time.Now()); err != nil {
		t.Fatal(err)
	}

	if fits.Err != nil || !errors.Is(beyond.Err, code.InvalidRecord) || l.Bounds().End != maxEndOffset {
		t.Errorf("the errors are %v and %v, and the log ends at %d", fits.Err, beyond.Err, l.Bounds().End)
	}
}
