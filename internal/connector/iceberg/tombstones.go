package iceberg

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

const (
	// defaultTombstoneLife is the default of delete.retention.ms, for a task that may not read its topic's settings.
	defaultTombstoneLife = 24 * time.Hour
	// minTombstoneLife keeps a topic with a tiny delete.retention.ms from stopping a task that keeps up.
	minTombstoneLife = time.Minute
)

// pace says how far a task is behind a partition, in time. Compaction removes a tombstone only delete.retention.ms after the
// records that it deletes. So a task misses none for that long after it began with an empty table, or had read to the end.
type pace struct {
	caughtUp time.Time
	// end was the partition's end at endSeen. It is -1 once the task has reached it.
	end     int64
	endSeen time.Time
}

// tombstoneLife returns how long the topic keeps its tombstones, or 0 if the table cannot miss any.
func (p *partition) tombstoneLife() time.Duration {
	if !p.table.mode.upserts() {
		return 0
	}

	switch topic := p.table.topics[p.Topic]; {
	case topic.CleanupPolicy == "":
		return defaultTombstoneLife
	case strings.Contains(topic.CleanupPolicy, "compact"):
		return max(topic.DeleteRetention, minTombstoneLife)
	}
	return 0
}

// checkTombstones is called before the partition continues at an offset. It stops at a gap that may have had tombstones.
func (p *partition) checkTombstones(offset int64) error {
	if p.next < 0 || offset <= p.next {
		return nil
	}
	if life := p.tombstoneLife(); life == 0 || time.Since(p.pace.caughtUp) <= life {
		return nil
	}

	// The stored time is the same after a restart, and in all partitions that fell behind together.
	err := p.table.env.Lose(connect.Loss{
		Position: fmt.Sprintf("topic %s after %s", p.Topic, time.Unix(p.stored.caughtUp, 0).UTC().Format(time.RFC3339)),
		Cause: fmt.Sprintf("table %s was behind for longer than the topic's delete.retention.ms, so compaction may have removed "+
			"deletes that it lacks; if you accept that, it may keep deleted rows", p.table.name),
		Remedy: rebuild,
	})
	if err == nil {
		p.pace.caughtUp = time.Now()
	}
	return err
}

// trackPace notes when the task had last caught up with each partition. That time goes into each commit. An idle table commits it
// four times in a tombstone's life, or its next start would take the quiet time for an absence.
func (t *table) trackPace(ctx context.Context, now time.Time) {
	var latest connect.Topic

	for _, p := range t.partitions {
		life := p.tombstoneLife()
		if life == 0 {
			return
		}

		if now.Sub(t.askedEnds) >= life/8 {
			t.askedEnds = now
			latest, _ = t.env.Topic(ctx, p.Topic) // without an answer, the task only seems further behind
		}
		if p.pace.end < 0 && latest.ID == p.topicID && int(p.Partition) < len(latest.Ends) {
			p.pace.end, p.pace.endSeen = latest.Ends[p.Partition], now
		}

		if p.pace.end >= 0 && (p.next < 0 || p.next >= p.pace.end) {
			if p.pace.endSeen.After(p.pace.caughtUp) {
				p.pace.caughtUp = p.pace.endSeen
			}
			p.pace.end = -1
		}

		if p.isAhead() || p.pace.caughtUp.Sub(time.Unix(p.caughtUp, 0)) >= life/4 {
			p.caughtUp = p.pace.caughtUp.Unix()
		}
	}
}
