package tiers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Topic is a tiered topic.
type Topic struct {
	Name string `json:"name"`
	Usage
	// Partitions are those whose leaders have answered, in order.
	Partitions []Partition `json:"partitions"`
	// Replicas has one problem of each kind that its replicas have.
	Replicas []Problem `json:"replica_problems,omitempty"`
}

// Partition is a tiered partition, as its leader sees it.
type Partition struct {
	tiering.PartitionStatus
	Leader int32 `json:"leader"`
	// LagSeconds is how long the oldest record that is not uploaded has waited.
	LagSeconds float64 `json:"upload_lag_seconds"`
}

// Usage sums up partitions.
type Usage struct {
	// LocalBytes are on the leaders' disks, and RemoteBytes in the store. Some records are in both.
	LocalBytes  int64 `json:"local_bytes"`
	RemoteBytes int64 `json:"remote_bytes"`
	// PendingBytes are not uploaded yet, and the oldest of them have waited for LagSeconds.
	PendingBytes int64   `json:"pending_bytes"`
	LagSeconds   float64 `json:"upload_lag_seconds"`

	// Offline counts the partitions without a leader. Only their RemoteBytes are known.
	Offline int `json:"offline_partitions,omitempty"`
	// Storeless counts the replicas that cannot lead, because their brokers have no store.
	Storeless int `json:"storeless_replicas,omitempty"`
	// Restoring counts the partitions that serve nobody until their leaders have read the store.
	Restoring int `json:"restoring_partitions"`
	// Paused counts those with remote.log.copy.disable.
	Paused int `json:"paused_partitions"`
	// Disabling counts those whose tiering is being turned off, and TakingOver those that have yet to take over.
	Disabling  int `json:"disabling_partitions,omitempty"`
	TakingOver int `json:"taking_over_partitions,omitempty"`
	// Upload and Read are null while all works.
	Upload *Outage `json:"upload_failure"`
	Read   *Outage `json:"read_failure"`
}

// Outage is a failure in some partitions, described by the one in which it began first.
type Outage struct {
	tiering.Failure
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Partitions is how many are affected.
	Partitions int `json:"partitions"`
}

// Summary describes the bytes and the lag for people.
func (u Usage) Summary() string {
	text := fmt.Sprintf("%s in the store, %s on the leaders' disks, ",
		humanize.Bytes(u.RemoteBytes), humanize.Bytes(u.LocalBytes))
	if u.PendingBytes == 0 {
		return text + "nothing to upload"
	}
	return text + fmt.Sprintf("%s to upload (lag %s)", humanize.Bytes(u.PendingBytes), humanize.Seconds(u.LagSeconds))
}

// Problems describes for people what does not work, the worst first.
func (u Usage) Problems(now time.Time) (lines []string) {
	if u.Upload != nil {
		lines = append(lines, u.Upload.Text("uploads", now))
	}
	if u.Read != nil {
		lines = append(lines, u.Read.Text("reads from the store", now))
	}
	if u.Storeless > 0 {
		lines = append(lines, humanize.Count(u.Storeless, "replica")+" cannot lead, for lack of a store on the broker")
	}
	if u.Offline > 0 {
		lines = append(lines, humanize.Count(u.Offline, "tiered partition")+
			" without a leader; the store keeps the uploaded records")
	}
	if u.Restoring > 0 {
		lines = append(lines, humanize.Count(u.Restoring, "partition")+" still being restored from the store")
	}
	if u.Disabling > 0 {
		lines = append(lines, "tiering is being turned off in "+humanize.Count(u.Disabling, "partition")+
			"; the store keeps the records until all replicas have them")
	}
	if u.TakingOver > 0 {
		lines = append(lines, humanize.Count(u.TakingOver, "partition")+" still to take over the old cluster's objects")
	}
	if u.Paused > 0 {
		lines = append(lines, fmt.Sprintf("%s=true stops the uploads of %s",
			tiering.KeyCopyDisable, humanize.Count(u.Paused, "partition")))
	}
	return lines
}

// Text describes the outage for people. what is what fails, in the plural.
func (o *Outage) Text(what string, now time.Time) string {
	return o.Headline(what, now) + ": " + o.Error
}

