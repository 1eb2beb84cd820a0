package engine

import (
	"context"
	"strconv"
	"time"
)

const (
	// maxTombstoneLife is half of the default of delete.retention.ms. A higher setting may be newer than a local copy.
	maxTombstoneLife = 12 * time.Hour
	// minAbsence is the shortest interruption that a reader notices.
	minAbsence = 4 * time.Second
)

// tombstoneLife returns how long a topic is trusted to keep tombstones: half of its delete.retention.ms, because a copy is
// somewhat behind when it is stored. If the brokers do not tell, it returns the default and false.
func (in *Instance) tombstoneLife(ctx context.Context, topic string) (life time.Duration, known bool) {
	ms, err := strconv.ParseInt(in.topicConfigs(ctx, topic)["delete.retention.ms"], 10, 64)
	if err != nil {
		return maxTombstoneLife, false
	}

	return time.Duration(min(ms/2, maxTombstoneLife.Milliseconds())) * time.Millisecond, true
}

// mayHaveMissedTombstones reports whether compaction may have removed deletions that follow a stored copy. It sets the
// changelog's tombstoneLife.
func (r *restorer) mayHaveMissedTombstones(ctx context.Context, c *changelog) bool {
	var known bool
	c.tombstoneLife, known = r.in.tombstoneLife(ctx, c.topic)

	isGlobal := c.store.GlobalTopic != ""
	unread := c.end - c.position.Offset
	if !isGlobal && !r.in.o.AtLeastOnce {
		unread-- // the marker of the last transaction
	}

	// The application has created its changelogs with the default, but a global table's topic may have any setting.
	return unread > 0 && (isGlobal && !known || time.Since(c.position.Stored) > c.tombstoneLife)
}

// absence notices that the reader of a changelog was cut off or suspended for so long that it may have missed tombstones.
type absence struct {
	limit   time.Duration
	contact time.Time // by the wall clock, which also runs while the machine sleeps
}

func newAbsence(c *changelog) *absence {
	return &absence{limit: max(c.tombstoneLife, minAbsence), contact: time.Now().Round(0)}
}

func (a *absence) isTooLong() bool { return time.Since(a.contact) > a.limit }

// noteContact says that the reader gets what the topic has.
func (a *absence) noteContact() { a.contact = time.Now().Round(0) }
