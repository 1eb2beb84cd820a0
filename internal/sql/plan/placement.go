package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
)

// Partitioner is how a producer chooses the partition of a key. Stored plans contain these names.
type Partitioner string

// The partitioners of the common clients.
const (
	Murmur2 Partitioner = "murmur2" // Java's, and Klamm's own
	CRC32   Partitioner = "crc32"   // librdkafka's
	FNV1a   Partitioner = "fnv1a"   // Sarama's
)

// Placement says which partitions the keys of a source are in, as far as a sample shows. The zero value means that nothing is
// known.
type Placement struct {
	// Partitioners are those that put every sampled key where it is, the most common first.
	Partitioners []Partitioner `json:"partitioners,omitempty"`
	// Custom says that none does.
	Custom bool `json:"custom,omitempty"`
	// Scattered says that the records of one key may be in several partitions.
	Scattered bool `json:"scattered,omitempty"`
	// Keys has the partitions of the sampled keys, which are in the internal format.
	Keys map[string]int32 `json:"-"`
}

// isRegular reports whether another source can be repartitioned to meet the keys.
func (p Placement) isRegular() bool { return !p.Custom && !p.Scattered }

// Partitioner returns the one with which other records meet the keys, or "" if that is the default or unknown.
func (p Placement) Partitioner() Partitioner {
	if len(p.Partitioners) == 0 || p.Partitioners[0] == Murmur2 {
		return ""
	}
	return p.Partitioners[0]
}

// common returns the placement of two sources together, and reports whether their equal keys can be in the same partitions.
func (p Placement) common(other Placement) (Placement, bool) {
	switch {
	case !p.Custom && p.Partitioners == nil:
		return other, true
	case !other.Custom && other.Partitioners == nil:
		return p, true
	case p.Custom || other.Custom:
		return p, p.Custom && other.Custom
	}

	shared := slices.DeleteFunc(slices.Clone(p.Partitioners), func(name Partitioner) bool {
		return !slices.Contains(other.Partitioners, name)
	})
	return Placement{Partitioners: shared}, len(shared) > 0
}

// contradicts reports whether two samples have a key in different partitions.
func (p Placement) contradicts(other Placement) bool {
	for key, partition := range p.Keys {
		if found, ok := other.Keys[key]; ok && found != partition {
			return true
		}
	}
	return false
}

// Placement returns what the plan assumes about a topic that it reads.
func (p *Plan) Placement(topic string) (placement Placement) {
	p.Root.Walk(func(s *Step) {
		if read, ok := s.Op.(*Read); ok && read.Source.Topic == topic {
			placement = read.Placement
		}
	})
	return placement
}

// repartition moves the rows of a relation to the partitions of a key.
func (p *Planner) repartition(r relation, exprs []*check.Expr, to Partitioning) relation {
	ordered := r.Table && Is[*Read](r.Step) && !r.placement.isRegular()

	r = r.rekey(exprs)
	rekey := r.Op.(*Rekey)
	rekey.Repartition = true
	rekey.Ordered = ordered
	r.Name = p.name("rekey")
	r.Keys = to
	r.partitions = 0
	r.placement = placementOf(to)
	return r
}

// placementOf returns where a repartition topic has its keys.
func placementOf(to Partitioning) Placement {
	if to.Partitioner == "" {
		return Placement{Partitioners: []Partitioner{Murmur2}}
	}
	return Placement{Partitioners: []Partitioner{to.Partitioner}}
}

// gather brings all records of each key of a table into one partition.
func (p *Planner) gather(r relation) relation {
	var exprs []*check.Expr
	for _, k := range r.keys {
		exprs = append(exprs, k.equal[0])
	}
	return p.repartition(r, exprs, Partitioning{})
}
