package streams_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/streams"
)

// Count the clicks on each page per minute, and emit each count once. Clicks may be ten seconds out of order, and the last minute
// closes even if no more arrive.
func ExampleWindow() {
	b := streams.NewBuilder()
	clicks := streams.From[string, string](b, "clicks", streams.Watermarks(10*time.Second, time.Minute))
	minutes := streams.Window(clicks.GroupByKey(), streams.Tumbling(time.Minute).Final())
	minutes.Count(streams.As("per-minute")).ToStream().To("clicks-per-minute")
	minutes.Late().To("late-clicks")
}

// Collect the pages of each visit. A visit ends after half an hour without a click.
func ExampleAggregateWindows() {
	b := streams.NewBuilder()
	visits := streams.Window(streams.From[string, string](b, "clicks").GroupByKey(), streams.Sessions(30*time.Minute).Final())
	add := func(_, page string, pages []string) []string { return append(pages, page) }
	merge := func(_ string, pages, more []string) []string { return append(pages, more...) }
	streams.AggregateWindows(visits, add, streams.MergeSessions(merge), streams.As("visits")).ToStream().To("visits")
}

// Convert each payment at the rate that was valid at its time, even if the rate arrives up to five seconds later.
func ExampleJoinTable() {
	b := streams.NewBuilder()
	payments := streams.From[string, float64](b, "payments-by-currency")
	rates := streams.FromTable[string, float64](b, "rates", streams.Versioned(time.Hour))
	convert := func(_ string, amount, rate float64) float64 { return amount * rate }
	streams.JoinTable(payments, rates, convert, streams.JoinGrace(5*time.Second), streams.As("converted")).To("payments-in-euros")
}

// Report for each order whether it was paid within an hour.
func ExampleLeftJoinStreams() {
	b := streams.NewBuilder()
	orders, payments := streams.From[string, string](b, "orders"), streams.From[string, float64](b, "payments")
	status := func(_, item string, amount *float64) string {
		if amount == nil {
			return item + " is unpaid"
		}
		return fmt.Sprintf("%s was paid with %.2f", item, *amount)
	}
	streams.LeftJoinStreams(orders, payments, streams.JoinWindow{After: time.Hour}, status, streams.As("paid")).To("order-status")
}

// Keep each address joined with the owner of its domain, whichever of them changes.
func ExampleJoinForeignKey() {
	b := streams.NewBuilder()
	addresses, owners := streams.FromTable[string, string](b, "addresses"), streams.FromTable[string, string](b, "domain-owners")
	domain := func(_, address string) (string, bool) {
		_, domain, ok := strings.Cut(address, "@")
		return domain, ok
	}
	describe := func(_, address, owner string) string { return address + " at " + owner }
	streams.JoinForeignKey(addresses, owners, domain, describe, streams.As("employers")).ToStream().To("employers")
}
