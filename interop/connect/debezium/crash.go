//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// crashRun captures rows with the snapshot and as many from one COPY or transaction, and then updates and deletes some. In each of
// the first two phases it kills and pauses the worker, a broker and the database. The topic must have each change once.
type crashRun struct {
	*rig
	source *server
	worker *launcher.Process
	// rows is the size of a phase.
	rows int
	// seen counts the changes in the topic, and inPhase the faults that began before their victim had finished its phase.
	seen, inPhase, faults atomic.Int64
}

func (r *rig) crash(ctx context.Context, s *server) (err error) {
	c := &crashRun{rig: r, source: s, rows: r.changes * 2 / 5}
	err = s.exec(ctx, "klamm", "CREATE TABLE items (id int PRIMARY KEY, n text)")
	if err := errors.Join(err, s.load(ctx, "klamm", "items", 1, c.rows)); err != nil {
		return err
	}
	// Small batches keep the worker from finishing between two faults.
	name := "crashes_" + s.name
	c.worker, err = r.run(name, s.connector(name, "klamm", fmt.Sprint("max.batch.size=", max(1, c.rows/500)),
		"transforms=row", "transforms.row.type=io.debezium.transforms.ExtractNewRecordState", "transforms.row.add.headers=op",
		"transforms.row.delete.tombstone.handling.mode=delete-to-tombstone"))
	defer c.worker.Kill()
	if err != nil {
		return err
	}
	var to *target
	if s.isPostgres() {
		to, err = r.startTarget(ctx, name+".public.items")
		defer to.stop()
		if err != nil {
			return err
		}
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return c.checkTopic(groupCtx, "^"+name+`\..*\.items$`) })
	group.Go(func() error { return c.drive(groupCtx, to) })
	if err := group.Wait(); err != nil {
		return err
	}
	result := "each once in the topic"
	if to != nil {
		if err := to.compare(ctx, s, c.last()); err != nil {
			return err
		}
		result += ", and equal tables in MariaDB"
	}
	fmt.Printf("ok crashes-%s %d changes, %s; %d faults, %d of them within the snapshot or the large transaction\n",
		s.name, c.seen.Load(), result, c.faults.Load(), c.inPhase.Load())
	return nil
}

// last is the id of a row that follows all other changes.
func (c *crashRun) last() int { return 2*c.rows + 1 }

func (c *crashRun) drive(ctx context.Context, to *target) error {
	captured := func(least int) (n int, err error) {
		err = launcher.Retry(ctx, func() error {
			if n = int(c.seen.Load()); n < least {
				return fmt.Errorf("the topic has %d changes, want %d", n, least)
			}
			return nil
		})
		return n, err
	}
	for _, end := range []int{c.rows, 2 * c.rows} {
		var sides errgroup.Group
		sides.Go(func() error {
			return c.attack(end, captured, []*launcher.Process{c.worker}, []*launcher.Process{&c.source.Process}, c.brokers)
		})
		if to != nil {
			written := func(least int) (int, error) { return to.await(ctx, "SELECT max(id) FROM items", least) }
			sides.Go(func() error {
				return c.attack(end, written, []*launcher.Process{&to.Process}, []*launcher.Process{to.worker})
			})
		}
		err := sides.Wait()
		if err == nil && end == c.rows {
			err = launcher.Retry(ctx, func() error { return c.source.load(ctx, "klamm", "items", c.rows+1, 2*c.rows) })
		}
		if err != nil {
			return err
		}
	}
	return c.source.exec(ctx, "klamm", fmt.Sprint("UPDATE items SET n = 'new' WHERE id % 2 = 0 AND id <= ", c.rows*3/4),
		fmt.Sprint("DELETE FROM items WHERE id % 8 = 1 AND id <= ", c.rows), fmt.Sprintf("INSERT INTO items VALUES (%d, 'last')", c.last()))
}

// attack runs the faults of the phase that ends with the row end. reach waits until a number of rows has come through.
func (c *crashRun) attack(end int, reach func(least int) (int, error), groups ...[]*launcher.Process) error {
	last, err := reach(end - c.rows + 1)
	if err != nil {
		return err
	}
	during := func() error {
		if c.faults.Add(1); last < end {
			c.inPhase.Add(1)
		}
		time.Sleep(time.Second)
		return nil
	}
	// Each fault waits until the rows flow again.
	after := func() (err error) {
		if last, err = reach(0); err == nil {
			last, err = reach(min(last+c.rows/40, end))
		}
		return err
	}
	if err := launcher.Attack(rand.New(rand.NewPCG(c.seed, uint64(end))), during, after, groups...); err != nil {
		return err
	}
	for last < end && err == nil {
		err = after()
	}
	return err
}

// checkTopic expects the new rows in order, and then the other changes in any order.
func (c *crashRun) checkTopic(ctx context.Context, pattern string) error {
	open := map[int]string{}
	for id := 1; id <= c.rows; id++ {
		if id%8 == 1 {
			open[id] = "d"
		} else if id%2 == 0 && id <= c.rows*3/4 {
			open[id] = "u"
		}
	}
	return c.consume(ctx, pattern, func(record *kgo.Record) (bool, error) {
		var key struct{ Payload struct{ ID int } }
		_ = json.Unmarshal(record.Key, &key)
		id, n, want := key.Payload.ID, int(c.seen.Add(1)), ""
		switch {
		case n <= c.rows && id == n:
			want = "r"
		case n <= 2*c.rows && id == n, id == c.last() && len(open) == 0:
			want = "c"
		case n > 2*c.rows:
			want = open[id]
			delete(open, id)
		}
		if !slices.ContainsFunc(record.Headers, func(h kgo.RecordHeader) bool { return h.Key == "__op" && string(h.Value) == want }) {
			return false, fmt.Errorf("change %d is unexpected: offset %d holds %s with %s", n, record.Offset, record.Key, record.Headers)
		}
		return id == c.last(), nil
	})
}
