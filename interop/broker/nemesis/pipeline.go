//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A pipeline is one client library at work. An idempotent producer writes the numbers 0, 1, 2 and so on to a source
// topic, in turn to each partition. A member of a group copies them to the same partitions of a sink topic, in
// transactions that include its offsets. It aborts every fifth transaction and then repeats it, and starts again after
// any error.
//
// The client reports in lines: "acked PARTITION OFFSET VALUE" or "refused WHY" for each record, "committed" or "aborted" for each
// transaction, and "flushed" when its producer has stopped and has all answers.
type pipeline struct {
	client       client
	source, sink string
	flushed      chan struct{} // closed after that line
	ended        chan struct{} // closed when the client has ended

	mu                 sync.Mutex // guards what follows
	acked              map[string]position
	refused            []string
	committed, aborted int
}

// position is where a record is. An offset of -1 is unknown.
type position struct {
	partition int32
	offset    int64
}

// runPipelines runs a pipeline for each client while the attacks happen in turn, and prints a line for each.
func runPipelines(ctx context.Context, c *cluster, clients []client, plan []attack) error {
	plan = slices.Repeat(plan, c.o.rounds)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	producing, stop := context.WithCancel(ctx)
	defer stop()
	var all []*pipeline
	for _, cl := range clients {
		p, err := newPipeline(ctx, c, cl)
		if err != nil {
			return fmt.Errorf("%s: %w", cl.name, err)
		}
		all = append(all, p)
		running.Go(func() { p.run(ctx, producing, c) })
	}
	for _, a := range plan {
		if err := awaitProgress(ctx, all); err != nil {
			return fmt.Errorf("before %s: %w", a.name(), err)
		}
		if err := a.strike(ctx, c); err != nil {
			return err
		}
		fmt.Printf("after %s, all replicas are in sync\n", a.name())
	}
	if err := awaitProgress(ctx, all); err != nil {
		return fmt.Errorf("after the last fault: %w", err)
	}
	stop()
	var failed error
	for _, p := range all {
		if err := p.verify(ctx, c.addrs()); err != nil {
			fmt.Printf("FAIL %s: %s\n", p.client.name, oneLine(err))
			failed = errFailed
			continue
		}
		fmt.Printf("ok %s %s through %d faults, 0 lost, 0 duplicated\n", p.client.name, p, len(plan))
	}
	return failed
}

func newPipeline(ctx context.Context, c *cluster, cl client) (*pipeline, error) {
	p := &pipeline{
		client:  cl,
		source:  cl.name + "-source",
		sink:    cl.name + "-sink",
		flushed: make(chan struct{}),
		ended:   make(chan struct{}),
		acked:   map[string]position{},
	}
	durable := "1"
	for _, topic := range []string{p.source, p.sink} {
		if err := c.createTopic(ctx, topic, partitions, map[string]*string{"flush.messages": &durable}); err != nil {
			return nil, fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	return p, nil
}

// run runs the client until ctx ends. Its producer stops when producing ends.
func (p *pipeline) run(ctx, producing context.Context, c *cluster) {
	defer close(p.ended)
	log, err := os.Create(filepath.Join(c.o.dir, p.client.name+".log"))
	if err != nil {
		p.note("refused: " + err.Error())
		return
	}
	defer log.Close()
	lines, out := io.Pipe()
	go func() {
		err := p.client.run(ctx, job{addrs: c.addrs(), source: p.source, sink: p.sink, producing: producing, out: out, log: log})
		fmt.Fprintln(log, "the client has ended:", err)
		out.Close()
	}()
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		p.note(scanner.Text())
	}
}

// note takes a line that the client has written.
func (p *pipeline) note(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var at position
	var value string
	if _, err := fmt.Sscanf(line, "acked %d %d %s", &at.partition, &at.offset, &value); err == nil {
		p.acked[value] = at
		return
	}
	switch line {
	case "committed":
		p.committed++
	case "aborted":
		p.aborted++
	case "flushed":
		close(p.flushed)
	default:
		p.refused = append(p.refused, line)
	}
}

// counts returns how many records have been acknowledged, and how many transactions committed.
func (p *pipeline) counts() (acked, committed int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.acked), p.committed
}

// String returns what the client has done.
func (p *pipeline) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Sprintf("%d acknowledged and copied, %d transactions committed and %d aborted", len(p.acked), p.committed,
		p.aborted)
}

// awaitProgress waits until each client has had another record acknowledged and another transaction committed.
func awaitProgress(ctx context.Context, all []*pipeline) error {
	for _, p := range all {
		acked, committed := p.counts()
		err := retry(ctx, 3*time.Minute, func(context.Context) error {
			if a, c := p.counts(); a == acked || c == committed {
				return fmt.Errorf("%s stays at %s", p.client.name, p)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// verify checks that the source has each acknowledged record once, at its offset and in order, and that the sink has the same.
func (p *pipeline) verify(ctx context.Context, addrs []string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	select {
	case <-p.flushed:
	case <-p.ended:
		return errors.New("the client has ended early")
	case <-ctx.Done():
		return errors.New("the producer does not get all its answers")
	}
	acked, _ := p.counts()
	source, err := readCommitted(ctx, addrs, p.source, acked)
	if err != nil {
		return err
	}
	sink, err := readCommitted(ctx, addrs, p.sink, acked)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.refused) > 0 {
		return fmt.Errorf("%d errors, the first: %s", len(p.refused), p.refused[0])
	}
	for _, r := range slices.Concat(source[:]...) {
		if at, ok := p.acked[string(r.Value)]; !ok || at.offset >= 0 && at != (position{r.Partition, r.Offset}) {
			return fmt.Errorf("%s-%d has %s at offset %d, and acknowledged was %+v", r.Topic, r.Partition, r.Value, r.Offset, at)
		}
	}
	return errors.Join(checkSequence(source), checkSequence(sink))
}

// checkSequence returns an error unless each partition has its share of the numbers from 0 on, once and in order.
func checkSequence(records [partitions][]*kgo.Record) error {
	for partition, list := range records {
		for i, r := range list {
			if want := fmt.Sprint(i*partitions + partition); string(r.Value) != want {
				return fmt.Errorf("%s-%d has %s at offset %d, where %s belongs", r.Topic, partition, r.Value, r.Offset, want)
			}
		}
	}
	return nil
}

// readCommitted reads at least count committed records of a topic, and goes on until no more arrive for two seconds.
func readCommitted(ctx context.Context, addrs []string, topic string, count int) (records [partitions][]*kgo.Record, err error) {
	cl, err := kgo.NewClient(append(dial(addrs...),
		kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	if err != nil {
		return records, err
	}
	defer cl.Close()
	for read := 0; ; {
		poll, cancel := context.WithTimeout(ctx, 2*time.Second)
		fetched := cl.PollFetches(poll).Records()
		cancel()
		for _, r := range fetched {
			records[r.Partition] = append(records[r.Partition], r)
		}
		if read += len(fetched); len(fetched) == 0 && read >= count {
			return records, nil
		}
		if ctx.Err() != nil {
			return records, errors.Join(fmt.Errorf("%s has %d of %d records", topic, read, count), checkSequence(records))
		}
	}
}

// chooseClients returns the clients in a list of names that are separated by commas.
func chooseClients(names string) (chosen []client, err error) {
	known := []client{{"java", runJava}, {"librdkafka", runLibrdkafka}, {"franz-go", runFranzGo}}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(known, func(c client) bool { return c.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-clients: %q is unknown; choose among java, librdkafka and franz-go", name)
		}
		chosen = append(chosen, known[i])
	}
	return chosen, nil
}
