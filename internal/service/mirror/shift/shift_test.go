package shift

import (
	"math/rand/v2"
	"sort"
	"testing"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
)

// handle is one partition's records, and a naive model of its copy.
type handle struct {
	t     *testing.T
	state *mirrors.State
	id    mirrors.PartitionID
	// copied has the original's offset of each record of the copy, from start on.
	copied []int64
}

const start, from = 100, 130

func newHandle(t *testing.T) *handle {
	l := &handle{t: t, state: mirrors.NewState(), id: mirrors.PartitionID{Topic: "t"}}
	names := &mirrors.Stored{Name: "m"}
	producer := &mirrors.Producer{Starts: []int64{start}, From: []int64{from}}
	l.apply(names.PutMirror(&mirrors.Mirror{}), names.PutTopic("t", &mirrors.Topic{Round: 1, Producer: producer}))
	return l
}

func (l *handle) apply(records ...statelog.Record) {
	for _, r := range records {
		if err := l.state.Apply(r.Key, r.Value); err != nil {
			l.t.Fatal(err)
		}
	}
}

func (l *handle) shifts() Map { return Of(l.state.Mirror("m"), l.id) }

func (l *handle) end() int64 { return start + int64(len(l.copied)) }

// plan returns the run of an instance that continues at the copy's end, and the offsets of its records.
func (l *handle) plan(present func(int64) bool, offsets int64) (run *Run, records []int64) {
	position, known := l.shifts().Original(l.end())
	if !known {
		l.t.Fatalf("the end %d cannot be translated", l.end())
	}

	run = Begin(l.end(), position)
	for offset := position; offset < position+offsets; offset++ {
		if present(offset) {
			run.Add(offset)
			records = append(records, offset)
		}
	}
	run.Reach(position + offsets)
	return run, records
}

func (l *handle) store(run *Run) { l.apply(run.Records(l.state.Mirror("m"), l.id)...) }

func TestShiftsAgreeWithTheCopyWhateverWasStoredInVain(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := newHandle(t)

		gone := map[int64]bool{}
		for offset := range int64(20_000) {
			gone[offset] = random.IntN(4) < int(seed%4)
		}
		present := func(offset int64) bool { return !gone[offset] }

		var zombies []*Run
		for range 40 {
			run, records := l.plan(present, random.Int64N(300))
			l.store(run)

			switch appended := random.IntN(len(records) + 1); random.IntN(5) {
			case 0: // the instance dies, and compaction removes one of the records that it has not appended
				l.copied = append(l.copied, records[:appended]...)
				if appended < len(records) {
					gone[records[appended+random.IntN(len(records)-appended)]], zombies = true, nil
				}
			case 1:
				if len(zombies) > 0 {
					l.store(zombies[random.IntN(len(zombies))])
				}
				fallthrough
			default:
				l.copied, zombies = append(l.copied, records...), append(zombies, run)
			}
		}

		shifts := l.shifts()
		position, _ := shifts.Original(l.end())
		for offset := int64(from); offset <= position; offset++ {
			next := sort.Search(len(l.copied), func(i int) bool { return l.copied[i] >= offset })
			if got, ok := shifts.Copy(offset); !ok || got != start+int64(next) {
				t.Fatalf("seed %d: offset %d becomes %d instead of %d", seed, offset, got, start+next)
			}
			if copied := next < len(l.copied) && l.copied[next] == offset; offset < position && copied != present(offset) {
				t.Fatalf("seed %d: offset %d was skipped", seed, offset)
			}
		}

		for i, want := range l.copied {
			if got, ok := shifts.Original(start + int64(i)); !ok || got != want {
				t.Fatalf("seed %d: offset %d stands for %d instead of %d", seed, start+i, got, want)
			}
		}
	}
}

func TestOldShiftsAreDeletedAndNeverGuessed(t *testing.T) {
	l := newHandle(t)
	for range 3 * keptRecords {
		run, records := l.plan(func(offset int64) bool { return offset%2 == 0 }, 2*perRecord)
		l.store(run)
		l.copied = append(l.copied, records...)
	}

	shifts := l.shifts()
	if len(shifts.records) > keptRecords+3 {
		t.Errorf("%d records are kept", len(shifts.records))
	}
	if got, ok := shifts.Copy(from + 10); ok {
		t.Errorf("an offset whose shifts are gone becomes %d", got)
	}
	if got, ok := shifts.Copy(from - 10); !ok || got != start-10 {
		t.Errorf("an offset from before the reversal becomes %d, %t", got, ok)
	}
	if got, ok := shifts.Copy(l.copied[len(l.copied)-5]); !ok || got != l.end()-5 {
		t.Errorf("a recent offset becomes %d, %t", got, ok)
	}
}
