package wal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// contains reports whether a file of the log in "d" has a text.
func contains(m *disk.Mem, text string) bool {
	list, _ := m.List(path.Join("d", dirName))
	for _, e := range list {
		b, _ := disk.ReadFile(m, path.Join("d", dirName, e.Name()), disk.AnySize)
		if bytes.Contains(b, []byte(text)) {
			return true
		}
	}
	return false
}

func TestWipeRemovesTheEntriesUpToARoundAndLosesNoLaterOne(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 1))
		m := disk.NewMem(seed)
		w := newLog(t, m, "d")

		var early, late owner
		write := func(o *owner, prefix string, n int) (last string) {
			for i := range n {
				entry := fmt.Sprint(prefix, i, strings.Repeat(".", r.IntN(3000)))
				if add(w, o, int64(i), entry) {
					last = entry
				}
				w.Commit()
				for w.Keep() {
				}
			}
			return last
		}

		write(&early, "secret", 1+r.IntN(60))
		through := w.Round()
		last := write(&late, "later", r.IntN(40))
		settled := late.settled

		m.OnChange(func(clone func(uint64) *disk.Mem) {
			crashed := clone(r.Uint64())
			crashed.Crash()
			got, damaged := entries(t, crashed, "d")
			if damaged != nil || last != "" && late.place.since != 0 && late.settled == settled && !slices.Contains(got, last) {
				t.Fatalf("seed %d: a crash loses an entry whose owner has not settled: %v", seed, damaged)
			}
		})
		if err := w.Wipe(t.Context(), through); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		m.OnChange(nil)

		if early.settled == 0 || w.bytes > w.opt.MaxBytes {
			t.Errorf("seed %d: the owner has settled %d times, and the files have %d bytes", seed, early.settled, w.bytes)
		}
		m.Crash()
		if contains(m, "secret") {
			t.Errorf("seed %d: a file still has an entry", seed)
		}
	}
}

func TestWipeEndsWhileOthersKeepWriting(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { w.Run(ctx) })
	for range 3 {
		running.Go(func() {
			var o owner
			for n := int64(0); ctx.Err() == nil; n++ {
				add(w, &o, n, strings.Repeat("x", 700))
				w.Commit()
			}
		})
	}

	var o owner
	for n := range int64(50) {
		secret := fmt.Sprint("<secret ", n, ">")
		for !add(w, &o, n, secret) {
			w.Keep()
		}
		if err := w.Wipe(ctx, w.Last(&o.place)); err != nil || contains(m, secret) {
			t.Fatalf("%s is not wiped: %v", secret, err)
		}
	}
}

func TestWipeKeepsTheEntriesOfAnOwnerThatCannotSettle(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	o := owner{broken: errors.New("no descriptor")}
	add(w, &o, 1, "needed")

	if err := w.Wipe(t.Context(), w.Round()); !errors.Is(err, o.broken) {
		t.Errorf("the error is %v", err)
	}
	if got, _ := entries(t, m, "d"); !slices.Equal(got, []string{"needed"}) {
		t.Errorf("the log has %q", got)
	}
}
