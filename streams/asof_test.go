package streams_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

// pricing joins orders with prices as of their time. An order's value is its time, and so is a price's.
type pricing struct {
	*testing.T
	*streamstest.Driver
	orders, prices, out *streamstest.Topic[string, string]
}

func newPricing(t *testing.T, options ...streams.Option) *pricing {
	b := streams.NewBuilder()
	prices := streams.FromTable[string, string](b, "prices", streams.AsOf())
	streams.LeftJoinTable(streams.From[string, string](b, "orders"), prices, func(_, order string, price *string) string {
		if price == nil {
			return order + "+none"
		}
		return order + "+" + *price
	}, options...).To("out")

	return pricingOf(t, streamstest.New(t, b, streamstest.Options{Start: time.UnixMilli(10_000)}))
}

func pricingOf(t *testing.T, d *streamstest.Driver) *pricing {
	topic := func(name string) *streamstest.Topic[string, string] {
		return streamstest.NewTopic[string, string](d, name)
	}
	return &pricing{t, d, topic("orders"), topic("prices"), topic("out")}
}

func (p *pricing) price(key string, times ...int64) {
	for _, ms := range times {
		p.prices.PipeAt(key, fmt.Sprint(ms), time.UnixMilli(ms))
	}
}

func (p *pricing) order(key string, times ...int64) {
	for _, ms := range times {
		p.orders.PipeAt(key, fmt.Sprint(ms), time.UnixMilli(ms))
	}
}

func (p *pricing) expect(want string) {
	p.Helper()
	var got []string
	for _, r := range p.out.Read() {
		got = append(got, r.Value)
	}
	if strings.Join(got, " ") != want {
		p.Errorf("got %q, want %q", got, want)
	}
}

// expectWarning checks that the only warning has a text, or that there is none if the text is empty.
func (p *pricing) expectWarning(text string) {
	p.Helper()
	warnings := p.Warnings()
	if text == "" && len(warnings) > 0 || text != "" && (len(warnings) != 1 || !strings.Contains(warnings[0], text)) {
		p.Errorf("the warnings are %q, want %q", warnings, text)
	}
}

func TestARecordMeetsTheLastUpdateThatIsNotLater(t *testing.T) {
	p := newPricing(t)
	p.price("a", 100, 300, 400, 200)
	p.prices.PipeRecord(streams.Record[string, string]{Key: "a", NullValue: true, Time: time.UnixMilli(500)})
	p.price("a", 600)
	p.Crash()

	p.order("a", 100, 199, 200, 350, 500, 600)
	p.expect("100+100 199+100 200+200 350+200 500+none 600+600")
	p.expectWarning("offset 3 is from 1970-01-01T00:00:00.2Z, and replaces a row from 1970-01-01T00:00:00.4Z")
}

func TestARecordFromBeforeATableMeetsTheFirstRowOfItsKey(t *testing.T) {
	p := newPricing(t)
	p.price("a", 100)
	p.price("b", 200, 300)

	p.order("b", 150)
	p.expect("150+none")
	p.expectWarning("")

	p.order("b", 50)
	p.expect("50+200")
	p.expectWarning("older than all its rows")
}

func TestOnlyAnUpdateThatWouldHaveChangedARecordIsReported(t *testing.T) {
	p := newPricing(t)
	p.price("a", 100)
	p.order("a", 200)

	p.price("b", 150)
	p.price("a", 100)
	p.expectWarning("")

	p.price("a", 200)
	p.expectWarning("topic prices, partition 0, offset 3 is from 1970-01-01T00:00:00.2Z")
}

func TestALateUpdateIsReportedAfterARestartAndAfterManyKeys(t *testing.T) {
	for name, forget := range map[string]func(*pricing){
		"restart": func(p *pricing) { p.Crash() },
		"keys": func(p *pricing) {
			for i := range 28_001 {
				p.order(fmt.Sprint(i), 100)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPricing(t)
			p.price("a", 100)
			p.order("a", 200)
			forget(p)

			p.price("b", 201)
			p.expectWarning("")
			p.price("a", 150)
			p.expectWarning("have come after records")
		})
	}
}

