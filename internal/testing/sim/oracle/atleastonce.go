package oracle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/streams"
)

// refusalTime is long enough for a program to start, and to try a commit.
const refusalTime = 20 * time.Second

// withoutTransactions returns the hazard of programs that run at least once. A stream may then repeat rows, and a sum
// may count a record again. Nothing may be missing, and a table without sums must equal the batch's.
func withoutTransactions() hazard {
	return hazard{
		name:        "refuseWrites",
		shapes:      []func(*generator){rowsTopology, rowsTopology, rowsQuery, repeatingTopology},
		atLeastOnce: true,
		act:         refuseWrites,
	}
}

// refuseWrites lets the program work on the second phase while one of the topics that it writes accepts nothing.
func refuseWrites(r *run) error {
	names, err := r.topics.names()
	if err != nil {
		return err
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, "-changelog") })
	topic := oneOf(r.dice, append(names, output, output)...)
	r.journal.say("%s refuses records", topic)

	// All records are older than this.
	limit := kadm.AlterConfig{Op: kadm.SetConfig, Name: "message.timestamp.before.max.ms", Value: new("1")}
	if err := errors.Join(r.topics.alter(topic, limit), r.writeBacklog(1)); err != nil {
		return err
	}

	r.startAll()
	time.Sleep(refusalTime)
	for _, in := range r.fleet {
		if err := in.stop(); err != nil {
			return err
		}
	}

	r.journal.forgetNotices()
	return r.topics.alter(topic, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: limit.Name})
}

// alter changes a setting, and gives all brokers time to learn of it.
func (t *topics) alter(topic string, change kadm.AlterConfig) error {
	defer time.Sleep(settleTime)

	return retry(func(ctx context.Context) error {
		altered, err := t.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

// sparseOrders returns a table whose second phase usually changes each key only once. Further changes would make up
// for one that was lost.
func (g *generator) sparseOrders() *input {
	in := g.tableInput(orders)
	if g.oneIn(4) {
		return in
	}

	seen := map[string]bool{}
	in.phases[1] = slices.DeleteFunc(in.phases[1], func(r record) bool {
		repeated := seen[r.key]
		seen[r.key] = true
		return repeated
	})
	return in
}

// rowsTopology filters, joins and stores tables.
func rowsTopology(base *generator) {
	g := newTopologyGenerator(base)
	f := g.filterTable(g.table(g.sparseOrders()))
	for range g.IntN(4) {
		f = oneOf(g.dice, g.filterTable, g.materialize, g.joinTables, g.joinForeignKey)(f)
	}

	g.toTable(f)
}

func (g *topologyGenerator) materialize(f flow[table]) flow[table] {
	name := streams.As(g.step("materialize"))
	return then(f, f.records, func(_ *streams.Builder, t table) table { return t.Materialize(name) })
}

// rowsQuery filters a table, or a join of two.
func rowsQuery(base *generator) {
	g := queryGenerator{base}
	g.stateful = true

	r := g.source("TABLE", g.sparseOrders())
	if g.oneIn(2) {
		r = g.joinTables(r)
	}

	r.records = filtered(r.records, passes)
	g.finish(g.create("TABLE", g.step("filterTable;"), r, "SELECT k, n, total FROM "+r.name+" WHERE "+passesSQL))
}

// repeatingTopology copies or sums events, so a repeated record shows in its result.
func repeatingTopology(base *generator) {
	g := &topologyGenerator{generator: base}
	f := g.events()

	switch g.IntN(3) {
	case 0:
		g.toStream(g.repartition(g.filter(f)))
	case 1:
		g.sums = true
		g.toTable(g.aggregate(g.rekey(f)))
	default:
		g.sums = true
		g.toWindows(f, window{size: 60_000, advance: 60_000, final: g.oneIn(2)})
	}
}

// withoutRepeats returns a result as it would be if no record had been processed again.
func (p *program) withoutRepeats(got result) result {
	got = maps.Clone(got)
	for wanted, times := range p.want {
		for line := range got {
			if p.sums && countsMore(line, wanted) {
				got[wanted] += got[line]
				delete(got, line)
			}
		}

		got[wanted] = min(got[wanted], times)
	}

	return got
}

// countsMore reports whether a line has the same key as another, and a sum of more records.
func countsMore(line, other string) bool {
	key, sum, _ := strings.Cut(line, " ")
	otherSum, sameKey := strings.CutPrefix(other, key+" ")
	if !sameKey {
		return false
	}

	var a, b row
	_, errA := fmt.Sscanf(sum, "n=%d total=%d", &a.N, &a.Total)
	_, errB := fmt.Sscanf(otherSum, "n=%d total=%d", &b.N, &b.Total)
	return errA == nil && errB == nil && a.N > b.N && a.Total >= b.Total
}
