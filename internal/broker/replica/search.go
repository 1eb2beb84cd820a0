package replica

import "context"

// Found is the record that a search has found.
type Found struct {
	Offset    int64
	Timestamp int64
	Epoch     int32
}

// NotFound is the result of a search without a match.
var NotFound = Found{Offset: -1, Timestamp: -1, Epoch: -1}

// OffsetForTime returns the first record below limit whose timestamp is at least ms. It may wait for the store.
func (p *Partition) OffsetForTime(ctx context.Context, ms, limit int64) (Found, error) {
	// The log comes first, so that what it deletes meanwhile is searched in the store.
	offset, timestamp, epoch, err := p.Log().OffsetForTime(ms, limit)
	if err != nil {
		return NotFound, err
	}
	local := Found{Offset: offset, Timestamp: timestamp, Epoch: epoch}

	searched := limit
	if local != NotFound {
		searched = offset
	}
	if err := p.searchable(searched); err != nil {
		return NotFound, err
	}

	logStart := p.Log().Bounds().Start
	tier := p.Tier()
	switch {
	case tier == nil:
		return local, nil
	case local != NotFound && local.Offset < tier.Start: // the log has yet to delete it
		if err := p.Log().AdvanceStart(tier.Start); err != nil {
			return NotFound, p.unlessGone(err)
		}
		return p.OffsetForTime(ctx, ms, limit)
	case logStart <= tier.Start || tier.MaxTimestamp < ms:
		return local, nil
	}

	found, err := p.tier.store.offsetForTime(ctx, tier, ms, min(limit, logStart))
	if err != nil || found != NotFound {
		return found, err
	}
	return local, nil
}

// MaxTimestamp returns the first record below limit with the greatest timestamp. It may wait for the store.
func (p *Partition) MaxTimestamp(ctx context.Context, limit int64) (Found, error) {
	offset, timestamp, epoch, err := p.Log().MaxTimestamp(limit)
	if err == nil {
		err = p.searchable(limit)
	}
	if err != nil {
		return NotFound, err
	}

	logStart := p.Log().Bounds().Start
	tier := p.Tier()
	if tier == nil {
		return Found{Offset: offset, Timestamp: timestamp, Epoch: epoch}, nil
	}

	if logStart > tier.Start && tier.MaxTimestamp > timestamp {
		uploaded, err := p.tier.store.maxTimestamp(ctx, tier, timestamp+1, min(limit, logStart))
		if err != nil {
			return NotFound, err
		}
		timestamp = max(timestamp, uploaded)
	}
	if timestamp < 0 {
		return NotFound, nil
	}
	return p.OffsetForTime(ctx, timestamp, limit)
}

// EpochAt returns the leader epoch of the record at offset, or -1 if it is unknown.
func (p *Partition) EpochAt(offset int64) int32 {
	if epoch := p.Log().EpochAt(offset); epoch >= 0 || p.Tier() == nil {
		return epoch
	}
	return p.tier.epochAt(offset)
}

// EndOffsetFor is commitlog.Log.EndOffsetFor for the whole partition. Until the leader has loaded its manifest, an epoch
// that ended in the store seems to end where the log begins. That makes no consumer truncate.
func (p *Partition) EndOffsetFor(epoch int32) (found int32, end int64) {
	if p.Tier() != nil && epoch >= 0 {
		if found, end, ok := p.tier.endOfEpoch(epoch); ok {
			return found, end
		}
	}
	return p.Log().EndOffsetFor(epoch)
}
