// Package erasing has what brokers, the controller and clients share about requests to erase records: their entries in
// the metadata, the queries of clients, and the lists in the store. docs/reference/format/erasures.md describes the formats.
package erasing

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
)

// Version is the format of the changes in the metadata log, and of the objects in the store.
const Version = 1

// The limits of one erasure, which keep it below tagged.MaxQueryBytes. Clients split a larger request. Here and below, a key
// counts as a record.
const (
	MaxRecords = 25_000
	MaxParts   = 1_000
)

// The limits of the metadata. They apply to the erasures that are under way, and again to those that are done.
const (
	MaxListed        = 10_000
	MaxListedRecords = 1_000_000
)

// KeepDone is how long the metadata keeps an erasure that is done. Mirrors and restore points take it from there, and so
// does a node that returns with an old disk.
const KeepDone = 30 * 24 * time.Hour

// RestoreRequest is the Erasure.Request of the erasures that a restore repeats.
const RestoreRequest = "restore"

// ID is the controller's time at which it accepted an erasure, in ms since 1970. It only grows.
type ID int64

// Time returns when the erasure was accepted.
func (id ID) Time() time.Time { return time.UnixMilli(int64(id)).UTC() }

// Erasure is the entry of the metadata for some erased records of one topic.
type Erasure struct {
	ID ID `json:"id"`
	// Request is the name that the client has chosen. The erasures of one command share it.
	Request string `json:"request"`
	// By is the principal who asked. It is empty if a restore has repeated earlier erasures.
	By string `json:"by,omitempty"`

	// Topic is the topic's name at the time.
	Topic string `json:"topic"`
	// TopicIDs are the topic's id, and then those that it had before it was deleted and brought back.
	TopicIDs []points.UUID `json:"topic_ids"`
	// Parts are sorted by partition.
	Parts []erasure.Part `json:"parts"`

	Progress
}

// Part returns what is erased in a partition.
func (e *Erasure) Part(partition int32) erasure.Part {
	i, found := slices.BinarySearchFunc(e.Parts, partition, func(p erasure.Part, n int32) int {
		return cmp.Compare(p.Partition, n)
	})
	if !found {
		return erasure.Part{Partition: partition}
	}
	return e.Parts[i]
}

// Progress says who has carried out an erasure. Its lists are sorted.
type Progress struct {
	// Brokers have no file with the records.
	Brokers []int32 `json:"brokers,omitempty"`
	// Tiers are the partitions whose tiered objects are rewritten, and whose old ones are deleted or kept for points.
	Tiers []int32 `json:"tiers,omitempty"`
	// Stored says that the store has the list, so that every restore applies it.
	Stored bool `json:"stored,omitempty"`
	// DoneAt is when nothing was left to do, in ms since 1970, or 0.
	DoneAt int64 `json:"done_at,omitempty"`
}

// Done reports whether no disk of the cluster and no tiered partition has the records any more.
func (p *Progress) Done() bool { return p.DoneAt != 0 }

// Has reports whether p includes everything that other says.
func (p *Progress) Has(other Progress) bool {
	merged := p.With(other)
	return len(merged.Brokers) == len(p.Brokers) && len(merged.Tiers) == len(p.Tiers) &&
		merged.Stored == p.Stored && merged.DoneAt == p.DoneAt
}

// With returns everything that either says.
func (p *Progress) With(other Progress) Progress {
	return Progress{
		Brokers: union(p.Brokers, other.Brokers),
		Tiers:   union(p.Tiers, other.Tiers),
		Stored:  p.Stored || other.Stored,
		DoneAt:  max(p.DoneAt, other.DoneAt),
	}
}

func union(a, b []int32) []int32 {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// Waits is what an erasure still needs.
type Waits struct {
	// Brokers have yet to rewrite their files. Each broker counts, because it may have set a former replica aside.
	Brokers []int32 `json:"brokers,omitempty"`
	// Tiers are the partitions whose tiered objects may have the records.
	Tiers []int32 `json:"tiers,omitempty"`
	// Store says that the store lacks the list.
	Store bool `json:"store,omitempty"`
}

// None reports whether nothing is left to do.
func (w Waits) None() bool { return len(w.Brokers)+len(w.Tiers) == 0 && !w.Store }

// With returns everything that either waits for.
func (w Waits) With(other Waits) Waits {
	return Waits{Brokers: union(w.Brokers, other.Brokers), Tiers: union(w.Tiers, other.Tiers), Store: w.Store || other.Store}
}

// Change is the value of the field tagged.Erasure in the metadata log. It has Add, or Progress with IDs, or Forget.
type Change struct {
	Version int `json:"version"`
	// Add is a new erasure. In a snapshot it has its progress.
	Add *Erasure `json:"add,omitempty"`
	// Progress is added to the erasures with the IDs.
	Progress *Progress `json:"progress,omitempty"`
	IDs      []ID      `json:"ids,omitempty"`
	// Forget removes erasures. In a snapshot it has the greatest id that was removed.
	Forget []ID `json:"forget,omitempty"`
}

// Command is what a broker asks of the controller, as JSON in AlterErasure. It has Erase, or Progress with IDs.
type Command struct {
	// Erase begins an erasure.
	Erase *Request `json:"erase,omitempty"`
	// Repeats says that the records were erased in the topic that this one is restored from. No limit refuses that.
	Repeats bool `json:"repeats,omitempty"`

	Progress *Progress `json:"progress,omitempty"`
	IDs      []ID      `json:"ids,omitempty"`
}
