//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// recordsInTransaction are spread over all partitions. Each has about 6 kB.
const recordsInTransaction = 12

// library is a client library at work on a topic of its name. It obeys lines on its standard input:
//
//	start      write numbered transactions, abort every third, and follow the topic in a group of the same name.
//	           It reports "committed N" or "aborted N". Record I of transaction N has the key N:I.
//	write      the same without the group. Only librdkafka has it.
//	stop       end both, and report "stopped".
//	sum TOPIC  read the committed records from offset 0 to the end, and report "sum TOPIC COUNT:CRC ...", with a pair
//	           for each partition. It fails if it is told that an offset is out of range.
//
// Any other line of its output is a failure.
type library struct {
	name  string
	cmd   *exec.Cmd
	input io.Writer
	ended chan struct{} // closed at the end of its output

	mu        sync.Mutex // guards what follows
	committed map[int]bool
	stopped   bool
	asked     int // for sums
	sums      []string
	failures  []string
}

// startLibrary starts a client, which the caller must close.
func startLibrary(dir, bootstrap, name string, command []string) (*library, error) {
	log, err := os.Create(filepath.Join(dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()

	args := []string{bootstrap, name, strconv.Itoa(partitions), strconv.Itoa(recordsInTransaction)}
	l := &library{name: name, ended: make(chan struct{}), committed: map[int]bool{}}
	l.cmd = exec.Command(command[0], slices.Concat(command[1:], args)...)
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
		l.note("the process has ended")
	}()
	return l, nil
}

func (l *library) close() {
	_ = l.cmd.Process.Kill() // it may have ended
	<-l.ended
	_ = l.cmd.Wait()
}

func (l *library) note(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	word, rest, _ := strings.Cut(line, " ")
	switch word {
	case "committed":
		number, _ := strconv.Atoi(rest)
		l.committed[number] = true
	case "aborted":
	case "stopped":
		l.stopped = true
	case "sum":
		l.sums = append(l.sums, rest)
	default:
		l.failures = append(l.failures, line)
	}
}

// tell sends a command. If the process has ended, the next wait says so.
func (l *library) tell(command string) { _, _ = fmt.Fprintln(l.input, command) }

func (l *library) askForSum(topic string) {
	l.mu.Lock()
	l.asked++
	l.mu.Unlock()
	l.tell("sum " + topic)
}

// await waits until done, which runs under the lock, reports true, or until the client fails.
func (l *library) await(ctx context.Context, what string, done func() bool) error {
	var failure error
	err := launcher.Retry(ctx, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.failures != nil {
			failure = fmt.Errorf("%s: %s", l.name, l.failures[0])
		} else if !done() {
			return fmt.Errorf("%s does not %s", l.name, what)
		}
		return nil
	})
	return errors.Join(err, failure)
}

// awaitCommits waits for some more transactions.
func (l *library) awaitCommits(ctx context.Context, more int) error {
	l.mu.Lock()
	goal := len(l.committed) + more
	l.mu.Unlock()
	return l.await(ctx, "commit", func() bool { return len(l.committed) >= goal })
}

// commits returns the numbers of the committed transactions, in order.
func (l *library) commits() []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.committed))
}

func (l *library) stop(ctx context.Context) error {
	l.tell("stop")
	return l.await(ctx, "stop", func() bool {
		stopped := l.stopped
		l.stopped = false
		return stopped
	})
}

// takeSums returns the sums that it was asked for since the last call.
func (l *library) takeSums(ctx context.Context) (sums []string, err error) {
	err = l.await(ctx, "read to the end", func() bool {
		if len(l.sums) < l.asked {
			return false
		}
		sums = l.sums
		l.sums = nil
		l.asked = 0
		return true
	})
	return sums, err
}
