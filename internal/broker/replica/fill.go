package replica

import (
	"errors"

	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// While a topic is restored from a point, each replica fills its own log from the store. Meanwhile it neither leads nor
// follows, so no client and no coordinator sees a part of the point.

// ErrNotFilling is the error of a replica whose restore is over.
var ErrNotFilling = errors.New("the partition is no longer being restored")

// Filling reports whether the partition belongs to the restore that is under way.
func (p *Partition) Filling() bool { return p.filling.Load() }

// BeginFill empties the log, which continues at offset.
func (p *Partition) BeginFill(offset int64) error {
	p.mu.Lock()
	if !p.filling.Load() || p.shortening {
		p.mu.Unlock()
		return ErrNotFilling
	}
	if b := p.Log().Bounds(); b.Start == offset && b.End == offset {
		p.mu.Unlock()
		return nil
	}

	return p.shortenAndUnlock(func(l *commitlog.Log) error { return l.ResetTo(offset) })
}

// Fill appends batches with the offsets and epochs that they have. The caller has checked the bytes.
func (p *Partition) Fill(batches []byte) error {
	p.Log().WriteOut(iosched.Bulk)

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.filling.Load() {
		return ErrNotFilling
	}
	if err := p.Log().AppendAsFollower(batches); err != nil {
		return err
	}

	p.mirrored(func(l *commitlog.Log) error { return l.AppendAsFollower(batches) })
	return nil
}

// EndFill makes the log durable and committed, and moves its start, which may be inside the first batch.
func (p *Partition) EndFill(start int64) error {
	if err := p.Log().Sync(); err != nil {
		return err
	}

	p.mu.Lock()
	if !p.filling.Load() {
		p.mu.Unlock()
		return ErrNotFilling
	}
	p.state.Raise(p.Log().Bounds().End)
	p.setHighWatermark()
	p.current.Store(true)
	p.mu.Unlock()

	return p.Log().AdvanceStart(start)
}