func TestTheFirstRowIsReportedIfARecordHasFoundTheTableEmpty(t *testing.T) {
	p := newPricing(t)
	p.order("a", 1)
	p.price("b", 100)
	p.expectWarning("")

	p.price("a", 100)
	p.expectWarning("have met no row")
}

func TestReplacedRowsStayUntilTheStreamHasPassedThem(t *testing.T) {
	const hour = 3_600_000

	p := newPricing(t)
	p.price("a", hour, 2*hour, 100*hour)
	p.order("a", hour, 2*hour+1000, 2*hour-1)
	p.expect("3600000+3600000 7201000+7200000 7199999+3600000")
	p.expectWarning("")

	p.order("a", 3*hour, 2*hour-1)
	p.expect("10800000+7200000 7199999+7200000")
	p.expectWarning("far older than the records before them")
}

func TestARecordWaitsForTheGracePeriod(t *testing.T) {
	for name, end := range map[string]func(*pricing){
		"by the wall clock":     func(p *pricing) { p.Advance(time.Millisecond) },
		"or for a later update": func(p *pricing) { p.price("b", 1201) },
		"or the end of input":   func(p *pricing) { p.Finish() },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPricing(t, streams.JoinGrace(time.Second))
			p.order("a", 200)
			p.Advance(999 * time.Millisecond)
			p.price("a", 100, 1200)
			p.expect("")

			end(p)
			p.expect("200+100")
			p.expectWarning("")
		})
	}
}

func TestAnUpdateFromTheFutureDoesNotEndTheGracePeriod(t *testing.T) {
	p := newPricing(t, streams.JoinGrace(time.Second))
	p.price("b", 0, 3_600_000)
	p.order("a", 10_000)
	p.price("a", 9999)
	p.Advance(time.Second)

	p.expect("10000+9999")
	p.expectWarning("")
}

func TestAJoinOfTablesThatHasSkippedARowIsReportedWhenItIsJoined(t *testing.T) {
	type table = streams.Table[string, string]
	both := func(_, l, r string) string { return l + r }

	for name, join := range map[string]func(l, r table) table{
		"by key": func(l, r table) table { return streams.JoinTables(l, r, both) },
		"by a foreign key": func(l, r table) table {
			return streams.JoinForeignKey(l, r, func(key, _ string) (string, bool) { return key, true }, both)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := streams.NewBuilder()
			joined := join(streams.FromTable[string, string](b, "prices"), streams.FromTable[string, string](b, "taxes"))
			versions := joined.ToStream().Repartition().ToTable(streams.AsOf())
			streams.JoinTable(streams.From[string, string](b, "orders"), versions, both).To("out")

			p := pricingOf(t, streamstest.New(t, b, streamstest.Options{}))
			taxes := streamstest.NewTopic[string, string](p.Driver, "taxes")
			p.price("a", 100)
			taxes.PipeAt("a", "low", time.UnixMilli(100))
			taxes.PipeAt("a", "high", time.UnixMilli(300))
			p.price("a", 200)

			p.order("a", 300)
			p.expectWarning("")
			p.order("a", 250)
			p.expectWarning("lacks some of its earlier rows")
		})
	}
}

func TestAnAggregateOfRecordsOutOfOrderIsReportedWhenItIsJoined(t *testing.T) {
	b := streams.NewBuilder()
	counts := streams.From[string, string](b, "prices").GroupByKey().Count().ToStream().ToTable(streams.AsOf())
	streams.JoinTable(streams.From[string, string](b, "orders"), counts, func(_, _ string, n int64) int64 { return n }).To("out")

	p := pricingOf(t, streamstest.New(t, b, streamstest.Options{}))
	p.price("a", 100, 300, 200, 400)
	p.order("a", 350)
	p.expectWarning("")

	p.order("a", 250)
	p.expectWarning("lacks some of its earlier rows")
}
