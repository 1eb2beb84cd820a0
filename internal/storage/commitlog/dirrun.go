package commitlog

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// Run flushes, checkpoints and deletes in the background until ctx ends. Then it flushes
// everything, marks the directory clean and closes it. If the directory fails, Run returns the
// error immediately.
func (d *Dir) Run(ctx context.Context) error {
	var flushers, others sync.WaitGroup
	for range d.opt.Flushers {
		flushers.Go(d.commits.work)
	}
	inner, cancel := context.WithCancel(ctx)
	others.Go(func() { d.maintain(inner) })
	others.Go(func() { d.forgetOnRequest(inner) })
	others.Go(func() { d.checkpoints.run(inner) })
	others.Go(func() { d.readUnread(inner) })
	others.Go(func() { d.scrubber.run(inner) })
	others.Go(func() { d.wal.Run(inner) })
	for range writebackWorkers {
		others.Go(func() { d.writeback.work(inner) })
	}
	select {
	case <-ctx.Done():
	case <-d.failed:
	}
	cancel()
	others.Wait()
	d.commits.queue.shut()
	flushers.Wait()
	err := d.Err()
	if err == nil {
		err = d.stop()
	}
	if cerr := d.Close(); err == nil {
		err = cerr
	}
	return err
}

// Close closes the directory without marking it clean. Run does it by itself.
func (d *Dir) Close() error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return nil
	}
	d.closed = true
	d.mu.Unlock()
	for _, l := range d.loaded() {
		l.close()
	}
	d.indexes.detach(d)
	d.binding.Close()
	if d.journal != nil {
		d.journal.Close()
	}
	if d.recent != nil {
		d.recent.Close()
	}
	d.watermarks.Close()
	d.metrics.unregister()
	return d.lock.Unlock()
}

// stop makes everything durable and marks the directory clean.
func (d *Dir) stop() error {
	if err := d.reachable(); err != nil {
		return err
	}
	_ = d.space.RemoveAll() // it is logged
	logs := d.loaded()
	for _, l := range logs {
		l.seal()
	}
	whole := !slices.ContainsFunc(logs, func(l *Log) bool { return l.failure() != nil }) // otherwise one has to be recovered
	stale := d.behind(logs)
	if len(stale) >= d.opt.SyncAllMin {
		var g group
		for _, l := range stale {
			g.logs = append(g.logs, &l.flusher)
		}
		d.commits.flushAll(&g) // the checkpoint flushes the rest one by one
	}
	if err := d.checkpoints.write(stale); err != nil {
		return err
	}
	// With their summaries published, aborted transactions may have left the memory. They should not burden the next start.
	if err := d.checkpoints.write(d.behind(stale)); err != nil {
		return err
	}
	if !whole {
		return nil
	}
	if err := d.binding.Remove(); err != nil {
		return fmt.Errorf("remove the write-ahead log of %s: %w", d.path, err)
	}
	if err := d.journal.MarkClean(); err != nil {
		return fmt.Errorf("mark %s clean: %w", d.path, err)
	}
	return nil
}

// behind returns the sealed logs that need a checkpoint before the directory stops.
func (d *Dir) behind(logs []*Log) (stale []*Log) {
	for _, l := range logs {
		l.store.st.Lock()
		if l.failure() == nil && l.store.stale && (l.store.made || l.store.end > 0) {
			stale = append(stale, l)
		}
		l.store.st.Unlock()
	}
	return stale
}
