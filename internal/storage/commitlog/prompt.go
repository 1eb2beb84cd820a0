package commitlog

import "time"

// promptPurge asks for some tombstones to go soon after delete.retention.ms. By Kafka's rules they stay until enough of the log
// is dirty, which may be never. The zero value asks for nothing.
type promptPurge struct {
	// offset is where the last one is, and active says that it is not purged yet.
	offset int64
	active bool
	// seenAt is when a cleaning first passed it, in ms, or 0. Its retention counts from then at the latest.
	seenAt int64
}

// PurgeOnTime has the tombstones up to an offset purged within about twice delete.retention.ms, also in a quiet log. An
// erasure's tombstones need that, because they still have the key. The log forgets it when it is closed.
func (lc *LogCompactor) PurgeOnTime(offset int64) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()

	if offset > lc.prompt.offset {
		lc.prompt = promptPurge{offset: offset, active: true}
	}
}

// hasten returns the options by which the log is due for a cleaning.
func (p *promptPurge) hasten(o *Options) *Options {
	if !p.active {
		return o
	}

	// Each cleaning rewrites the whole log, so they stay some time apart however short the retention is.
	hastened := *o
	lag := max(o.DeleteRetentionMs/2, o.MinCompactionLagMs, time.Second.Milliseconds())
	hastened.MaxCompactionLagMs = min(o.MaxCompactionLagMs, lag)
	return &hastened
}

// noteCleaned takes a cleaning at the time ms, up to offset to. horizon is when the first tombstone that it has kept expires.
func (p *promptPurge) noteCleaned(o *Options, to, ms, horizon int64) {
	if !p.active || to <= p.offset {
		return
	}

	if p.seenAt == 0 {
		p.seenAt = ms
	}
	p.active = horizon-p.seenAt <= o.DeleteRetentionMs
}
