//go:build unix

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// incrementalRun copies a table into MariaDB with an incremental snapshot, while rows change and the worker is killed.
type incrementalRun struct {
	*rig
	source *server
	target *target
	worker *worker
	name   string
	rows   int

	peakBytes     int64
	kills, writes int
}

// incremental checks that ten times the rows need no more memory, apart from what the garbage collector's timing adds.
func (r *rig) incremental(ctx context.Context, s *server) error {
	var peaks []int64
	for _, rows := range []int{r.rows / 10, r.rows} {
		run := &incrementalRun{rig: r, source: s, name: fmt.Sprintf("incremental_%s_%d", s.name, rows), rows: rows}
		began := time.Now()
		if err := run.run(ctx); err != nil {
			return err
		}

		peaks = append(peaks, run.peakBytes)
		fmt.Printf("ok %s equal tables after %d writes and %d kills, in %s; the worker's peak memory was %.1f MiB\n",
			run.name, run.writes, run.kills, time.Since(began).Round(time.Second), float64(run.peakBytes)/(1<<20))
	}

	if peaks[1] > peaks[0]+peaks[0]/10 {
		return fmt.Errorf("the larger table has needed %d bytes of memory, and the smaller %d", peaks[1], peaks[0])
	}
	return nil
}

func (c *incrementalRun) run(ctx context.Context) (err error) {
	s := c.source
	err = s.exec(ctx, "klamm", "DROP TABLE IF EXISTS items", "CREATE TABLE items (id int PRIMARY KEY, n text)")
	if err := errors.Join(err, s.load(ctx, "klamm", "items", 1, c.rows)); err != nil {
		return err
	}

	table := "klamm.items"
	if s.isPostgres() {
		table = "public.items"
	}

	// The target needs a port and a directory of its own, because the source may be MariaDB too.
	beside := *c.rig
	beside.port -= 2
	beside.dir, err = c.newDirectory(c.name)
	if err != nil {
		return err
	}
	c.target, err = beside.startTarget(ctx, c.name+"."+table)
	defer c.target.stop()
	if err != nil {
		return err
	}

	err = c.startCapture(ctx, table)
	defer c.worker.Kill()
	if err != nil {
		return err
	}

	writing, stopWriting := context.WithCancel(ctx)
	defer stopWriting()
	var writer errgroup.Group
	writer.Go(func() error { return c.write(ctx, writing.Done()) })

	err = c.killDuringSnapshot(ctx)
	stopWriting()
	if err := errors.Join(err, writer.Wait()); err != nil {
		return err
	}

	last := 3 * c.rows
	if err := s.exec(ctx, "klamm", fmt.Sprintf("INSERT INTO items VALUES (%d, 'last')", last)); err != nil {
		return err
	}
	return errors.Join(c.target.compare(ctx, s, last), c.measure())
}

// startCapture starts a connector without a first snapshot, and asks it for an incremental one.
func (c *incrementalRun) startCapture(ctx context.Context, table string) error {
	path, err := c.writeProperties(c.name, c.source.connector(c.name, "klamm", "snapshot.mode=no_data",
		"transforms=row", "transforms.row.type=io.debezium.transforms.ExtractNewRecordState",
		"transforms.row.delete.tombstone.handling.mode=delete-to-tombstone"))

	c.worker = &worker{url: fmt.Sprintf("http://127.0.0.1:%d", c.port+8)}
	c.worker.Log = path + ".log"
	c.worker.Args = []string{c.klamm, "connect", "run", path, "-b", c.bootstrap, "--listen", c.worker.url, "--timeout", "3m"}
	if err := errors.Join(err, c.worker.Start()); err != nil {
		return err
	}
	if err := c.worker.call(ctx, "GET", "/connectors/"+c.name+"/offsets", nil, `"server"`); err != nil {
		return err
	}

	command := exec.CommandContext(ctx, c.klamm, "connect", "snapshot", c.name, table, "--url", c.worker.url)
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("klamm connect snapshot: %w: %s", err, out)
	}
	return nil
}

// killDuringSnapshot returns when the snapshot is complete.
func (c *incrementalRun) killDuringSnapshot(ctx context.Context) error {
	const wanted = 3
	began := false
	for ctx.Err() == nil {
		running, done, err := c.progress(ctx)
		if err != nil || began && !running {
			if err == nil && c.kills == 0 {
				err = errors.New("the snapshot has ended before the first kill")
			}
			return err
		}

		began = began || running
		if c.kills < wanted && done > (c.kills+1)*c.rows/(wanted+2) {
			err := c.measure()
			c.worker.Kill()
			if err := errors.Join(err, c.worker.Start()); err != nil {
				return err
			}
			c.kills++
		}
		time.Sleep(100 * time.Millisecond)
	}
	return ctx.Err()
}

// progress reads from the offset whether the snapshot runs, and how many rows it has copied.
func (c *incrementalRun) progress(ctx context.Context) (running bool, done int, err error) {
	var answer struct {
		Offsets []struct{ Offset map[string]any }
	}
	err = launcher.Retry(ctx, func() error { return getJSON(ctx, c.worker.url+"/connectors/"+c.name+"/offsets", &answer) })

	for _, o := range answer.Offsets {
		text, ok := o.Offset["klamm.incremental_snapshot"].(string)
		if !ok {
			continue
		}

		var state struct {
			Done    int
			Failure string
		}
		if err := json.Unmarshal([]byte(text), &state); err != nil || state.Failure != "" {
			return false, 0, fmt.Errorf("the snapshot's state is %s", text)
		}
		return true, state.Done, nil
	}
	return false, 0, err
}

// write changes ranges of rows, deletes rows and moves them to other keys, until stop is closed.
func (c *incrementalRun) write(ctx context.Context, stop <-chan struct{}) error {
	rng := rand.New(rand.NewPCG(c.seed, uint64(c.rows)))
	return c.source.with(ctx, "klamm", func(conn *sql.Conn) error {
		for ; ; c.writes++ {
			select {
			case <-stop:
				return nil
			case <-time.After(5 * time.Millisecond):
			}

			statement := []string{
				"UPDATE items SET n = 'write %[2]d' WHERE id BETWEEN %[1]d AND %[1]d + 20",
				"DELETE FROM items WHERE id = %[1]d AND %[2]d >= 0",
				"UPDATE items SET id = -1 - %[2]d WHERE id = %[1]d",
				"UPDATE items SET id = %[3]d + 1 + %[2]d WHERE id = %[1]d",
			}[rng.IntN(4)]
			if _, err := conn.ExecContext(ctx, fmt.Sprintf(statement, 1+rng.IntN(c.rows), c.writes, c.rows)); err != nil {
				return err
			}
		}
	})
}

func (c *incrementalRun) measure() error {
	peak, err := c.worker.PeakMemory()
	c.peakBytes = max(c.peakBytes, peak)
	return err
}

func (r *rig) newDirectory(name string) (string, error) {
	dir := filepath.Join(r.dir, name)
	return dir, os.Mkdir(dir, 0o711)
}

func getJSON(ctx context.Context, url string, into any) error {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", url, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(into)
}
