package isr

import "slices"

// AppendAwaited appends the followers that keep the high watermark from reaching end.
func (s *State) AppendAwaited(ids []int32, end int64) []int32 {
	if s.UnderMinISR() {
		return ids
	}

	for i := range s.followers {
		if f := &s.followers[i]; s.counts(f) && f.end < end {
			ids = append(ids, f.id)
		}
	}
	return ids
}

// NoteUnreachable notes which followers are known to have lost their link to this broker. Propose does not wait until those
// have lagged for the allowed time, and does not let them join, even if they have all records.
func (s *State) NoteUnreachable(unreachable func(id int32) bool) {
	for i := range s.followers {
		f := &s.followers[i]
		f.lost = unreachable(f.id)
	}
}

// withUnreachable adds the unreachable members of the ISR to those that leave it. It does not if too few would stay: writes could
// not continue anyway, and the fault may be this broker's, so that one of those members should be the next leader.
func (s *State) withUnreachable(leaving []int32) []int32 {
	all := slices.Clip(leaving)
	for i := range s.followers {
		if f := &s.followers[i]; f.lost && slices.Contains(s.part.ISR, f.id) && !slices.Contains(leaving, f.id) {
			all = append(all, f.id)
		}
	}

	if len(s.part.ISR)-len(all) < s.EffectiveMinISR() {
		return leaving
	}
	return all
}
