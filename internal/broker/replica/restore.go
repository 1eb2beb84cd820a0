package replica

import (
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Filling reports whether the partition belongs to the restore that is under way.
func (p *Partition) Filling() bool { return p.phase().Restoring() }

// BeginFill empties the log, which continues at offset, and returns the Fill that writes to it. It fails with
// ErrNotFilling unless the partition is being restored.
func (p *Partition) BeginFill(offset int64) (*Fill, error) {
	p.mu.Lock()
	if !p.life.State().Fills() {
		p.mu.Unlock()
		return nil, ErrNotFilling
	}

	fill := &Fill{mu: &p.mu, life: &p.life, state: p.state, log: &p.log, tier: &p.tier, truncations: p.Truncations()}
	if b := p.Log().Bounds(); b.Start == offset && b.End == offset {
		p.mu.Unlock()
		return fill, nil
	}

	if err := p.shortenAndUnlock(lifecycle.Empty, func(l *commitlog.Log) error { return l.ResetTo(offset) }); err != nil {
		return nil, err
	}
	fill.truncations++
	return fill, nil
}

// observeRestore lets the replica enter or leave the restore that an image has.
func (p *Partition) observeRestore(image *metadata.Image) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !image.Backup().Loading(p.id) {
		p.life.Try(lifecycle.Restored) // the same change of the metadata has a new leader epoch
		return
	}

	if p.life.Try(lifecycle.Restore) {
		_, epoch := p.Leader()
		p.resign(epoch)
	}
}
