package txn

// SkipLost says that the replay leaves out so many records, because they are damaged in all replicas. Each of them may have
// given a known producer another epoch. Unless a later record tells, Loaded fences all epochs that such a producer can have.
func (m *Machine) SkipLost(records int64) {
	for _, t := range m.txns {
		t.lostEpochs += records
	}
}

// fenceLost moves a producer past the epochs that lost records may have given it, and aborts its transaction.
func (r *run) fenceLost(t *transaction) {
	if t.epoch != noEpoch && !t.exhausted() {
		t.epoch = int16(min(int64(t.epoch)+t.lostEpochs+1, lastEpoch-1))
	}

	switch {
	case t.state == Ongoing:
		r.fence(t)
	case t.state.preparing():
		r.mark(t, &t.entry)
	default:
		r.store(t, new(t.entry))
	}
	t.lastEpoch, t.lostEpochs = noEpoch, 0
}
