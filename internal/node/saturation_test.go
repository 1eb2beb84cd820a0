package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// loadFunc is a directory with a scripted load.
type loadFunc func() commitlog.Load

func (f loadFunc) Path() string         { return "/data" }
func (f loadFunc) WALVolume() string    { return "/wal" }
func (f loadFunc) Load() commitlog.Load { return f() }

// saturatedFor returns a directory that is saturated by 1 MB/s for a while, and idle afterwards.
func saturatedFor(d time.Duration) loadFunc {
	began := time.Now()
	return func() commitlog.Load {
		busy := min(time.Since(began), d)
		bytes := busy.Microseconds()
		return commitlog.Load{Saturated: busy, Appended: bytes, Shared: bytes / 2, CommitBytes: bytes}
	}
}

// SaturateDisk makes the first log directory of a node report that it is always saturated.
func SaturateDisk(running Node) {
	m := running.(*instance).data.saturation
	m.mu.Lock()
	defer m.mu.Unlock()

	var load commitlog.Load
	m.dirs[0].dir = loadFunc(func() commitlog.Load {
		load.Saturated += time.Hour
		return load
	})
}

func TestOnlyLastingSaturationIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSaturationMonitor([]loadFunc{saturatedFor(25 * time.Second), saturatedFor(5 * time.Minute)})
		go func() { _ = m.run(t.Context()) }()

		after := func(d time.Duration, want int) []saturation.Dir {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()

			found := m.saturated()
			if len(found) != want {
				t.Fatalf("want %d directories, got %+v", want, found)
			}
			return found
		}

		after(0, 0)
		after(25*time.Second, 0)
		after(10*time.Second, 1)

		want := saturation.Dir{Path: "/data", Saturated: 1, BytesPerSecond: 1e6, WrittenTwice: 0.5, Synced: 1, SeparateWAL: true}
		if got := after(265*time.Second, 1); !slices.Contains(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}

		after(20*time.Second, 1)
		after(15*time.Second, 0)
	})
}

func TestASaturatedVolumeOfTheWriteAheadLogIsNamed(t *testing.T) {
	var load commitlog.Load
	m := newSaturationMonitor([]loadFunc{func() commitlog.Load { return load }})

	load = commitlog.Load{Saturated: time.Hour, WALSaturated: time.Hour}
	if got := m.saturated(); len(got) != 1 || got[0].Path != "/wal" {
		t.Errorf("got %+v", got)
	}
}
