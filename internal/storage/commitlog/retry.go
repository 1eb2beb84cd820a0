package commitlog

import "errors"

// retryable marks the failure of a log whose state in memory is still right: its last segment could not be opened or
// written to. A failed fsync never is, and neither is a file that has disappeared with records in it.
type retryable struct{ error }

func (e retryable) Unwrap() error { return e.error }

// LogFailures receives a value after a log of the directory has failed. It is for a single receiver.
func (d *Dir) LogFailures() <-chan struct{} { return d.logFailed }

// Retry brings a log back online whose last segment could not be opened or written to, if that works now. Otherwise it
// returns why the log is offline. Other failures last until it is recovered: see Dir.Unload.
func (l *Log) Retry() error {
	l.mu.Lock()
	l.store.st.Lock()
	retry := errors.As(l.failure(), new(retryable)) && !l.deleted() && !l.writer.sealed && len(l.store.segs) > 0
	l.store.st.Unlock()
	if retry && l.d.Err() == nil && l.writer.writable() {
		l.store.st.Lock()
		l.setFailure(nil)
		l.store.st.Unlock()
	}
	l.mu.Unlock()
	return l.flusher.settle() // the write-ahead log has dropped its entries meanwhile
}

// Unload closes a log that has failed, so that the next Open recovers what is left of it, as a start would. The end of the log
// can go back, so nobody may still count on the records that it has confirmed.
func (d *Dir) Unload(l *Log) {
	d.mu.Lock()
	delete(d.logs, l.name())
	d.found[l.name()] = l
	d.mu.Unlock()

	// The write-ahead log may still have entries for the lost segment. They must not fit a new one with the same offset.
	l.close()
	d.binding.NoteDeleted(l.name(), &l.flusher.inWAL, l.store.gen)

	// A running flush would write a checkpoint of the old state while the files are read.
	l.flusher.fmu.Lock()
	defer l.flusher.fmu.Unlock()
	d.recent.Remove(l.name())

	// A start does without a damaged journal too. If it cannot be written either, Open reports that.
	if _, err := d.journal.Unit(l.name()); err != nil {
		l.logger().Warn("the journal's entry for a log cannot be read; the log is restored from its files",
			"event", "journal_lost", "directory", d.path, "logs", 1, "err", err)
		_ = d.journal.Remove(l.name())
	}
}
