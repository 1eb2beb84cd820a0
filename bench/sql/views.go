package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/klamm/klamm/bench/internal/contest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/testing/sqlserver"
)

const viewHeader = "| view | pull query, CPU-s | first build | ratio | one change, CPU-µs " +
	"| with ten times the rows | ratio | MiB |\n|---|--:|--:|--:|--:|--:|--:|--:|"

const refresh = "REFRESH MATERIALIZED VIEW v;"

// viewQueries are the queries of TPC-H that are measured as views.
var viewQueries = []int{3, 5, 10}

// viewCosts are the CPU times of one query at one scale.
type viewCosts struct {
	pull, build, change time.Duration
	memory              int64
}

// measureViews prints what it costs to build views and to change their input. Both scales get as many changes.
func (b *bench) measureViews(ctx context.Context) error {
	const smallScale, smallShare = 0.02, 0.3

	small, err := b.viewCostsAt(ctx, smallScale**scale, smallShare)
	if err != nil {
		return err
	}
	large, err := b.viewCostsAt(ctx, 10*smallScale**scale, smallShare/10)
	if err != nil {
		return err
	}

	for i, l := range large {
		before, after := small[i].change.Seconds()*1e6, l.change.Seconds()*1e6
		fmt.Printf("| TPC-H's query %d | %.1f | %.1f | %.1f | %.1f | %.1f | %.2f | %d |\n", viewQueries[i],
			l.pull.Seconds(), l.build.Seconds(), l.build.Seconds()/l.pull.Seconds(), before, after, after/before, l.memory>>20)
	}
	return nil
}

func (b *bench) viewCostsAt(ctx context.Context, scale, share float64) (all []viewCosts, err error) {
	dir := filepath.Join(b.Dir, fmt.Sprint("views-", scale))
	exported, err := exportTPCH(ctx, dir, scale, share)
	if err != nil {
		return nil, err
	}

	for _, number := range viewQueries {
		query := exported.Queries[number-1].Text
		tables := maps.Clone(exported.Tables)
		maps.DeleteFunc(tables, func(table, _ string) bool { return !mentions(query, table) })

		s := &viewServer{bench: b, ctx: ctx, dir: dir, name: fmt.Sprintf("q%d-%v", number, scale), tables: tables}
		costs := s.measure(query)
		if s.err != nil {
			return nil, s.err
		}
		all = append(all, costs)
	}

	return all, nil
}

// viewServer is a worker with its own copy of some tables. After an error, its methods do nothing.
type viewServer struct {
	*bench
	ctx       context.Context
	dir, name string
	tables    map[string]string

	worker *contest.Worker
	runs   int
	err    error
}

func (s *viewServer) measure(query string) (costs viewCosts) {
	if s.worker, s.err = s.StartWorker(s.ctx, s.command("sql", s.name)...); s.err != nil {
		return costs
	}
	defer s.worker.Close()

	s.load(".json")
	for table, columns := range s.tables {
		s.run(fmt.Sprintf("CREATE TABLE %s (%s) WITH (KAFKA_TOPIC='%s-%[1]s', FORMAT='JSON');", table, columns, s.name), nil)
	}

	build := s.run("CREATE MATERIALIZED VIEW v AS "+query+refresh, nil)
	costs.build, costs.memory = build.CPU+s.settle(), build.Memory

	changes := 1
	changing := s.run(refresh, func() { changes = s.load(".changes") })
	costs.change = (changing.CPU + s.settle()) / time.Duration(max(changes, 1))

	s.run("DROP MATERIALIZED VIEW v;", nil)
	costs.pull = s.run(query, nil).CPU
	return costs
}

// settle returns the CPU time of the compactions that are still under way, so that they count for what has caused them.
func (s *viewServer) settle() (total time.Duration) {
	const interval = time.Second

	for {
		cpu := s.run(refresh, func() { time.Sleep(interval) }).CPU
		if cpu < interval/10 {
			return total
		}
		total += cpu
	}
}

// run measures some statements, and the time of a function before them, which may be nil.
func (s *viewServer) run(script string, before func()) (cost contest.Cost) {
	path := filepath.Join(s.dir, "script.sql")
	if s.err == nil {
		s.err = os.WriteFile(path, []byte(script), 0o600)
	}
	if s.err != nil {
		return cost
	}

	s.runs++
	cost, s.err = s.worker.Run(s.ctx, "server", fmt.Sprint(s.name, "-", s.runs), []string{path}, func() error {
		if before != nil {
			before()
		}

		fmt.Fprintln(s.worker.In)
		_, err := s.worker.Out.ReadString('\n')
		return cmp.Or(s.err, err)
	})
	return cost
}

func (s *viewServer) load(suffix string) (records int) {
	for _, table := range slices.Sorted(maps.Keys(s.tables)) {
		count, err := s.loadTable(s.ctx, s.name+"-"+table, filepath.Join(s.dir, table+suffix))
		records += count
		s.err = cmp.Or(s.err, err)
	}

	return records
}

func mentions(query, table string) bool {
	return regexp.MustCompile(`\b` + table + `\b`).MatchString(query)
}

// loadTable is sqlserver.Load for a topic that may not exist yet.
func (b *bench) loadTable(ctx context.Context, topic, path string) (int, error) {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": b.Broker}, nil)
	if err != nil {
		return 0, err
	}
	cl, err := config.Connect(ctx)
	if err != nil {
		return 0, err
	}
	defer cl.Close()

	cluster := engine.NewCluster(cl, nil)
	if err := cluster.CreateTopic(ctx, topic, plan.TopicSpec{Partitions: contest.Partitions}); err != nil {
		return 0, err
	}
	return sqlserver.Load(ctx, cluster, topic, path)
}
