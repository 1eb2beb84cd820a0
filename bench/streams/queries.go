package main

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

const (
	window = 10 * time.Second
	// grace covers the disorder that repartition topics cause, so that neither side saves work by dropping records.
	grace = 2 * time.Minute
)

// event is a person, an auction or a bid. All have four numbers and a text, in the same format as in Nexmark.java.
type event struct {
	id     int64 // of the person, or of the auction that is offered or bid on
	person int64 // the seller or the bidder
	price  int64
	kind   int64 // the state of a person, or the category of an auction
	text   string
}

func appendEvent(dst []byte, e event) ([]byte, error) {
	for _, n := range [...]int64{e.id, e.person, e.price, e.kind} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return append(dst, e.text...), nil
}

func decodeEvent(data []byte) (event, error) {
	if len(data) < 32 {
		return event{}, errors.New("an event has at least 32 bytes")
	}
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[8*i:])) }
	return event{number(0), number(1), number(2), number(3), string(data[32:])}, nil
}

// topology returns a query. Nexmark.java has the same ones.
func topology(query string) *streams.Builder {
	b := streams.NewBuilder()
	streams.UseSerde(b, serde.New(appendEvent, decodeEvent))
	from := func(topic string) streams.Stream[int64, event] { return streams.From[int64, event](b, topic) }
	byPerson := func(_ int64, e event) int64 { return e.person }
	combine := func(_ int64, auction, person event) event {
		return event{auction.id, person.id, auction.price, person.kind, person.text}
	}
	// highest keeps the highest number of each window.
	highest := func(perAuction streams.Table[streams.Windowed[int64], int64]) {
		byWindow := streams.GroupBy(perAuction.ToStream(), func(w streams.Windowed[int64], _ int64) int64 { return w.Start.UnixMilli() })
		byWindow.Reduce(func(a, b int64) int64 { return max(a, b) }, streams.As("highest")).ToStream().To("results")
	}
	switch query {
	case "q1": // currency conversion
		streams.MapValues(from("bids"), func(e event) event {
			e.price = e.price * 908 / 1000
			return e
		}).To("results")
	case "q2": // selection
		selected := from("bids").Filter(func(_ int64, e event) bool { return e.id%123 == 0 })
		streams.MapValues(selected, func(e event) int64 { return e.price }).To("results")
	case "q3": // who sells in three states
		persons := streams.FromTable[int64, event](b, "persons", streams.As("persons")).Filter(func(_ int64, e event) bool { return e.kind < 3 })
		auctions := from("auctions").Filter(func(_ int64, e event) bool { return e.kind == 0 })
		streams.JoinTable(streams.SelectKey(auctions, byPerson), persons, combine).To("results")
	case "q5": // hot items
		highest(streams.Window(from("bids").GroupByKey(), streams.Hopping(window, window/5).Final()).Count(streams.As("counts")))
	case "q7": // highest bid
		prices := streams.MapValues(from("bids"), func(e event) int64 { return e.price }).GroupByKey()
		highest(streams.Window(prices, streams.Tumbling(window).Final()).Reduce(func(a, b int64) int64 { return max(a, b) }, streams.As("prices")))
	case "q8": // new users who sell
		within := streams.JoinWindow{Before: window, After: window, Grace: grace}
		streams.JoinStreams(streams.SelectKey(from("auctions"), byPerson), from("persons"), within, combine, streams.As("sellers")).To("results")
	case "q11": // sessions of bidders
		sessions := streams.Window(streams.GroupBy(from("bids"), byPerson), streams.Sessions(window).Grace(grace))
		sessions.Count(streams.As("sessions")).ToStream().To("results")
	default: // a table of the topic with this name
		streams.FromTable[int64, event](b, query, streams.As("table"))
	}
	return b
}
