package points

// Failover describes the incarnation that a standby has begun when it took over. As after a restore, the cluster may lack what
// its clients have read.
type Failover struct {
	// Incarnation is random, and At is when it began, in ms since 1970.
	Incarnation UUID  `json:"incarnation"`
	At          int64 `json:"at"`
	// Steps are the ids of the latest failovers, so that each can be repeated.
	Steps []UUID `json:"steps"`
	// After is the incarnation of the restore that the cluster came from then, if any.
	After UUID `json:"after,omitzero"`

	// LeaderEpoch is above the epochs of all earlier batches. The partitions that existed have continued there, or at
	// RestoredFrom if they came from the restore point.
	LeaderEpoch  int32 `json:"leader_epoch"`
	RestoredFrom int32 `json:"restored_from,omitempty"`
}

// FailoverEpochs is what a client needs to tell the records of an earlier restore, once a failover has followed it.
type FailoverEpochs struct {
	// Happened is always true.
	Happened bool `json:"happened"`
	// In a partition whose leader epoch is at least RestoredFrom, the batches with epochs below RestoredBelow come from a restore
	// point. Both are 0 if the cluster was never restored.
	RestoredFrom  int32 `json:"restored_from,omitempty"`
	RestoredBelow int32 `json:"restored_below,omitempty"`
}

// LatestFailover returns the failover with which the current incarnation has begun, or nil if there was none or a restore
// has followed.
func (s *State) LatestFailover() *Failover {
	if s.Failover == nil || s.Restored != nil && s.Restored.Incarnation != s.Failover.After {
		return nil
	}
	return s.Failover
}

// incarnation returns what clients learn. restored may be nil.
func (f *Failover) incarnation(restored *Restored) *Incarnation {
	i := &Incarnation{ID: f.Incarnation, Point: ID(f.At), LeaderEpoch: f.LeaderEpoch, Failover: FailoverEpochs{Happened: true}}
	if restored != nil {
		i.From = restored.Folder.Cluster()
		i.Failover.RestoredFrom, i.Failover.RestoredBelow = f.RestoredFrom, restored.LeaderEpoch
	}
	return i
}
