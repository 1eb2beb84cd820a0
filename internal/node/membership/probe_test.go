package membership

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// probedFS calls open before a probe opens its file.
type probedFS struct {
	disk.FS
	open func() error
}

func (f probedFS) Open(name string) (disk.File, error) {
	if err := f.open(); err != nil {
		return nil, err
	}
	return f.FS.Open(name)
}

// startProbe probes a directory of a node that always has producers.
func startProbe(t *testing.T, open func() error) *diskProbe {
	m := disk.NewMem(1)
	if err := commitlog.InitDir(m, "data", commitlog.Meta{ClusterID: "test", NodeID: 1}); err != nil {
		t.Fatal(err)
	}
	d, err := commitlog.OpenDir(m, "data", commitlog.DirOptions{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	p := &diskProbe{fs: probedFS{m, open}, dir: d, starvation: new(starvation.Meter)}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	requests := int64(0)
	wg.Go(func() { p.run(ctx, func() int64 { requests++; return requests }) })
	t.Cleanup(func() { cancel(); wg.Wait(); d.Close() })
	return p
}

func TestBusyDiskIsSlowButNotHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startProbe(t, func() error { <-t.Context().Done(); return nil })
		l, err := p.dir.Open(commitlog.ID{Topic: "t"}, commitlog.Options{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		w := record.NewBuilder(nil, record.BuilderOptions{})
		w.Append(1, nil, []byte(strings.Repeat("v", 1<<20)))
		batch, _ := w.Finish()
		write := func() {
			if l.Append([]*commitlog.Entry{{Records: batch}}, 0, time.Now()) != nil || l.Sync() != nil {
				t.Fatal(l.Failed())
			}
		}
		for range 6 {
			write()
			if time.Sleep(time.Second); p.stalled() >= hung {
				t.Fatal("a disk that makes progress counts as hung")
			}
		}
		if time.Sleep(hung); p.stalled() < hung || !p.slow() {
			t.Error("a disk that has stopped does not count as hung")
		}
		time.Sleep(maxBusy)
		if write(); p.stalled() < hung {
			t.Error("other writes excuse a probe forever")
		}
	})
}

func TestProbeStopsADirectoryThatIsReadOnlyButNotOneThatIsFull(t *testing.T) {
	for cause, stops := range map[error]bool{syscall.EROFS: true, disk.ErrFull: false} {
		synctest.Test(t, func(t *testing.T) {
			p := startProbe(t, func() error { return cause })
			if time.Sleep(2 * probeInterval); (p.dir.Err() != nil) != stops {
				t.Errorf("after %v, the directory has the error %v", cause, p.dir.Err())
			}
		})
	}
}

func TestAStarvedNodeWaitsLongerForItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startProbe(t, func() error { <-t.Context().Done(); return nil })
		time.Sleep(10 * time.Second)

		p.starvation.Woke(time.Now().Add(-time.Second), time.Now())
		if p.stalled() >= hung {
			t.Error("the disk of a starved node counts as hung after nine seconds")
		}
		time.Sleep(7 * time.Second)
		if p.stalled() < hung {
			t.Error("it does not count as hung when the node has recovered")
		}
	})
}
