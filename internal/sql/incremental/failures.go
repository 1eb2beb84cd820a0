package incremental

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// failures keeps the errors of rows with their weights, so that each is taken back with its row.
//
// An error cannot contain the position of its record, because whatever takes the row back does not know that. So each error
// also has a cause for each row that fails with it, which has the position, and says whether the row is skipped.
type failures struct {
	circuit *Circuit
	// input has the encoded error as the key, and a checksum of the failing row as the order.
	input  *changes
	errors *index
	causes part

	// skip may be nil. applied has the Revision of the last one that the state has seen.
	skip    *plan.Skip
	applied part

	// total is the sum of the weights of the current error.
	total int64
}

// cause is the copies of a row that fail with an error.
type cause struct {
	weight, skipped int64
	// position is the latest record that has added one, if that is known.
	position
}

func (c *Circuit) newFailures(skip *plan.Skip) *failures {
	return &failures{
		circuit: c,
		input:   c.newChanges(),
		errors:  c.newIndex(0, errorsPart),
		causes:  c.newPart(0, causesPart),
		skip:    skip,
		applied: c.newPart(0, skipPart),
	}
}

func errorRow(err error) types.Row { return types.Row{string(sqlstate.Of(err)), err.Error()} }

// add notes that a row fails with an errorRow. The row may be nil.
func (f *failures) add(failure, row types.Row, weight int64) {
	const idBytes = 8

	id := sha256.Sum256(types.AppendRow(nil, row))
	f.input.add(types.AppendRow(nil, failure), id[:idBytes], nil, weight)
}

// applySkip skips the errors that the state has, unless it has done so for this statement before. It spares those that are known
// to have come after the statement, because nobody has seen them.
func (f *failures) applySkip() {
	if f.skip == nil {
		return
	}

	stored, revision := f.applied.get(nil), binary.AppendVarint(nil, f.skip.Revision)
	if bytes.Equal(stored, revision) {
		return
	}
	f.applied.set(nil, stored, revision)

	f.causes.each(nil, nil, func(key, value []byte) bool {
		if c := decodeCause(value); c.Topic == "" || f.isSkipped(c.position) {
			f.skipCopies(&c, c.weight-c.skipped)
			f.causes.write(key, value, c.encode())
		}
		return true
	})
}

func (f *failures) isSkipped(at position) bool {
	return f.skip != nil && at.offset < f.skip.Before[at.Topic][at.Number]
}

func (f *failures) skipCopies(c *cause, copies int64) {
	c.skipped += copies
	f.circuit.head.Ignored += copies
	f.circuit.head.Skipped += copies
}

// step stores the changes since the last one.
func (f *failures) step() {
	f.input.drainGroups(func(change) { f.total = 0 }, f.change, func(failure []byte) {
		if f.total != 0 {
			f.errors.add(change{data: failure, weight: f.total})
			f.circuit.head.Errors += f.total
		}
	})
}

func (f *failures) change(c change) {
	f.total = sum(f.total, c.weight)

	key := c.data[:c.orderEnd]
	stored := f.causes.get(key)
	own := decodeCause(stored)

	if c.weight > 0 {
		own.weight = sum(own.weight, c.weight)
		own.position = f.circuit.origins.position(c.origin)
		if f.isSkipped(own.position) {
			f.skipCopies(&own, c.weight)
		}
		f.causes.set(key, stored, own.encode())
		return
	}

	missing := f.takeBack(&own, -c.weight)
	f.causes.set(key, stored, own.encode())

	if missing != 0 {
		f.takeBackAdopted(c.key(), missing)
	}
}

// takeBack removes some copies from a cause, the skipped ones last. It returns how many it lacks.
func (f *failures) takeBack(c *cause, copies int64) (missing int64) {
	missing = max(copies-c.weight, 0)
	c.weight -= copies - missing

	gone := max(c.skipped-c.weight, 0)
	c.skipped -= gone
	f.circuit.head.Ignored -= gone

	return missing
}

// example returns an error that is not skipped.
func (f *failures) example() (code, message string) {
	f.causes.each(nil, nil, func(key, value []byte) bool {
		c := decodeCause(value)
		if c.skipped == c.weight {
			return true
		}

		f.errors.scan(nil, func(e *entry) bool {
			if !bytes.HasPrefix(key[len(f.causes.prefix):], e.row) {
				return true
			}

			failure := decode(e.row)
			code, message = failure[0].(string), c.describe(failure[1].(string))
			return false
		})
		return false
	})

	return code, message
}

// describe returns the message of an error with the record that has caused it.
func (c cause) describe(message string) string {
	// The error of an unreadable record advises a setting, which a view has fixed when it was created.
	message, _, _ = strings.Cut(message, "; to skip such records")

	record := fmt.Sprintf("topic %s, partition %d, offset %d", c.Topic, c.Number, c.offset)
	if c.Topic == "" || strings.Contains(message, record) {
		return message
	}

	return record + ": " + message
}

// encode returns nil for a cause without copies.
func (c cause) encode() (value []byte) {
	if c.weight == 0 {
		return nil
	}

	for _, n := range [...]int64{c.weight, c.skipped, int64(c.Number), c.offset} {
		value = binary.AppendVarint(value, n)
	}
	return appendField(value, c.Topic)
}

func decodeCause(value fields) (c cause) {
	if value == nil {
		return c
	}

	c.weight = value.int()
	c.skipped = value.int()
	c.Number = int32(value.int())
	c.offset = value.int()
	c.Topic = string(value.bytes())
	return c
}
