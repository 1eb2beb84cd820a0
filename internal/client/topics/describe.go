// Package topics finds topics and partitions by names and patterns, and describes their health, size, rates and readers.
package topics

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Description describes a topic in detail.
type Description struct {
	Name     string `json:"name"`
	TopicID  string `json:"topic_id"`
	Internal bool   `json:"internal"`
	// Mirror names the mirror that writes the topic, which is then read-only. It is "" for other topics.
	Mirror  string   `json:"mirror"`
	Healthy bool     `json:"healthy"`
	Health  string   `json:"health"`
	Notes   []string `json:"notes,omitempty"`
	Records int64    `json:"records"` // upper bound: the offsets between start and end
	// Unread are the partitions that the counts, sizes and rates leave out, because their offsets are unknown.
	Unread []int32 `json:"unread_partitions,omitempty"`
	Bytes  int64   `json:"bytes"` // -1 if unknown
	// Rates are those of the last minute, from the records' timestamps, or measured with --rate. null if unknown.
	RecordRate *float64    `json:"records_per_second"`
	ByteRate   *float64    `json:"bytes_per_second"` // only with --rate
	LastRecord *string     `json:"last_record_time"` // the greatest timestamp; null if unknown
	Partitions []Partition `json:"partitions"`
	Configs    []Setting   `json:"configs"` // keys that differ from the default
	// DelayTopics deliver their records to this topic.
	DelayTopics []string `json:"delay_topics,omitempty"`
	// Growth is null unless new partitions show no records yet.
	Growth *growth.Status `json:"growth"`
	// Tiers is null if the topic is not tiered. Bytes counts only the leaders' disks.
	Tiers *tiers.Topic `json:"tiered"`
	// Compaction is null if the topic is not compacted.
	Compaction    *Compaction `json:"compaction"`
	Groups        []GroupLag  `json:"groups"` // groups with committed offsets in the topic; null with --no-groups
	LastTimestamp int64       `json:"-"`
	Window        string      `json:"-"` // the period of the rates, for people
}

// Partition is one partition of a Description.
type Partition struct {
	Partition   int32    `json:"partition"`
	Leader      int32    `json:"leader"`
	LeaderEpoch int32    `json:"leader_epoch"`
	Replicas    []int32  `json:"replicas"`
	ISR         []int32  `json:"isr"`
	Start       int64    `json:"start_offset"`
	End         int64    `json:"end_offset"`
	Bytes       int64    `json:"bytes"`
	RecordRate  *float64 `json:"records_per_second"`
	ByteRate    *float64 `json:"bytes_per_second"`
	LastRecord  *string  `json:"last_record_time"`
	last        int64
}

// Setting is one configuration value of a Description.
type Setting struct {
	Key    string  `json:"key"`
	Value  *string `json:"value"`
	Source string  `json:"source"` // the protocol's name
	From   string  `json:"-"`      // for people
}

// measured holds the end offsets and sizes of logs at one moment.
type measured struct {
	at    time.Time
	ends  map[kadm.Partition]kadm.ListedOffset
	err   error // why an end is missing
	bytes map[kadm.Partition]int64
}

