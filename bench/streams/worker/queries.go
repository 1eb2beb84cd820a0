package main

import (
	"time"

	"github.com/klamm/klamm/bench/streams/nexmark"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

const (
	window = 10 * time.Second
	// grace covers the disorder that repartition topics cause, so that neither side saves work by dropping records.
	grace = time.Hour
)

type event = nexmark.Event

// topology returns a query with its topics. Nexmark.java has the same ones.
func topology(query, results string, input []string) *streams.Builder {
	b := streams.NewBuilder()
	streams.UseSerde(b, serde.New(nexmark.Append, nexmark.Decode))
	from := func(topic string) streams.Stream[int64, event] { return streams.From[int64, event](b, topic) }
	byPerson := func(_ int64, e event) int64 { return e.Person }
	combine := func(_ int64, auction, person event) event {
		return event{ID: auction.ID, Person: person.ID, Price: auction.Price, Kind: person.Kind, Text: person.Text}
	}
	// highest keeps the highest number of each window.
	highest := func(perAuction streams.Table[streams.Windowed[int64], int64]) {
		byWindow := streams.GroupBy(perAuction.ToStream(), func(w streams.Windowed[int64], _ int64) int64 { return w.Start.UnixMilli() })
		byWindow.Reduce(func(a, b int64) int64 { return max(a, b) }, streams.As("highest")).ToStream().To(results)
	}
	switch query {
	case "q1": // currency conversion
		streams.MapValues(from(input[0]), func(e event) event {
			e.Price = e.Price * 908 / 1000
			return e
		}).To(results)
	case "q2": // selection
		selected := from(input[0]).Filter(func(_ int64, e event) bool { return e.ID%123 == 0 })
		streams.MapValues(selected, func(e event) int64 { return e.Price }).To(results)
	case "q3": // who sells in three states
		persons := streams.FromTable[int64, event](b, input[1], streams.As("persons")).Filter(func(_ int64, e event) bool { return e.Kind < 3 })
		auctions := from(input[0]).Filter(func(_ int64, e event) bool { return e.Kind == 0 })
		streams.JoinTable(streams.SelectKey(auctions, byPerson), persons, combine).To(results)
	case "q5": // hot items
		highest(streams.Window(from(input[0]).GroupByKey(), streams.Hopping(window, window/5).Final()).Count(streams.As("counts")))
	case "q7": // highest bid
		prices := streams.MapValues(from(input[0]), func(e event) int64 { return e.Price }).GroupByKey()
		highest(streams.Window(prices, streams.Tumbling(window).Final()).Reduce(func(a, b int64) int64 { return max(a, b) }, streams.As("prices")))
	case "q8": // new users who sell
		within := streams.JoinWindow{Before: window, After: window, Grace: grace}
		streams.JoinStreams(streams.SelectKey(from(input[0]), byPerson), from(input[1]), within, combine, streams.As("sellers")).To(results)
	case "q11": // sessions of bidders
		sessions := streams.Window(streams.GroupBy(from(input[0]), byPerson), streams.Sessions(window).Grace(grace))
		sessions.Count(streams.As("sessions")).ToStream().To(results)
	default: // a table of the input
		streams.FromTable[int64, event](b, input[0], streams.As("table"))
	}
	return b
}
