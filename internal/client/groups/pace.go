package groups

import (
	"context"
	"encoding/binary"
	"math"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// offsetsTopic holds the commits of all groups.
	offsetsTopic = "__consumer_offsets"
	// paceWindow is how far Paces looks back: twice the default of max.poll.interval.ms.
	paceWindow = 10 * time.Minute
	// paceReadFor limits the time that Paces takes.
	paceReadFor = 2 * time.Second
)

// Pace says how the committed offsets of a group have risen.
type Pace struct {
	rebalanced time.Time // of its last record that is no commit
	partitions map[Partition]steps
}

// steps sums up the commits in one partition.
type steps struct {
	offset  int64
	since   time.Time // when offset was first committed
	rose    bool
	longest time.Duration
}

// Progress returns what is known about a partition. p may be nil.
func (p *Pace) Progress(at Partition) stuck.Progress {
	if p == nil {
		return stuck.Progress{}
	}

	s := p.partitions[at]
	return stuck.Progress{Rebalanced: p.rebalanced, Since: s.since, Rose: s.rose, LongestStep: s.longest}
}

// Paces reads the recent commits of groups from the topic in which the coordinators store them, because no request tells when
// a group has committed. The result lacks what the client may not read, or could not read in time.
func Paces(ctx context.Context, cl *client.Client, names []string) map[string]*Pace {
	ctx, cancel := context.WithTimeout(ctx, paceReadFor)
	defer cancel()

	if client.Forbidden(ctx, auth.Read, auth.Topic, offsetsTopic) != nil {
		return nil
	}

	details, err := cl.Admin.ListTopicsWithInternal(ctx, offsetsTopic)
	shards := len(details[offsetsTopic].Partitions)
	if err != nil || shards == 0 || len(names) == 0 {
		return nil
	}

	recent := records.Whole()
	recent.From = records.AtTime(cl.Now().Add(-paceWindow).UnixMilli())
	query := records.Query{Topics: []string{offsetsTopic}, Range: recent}

	paces := map[string]*Pace{}
	for _, name := range names {
		paces[name] = &Pace{partitions: map[Partition]steps{}}
		query.Partitions = append(query.Partitions, shardsOf(name, int32(shards))...)
	}

	query.Committed = true
	query.SkipDeleted = true
	_ = records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		if of := paces[groupOfKey(r.Key)]; of != nil && len(r.Key) >= 2 {
			of.add(r)
		}
		return nil
	})
	return paces
}

// groupOfKey returns the group of a record in offsetsTopic, or "". Every key begins with its type and the group's id.
func groupOfKey(key []byte) string {
	reader := kbin.Reader{Src: key}
	reader.Int16()
	return reader.String()
}

// add applies a record of the group. All types other than commits describe its members and their partitions.
func (p *Pace) add(r *kgo.Record) {
	const lastCommitType = 1
	if binary.BigEndian.Uint16(r.Key) > lastCommitType {
		p.rebalanced = r.Timestamp
		return
	}

	var key kmsg.OffsetCommitKey
	var value kmsg.OffsetCommitValue
	if r.Value != nil && key.ReadFrom(r.Key) == nil && value.ReadFrom(r.Value) == nil {
		at := Partition{key.Topic, key.Partition}
		p.partitions[at] = p.partitions[at].after(value.Offset, r.Timestamp)
	}
}

// after returns the steps after another commit. Many consumers repeat an offset for as long as they run.
func (s steps) after(offset int64, at time.Time) steps {
	switch {
	case s.since.IsZero(), offset < s.offset:
		return steps{offset: offset, since: at}
	case offset == s.offset:
		return s
	}

	return steps{offset: offset, since: at, rose: true, longest: max(s.longest, at.Sub(s.since))}
}

// shardsOf returns the partitions of offsetsTopic that may hold a group. Brokers choose one by Java's hash of the name. If that
// is negative, Klamm clears its sign bit, and Kafka negates it.
func shardsOf(group string, shards int32) []int32 {
	var hash int32
	for _, unit := range utf16.Encode([]rune(group)) {
		hash = 31*hash + int32(unit)
	}

	return []int32{hash & math.MaxInt32 % shards, max(hash, -hash, 0) % shards}
}
