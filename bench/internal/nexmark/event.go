// Package nexmark has the events and the queries of the Nexmark benchmark, and the loop of a worker that runs them.
package nexmark

import (
	"encoding/binary"
	"errors"
)

// Event is a person, an auction or a bid. All have four numbers and a text.
type Event struct {
	ID     int64 // of the person, or of the auction that is offered or bid on
	Person int64 // the seller or the bidder
	Price  int64
	Kind   int64 // the state of a person, or the category of an auction
	Text   string
}

// Append encodes an event in the binary format of Nexmark.java. It never fails.
func Append(dst []byte, e Event) ([]byte, error) {
	for _, n := range [...]int64{e.ID, e.Person, e.Price, e.Kind} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return append(dst, e.Text...), nil
}

// Decode is the reverse of Append.
func Decode(data []byte) (Event, error) {
	if len(data) < 32 {
		return Event{}, errors.New("an event has at least 32 bytes")
	}
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[8*i:])) }
	return Event{number(0), number(1), number(2), number(3), string(data[32:])}, nil
}
