//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// recordsPerSecond leaves two cores half idle. Without that room, a latency only says how long processes wait for a core.
	recordsPerSecond = 100
	recordBytes      = 1000
)

// load is one client library at work on a topic of its name. An idempotent producer writes records with the keys 0, 1, 2 and so
// on at a fixed rate, in turn to each partition. A member of a group reads them. Both have the library's default settings.
//
// The client reports in lines: "acked KEY MICROSECONDS" or "refused WHY" for each record, "read KEY" for each that the consumer
// gets, and "flushed" when its input has ended and the producer has all answers. A latency counts from when the record was due.
type load struct {
	name  string
	cmd   *exec.Cmd
	input io.Closer
	ended chan struct{} // closed at the end of its output

	mu        sync.Mutex      // guards what follows
	latencies []time.Duration // in the order of the acknowledgements
	read      map[int]bool
	refused   []string
	flushed   bool
}

// startLoad starts a client. The caller must close it.
func startLoad(c *cluster, name string, command []string) (*load, error) {
	log, err := os.Create(filepath.Join(c.Dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()

	args := slices.Concat(command[1:], []string{
		c.bootstrap, name, strconv.Itoa(partitions), strconv.Itoa(recordsPerSecond), strconv.Itoa(recordBytes),
	})
	l := &load{name: name, cmd: exec.Command(command[0], args...), ended: make(chan struct{}), read: map[int]bool{}}
	l.cmd.Stderr = log
	if l.input, err = l.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := l.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := l.cmd.Start(); err != nil {
		return nil, err
	}

	go func() {
		defer close(l.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			l.note(lines.Text())
		}
	}()
	return l, nil
}

func (l *load) close() {
	_ = l.cmd.Process.Kill() // it may have ended
	<-l.ended
	_ = l.cmd.Wait()
}

func (l *load) note(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	var key, micros int
	if _, err := fmt.Sscanf(line, "acked %d %d", &key, &micros); err == nil {
		l.latencies = append(l.latencies, time.Duration(micros)*time.Microsecond)
	} else if _, err := fmt.Sscanf(line, "read %d", &key); err == nil {
		l.read[key] = true
	} else if line == "flushed" {
		l.flushed = true
	} else {
		l.refused = append(l.refused, line)
	}
}

// acked returns how many records have been acknowledged.
func (l *load) acked() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.latencies)
}

// p99 returns the 99th percentile of the latencies in a range of the acknowledgements, or 0 if it is empty.
func (l *load) p99(from, to int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from == to {
		return 0
	}

	sorted := slices.Sorted(slices.Values(l.latencies[from:to]))
	return sorted[len(sorted)*99/100]
}

// awaitWarm waits until the consumer has read a few seconds' records, so that the start of a client is not measured.
func (l *load) awaitWarm(ctx context.Context) error {
	return launcher.Retry(ctx, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.read) < 4*recordsPerSecond {
			return fmt.Errorf("%s has read only %d records", l.name, len(l.read))
		}
		return nil
	})
}

// finish stops the producer, and waits until the consumer has read all its records.
func (l *load) finish(ctx context.Context) error {
	if err := l.input.Close(); err != nil {
		return err
	}

	err := launcher.Retry(ctx, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		switch {
		case len(l.refused) > 0:
			return nil
		case !l.flushed:
			return errors.New("the producer does not get all its answers")
		case len(l.read) != len(l.latencies):
			return fmt.Errorf("the consumer has read %d of %d records", len(l.read), len(l.latencies))
		}
		return nil
	})

	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.refused) > 0 {
		return fmt.Errorf("%d errors, the first: %s", len(l.refused), l.refused[0])
	}
	return err
}
