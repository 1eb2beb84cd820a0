//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/interop/internal/procs"
)

// crash captures half of the rows with the snapshot and half from one COPY. In each half it kills and pauses the worker, a broker
// and the database. The topic must have each row once, in order.
func (r *rig) crash(ctx context.Context) error {
	half := r.rows / 2
	err := errors.Join(r.exec(ctx, "klamm", "CREATE TABLE items (id int PRIMARY KEY, n text)"), r.copyIn(ctx, "klamm", "items", 1, half))
	if err != nil {
		return err
	}
	// Small batches keep the worker from finishing between two faults.
	path, err := r.writeProperties("crashes", r.connector("crashes", "klamm", fmt.Sprint("max.batch.size=", max(1, half/1000)),
		"value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false"))
	worker := &procs.Process{Log: path + ".log"}
	worker.Args = []string{r.klamm, "connect", "run", path, "-b", r.bootstrap, "--listen", "", "--timeout", "3m"}
	if err := errors.Join(err, worker.Start()); err != nil {
		return err
	}
	defer worker.Kill()
	seen, result := make(chan int, 1), make(chan error, 1)
	go func() { result <- r.checkOrder(ctx, half, seen) }()
	// Each fault waits until the rows flow again. The faults are over early if the rows are.
	reach := func(least int) (int, error) {
		for {
			select {
			case id := <-seen:
				if id >= least {
					return id, nil
				}
			case err := <-result:
				result <- err
				return 2 * half, err
			}
		}
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for _, end := range []int{half, 2 * half} {
		last, err := reach(end - half + 1)
		during := func() error {
			time.Sleep(time.Second)
			return nil
		}
		after := func() (err error) {
			if last < end {
				last, err = reach(min(last+half/20, end))
			}
			return err
		}
		if err == nil && last >= end {
			err = errors.New("the rows were copied before the first fault; use more")
		}
		groups := [][]*procs.Process{{worker}, {&r.postgres}, r.brokers}
		if err := errors.Join(err, procs.Attack(rng, during, after, groups...)); err != nil {
			return err
		}
		if end == half {
			for last < half && err == nil {
				last, err = reach(half)
			}
			load := func() error { return r.copyIn(ctx, "klamm", "items", half+1, 2*half) }
			if err := errors.Join(err, procs.Retry(ctx, load)); err != nil {
				return err
			}
		}
	}
	if err := <-result; err != nil {
		return err
	}
	fmt.Println("ok crashes", 2*half, "rows")
	return nil
}

// checkOrder reads all rows, and keeps the latest id in seen.
func (r *rig) checkOrder(ctx context.Context, half int, seen chan int) error {
	next := 1
	return r.consume(ctx, `^crashes\.public\.items$`, func(record *kgo.Record) (bool, error) {
		var event struct {
			After struct{ ID int }
			Op    string
		}
		if err := json.Unmarshal(record.Value, &event); err != nil || event.After.ID != next || (event.Op == "r") != (next <= half) {
			return false, fmt.Errorf("offset %d holds %s, where row %d belongs", record.Offset, record.Value, next)
		}
		select {
		case <-seen:
		default:
		}
		seen <- next
		next++
		return next > 2*half, nil
	})
}
