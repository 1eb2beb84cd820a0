package mysql

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// The fields that Debezium's offsets lack.
const (
	offsetIdentity = "klamm.file_identity"
	offsetCursor   = "klamm.snapshot_cursor"
	offsetHistory  = "klamm.history"
)

// place is a byte in the log.
type place struct {
	file string
	pos  int64
}

// before compares the numbers in the files' names, which can outgrow their leading zeros.
func (p place) before(other place) bool {
	return cmp.Or(cmp.Compare(len(p.file), len(other.file)), strings.Compare(p.file, other.file), cmp.Compare(p.pos, other.pos)) < 0
}

func (p place) String() string { return fmt.Sprint(p.file, ":", p.pos) }

// position is what a task has written: everything before a place, and a part of the transaction there.
type position struct {
	place
	// The part has whole events, counted from BEGIN, and some rows of the next one.
	events, rows int64
	// identity comes from fileIdentity. It is empty in an offset from Debezium or a user.
	identity string
	// gtids are the transactions before the place. It is nil if they are unknown.
	gtids binlog.GTIDSet
	// serverID and seconds describe the last change to people.
	serverID, seconds int64
	// cursor is nil unless a snapshot is incomplete.
	cursor  *cursor
	history history
}

// cursor is the last row that a snapshot has copied. Tables are copied in the order of compareNames.
type cursor struct {
	Database string `json:"database"`
	Table    string `json:"table"`
	// Columns order the table's rows: by their values if they are a key, and otherwise by a hash of them.
	Columns []orderColumn `json:"columns"`
	Hashed  bool          `json:"hashed,omitempty"`
	// After holds the row's values in Columns, or its hash.
	After [][]byte `json:"after"`
}

type orderColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

func (c *cursor) name() debezium.TableName {
	return debezium.TableName{Schema: c.Database, Table: c.Table}
}

func (c *cursor) valid() bool {
	return c != nil && len(c.After) > 0 && (c.Hashed && len(c.After) == 1 || !c.Hashed && len(c.After) == len(c.Columns))
}

func compareNames(a, b debezium.TableName) int {
	return cmp.Or(strings.Compare(a.Schema, b.Schema), strings.Compare(a.Table, b.Table))
}

func (p *position) offset() map[string]any {
	offset := map[string]any{"file": p.file, "pos": p.pos}
	for name, n := range map[string]int64{"event": p.events, "row": p.rows, "server_id": p.serverID, "ts_sec": p.seconds} {
		if n != 0 {
			offset[name] = n
		}
	}
	if p.identity != "" {
		offset[offsetIdentity] = p.identity
	}
	if len(p.gtids) > 0 {
		offset["gtids"] = p.gtids.String()
	}
	if text, _ := json.Marshal(p.history); string(text) != "{}" {
		offset[offsetHistory] = string(text)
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
	p = &position{events: number("event"), rows: number("row"), serverID: number("server_id"), seconds: number("ts_sec")}
	p.pos = max(number("pos"), binlog.FirstPosition)
	p.file, _ = offset["file"].(string)
	p.identity, _ = offset[offsetIdentity].(string)
	if gtids, ok := offset["gtids"].(string); ok && err == nil {
		p.gtids, err = binlog.ParseGTIDSet(gtids)
	}
	if text, ok := offset[offsetHistory].(string); ok && json.Unmarshal([]byte(text), &p.history) != nil {
		err = fmt.Errorf("the offset's field %s is damaged; remove it", offsetHistory)
	}
	if p.file == "" || offset["pos"] == nil {
		err = errors.New("the offset has no position in the log; set its fields file and pos")
	}
	if err != nil {
		return nil, err
	}
	inSnapshot := offset["snapshot"] != nil && offset["snapshot"] != false
	if text, ok := offset[offsetCursor].(string); ok {
		if json.Unmarshal([]byte(text), &p.cursor) != nil || !p.cursor.valid() {
			return nil, fmt.Errorf("the offset's field %s is damaged; %s", offsetCursor, startAgain)
		}
	} else if inSnapshot && offset["snapshot_completed"] != true {
		return nil, nil // Debezium does not record how far its snapshot has come
	}
	return p, nil
}

// isAtBoundary reports whether the topics have only whole transactions. After a restart or a failover, they may have a part
// of one that the server has yet to send again.
func (p *position) isAtBoundary() bool {
	return p.events == 0 && p.rows == 0 && p.history.unfinished().Rows == 0
}
