package commitlog

import "slices"

// Prefix describes the part of a log before an offset, which is what Rewind would leave.
type Prefix struct {
	// End is the offset after its last batch. It is below the offset if that is in a gap, in a batch or after the log's end.
	End int64
	// Splits says that the offset is inside a batch.
	Splits bool
	// Stable is where its first open transaction begins, or End. It is exact only if the log was compacted or is tiered.
	Stable int64
	// Compacted is the offset before which compaction may have used records, or 0. If it is above Stable, the prefix may lack
	// records that were replaced by ones that it does not have, or that it has not committed.
	Compacted int64
}

// Prefix describes the log before offset to. It may read a segment, and appends wait for that.
func (l *Log) Prefix(to int64) (Prefix, error) {
	l.change.Lock() // a cleaning that is replacing a segment ends first
	defer l.change.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Failed(); err != nil {
		return Prefix{}, err
	}

	reaches, err := l.dir().reaches()
	if err != nil {
		return Prefix{}, l.readError(err)
	}

	l.store.st.Lock()
	p := Prefix{End: min(to, l.store.end), Compacted: l.compactor.compactedBefore()}
	l.store.st.Unlock()
	p.Compacted = slices.Max(append(reaches, p.Compacted))

	p.Stable = p.End
	if to <= l.store.start || len(l.store.segs) == 0 {
		return p, nil
	}

	if to < l.store.end {
		cut, err := l.store.boundary(l.store.segs[max(0, l.store.segs.search(to))], to)
		if err != nil {
			return Prefix{}, err
		}
		p.End, p.Splits = max(cut.at, l.store.start), cut.first < to
	}

	p.Stable = p.End
	if p.Compacted > 0 || l.opts.Load().Tiered {
		p.Stable, err = l.producers.stableAt(p.End)
	}
	return p, err
}

// Rewind is Truncate for an offset that may be far below the high watermark. The transactions that were open there are open
// again, even if their producers have expired since.
func (l *Log) Rewind(to int64) error { return l.truncateWith(to, l.producers.prepareRebuild) }