// Headline is Text without the error, which is long.
func (o *Outage) Headline(what string, now time.Time) string {
	where := fmt.Sprintf("%s:%d", o.Topic, o.Partition)
	if o.Partitions > 1 {
		where += " and " + humanize.Count(o.Partitions-1, "other partition")
	}
	return fmt.Sprintf("%s have failed in %s %s", what, where, Since(o.Failure, now))
}

// Since says for people when a failure began.
func Since(f tiering.Failure, now time.Time) string {
	return fmt.Sprintf("since %s (%s)", humanize.Time(f.Since.UnixMilli()), humanize.Ago(now.Sub(f.Since)))
}

func newPartition(status tiering.PartitionStatus, leader int32, now time.Time) Partition {
	p := Partition{PartitionStatus: status, Leader: leader}
	if !status.PendingSince.IsZero() {
		p.LagSeconds = max(0, now.Sub(status.PendingSince).Round(time.Millisecond).Seconds())
	}
	return p
}

func (p Partition) usage() Usage {
	outage := func(f *tiering.Failure) *Outage {
		if f == nil {
			return nil
		}
		return &Outage{Failure: *f, Topic: p.Topic, Partition: p.Partition, Partitions: 1}
	}

	u := Usage{
		LocalBytes:   p.LocalBytes,
		RemoteBytes:  p.RemoteBytes,
		PendingBytes: p.PendingBytes,
		LagSeconds:   p.LagSeconds,
		Upload:       outage(p.Upload),
		Read:         outage(p.Read),
	}
	if p.Restoring {
		u.Restoring = 1
	}
	if p.Disabling {
		u.Disabling = 1
	}
	if p.TakingOver {
		u.TakingOver = 1
	}
	if p.Paused {
		u.Paused = 1
	}
	return u
}

func (u *Usage) add(more Usage) {
	u.LocalBytes += more.LocalBytes
	u.RemoteBytes += more.RemoteBytes
	u.PendingBytes += more.PendingBytes
	u.LagSeconds = max(u.LagSeconds, more.LagSeconds)
	u.Offline += more.Offline
	u.Storeless += more.Storeless
	u.Restoring += more.Restoring
	u.Paused += more.Paused
	u.Disabling += more.Disabling
	u.TakingOver += more.TakingOver
	u.Upload = joinOutages(u.Upload, more.Upload)
	u.Read = joinOutages(u.Read, more.Read)
}

func joinOutages(a, b *Outage) *Outage {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}

	first := *a
	if b.Since.Before(a.Since) {
		first = *b
	}
	first.Partitions = a.Partitions + b.Partitions
	return &first
}

// sumUp groups partitions by topic. While a leader changes, two brokers may report one; the one that is further counts.
func sumUp(partitions []Partition) []Topic {
	slices.SortFunc(partitions, func(a, b Partition) int {
		return cmp.Or(
			strings.Compare(a.Topic, b.Topic),
			cmp.Compare(a.Partition, b.Partition),
			cmp.Compare(b.TieredEnd, a.TieredEnd),
			cmp.Compare(b.End, a.End),
		)
	})
	partitions = slices.CompactFunc(partitions, func(a, b Partition) bool {
		return a.Topic == b.Topic && a.Partition == b.Partition
	})

	topics := []Topic{}
	for _, p := range partitions {
		if len(topics) == 0 || topics[len(topics)-1].Name != p.Topic {
			topics = append(topics, Topic{Name: p.Topic})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, p)
		t.add(p.usage())
	}
	return topics
}

// addUnserved adds what no leader reports to sorted topics.
func addUnserved(topics []Topic, brokers []Broker) []Topic {
	for _, b := range brokers {
		for _, u := range b.unserved {
			i, found := findTopic(topics, u.Topic)
			if !found {
				topics = slices.Insert(topics, i, Topic{Name: u.Topic, Partitions: []Partition{}})
			}

			t := &topics[i]
			t.Storeless += u.Storeless
			if t.Offline == 0 { // all brokers report the same partitions
				t.add(Usage{Offline: u.Offline, RemoteBytes: u.OfflineBytes})
			}
		}
	}
	return topics
}

func findTopic(sorted []Topic, name string) (index int, found bool) {
	return slices.BinarySearchFunc(sorted, name, func(t Topic, name string) int { return strings.Compare(t.Name, name) })
}
