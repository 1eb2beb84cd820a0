package membership

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	// probeInterval is how often the node writes to its log directories to see whether they answer, if there are other nodes that
	// could take over. A directory that nobody waits for is only probed every idleProbes times.
	probeInterval = time.Second
	idleProbes    = 10
	// probeFile is the file that is written to.
	probeFile = "write-probe"
	// A directory counts as slow while a probe takes slowProbe or longer, and for slowMemory afterwards.
	slowProbe  = 500 * time.Millisecond
	slowMemory = 5 * time.Second
	// maxBusy is how long a probe may wait for a disk that is busy with other writes.
	maxBusy = 15 * time.Second
)

// diskProbe finds out whether the disk of a log directory answers.
type diskProbe struct {
	fs         disk.FS
	dir        *commitlog.Dir
	starvation *starvation.Meter // may be nil

	busy     atomic.Bool               // somebody waited for the directory during the last probeInterval
	began    atomic.Pointer[time.Time] // of the write that is under way, or nil
	lastSlow atomic.Pointer[time.Time] // when the last write ended if it was slow, or nil
}

// run writes to the directory from time to time until ctx ends. produced counts the node's produce requests. A write
// that hangs does not keep the node from stopping.
func (p *diskProbe) run(ctx context.Context, produced func() int64) {
	t := p.starvation.NewTimer(0)
	defer t.Stop()
	done := make(chan error, 1)
	before := int64(0)
	for i := 1; ; i++ {
		t.Reset(cadence.Until(probeInterval))
		select {
		case <-t.C:
			t.Fired()
		case <-ctx.Done():
			return
		}
		requests := produced()
		idle := requests == before && !p.dir.Flushing()
		before = requests
		p.busy.Store(!idle)
		switch {
		case p.dir.Err() != nil:
			return
		case idle && i%idleProbes != 0:
			continue
		}
		began := time.Now()
		p.began.Store(&began)
		go func() { done <- touch(p.fs, path.Join(p.dir.Path(), probeFile)) }()
		select {
		case err := <-done:
			p.finish(err)
		case <-ctx.Done():
			return
		}
	}
}

// finish notes the result of a write. Only errors of the disk itself count: the logs know how to handle a full one.
func (p *diskProbe) finish(err error) {
	if now := time.Now(); p.pending() >= slowProbe {
		p.lastSlow.Store(&now)
	} else {
		p.lastSlow.Store(nil)
	}
	p.began.Store(nil)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EIO) {
		p.dir.Fail(fmt.Errorf("write to %s: %w; check the disk, then restart the broker", p.dir.Path(), err))
	}
}

// pending returns how long a write has been under way, or 0. In a starved process the time counts less, because the write also
// waits for the processor.
func (p *diskProbe) pending() time.Duration {
	began := p.began.Load()
	if began == nil {
		return 0
	}

	now := time.Now()
	return p.starvation.Discount(now.Sub(*began), now)
}

// stalled returns how long a write has been under way without the disk completing any other large one.
func (p *diskProbe) stalled() time.Duration {
	pending := p.pending()
	if pending >= maxBusy {
		return pending
	}
	return min(pending, p.dir.SinceProgress())
}

// slow reports whether the current write is slow, or the last one was, a short time ago.
func (p *diskProbe) slow() bool {
	last := p.lastSlow.Load()
	return p.pending() >= slowProbe || last != nil && time.Since(*last) < slowMemory
}

// touch writes one byte to a file, durably.
func touch(fs disk.FS, name string) error {
	f, err := fs.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		f, err = fs.Create(name)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err = f.WriteAt([]byte{'\n'}, 0); err != nil {
		return err
	}
	return f.Sync()
}
