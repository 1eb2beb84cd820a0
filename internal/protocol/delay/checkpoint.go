package delay

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// One of these begins the text of a checkpoint. They differ in nothing else.
const (
	checkpointVersion = "klamm-delay/1"
	// schedulesVersion stops a scheduler of 0.7, which would remove the schedules with the delivered records.
	schedulesVersion = "klamm-delay/2"
)

// Position is a record's place in the order of delivery.
type Position struct {
	// Due is in milliseconds since 1970.
	Due int64
	// Offset breaks ties.
	Offset int64
}

// Compare orders positions like cmp.Compare.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Due, other.Due), cmp.Compare(p.Offset, other.Offset))
}

// Mark says that the records with an offset below End and a position before Next have been delivered.
type Mark struct {
	End  int64
	Next Position
}

// Checkpoint says which records of a partition have been delivered. The scheduler commits it with their copies, as its group's
// offset and that offset's metadata. The zero value has delivered nothing.
type Checkpoint struct {
	// Start is an offset below which no record is pending.
	Start int64
	// Marks has more than one element only while the scheduler catches up, or after its clock has gone back.
	Marks []Mark
	// HasSchedules says that the partition has schedules, which may lie before Start. Advance does not keep it.
	HasSchedules bool
}

// ParseCheckpoint reads a committed offset and its metadata. An offset that an operator has set has no metadata, and makes all
// records from there on pending.
func ParseCheckpoint(offset int64, metadata string) (Checkpoint, error) {
	c := Checkpoint{Start: max(offset, 0)}
	fields := strings.Fields(metadata)
	if len(fields) == 0 {
		return c, nil
	}

	c.HasSchedules = fields[0] == schedulesVersion
	if fields[0] != checkpointVersion && !c.HasSchedules {
		return Checkpoint{}, fmt.Errorf("the checkpoint %.80q is not in the format %s; if a newer release wrote it, "+
			"use that release",
			metadata, checkpointVersion)
	}

	for _, field := range fields[1:] {
		var m Mark
		if _, err := fmt.Sscanf(field, "%d:%d:%d", &m.End, &m.Next.Due, &m.Next.Offset); err != nil || m.text() != field {
			return Checkpoint{}, fmt.Errorf("the checkpoint %.80q is damaged at %.40q", metadata, field)
		}
		c.Marks = append(c.Marks, m)
	}

	return c, nil
}

// Metadata returns the text that is committed with Start.
func (c Checkpoint) Metadata() string {
	fields := []string{checkpointVersion}
	if c.HasSchedules {
		fields[0] = schedulesVersion
	}

	for _, m := range c.Marks {
		fields = append(fields, m.text())
	}

	return strings.Join(fields, " ")
}

// Covers reports whether a record is no longer pending.
func (c Checkpoint) Covers(p Position) bool {
	return p.Offset < c.Start || slices.ContainsFunc(c.Marks, func(m Mark) bool {
		return p.Offset < m.End && p.Compare(m.Next) < 0
	})
}

// Advance returns a checkpoint that covers what c and mark cover, and all offsets below start.
func (c Checkpoint) Advance(start int64, mark Mark) Checkpoint {
	next := Checkpoint{Start: max(c.Start, start)}
	for _, m := range c.Marks {
		if m.includes(mark) {
			mark = m
		}
	}

	for _, m := range c.Marks {
		if m.End > next.Start && !mark.includes(m) {
			next.Marks = append(next.Marks, m)
		}
	}
	if mark.End > next.Start {
		next.Marks = append(next.Marks, mark)
	}

	return next
}

func (m Mark) includes(other Mark) bool { return m.End >= other.End && m.Next.Compare(other.Next) >= 0 }

func (m Mark) text() string {
	return strconv.FormatInt(m.End, 10) + ":" + strconv.FormatInt(m.Next.Due, 10) + ":" + strconv.FormatInt(m.Next.Offset, 10)
}
