package tiers

// OnlyInStore returns how many offsets of a topic are not on its leaders' disks, and so may go with its tiering.
func (s *Status) OnlyInStore(topic string) (offsets int64) {
	t := s.Topic(topic)
	if t == nil {
		return 0
	}

	for _, p := range t.Partitions {
		offsets += max(0, p.LocalStart-p.Start)
	}
	return offsets
}
