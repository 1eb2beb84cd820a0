package replica

import (
	"errors"
	"sync"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// ErrNotFilling is the error of a replica whose restore is over.
var ErrNotFilling = errors.New("the partition is no longer being restored")

// Fill is one attempt to write a restore point into a replica's log. Every replica fills its own log from the store.
// Meanwhile it neither leads nor follows, so no client and no coordinator sees a part of the point.
//
// Partition.BeginFill returns one. Its methods fail with ErrNotFilling once the restore is over, or a later attempt has
// emptied the log.
type Fill struct {
	mu    *sync.Mutex // the partition's; guards life, state, and what log says
	life  *lifecycle.Machine
	state *isr.State
	log   *replicaLog
	tier  *tierState

	// truncations is the log's count of truncations after it was emptied for this attempt.
	truncations uint32
}

// Append appends batches with the offsets and epochs that they have. The caller has checked the bytes.
func (f *Fill) Append(batches []byte) error {
	f.log.current().WriteOut(iosched.Bulk)

	f.mu.Lock()
	defer f.mu.Unlock()

	if !f.active() {
		return ErrNotFilling
	}
	if err := f.log.current().AppendAsFollower(batches); err != nil {
		return err
	}

	f.log.repeat(func(l *commitlog.Log) error { return l.AppendAsFollower(batches) })
	return nil
}

// End makes the log durable and committed, and moves its start, which may be inside the first batch.
func (f *Fill) End(start int64) error {
	if err := f.log.current().Sync(); err != nil {
		return err
	}
	if err := f.commit(); err != nil {
		return err
	}
	return f.log.current().AdvanceStart(start)
}

// commit moves the high watermark to the log's end.
func (f *Fill) commit() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if !f.active() {
		return ErrNotFilling
	}

	f.state.Raise(f.log.current().Bounds().End)
	f.log.storeHighWatermark(f.state.Watermark())
	f.tier.trustLog()
	return nil
}

// active reports whether the log still belongs to this attempt. mu is held.
func (f *Fill) active() bool {
	return f.life.State().Fills() && f.log.truncations.Load() == f.truncations
}
