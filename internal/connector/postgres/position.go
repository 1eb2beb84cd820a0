package postgres

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pglogrepl"
)

// The fields that Debezium's offsets lack.
const (
	offsetResume    = "klamm.resume_lsn"
	offsetCursor    = "klamm.snapshot_cursor"
	offsetTimeline  = "klamm.timeline"
	offsetWritten   = "klamm.written_lsn"
	offsetAnchorLSN = "klamm.anchor_lsn"
	offsetAnchorXID = "klamm.anchor_xid"
)

// position is what a task has written. An LSN alone cannot say that: transactions interleave, and the rows of a COPY share one.
type position struct {
	// resume is where to continue: the transactions that commit before it are complete.
	resume pglogrepl.LSN
	// written is how much of the log the topics depend on. resume also follows changes to other tables.
	written pglogrepl.LSN
	// timeline is the id of the timeline that all LSNs are on. Older offsets lack it.
	timeline string
	anchor   anchor
	// commit is the end of the last complete transaction, or 0.
	commit pglogrepl.LSN
	// The last change is number count among the changes that transaction xid has at lsn.
	xid   uint32
	lsn   pglogrepl.LSN
	count int64
	// kind and micros describe the last change to people.
	kind   string
	micros int64
	// cursor is nil unless a snapshot is incomplete.
	cursor *cursor
	// inherited is set for an offset from Debezium or a user, which the slot may have passed without a loss.
	inherited bool
}

// anchor is the last transaction that has added to the topics. A server that was restored from a copy keeps its timeline, and
// gives itself away by lacking this transaction.
type anchor struct {
	// lsn is where its commit begins.
	lsn pglogrepl.LSN
	xid uint32
}

// cursor is the last row that a snapshot has copied. Tables are copied in the order of their OIDs.
type cursor struct {
	Table uint32 `json:"table"`
	// Columns order the table's rows: by their values if they are a key, and otherwise by a hash of them.
	Columns []string `json:"columns"`
	Hashed  bool     `json:"hashed,omitempty"`
	// After holds the row's values in Columns, or its hash.
	After []string `json:"after"`
}

// covers reports whether a change of the first transaction after resume has been written.
func (p *position) covers(xid uint32, lsn pglogrepl.LSN, count int64) bool {
	return xid == p.xid && (lsn < p.lsn || lsn == p.lsn && count <= p.count)
}

// isAtBoundary reports whether the topics have only whole transactions. After a restart, they may have a part of one that the
// server has yet to send again.
func (p *position) isAtBoundary() bool { return p.resume > p.anchor.lsn }

func (p *position) offset() map[string]any {
	offset := map[string]any{offsetResume: int64(p.resume), "lsn": int64(p.resume), "ts_usec": p.micros}
	if p.timeline != "" {
		offset[offsetTimeline] = p.timeline
		offset[offsetWritten] = int64(p.written)
	}
	if p.anchor.lsn != 0 {
		offset[offsetAnchorLSN] = int64(p.anchor.lsn)
		offset[offsetAnchorXID] = int64(p.anchor.xid)
	}
	if p.commit != 0 {
		offset["lsn_commit"] = int64(p.commit)
	}
	if p.count > 0 {
		offset["lsn"], offset["lsn_proc"], offset["lsn_events_processed"] = int64(p.lsn), int64(p.lsn), p.count
		offset["txId"], offset["messageType"] = int64(p.xid), p.kind
	}
	if p.cursor != nil {
		text, _ := json.Marshal(p.cursor)
		offset[offsetCursor], offset["snapshot"], offset["snapshot_completed"] = string(text), "INITIAL", false
	}
	return offset
}

// parsePosition reads an offset of ours or of Debezium. It returns nil if the task has to start from the beginning.
func parsePosition(offset map[string]any) (p *position, err error) {
	if offset == nil {
		return nil, nil
	}
	number := func(name string) int64 {
		n, ok := offset[name].(int64)
		if n < 0 || !ok && offset[name] != nil {
			err = fmt.Errorf("the offset's field %s is %v; expected an integer that is not negative", name, offset[name])
		}
		return n
	}
	lsn := func(name string) pglogrepl.LSN { return pglogrepl.LSN(number(name)) }
	p = &position{resume: lsn(offsetResume), commit: lsn("lsn_commit"), lsn: lsn("lsn"), micros: number("ts_usec")}
	p.kind, _ = offset["messageType"].(string)
	if p.inherited = p.resume == 0; p.inherited {
		p.resume = p.lsn
	} else {
		p.timeline, _ = offset[offsetTimeline].(string)
		p.written = lsn(offsetWritten)
		p.anchor = anchor{lsn: lsn(offsetAnchorLSN), xid: uint32(number(offsetAnchorXID))}
	}
	if offset["lsn_proc"] != nil {
		p.xid, p.lsn, p.count = uint32(number("txId")), lsn("lsn_proc"), max(1, number("lsn_events_processed"))
		if p.inherited {
			p.resume = p.commit
		}
	}
	if err == nil && p.lsn == 0 {
		err = errors.New("the offset has no position in the log; set its field lsn")
	}
	if err != nil {
		return nil, err
	}
	inSnapshot := offset["snapshot"] != nil && offset["snapshot"] != false
	if text, ok := offset[offsetCursor].(string); ok {
		if json.Unmarshal([]byte(text), &p.cursor) != nil || !p.cursor.valid() {
			return nil, fmt.Errorf("the offset's field %s is damaged; delete the connector's offsets for a new snapshot", offsetCursor)
		}
	} else if inSnapshot && offset["snapshot_completed"] != true && offset["last_snapshot_record"] != true {
		return nil, nil // Debezium does not record how far its snapshot has come
	}
	return p, nil
}

func (c *cursor) valid() bool {
	return c != nil && len(c.After) > 0 && (c.Hashed && len(c.After) == 1 || !c.Hashed && len(c.After) == len(c.Columns))
}
