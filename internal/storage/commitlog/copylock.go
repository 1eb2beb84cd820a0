package commitlog

import "context"

// copyLock says who may write copies of a log's segments. Cleanings and repairs share it, as their files have different names.
// A rewrite has it alone: its file may have the name of a cleaning's, and Erase must know that no unfinished copy has its
// records. It comes before all other locks, and is held while waiting for the disk's scheduler. The store's st guards it.
type copyLock struct {
	sharers int32
	// wanted counts those who have it alone or wait for that. Sharers give up their copies then, because a throttled cleaning or
	// a repair over the network can take hours.
	wanted int32
	alone  bool
	// released is closed when somebody releases the lock. It is nil while nobody waits.
	released chan struct{}
}

// shareCopies waits until a cleaning or a repair may write a copy.
func (ss *segmentStore) shareCopies(ctx context.Context) error {
	ss.st.Lock()
	defer ss.st.Unlock()

	err := ss.awaitCopies(ctx, func() bool { return ss.copies.wanted == 0 })
	if err == nil {
		ss.copies.sharers++
	}
	return err
}

// unshareCopies ends shareCopies. The copy is part of the log, or removed.
func (ss *segmentStore) unshareCopies() {
	ss.st.Lock()
	defer ss.st.Unlock()

	ss.copies.sharers--
	ss.copies.wake()
}

// copyOutdated reports whether a sharer should give up its copy.
func (ss *segmentStore) copyOutdated() bool {
	ss.st.Lock()
	defer ss.st.Unlock()
	return ss.copies.wanted > 0 || ss.deleted()
}

// lockCopies waits until nobody else writes a copy, and keeps it so.
func (ss *segmentStore) lockCopies(ctx context.Context) error {
	ss.st.Lock()
	defer ss.st.Unlock()

	c := &ss.copies
	c.wanted++
	if err := ss.awaitCopies(ctx, func() bool { return c.sharers == 0 && !c.alone }); err != nil {
		c.wanted--
		c.wake()
		return err
	}

	c.alone = true
	return nil
}

// tryLockCopies is lockCopies for a rewrite that can wait for another time. It reports false if somebody is writing a copy.
func (ss *segmentStore) tryLockCopies() bool {
	ss.st.Lock()
	defer ss.st.Unlock()

	c := &ss.copies
	if c.sharers > 0 || c.wanted > 0 {
		return false
	}
	c.wanted, c.alone = 1, true
	return true
}

// unlockCopies ends lockCopies.
func (ss *segmentStore) unlockCopies() {
	ss.st.Lock()
	defer ss.st.Unlock()

	ss.copies.wanted--
	ss.copies.alone = false
	ss.copies.wake()
}

// awaitCopies waits until ready reports true. st is held, but not while it waits.
func (ss *segmentStore) awaitCopies(ctx context.Context, ready func() bool) error {
	for !ready() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if ss.copies.released == nil {
			ss.copies.released = make(chan struct{})
		}
		released := ss.copies.released

		ss.st.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
		}
		ss.st.Lock()
	}
	return nil
}

func (c *copyLock) wake() {
	if c.released != nil {
		close(c.released)
		c.released = nil
	}
}
