package groups

import (
	"context"
	"encoding/binary"
	"math"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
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

// Pace says how the committed offset of a group has risen in a partition.
type Pace struct {
	// Last is when it last rose, or zero if it has not.
	Last time.Time
	// Longest is the longest time that it took to rise.
	Longest time.Duration

	offset int64
	since  time.Time // when offset was first committed
}

// Paces reads the recent commits of groups from the topic in which the coordinators store them, because no request tells when
// a group has committed. The result lacks what the client may not read, or could not read in time.
func Paces(ctx context.Context, cl *client.Client, names []string) map[string]map[Partition]Pace {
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

	paces := map[string]map[Partition]Pace{}
	for _, name := range names {
		paces[name] = map[Partition]Pace{}
		query.Partitions = append(query.Partitions, shardsOf(name, int32(shards))...)
	}

	query.Committed = true
	_ = records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		key, value, isCommit := parseCommit(r)
		if of := paces[key.Group]; isCommit && of != nil {
			p := Partition{key.Topic, key.Partition}
			of[p] = of[p].after(value.Offset, r.Timestamp)
		}
		return nil
	})
	return paces
}

// after returns the pace after another commit. Many consumers repeat an offset for as long as they run.
func (p Pace) after(offset int64, at time.Time) Pace {
	first := p.since.IsZero()
	if !first && offset == p.offset {
		return p
	}

	if !first && offset > p.offset {
		p.Last, p.Longest = at, max(p.Longest, at.Sub(p.since))
	}
	p.offset, p.since = offset, at
	return p
}

func parseCommit(r *kgo.Record) (key kmsg.OffsetCommitKey, value kmsg.OffsetCommitValue, ok bool) {
	const lastCommitType = 1
	if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) > lastCommitType || r.Value == nil {
		return key, value, false
	}

	ok = key.ReadFrom(r.Key) == nil && value.ReadFrom(r.Value) == nil
	return key, value, ok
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
