package binlog

import (
	"fmt"
	"strconv"
)

// Begin is the content of the event that begins each transaction, and each statement outside of one.
type Begin struct {
	// GTID is zero if the transaction has none.
	GTID GTID
	// Micros is the time of the commit on the first server, or 0 if the event lacks it.
	Micros int64
	// Explicit is set if the event also stands for BEGIN.
	Explicit bool
	// XA is set if it stands for XA START.
	XA bool
}

// Begin decodes one of the four GTID events.
func (e Event) Begin() (b Begin, err error) {
	in := input{data: e.Body}
	switch e.Type {
	case MariaDBGTID:
		const standalone, preparedXA = 1, 64
		b.GTID = GTID{Sequence: in.little(8), Source: strconv.FormatUint(in.little(4), 10), ServerID: e.ServerID, MariaDB: true}
		flags := in.little(1)
		b.Explicit = flags&standalone == 0
		b.XA = flags&preparedXA != 0
	case MySQLGTID:
		in.take(1)
		b.GTID = GTID{Source: in.uuid(), Sequence: in.little(8)}
		const clockBytes, hasOriginal = 17, 1 << 55
		if len(in.data) >= clockBytes+7 {
			in.take(clockBytes)
			if b.Micros = int64(in.little(7)); b.Micros&hasOriginal != 0 {
				b.Micros = int64(in.little(7))
			}
		}
	case TaggedGTID:
		b = readTagged(&in)
	}
	return b, in.err
}

// readTagged reads numbered fields, each of which is made of integers of variable length.
func readTagged(in *input) (b Begin) {
	const uuidField, sequenceField, tagField, commitField, originalCommitField = 1, 2, 3, 6, 7
	for range 3 { // the format's version, the size, and the last field that a reader must know
		in.varying()
	}

	for len(in.data) > 0 {
		switch field := in.varying(); {
		case field == uuidField:
			var uuid input
			for range 16 {
				uuid.data = append(uuid.data, byte(in.varying()))
			}
			b.GTID.Source = uuid.uuid()
		case field == sequenceField:
			b.GTID.Sequence = in.varying() >> 1 // the lowest bit is the sign
		case field == tagField:
			b.GTID.Source += in.tag()
		case field == commitField, field == originalCommitField:
			b.Micros = int64(in.varying())
		case field > originalCommitField:
			return b
		default:
			in.varying()
		}
	}
	return b
}

// EarlierGTIDs decodes a PreviousGTIDs or a GTIDList event, which has the transactions before its file.
func (e Event) EarlierGTIDs() (GTIDSet, error) {
	in := input{data: e.Body}
	set := GTIDSet{}
	if e.Type == GTIDList {
		const countBits = 1<<28 - 1
		for n := in.little(4) & countBits; n > 0 && in.err == nil; n-- {
			domain := strconv.FormatUint(in.little(4), 10)
			set.Add(GTID{Source: domain, ServerID: int64(in.little(4)), Sequence: in.little(8), MariaDB: true}) // the newest comes last
		}
		return set, in.err
	}

	// With tags, the first and the last byte of the count have the number of the format.
	n := in.little(8)
	tagged := n>>56 == 1
	if tagged {
		n = n << 8 >> 16
	}
	for ; n > 0 && in.err == nil; n-- {
		source := in.uuid()
		if tagged {
			source += in.tag()
		}
		for ranges := in.little(8); ranges > 0 && in.err == nil; ranges-- {
			first, end := in.little(8), in.little(8)
			set.of(source).add(first, end-1)
		}
	}
	return set, in.err
}

// tag reads the tag of a GTID, and returns it with a leading colon unless it is empty.
func (in *input) tag() string {
	tag := in.take(int(in.varying()))
	if len(tag) == 0 {
		return ""
	}
	return fmt.Sprintf(":%s", tag)
}