// Describe collects the details of topics, with a few requests for all of them. It leaves out what the brokers do not report.
// If window is above zero, it measures rates for that time.
func Describe(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, now time.Time, window time.Duration, groups bool) []Description {
	if len(topics) == 0 {
		return nil
	}
	var starts, newest, recent map[kadm.Partition]kadm.ListedOffset
	var configs map[string]*settings.Resource
	var m measured
	var wg sync.WaitGroup
	wg.Go(func() { m = measure(ctx, cl, topics) })
	wg.Go(func() { starts, _ = ListOffsets(ctx, cl, topics, AtStart) })
	wg.Go(func() { newest, _ = ListOffsets(ctx, cl, topics, atNewest) })
	wg.Go(func() { recent, _ = ListOffsets(ctx, cl, topics, now.Add(-time.Minute).UnixMilli()) })
	wg.Go(func() {
		configs = settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: client.TopicNames(topics)})
	})
	wg.Wait()
	var later *measured
	if window > 0 && client.Sleep(ctx, window) {
		l := measure(ctx, cl, topics)
		later = &l
	}
	var by map[string][]GroupLag
	var note string
	if groups {
		by, note = Readers(ctx, cl, topics, m.ends)
	}
	var pages []Description
	for _, t := range topics {
		p := Description{Name: t.Topic, TopicID: IDText(t.ID), Internal: t.IsInternal, Bytes: -1, Partitions: []Partition{}, LastTimestamp: -1, Window: "in the last minute"}
		if window > 0 {
			p.Window = "for " + humanize.Duration(window)
		}
		silent, written := 0, writtenFor(t, recent, m.ends, now)
		for _, d := range t.Partitions.Sorted() {
			i := Partition{Partition: d.Partition, Leader: d.Leader, LeaderEpoch: d.LeaderEpoch, Replicas: d.Replicas, ISR: d.ISR, Start: -1, End: -1, Bytes: -1, last: -1}
			key := Key(d)
			if o, ok := starts[key]; ok {
				i.Start = o.Offset
			}
			if o, ok := m.ends[key]; ok {
				i.End = o.Offset
			} else if d.Leader >= 0 {
				silent++
			}
			if n, ok := m.bytes[key]; ok {
				i.Bytes = n
			}
			if o, ok := newest[key]; ok && o.Offset >= 0 && o.Timestamp >= 0 {
				i.last, i.LastRecord = o.Timestamp, kmsg.StringPtr(humanize.Time(o.Timestamp))
			}
			if later != nil {
				i.RecordRate, i.ByteRate = m.rates(*later, key)
			} else if o, ok := recent[key]; ok && i.End >= 0 {
				i.RecordRate = lastMinute(o, i, written, now)
			}
			p.add(i)
		}
		if silent > 0 && m.err != nil {
			p.Notes = append(p.Notes, fmt.Sprintf("could not read the offsets of %s: %v", humanize.Count(silent, "partition"), m.err))
		}
		minISR := 1
		of := configs[t.Topic]
		if n, ok := of.Int("min.insync.replicas"); ok {
			minISR = int(n)
		}
		p.Healthy, p.Health = health(t.Partitions.Sorted(), minISR)
		if of.Err == nil {
			p.configured(of)
		} else {
			p.Notes = append(p.Notes, fmt.Sprintf("could not read the configuration: %v", of.Err))
		}
		if strings.Contains(of.Value("cleanup.policy"), "compact") {
			p.Compaction = compactionOf(ctx, cl, t)
		}
		if note != "" {
			p.Notes = append(p.Notes, note)
		}
		if p.Groups = by[t.Topic]; p.Groups == nil && by != nil {
			p.Groups = []GroupLag{}
		}
		pages = append(pages, p)
	}
	addDamage(ctx, cl, pages)
	addTiers(ctx, cl, pages, configs)
	addDelays(ctx, cl, pages, configs)
	addGrowths(ctx, cl, pages)
	return pages
}

// measure reads the end offsets and sizes of all partitions.
func measure(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail) measured {
	m := measured{at: time.Now()}
	m.ends, m.err = ListOffsets(ctx, cl, topics, AtEnd)
	m.bytes = sizes(ctx, cl, topics, false)
	return m
}

// rates returns records and bytes per second between two measurements. A rate is unknown if the log became smaller,
// because old records were deleted.
func (m measured) rates(later measured, key kadm.Partition) (records, bytes *float64) {
	took := later.at.Sub(m.at).Seconds()
	from, ok := m.ends[key]
	to, too := later.ends[key]
	if ok && too && took > 0 && to.Offset >= from.Offset {
		r := float64(to.Offset-from.Offset) / took
		records = &r
	}
	before, ok := m.bytes[key]
	after, too := later.bytes[key]
	if ok && too && took > 0 && after >= before {
		r := float64(after-before) / took
		bytes = &r
	}
	return records, bytes
}

// writtenFor returns the part of the last minute that rates refer to: all of it, or the time since a young topic's first record.
// recent has the first offset of each partition in that minute.
func writtenFor(t kadm.TopicDetail, recent, ends map[kadm.Partition]kadm.ListedOffset, now time.Time) time.Duration {
	age := time.Second // so that a record of this moment is no flood
	for _, d := range t.Partitions {
		if end, ok := ends[Key(d)]; ok && end.Offset == 0 {
			continue
		}
		first, ok := recent[Key(d)]
		if !ok || first.Offset != 0 {
			return time.Minute
		}
		age = max(age, now.Sub(time.UnixMilli(first.Timestamp)))
	}
	return min(age, time.Minute)
}

// lastMinute returns the rate of the last minute, from the records' timestamps. It returns nil if the timestamps are ahead
// of the clock, because then they do not say when a record was written.
func lastMinute(first kadm.ListedOffset, i Partition, written time.Duration, now time.Time) *float64 {
	if i.last > now.Add(10*time.Second).UnixMilli() {
		return nil
	}
	r := 0.0
	if first.Offset >= 0 {
		r = float64(max(i.End-first.Offset, 0)) / written.Seconds()
	}
	return &r
}

// add adds a partition to the description and its totals.
func (p *Description) add(i Partition) {
	if i.Start >= 0 && i.End >= 0 {
		p.Records += i.End - i.Start
	} else {
		p.Unread = append(p.Unread, i.Partition)
	}
	if i.Bytes >= 0 {
		p.Bytes = max(p.Bytes, 0) + i.Bytes
	}
	if i.RecordRate != nil {
		p.RecordRate = plus(p.RecordRate, *i.RecordRate)
	}
	if i.ByteRate != nil {
		p.ByteRate = plus(p.ByteRate, *i.ByteRate)
	}
	if i.last > p.LastTimestamp {
		p.LastTimestamp, p.LastRecord = i.last, i.LastRecord
	}
	p.Partitions = append(p.Partitions, i)
}

