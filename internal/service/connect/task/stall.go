package task

import (
	"errors"
	"time"
)

// stallTimeout is how long the opening of a task, or a call of a sink, may take before the task's status shows it.
const stallTimeout = time.Minute

var (
	errStalled   = errors.New("the target has not answered for over a minute; it may be overloaded, or wait for a lock")
	errSlowStart = errors.New("the task has been starting for over a minute; the other system may be slow, or wait for a lock")
)

// watch returns a function like f, for retry. If its first call takes long, the status shows an outage until it returns;
// during later calls, the status has the last error anyway. The call is not interrupted, because it may well succeed, and a
// new one would have to wait again.
func (t *Task) watch(f func() error) func() error {
	called := false

	return func() error {
		if called {
			return f()
		}
		called = true

		return t.reportIfSlow(errStalled, f)
	}
}

// reportIfSlow calls f. If that takes long, the status shows the reason as an outage until f returns.
func (t *Task) reportIfSlow(reason error, f func() error) (err error) {
	reported := make(chan struct{})
	timer := time.AfterFunc(stallTimeout, func() {
		t.Observer.Waiting(reason)
		close(reported)
	})

	defer func() {
		if timer.Stop() {
			return
		}

		<-reported // or the report could overwrite what follows it
		if err == nil {
			t.Observer.Resumed()
		}
	}()
	return f()
}
