package nexmark

import (
	"time"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

const (
	window = 10 * time.Second
	// grace covers the disorder that repartition topics cause, so that neither side saves work by dropping records.
	grace = time.Hour
)

// Topology returns a query with its topics, whose values are binary or JSON. Repartition topics, windows and aggregates are
// always binary. Nexmark.java in bench/streams has the same queries. With JSON, they are compared with SQL, so they
// have the options that SQL chooses by itself.
func Topology(query, results string, input []string, inJSON bool) *streams.Builder {
	b := streams.NewBuilder()
	binary := serde.New(Append, Decode)
	streams.UseSerde(b, binary)
	events, numbers := streams.Values(binary), streams.Values(serde.For[int64]())
	var cached, keysOnly []streams.Option
	if inJSON {
		cached, keysOnly = []streams.Option{streams.Cached(8)}, []streams.Option{streams.KeysOnly()}
		events, numbers = streams.Values(serde.JSON[Event]()), streams.Values(serde.JSON[int64]())
	}
	stored := func(name string) []streams.Option { return append(cached, streams.As(name)) }
	from := func(topic string) streams.Stream[int64, Event] { return streams.From[int64, Event](b, topic, events) }
	byPerson := func(_ int64, e Event) int64 { return e.Person }
	combine := func(_ int64, auction, person Event) Event {
		return Event{ID: auction.ID, Person: person.ID, Price: auction.Price, Kind: person.Kind, Text: person.Text}
	}
	// highest keeps the highest number of each window.
	highest := func(perAuction streams.Table[streams.Windowed[int64], int64]) {
		byWindow := streams.GroupBy(perAuction.ToStream(), func(w streams.Windowed[int64], _ int64) int64 { return w.Start.UnixMilli() })
		byWindow.Reduce(func(a, b int64) int64 { return max(a, b) }, stored("highest")...).ToStream().To(results, numbers)
	}
	switch query {
	case "q1": // currency conversion
		streams.MapValues(from(input[0]), func(e Event) Event {
			e.Price = e.Price * 908 / 1000
			return e
		}).To(results, events)
	case "q2": // selection
		selected := from(input[0]).Filter(func(_ int64, e Event) bool { return e.ID%123 == 0 })
		streams.MapValues(selected, func(e Event) int64 { return e.Price }).To(results, numbers)
	case "q3": // who sells in three states
		persons := streams.FromTable[int64, Event](b, input[1], streams.As("persons"), events).
			Filter(func(_ int64, e Event) bool { return e.Kind < 3 })
		auctions := from(input[0]).Filter(func(_ int64, e Event) bool { return e.Kind == 0 })
		streams.JoinTable(streams.SelectKey(auctions, byPerson), persons, combine).To(results, events)
	case "q5": // hot items
		highest(streams.Window(from(input[0]).GroupByKey(), streams.Hopping(window, window/5).Final()).Count(stored("counts")...))
	case "q7": // highest bid
		prices := streams.MapValues(from(input[0]), func(e Event) int64 { return e.Price }).GroupByKey()
		windows := streams.Window(prices, streams.Tumbling(window).Final())
		highest(windows.Reduce(func(a, b int64) int64 { return max(a, b) }, stored("prices")...))
	case "q8": // new users who sell
		within := streams.JoinWindow{Before: window, After: window, Grace: grace}
		streams.JoinStreams(streams.SelectKey(from(input[0]), byPerson), from(input[1]), within, combine, streams.As("sellers")).To(results, events)
	case "q11": // sessions of bidders
		sessions := streams.Window(streams.GroupBy(from(input[0]), byPerson, keysOnly...), streams.Sessions(window).Grace(grace))
		sessions.Count(stored("sessions")...).ToStream().To(results, numbers)
	default: // a table of the input
		streams.FromTable[int64, Event](b, input[0], streams.As("table"), events)
	}
	return b
}
