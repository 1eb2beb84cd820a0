package isr

// A log cannot grow at its start. So a follower that needs earlier records empties its log and copies the leader's. It
// leaves the ISR for that, and only while the ISR can spare it.

// Require says that followers must have the records from offset start on, which the leader has.
func (s *State) Require(start int64) { s.required, s.requires = start, true }

// RequireNothing ends Require.
func (s *State) RequireNothing() { s.requires = false }

// LogStarts returns where the logs of the in-sync followers begin, or nil if one has not fetched in this leader epoch.
func (s *State) LogStarts() map[int32]int64 {
	starts := map[int32]int64{}
	for i := range s.followers {
		switch f := &s.followers[i]; {
		case !s.counts(f):
		case f.end < 0:
			return nil
		default:
			starts[f.id] = f.start
		}
	}
	return starts
}

// Recopies reports whether a follower whose log has the offsets from start up to end has to empty it now.
func (s *State) Recopies(id int32, start, end int64) bool {
	f := s.follower(id)
	switch {
	case f == nil || !s.requires || s.counts(f):
		return false
	case start <= s.required && start >= end:
		f.recopying = false
	case start > s.required && !s.UnderMinISR(): // otherwise it may be eligible to lead, and is needed as it is
		f.recopying = true
		f.end = -1
	}
	return f.recopying
}

func (s *State) startsLate(f *follower) bool { return s.requires && f.end >= 0 && f.start > s.required }

// mustRecopy reports whether a follower outside the ISR may not join, wherever its log has ended.
func (s *State) mustRecopy(f *follower) bool {
	return s.requires && f.recopying || s.startsLate(f) && !s.UnderMinISR()
}

// nextToRecopy returns the follower whose turn it is to leave the ISR, or nil.
func (s *State) nextToRecopy() *follower {
	if len(s.part.ISR) < len(s.part.Replicas) || len(s.part.ISR) <= s.EffectiveMinISR() {
		return nil
	}

	for i := range s.followers {
		if f := &s.followers[i]; s.startsLate(f) {
			return f
		}
	}
	return nil
}
