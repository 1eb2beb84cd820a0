package space

import (
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/disk"
)

// copyOnWrite is a file system on which fallocate succeeds without reserving anything, as on ZFS.
type copyOnWrite struct{ *disk.Mem }

type unreservedFile struct{ disk.File }

func (unreservedFile) Allocate(int64, int64, bool) error { return nil }

func (c copyOnWrite) Create(name string) (disk.File, error) {
	f, err := c.Mem.Create(name)
	return unreservedFile{f}, err
}

func (c copyOnWrite) Open(name string) (disk.File, error) {
	f, err := c.Mem.Open(name)
	return unreservedFile{f}, err
}

func TestTheBallastHoldsItsSpaceOnEveryFileSystem(t *testing.T) {
	const size = 1 << 10

	for _, reserves := range []bool{true, false} {
		for _, exists := range []bool{false, true} {
			mem := disk.NewMem(1)
			mem.SetCapacity(1 << 20)
			var fs disk.FS = copyOnWrite{mem}
			if reserves {
				fs = mem
			}

			if err := fs.MkdirAll("data"); err != nil {
				t.Fatal(err)
			}

			other, _ := fs.Create("data/meta.properties")
			_, _ = other.WriteAt([]byte("node.id=1"), 0)

			if exists { // as an earlier release has left it
				f, _ := fs.Create("data/" + BallastFile)
				_ = f.Allocate(0, size, false)
				_ = f.Close()
			}

			o := Options{BallastBytes: size, Logger: slog.New(slog.DiscardHandler), FullGauge: prometheus.NewGauge(prometheus.GaugeOpts{})}
			m, err := NewMonitor(fs, "data", o)
			if err != nil {
				t.Fatal(err)
			}
			m.Check()

			_, before, _ := fs.Free("data")
			m.RemoveBallast()
			if _, after, _ := fs.Free("data"); after-before != size {
				t.Errorf("fallocate reserves: %t; the file existed: %t; removing it frees %d bytes", reserves, exists, after-before)
			}
		}
	}
}