// health reports whether all partitions can be written and all replicas are in sync, and describes it in one line.
func health(partitions []kadm.PartitionDetail, minISR int) (bool, string) {
	switch problem, severe := problemOf(partitions, minISR); {
	case severe:
		return false, "unhealthy: " + problem
	case problem != "":
		return false, "degraded: " + problem
	}

	all := humanize.Count(len(partitions), "partition")
	return true, fmt.Sprintf("healthy: %s, each with a leader and all replicas in sync", all)
}

// problemOf returns the worst problem of some partitions as a sentence, or "". severe says that clients notice it.
func problemOf(partitions []kadm.PartitionDetail, minISR int) (problem string, severe bool) {
	var leaderless, few, thin []int32
	for _, p := range partitions {
		switch {
		case p.Leader < 0:
			leaderless = append(leaderless, p.Partition)
		case settings.RefusesAcksAll(p, minISR):
			few = append(few, p.Partition)
		case len(p.ISR) < len(p.Replicas):
			thin = append(thin, p.Partition)
		}
	}

	have := func(ids []int32) string {
		return humanize.Numbered("partition", ids) + humanize.Pick(len(ids), " has", " have")
	}
	switch {
	case len(leaderless) > 0:
		return have(leaderless) + " no leader", true
	case len(few) > 0:
		return fmt.Sprintf("%s fewer replicas in sync than min.insync.replicas=%d, so acks=all fails", have(few), minISR), true
	case len(thin) > 0:
		return have(thin) + " replicas out of sync", false
	}
	return "", false
}

// configured adds the keys that differ from the default.
func (p *Description) configured(of *settings.Resource) {
	if p.Mirror = strings.TrimSpace(of.Value(mirroring.KeyName)); p.Mirror != "" {
		readOnly := mirrored.Error{Topic: p.Name, Mirror: p.Mirror}
		p.Notes = append(p.Notes, readOnly.Error())
	}

	p.Configs = []Setting{}
	for _, r := range of.Rows {
		if !r.IsDefault() {
			p.Configs = append(p.Configs, Setting{r.Key, r.Value, r.Source, r.FromText()})
		}
	}
}

// plus adds to a sum that is nil at first.
func plus[N int64 | float64](sum *N, n N) *N {
	n += client.Deref(sum)
	return &n
}

