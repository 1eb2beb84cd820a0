package mysql

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// These bound the size of an offset.
const (
	maxVacant     = 128
	maxRemembered = 32
)

// history is what a position remembers of the log before it. The offset has it as JSON.
type history struct {
	// Last is the last whole transaction. Its Stamp tells it from another that has received the same GTID.
	Last  binlog.GTID `json:"last,omitzero"`
	Stamp int64       `json:"stamp,omitempty"`
	// Open is the transaction that the position is within.
	Open part `json:"open,omitzero"`
	// Moved is the transaction that was open on the previous server, and Overlap ends the transactions that were read from that
	// server and follow the position on this one.
	Moved   part    `json:"moved,omitzero"`
	Overlap overlap `json:"overlap,omitzero"`
	// Unlogged is set for a server that would not log what it replicates. It has the GTIDs that its log lacked when the task began.
	Unlogged *string `json:"unlogged,omitempty"`
	// Vacant has the last captured names that have lost their tables, and got no other. Their topics still have the old rows.
	Vacant []debezium.TableName `json:"vacant,omitempty"`
	// Vacated has captured names that lost their tables under release 0.7, which kept a name here when it got another table.
	// So each may be vacant or not, until a statement or a row shows which.
	Vacated []debezium.TableName `json:"vacated,omitempty"`
	// Dropped has the last columns that were dropped from captured tables. Their topics still have their values.
	Dropped []string `json:"dropped,omitempty"`
	// Filters is the checksum of the filters with which the log was read. Older offsets lack it.
	Filters uint32 `json:"filters,omitempty"`
	// Empty has the last captured tables that were created, as long as they have had no row. DDL cannot harm their topics.
	Empty []debezium.TableName `json:"empty,omitempty"`
	// Prepared has the ids of the undecided XA transactions whose changes were written, because an offset pointed into them or
	// release 0.7 has read them.
	Prepared []string `json:"prepared,omitempty"`
}

// part is the first rows of captured tables in a transaction. Unlike the number of events, it is the same on every server.
type part struct {
	GTID binlog.GTID `json:"gtid"`
	Rows int64       `json:"rows"`
}

type overlap struct {
	File string `json:"file"`
	Pos  int64  `json:"pos"`
}

// unfinished returns what has been written of a transaction that is not complete.
func (h *history) unfinished() part {
	if h.Open.Rows == 0 {
		return h.Moved
	}
	if h.Open.GTID == h.Moved.GTID {
		return part{GTID: h.Open.GTID, Rows: h.Open.Rows + h.Moved.Rows}
	}
	return h.Open
}

// countRow reports whether the next row of a transaction is new, or has been read from the previous server.
func (h *history) countRow(gtid binlog.GTID) (isNew bool) {
	if gtid.Source == "" {
		return true
	}

	h.Open.GTID = gtid
	h.Open.Rows++
	if h.Moved.Rows == 0 || h.Moved.GTID != gtid {
		return true
	}
	h.Moved.Rows--
	return false
}

// commit notes a whole transaction.
func (h *history) commit(g *group) {
	h.Last = g.GTID
	h.Stamp = g.stamp
	h.Open = part{}
	if h.Moved.GTID == g.GTID {
		h.Moved = part{}
	}
}

// replacesColumn notes the columns that a statement drops from a table, and reports whether it adds one of a dropped name.
func (h *history) replacesColumn(table debezium.TableName, s ddl.Statement) (replaces bool) {
	id := func(column string) string { return table.String() + "." + strings.ToLower(column) }

	for _, column := range s.Dropped {
		h.Dropped = append(h.Dropped[max(0, len(h.Dropped)+1-maxRemembered):], id(column))
	}
	for _, column := range s.Added {
		replaces = replaces || slices.Contains(h.Dropped, id(column))
	}

	return replaces
}

// vacate notes that a captured name has lost its table.
func (h *history) vacate(name debezium.TableName) {
	wasEmpty := h.isEmpty(name)
	h.fill(name)
	if !wasEmpty {
		h.Vacant = append(h.Vacant[max(0, len(h.Vacant)+1-maxVacant):], name)
	}
}

// create notes that a captured name has a table without rows.
func (h *history) create(name debezium.TableName) {
	h.Empty = append(h.Empty[max(0, len(h.Empty)+1-maxRemembered):], name)
}

// fill notes that a name has a table that may have rows.
func (h *history) fill(name debezium.TableName) {
	isName := func(other debezium.TableName) bool { return other == name }
	h.Vacant = slices.DeleteFunc(h.Vacant, isName)
	h.Vacated = slices.DeleteFunc(h.Vacated, isName)
	h.Empty = slices.DeleteFunc(h.Empty, isName)
}

func (h *history) isVacant(name debezium.TableName) bool { return slices.Contains(h.Vacant, name) }
func (h *history) isEmpty(name debezium.TableName) bool  { return slices.Contains(h.Empty, name) }

// mayBeVacant is as good as isVacant for a statement that only succeeds if the name is free.
func (h *history) mayBeVacant(name debezium.TableName) bool {
	return h.isVacant(name) || slices.Contains(h.Vacated, name)
}

func (h *history) clone() history {
	c := *h
	c.Vacant = slices.Clone(h.Vacant)
	c.Vacated = slices.Clone(h.Vacated)
	c.Dropped = slices.Clone(h.Dropped)
	c.Empty = slices.Clone(h.Empty)
	return c
}
