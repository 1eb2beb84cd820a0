package catalog

import (
	"hash/crc32"
	"math"

	"github.com/klamm/klamm/internal/client/statelog"
)

// floorSubject is the subject in the NOOP key under which the floor is stored.
const floorSubject = "__klamm_restore"

// After a restore, ids jump by minJump and up to jumpSteps times jumpStep more. The distance depends on the incarnation,
// because an earlier restore of the same point may have given out ids too.
const (
	minJump   = 100_000
	jumpStep  = 1000
	jumpSteps = 10_000
)

// floor keeps new ids above those that a lost cluster gave out after its restore point. Clients may still have these,
// and records elsewhere may name them. It applies to all contexts, because the point may lack some.
type floor struct {
	// Incarnation is the restore for which it was raised last.
	Incarnation string `json:"incarnation"`
	// MaxID counts as used.
	MaxID int32 `json:"maxId"`
}

// floorIn returns the floor for an incarnation of the cluster, which is "" if there was no restore.
func (c *Catalog) floorIn(incarnation string) floor {
	if incarnation == "" || incarnation == c.floor.Incarnation {
		return c.floor
	}

	highest := c.floor.MaxID
	for _, id := range c.maxIDs {
		highest = max(highest, id)
	}

	steps := int32(crc32.ChecksumIEEE([]byte(incarnation)) % jumpSteps)
	room := math.MaxInt32 - highest
	return floor{Incarnation: incarnation, MaxID: highest + min(minJump+steps*jumpStep, room/2)}
}

// floorRecords returns the record that stores the floor of an incarnation, unless the catalog has it.
func (c *Catalog) floorRecords(incarnation string) []statelog.Record {
	next := c.floorIn(incarnation)
	if next == c.floor {
		return nil
	}

	return []statelog.Record{newRecord(subjectKey(keyNoop, floorSubject), next)}
}

func (c *Catalog) applyFloor(v *floor) error {
	if v != nil {
		c.floor = *v
	}

	return nil
}
