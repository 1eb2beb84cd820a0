package keyindex

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/testing/seeds"
)

// driver changes a log and its key files at random.
type driver struct {
	*testLog
	random *rand.Rand
	// markers has how each transaction has ended, by its producer, which has only one.
	markers   map[int64]marker
	producers int64
	// settled is where the log ended at the last trim or erasure. A truncation before that could open a transaction again
	// of which the model has no record.
	settled int64
}

type marker struct {
	offset  int64
	outcome record.ControlType
}

const driverKeys = 150

func TestSearchesEqualAFullScan(t *testing.T) {
	first := seeds.For(t)
	for seed := first; seed < first+12; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := commitlog.Options{SegmentBytes: 8 << 10 << (seed % 4 * 2), Compact: seed%3 == 0, DeleteRetentionMs: 1 << 40}
				d := &driver{testLog: newTestLog(t, seed, o), random: rand.New(rand.NewPCG(seed, 0)), markers: map[int64]marker{}}

				for range 150 {
					d.step()
					d.check()
					d.keyFiles()
				}
			})
		})
	}
}

func (d *driver) step() {
	switch n := d.random.IntN(100); {
	case n < 40:
		d.writeBatch(record.BuilderOptions{})
	case n < 52:
		d.producers++
		d.writeBatch(record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: d.producers}})
		if d.random.IntN(4) > 0 {
			d.endTransactions()
		}
	case n < 62:
		d.endTransactions()
	case n < 74:
		d.set.background.check(d.t.Context())
		d.build()
	case n < 80:
		d.spoilKeyFile()
	case n < 84:
		d.erase()
	case n < 86:
		d.trim()
	case n < 90:
		must(0, d.dir.Close())
		d.memory = d.random.Int64N(2) * 1000
		d.open()
	case d.options.Compact:
		d.clean()
	case n < 95:
		must(0, d.Truncate(max(d.Bounds().End-d.random.Int64N(200), d.settled)))
		d.forgetLost()
	default:
		d.mem.Crash()
		_ = d.dir.Close()
		d.open()
		d.forgetLost()
	}
}

func (d *driver) key() string { return fmt.Sprint(d.random.IntN(1 + d.random.IntN(driverKeys))) }

func (d *driver) writeBatch(o record.BuilderOptions) {
	o.Codec = []record.Codec{record.None, record.None, record.Snappy}[d.random.IntN(3)]
	size := d.random.IntN(1 << d.random.IntN(13))

	batch := make([]written, 1+d.random.IntN(min(100, 1+6000/(size+16))))
	for i := range batch {
		if d.options.Compact || d.random.IntN(10) > 0 {
			batch[i].key = []byte(d.key())
		}
		if d.random.IntN(5) > 0 {
			batch[i].value = append(fmt.Append(nil, d.random.Uint32()), make([]byte, size)...)
		}
	}
	d.write(o, batch...)
}

// endTransactions commits or aborts those that are open.
func (d *driver) endTransactions() {
	for _, w := range d.records {
		if _, hasEnded := d.markers[w.producer]; w.producer != 0 && !hasEnded {
			m := marker{d.Bounds().End, []record.ControlType{record.ControlCommit, record.ControlAbort}[d.random.IntN(2)]}
			d.markers[w.producer] = m
			d.endTransaction(w.producer, m.outcome)
		}
	}
}

// forgetLost removes from the model what the log has lost at its end. Other records will get those offsets.
func (d *driver) forgetLost() {
	end := d.Bounds().End
	d.records = slices.DeleteFunc(d.records, func(w written) bool { return w.offset >= end })
	for producer, m := range d.markers {
		if m.offset >= end {
			delete(d.markers, producer)
		}
	}

	d.epoch++
	d.SetHighWatermark(end)
}

func (d *driver) settle() {
	d.endTransactions()
	must(0, d.Sync())
	d.settled = d.Bounds().End
}

func (d *driver) trim() {
	d.settle()

	b := d.Bounds()
	start := b.Start + d.random.Int64N((b.End-b.Start)/2+1)
	must(0, d.AdvanceStart(start))
	d.records = slices.DeleteFunc(d.records, func(w written) bool { return w.offset < start })
}

// erase erases all records of a key. They must be hidden before they have left the disk.
func (d *driver) erase() {
	d.settle()

	key := d.key()
	var gone []erasure.Record
	d.records = slices.DeleteFunc(d.records, func(w written) bool {
		if string(w.key) == key {
			gone = append(gone, erasure.Record{Offset: w.offset, Epoch: w.epoch})
		}
		return string(w.key) == key
	})

	d.SetErased(erasure.NewSet(gone...))
	d.compare(!d.options.Compact, unlimited(), key)
	must(d.Erase(d.t.Context()))
	d.SetErased(erasure.Set{})
}

func (d *driver) clean() {
	o := commitlog.CleanerOptions{Threads: 1, DedupeBytes: 1 << 16, LoadFactor: 0.9, BufferBytes: 1 << 16, BytesPerSecond: 1e12, Backoff: time.Second}
	cleaner := must(commitlog.NewCleaner([]*commitlog.Dir{d.dir}, o, nil))

	ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Second)
	defer cancel()

	// The background and a search run beside it.
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { _ = cleaner.Run(ctx) })
	running.Go(d.build)
	d.check()
}

func (d *driver) spoilKeyFile() {
	paths, _ := d.keyFiles()
	if len(paths) == 0 {
		return
	}

	path := paths[d.random.IntN(len(paths))]
	f := must(d.mem.Open(path))
	defer f.Close()

	position := d.random.Int64N(must(f.Size()) + 1)
	switch d.random.IntN(4) {
	case 0:
		must(0, d.mem.Remove(path))
	case 1:
		must(0, f.Truncate(position))
	case 2:
		must(f.WriteAt(make([]byte, 64), position))
	default: // it outlives a crash that takes the end of its segment
		must(0, f.Sync())
		must(0, d.mem.SyncDir(partitionDir))
	}
}

func (d *driver) check() {
	budget := unlimited()
	if d.random.IntN(2) == 0 {
		budget.ReadBytes, budget.AnswerBytes = 1+d.random.Int64N(1<<16), 1+d.random.Int64N(1<<12)
	}

	keys := []string{d.key()}
	for d.random.IntN(3) > 0 {
		keys = append(keys, fmt.Sprint(d.random.IntN(driverKeys)))
	}
	slices.Sort(keys)

	d.compare(!d.options.Compact && d.random.IntN(3) == 0, budget, slices.Compact(keys)...)
}

func (d *driver) compare(all bool, budget Budget, keys ...string) {
	var want []written
	for _, w := range d.records {
		m, hasEnded := d.markers[w.producer]
		if !all && w.producer != 0 && !hasEnded {
			break
		}
		if w.key == nil || !slices.Contains(keys, string(w.key)) || !all && w.producer != 0 && m.outcome == record.ControlAbort {
			continue
		}

		if !all {
			want = slices.DeleteFunc(want, func(old written) bool { return string(old.key) == string(w.key) })
		}
		want = append(want, w)
	}
	slices.Reverse(want)

	if got, _ := d.find(all, budget, keys...); fmt.Sprint(got) != fmt.Sprint(want) {
		d.t.Fatalf("keys %q, all: %t\n got %v\nwant %v", keys, all, got, want)
	}
}
