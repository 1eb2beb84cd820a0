package txn

// undoOverflow repairs a stored entry of release 0.3, which let the last epoch overflow.
func (e *entry) undoOverflow() {
	if e.epoch < noEpoch {
		e.epoch = lastEpoch
	}
}

// markerVersion returns the version of transactions that an entry's markers name. Release 0.3 let clients write in the last
// epoch, and a partition would take the marker for a late one. No transaction follows with this producer id, so none needs that
// protection.
func (e *entry) markerVersion() int8 {
	if e.epoch == lastEpoch {
		return int8(Classic)
	}
	return int8(e.version)
}
