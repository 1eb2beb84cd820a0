package commitlog

import "errors"

// retryable marks the failure of a log whose state in memory is still right: its last segment could not be opened or
// written to. A failed fsync never is, and neither is a file that has disappeared with records in it.
type retryable struct{ error }

func (e retryable) Unwrap() error { return e.error }

// LogFailures receives a value after a log of the directory has failed. It is for a single receiver.
func (d *Dir) LogFailures() <-chan struct{} { return d.logFailed }

// Retry brings a log back online whose last segment could not be opened or written to, if that works now. Otherwise it
// returns why the log is offline. Other failures last until the next start.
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
