package mirrors

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/statelog"
)

// OldCut is the age from which a common cut counts as old. A standby that keeps up has one of about five seconds.
const OldCut = time.Minute

// CommonCut is the head of the newest cut that a standby has copied whole. A cut is the cluster of the originals at one instant.
// Its records are in the cluster that has the copies, because a failover needs them when the other one is lost.
type CommonCut struct {
	// At is shortly before the instant. It is zero while there is no whole cut.
	At time.Time `json:"at,omitzero"`
	// Committing are the producers whose commit was decided, although some partitions may lack its marker.
	Committing []int64 `json:"committing,omitempty"`
	// Lacks are the sorted topics without transactions whose copies do not reach the cut. If there are any, the groups without
	// transactions have the offsets of LastWhole.
	Lacks     []string  `json:"lacks,omitempty"`
	LastWhole time.Time `json:"last_whole,omitzero"`
}

// WholeAt returns the time of the last cut that lacked no topic.
func (c *CommonCut) WholeAt() time.Time { return cmp.Or(c.LastWhole, c.At) }

// CutTopic has where the partitions of a topic ended at the common cut. A partition that it lacks was added later.
type CutTopic struct {
	// Round is the topic's. A record of another round means nothing.
	Round int     `json:"round"`
	Ends  []int64 `json:"ends"`
	// Open has where the oldest open transaction began, for the partitions that had one.
	Open map[int32]int64 `json:"open,omitempty"`
	// Claimed says that the home has begun a failover of the topic, which the records of a counterpart do not show.
	Claimed bool `json:"claimed,omitempty"`
}

// CutGroup has the offsets of a group at the common cut.
type CutGroup struct {
	// Share says that they are the start offsets of a share group.
	Share bool `json:"share,omitempty"`
	// Transactional says that the group has committed offsets in a transaction.
	Transactional bool `json:"transactional,omitempty"`
	// Offsets are sorted by topic and partition.
	Offsets []CutOffset `json:"offsets"`
}

// CutOffset is a committed offset.
type CutOffset struct {
	Topic     string `json:"t"`
	Partition int32  `json:"p"`
	Offset    int64  `json:"o"`
	Metadata  string `json:"m,omitempty"`
}

// CutStatus is what the service has last reported of a standby's cuts.
type CutStatus struct {
	// At is the time of the common cut, or zero.
	At time.Time `json:"at,omitzero"`
	// LastWhole is as in CommonCut.
	LastWhole time.Time `json:"last_whole,omitzero"`
	// Overdue says that the service has tried for more than MaxLag to get a newer one.
	Overdue bool `json:"overdue,omitempty"`
}

// The parts of a key after cut/MIRROR.
const (
	cutOfTopic = "topic"
	cutOfGroup = "group"
)

func (m *Stored) applyToCut(rest string, value []byte) (err error) {
	switch part, name, _ := strings.Cut(rest, "/"); part {
	case "":
		m.CommonCut, err = decode[CommonCut](value)
	case cutOfTopic:
		err = set(m.CutTopics, name, value)
	case cutOfGroup:
		err = set(m.CutGroups, name, value)
	default:
		err = fmt.Errorf("%q is not a part of a cut that this release knows", part)
	}
	return err
}

// PutCommonCut returns the record that stores the head of the common cut. As for the methods that follow, nil deletes it.
func (m *Stored) PutCommonCut(c *CommonCut) statelog.Record { return encode(c, kindCut, m.Name) }

// PutCutTopic returns the record that stores a topic of the common cut.
func (m *Stored) PutCutTopic(name string, t *CutTopic) statelog.Record {
	return encode(t, kindCut, m.Name, cutOfTopic, name)
}

// PutCutGroup returns the record that stores a group of the common cut.
func (m *Stored) PutCutGroup(name string, g *CutGroup) statelog.Record {
	return encode(g, kindCut, m.Name, cutOfGroup, name)
}

// HasCut reports whether a common cut is stored.
func (m *Stored) HasCut() bool { return m.CommonCut != nil && !m.CommonCut.At.IsZero() }

// HasCutFor reports whether a failover of some topics can return to the common cut. It cannot if the cut is from an earlier
// round of one of them. A topic that the cut lacks was created later, and so was empty.
func (m *Stored) HasCutFor(topics map[string]*Topic) bool {
	if !m.HasCut() {
		return false
	}

	for name, t := range topics {
		switch cut := m.CutTopics[name]; {
		case cut == nil && t.Round == 0:
		case cut == nil || cut.Round != t.Round:
			return false
		}
	}
	return true
}

// findCut finds the age of a standby's common cut. The stored one is newer than the status, but it may be in the other cluster.
func (d *describer) findCut() {
	definition, _ := d.stored.Definition()
	d.Standby = d.status.Cut != nil || definition != nil && definition.Standby

	// A counterpart has no definition, and its status may be older than its first cut.
	if m := d.stored; m.Mirror.Counterpart && m.HasCut() {
		d.Standby = true
	}

	d.cutOverdue = d.status.Cut != nil && d.status.Cut.Overdue

	copies := map[string]*Topic{}
	for name, t := range d.stored.Topics {
		if t.Flows() && !t.Reversed {
			copies[name] = t
		}
	}

	var cut CommonCut
	switch {
	case !d.Standby:
	case len(copies) > 0 && d.stored.HasCutFor(copies):
		cut = *d.stored.CommonCut
	case len(copies) == 0 && d.status.Cut != nil:
		cut = CommonCut{At: d.status.Cut.At, LastWhole: d.status.Cut.LastWhole}
	}

	age := func(at time.Time) int64 { return max(int64(math.Ceil(d.now.Sub(at).Seconds())), 0) }
	if !cut.At.IsZero() {
		d.cutSeconds = new(age(cut.At))
		d.wholeCutSeconds = age(cut.WholeAt())
	}
}
