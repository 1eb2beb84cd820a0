package commitlog

import (
	"testing"
	"testing/synctest"
)

// In a simulation, the time stands still while a goroutine runs, so that it alone must not end a loop.
func TestAGroupCommitDoesNotWaitForTheClockAlone(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		q := &flushQueue{}
		q.cond.L = &q.mu
		q.taken(8)
	})
}
