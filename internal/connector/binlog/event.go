package binlog

import (
	"encoding/hex"
	"errors"
	"strconv"
)

// EventType is the type of an event.
type EventType byte

// The types of events. MariaDB's own begin at 160.
const (
	None              EventType = 0
	Query             EventType = 2
	rotate            EventType = 4
	FormatDescription EventType = 15
	XID               EventType = 16
	LoadQuery         EventType = 18
	TableMap          EventType = 19
	WriteRowsV1       EventType = 23
	UpdateRowsV1      EventType = 24
	DeleteRowsV1      EventType = 25
	Incident          EventType = 26
	heartbeat         EventType = 27
	RowsQuery         EventType = 29
	WriteRows         EventType = 30
	UpdateRows        EventType = 31
	DeleteRows        EventType = 32
	MySQLGTID         EventType = 33
	AnonymousGTID     EventType = 34
	XAPrepare         EventType = 38
	PartialUpdateRows EventType = 39
	CompressedPayload EventType = 40
	heartbeatV2       EventType = 41
	TaggedGTID        EventType = 42
	AnnotateRows      EventType = 160
	MariaDBGTID       EventType = 162
	CompressedQuery   EventType = 165
	// FirstCompressedRows and LastCompressedRows enclose the compressed forms of the row events.
	FirstCompressedRows EventType = 166
	LastCompressedRows  EventType = 171
)

// ErrPartialRows marks a row event that lacks columns.
var ErrPartialRows = errors.New("the rows lack columns")

// Event is an entry of the log.
type Event struct {
	Type EventType
	// Seconds is when the statement began. For a FormatDescription, it is when the file was created.
	Seconds int64
	// ServerID names the server where the change was first made.
	ServerID int64
	// File, Start and End are the event's place. Start equals End if the event is not at this place in the file.
	File       string
	Start, End int64
	Body       []byte
}

// Statement is the content of a Query event.
type Statement struct {
	Thread int64
	// Database is the session's default database.
	Database, SQL []byte
}

// Statement decodes a Query event.
func (e Event) Statement() (Statement, error) {
	in := input{data: e.Body}
	s := Statement{Thread: int64(in.little(4))}
	in.take(4) // the duration
	nameBytes := int(in.little(1))
	in.take(2) // the error code
	in.take(int(in.little(2)))
	s.Database = in.take(nameBytes)
	in.take(1)
	s.SQL = in.data
	return s, in.err
}

// Begin is the content of the event that begins each transaction, and each statement outside of one.
type Begin struct {
	// GTID is zero if the transaction has none, or a tagged one.
	GTID GTID
	// Micros is the time of the commit, or 0 if the event lacks it.
	Micros int64
	// Explicit is set if the event also stands for BEGIN.
	Explicit bool
}

// Begin decodes one of the four GTID events.
func (e Event) Begin() (b Begin, err error) {
	in := input{data: e.Body}
	switch e.Type {
	case MariaDBGTID:
		const standalone = 1
		b.GTID = GTID{Sequence: in.little(8), Source: strconv.FormatUint(in.little(4), 10), ServerID: e.ServerID, MariaDB: true}
		b.Explicit = in.little(1)&standalone == 0
	case MySQLGTID:
		in.take(1)
		var uuid []byte
		for _, n := range []int{4, 2, 2, 2, 6} {
			uuid = append(hex.AppendEncode(uuid, in.take(n)), '-')
		}
		b.GTID = GTID{Source: string(uuid[:len(uuid)-1]), Sequence: in.little(8)}
		const clockBytes, hasOriginal = 17, 1 << 55
		if len(in.data) >= clockBytes+7 {
			in.take(clockBytes)
			if b.Micros = int64(in.little(7)); b.Micros&hasOriginal != 0 {
				b.Micros = int64(in.little(7))
			}
		}
	}
	return b, in.err
}

// TableID returns the number by which a row event refers to the TableMap event before it.
func (e Event) TableID() uint64 {
	in := input{data: e.Body}
	return in.little(6)
}

// Rows returns the row images of an event for [Table.Decode]. An update has two for each row: before and after.
func (e Event) Rows(t *Table) ([]byte, error) {
	in := input{data: e.Body}
	in.take(8) // the table's id, and flags
	if e.Type >= WriteRows {
		in.take(int(in.little(2)) - 2)
	}
	if in.packed() != len(t.Columns) {
		return nil, ErrMalformed
	}
	images := 1
	if e.Type == UpdateRows || e.Type == UpdateRowsV1 {
		images = 2
	}
	for range images {
		present := in.take((len(t.Columns) + 7) / 8)
		for i := range t.Columns {
			if in.err == nil && !isSet(present, i) {
				return nil, ErrPartialRows
			}
		}
	}
	return in.data, in.err
}

func isSet(bitmap []byte, i int) bool { return i/8 < len(bitmap) && bitmap[i/8]&(1<<(i%8)) != 0 }
