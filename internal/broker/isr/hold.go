package isr

import "time"

// A follower joins the ISR when it reaches the high watermark. Under steady writes, one with a slow disk never does, because the
// others commit more during each of its fsyncs. So the high watermark can be held for it. That only delays commits, and is
// always safe.

const (
	// HoldTimeout is how long the high watermark waits for a follower outside the ISR.
	HoldTimeout = 5 * time.Second
	// holdPause is how long it does not wait again for a follower that has failed to join.
	holdPause = 30 * time.Second
)

// Hold makes the high watermark wait for a follower outside the ISR, if that is only one fetch behind. It reports whether a hold
// has begun. Call ExpireHolds after HoldTimeout then.
func (s *State) Hold(id int32, now time.Time) bool {
	f := s.follower(id)
	if f == nil || s.counts(f) || !f.keepsUp || s.mustRecopy(f) || now.Sub(f.heldAt) < holdPause {
		return false
	}

	f.held, f.heldAt = true, now
	return true
}

// CancelHold ends the hold for a follower that is not wanted in the ISR after all. Another one may begin at once.
func (s *State) CancelHold(id int32) {
	if f := s.follower(id); f != nil {
		f.held, f.heldAt = false, time.Time{}
	}
}

// ExpireHolds ends the holds that have timed out, and reports whether there were any.
func (s *State) ExpireHolds(now time.Time) (expired bool) {
	for i := range s.followers {
		if f := &s.followers[i]; f.held && now.Sub(f.heldAt) >= HoldTimeout {
			f.held = false
			expired = true
		}
	}
	return expired
}