// IDText formats a topic id like Kafka's tools.
func IDText(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Spec holds the settings of new topics.
type Spec struct {
	Partitions int32 // -1 for the broker's default
	Replicas   int16 // -1 for the broker's default
	Assign     [][]int32
	Configs    map[string]*string
	// WantedReplicas is how many replicas Klamm gives the topic once it has the brokers, if that is more than Replicas.
	WantedReplicas int16
	// StoredAt is when the store got the last records of a topic that is restored, in ms since 1970, or 0.
	// They have not aged since.
	StoredAt int64
}

// Request returns the request that creates topics like this.
func (n Spec) Request(names ...string) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = name, n.Partitions, n.Replicas
		for p, brokers := range n.Assign {
			ra := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
			ra.Partition, ra.Replicas = int32(p), brokers
			t.NumPartitions, t.ReplicationFactor = -1, -1
			t.ReplicaAssignment = append(t.ReplicaAssignment, ra)
		}
		for _, k := range slices.Sorted(maps.Keys(n.Configs)) {
			kv := kmsg.NewCreateTopicsRequestTopicConfig()
			kv.Name, kv.Value = k, n.Configs[k]
			t.Configs = append(t.Configs, kv)
		}
		if n.WantedReplicas > max(0, n.Replicas) {
			t.UnknownTags.Set(tagged.Wanted, tagged.WantedValue(int(n.WantedReplicas)))
		}
		if n.StoredAt > 0 {
			t.UnknownTags.Set(tagged.StoredAt, binary.BigEndian.AppendUint64(nil, uint64(n.StoredAt)))
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// The special timestamps of ListOffsets.
const (
	AtEnd    = -1
	AtStart  = -2
	atNewest = -3 // the record with the greatest timestamp (KIP-734)
)

// ListOffsets returns the offsets at a timestamp, of all partitions that have a leader. It leaves out partitions with an error,
// and returns the first of the errors.
func ListOffsets(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, timestamp int64) (map[kadm.Partition]kadm.ListedOffset, error) {
	var ofLeader error // asking again does not help with it
	listed, err := client.Persist(ctx, cl, func() (kadm.ListedOffsets, error) {
		listed, err := cl.Admin.ListOffsetsAfterMilli(ctx, timestamp, client.TopicNames(topics)...)
		if len(listed) > 0 {
			ofLeader, err = err, nil
		}
		return listed, err
	})
	err = cmp.Or(err, ofLeader)
	if errors.Is(err, kerr.LeaderNotAvailable) {
		err = nil
	}
	got := map[kadm.Partition]kadm.ListedOffset{}
	listed.Each(func(o kadm.ListedOffset) {
		if err = cmp.Or(err, o.Err); o.Err == nil {
			got[kadm.Partition{Topic: o.Topic, Partition: o.Partition}] = o
		}
	})
	return got, err
}

// Key returns the key of a partition in maps.
func Key(p kadm.PartitionDetail) kadm.Partition {
	return kadm.Partition{Topic: p.Topic, Partition: p.Partition}
}

// sizes returns the size of each partition on its leader. It leaves out what the brokers do not report.
func sizes(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, all bool) map[kadm.Partition]int64 {
	// A broker that does not answer must not delay the others.
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var ask kadm.TopicsSet
	leaders := map[kadm.Partition]int32{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			leaders[Key(p)] = p.Leader
			if !all {
				ask.Add(t.Topic, p.Partition)
			}
		}
	}
	dirs := cl.LogDirs(ctx, ask)
	got := make(map[kadm.Partition]int64, len(leaders))
	for broker, on := range dirs {
		on.EachPartition(func(d kadm.DescribedLogDirPartition) {
			key := kadm.Partition{Topic: d.Topic, Partition: d.Partition}
			if leader, ok := leaders[key]; ok && leader == broker && !d.IsFuture {
				got[key] += d.Size
			}
		})
	}
	return got
}

// GroupLag is a group that has committed offsets in a topic.
type GroupLag struct {
	Group      string `json:"group"`
	State      string `json:"state"`      // empty if unknown
	Partitions int    `json:"partitions"` // with a committed offset
	Lag        int64  `json:"lag"`        // records between the committed offsets and the ends
	// Note says which partitions the lag leaves out.
	Note string `json:"note,omitempty"`
}

// offlineNote names the partitions of a topic that have a committed offset and no leader, or returns "".
func offlineNote(t kadm.TopicDetail, committed map[int32]kadm.OffsetResponse) string {
	var offline []int32
	for _, p := range t.Partitions.Sorted() {
		if o, ok := committed[p.Partition]; ok && o.Err == nil && o.At >= 0 && p.Leader < 0 {
			offline = append(offline, p.Partition)
		}
	}
	if len(offline) == 0 {
		return ""
	}

	return fmt.Sprintf("the lag leaves out %s, which %s no leader",
		humanize.Numbered("partition", offline), humanize.Pick(len(offline), "has", "have"))
}

// The limits of readers, so that describing a topic does not overload a cluster with very many groups.
const (
	mostGroups  = 5000 // total
	groupsAtOne = 500  // in one request
)

// Readers returns the groups that have committed offsets in topics, by topic and sorted by name. note says so if some
// groups are missing.
func Readers(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, ends map[kadm.Partition]kadm.ListedOffset) (by map[string][]GroupLag, note string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	const untold = "some groups may be missing, because not all brokers answered"
	listed, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		var one *kadm.ShardErrors
		if !errors.As(err, &one) {
			return nil, "could not list the groups: " + err.Error()
		}
		note = untold
	}
	groups := listed.Groups()
	if len(groups) > mostGroups {
		note = fmt.Sprintf("there are %d groups, and only %d were checked; klamm group describe NAME shows a single one", len(groups), mostGroups)
		groups = groups[:mostGroups]
	}
	by = map[string][]GroupLag{}
	for part := range slices.Chunk(groups, groupsAtOne) {
		for name, res := range cl.Admin.FetchManyOffsets(ctx, part...) {
			// An error of the protocol means that the offsets are not visible to this client, or that the group is gone.
			if refused := (*kerr.Error)(nil); res.Err != nil && !errors.As(res.Err, &refused) {
				note = untold
			}
			for _, t := range topics {
				l := GroupLag{Group: name, State: listed[name].State, Note: offlineNote(t, res.Fetched[t.Topic])}
				for _, p := range res.Fetched[t.Topic] {
					if p.Err != nil || p.At < 0 {
						continue
					}
					l.Partitions++
					if end, ok := ends[kadm.Partition{Topic: t.Topic, Partition: p.Partition}]; ok {
						l.Lag += max(end.Offset-p.At, 0)
					}
				}
				if l.Partitions > 0 {
					by[t.Topic] = append(by[t.Topic], l)
				}
			}
		}
	}
	for _, list := range by {
		slices.SortStableFunc(list, func(x, y GroupLag) int { return strings.Compare(x.Group, y.Group) })
	}
	return by, note
}
