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
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// Java, librdkafka and franz-go each have a producer with its default partitioner, and a group with the client's name that
// starts at the end of a partition without an offset. Only their intervals are shorter than the defaults. The producer writes
// each line of its input, "CLIENT KEY NUMBER", with that key. The consumer prints the partition and the value of each record.

const (
	growingTopic  = "growing"
	oldPartitions = 2
	newPartitions = 6
	keyCount      = 40
)

var growthClients = []string{"java", "librdkafka", "franz-go"}

// source is the records of one producer with one key.
type source struct {
	producer string
	key      int
}

// orderOracle checks that each group gets the numbers of each source without a gap, and so in order.
type orderOracle struct {
	mu         sync.Mutex                // guards what follows
	last       map[string]map[source]int // by group
	partitions map[source]map[int]bool
	faults     []error
}

// read checks the lines of a consumer until they end.
func (o *orderOracle) read(group string, lines io.Reader) {
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		o.check(group, scanner.Text())
	}
}

func (o *orderOracle) check(group, line string) {
	o.mu.Lock()
	defer o.mu.Unlock()

	var from source
	var partition, number int
	if _, err := fmt.Sscan(line, &partition, &from.producer, &from.key, &number); err != nil {
		o.faults = append(o.faults, fmt.Errorf("%s has printed %q", group, line))
		return
	}

	last := o.last[group][from]
	if number > last+1 { // a rebalance may repeat records
		o.faults = append(o.faults, fmt.Errorf("group %s got %d after %d for %+v, in partition %d",
			group, number, last, from, partition))
	}
	o.last[group][from] = max(last, number)

	if o.partitions[from] == nil {
		o.partitions[from] = map[int]bool{}
	}
	o.partitions[from][partition] = true
}

// has reports whether every group has got a number of every source.
func (o *orderOracle) has(number int) (bool, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	complete := 0
	for _, numbers := range o.last {
		for _, last := range numbers {
			if last >= number {
				complete++
			}
		}
	}
	return complete == len(growthClients)*len(growthClients)*keyCount, errors.Join(o.faults[:min(len(o.faults), 3)]...)
}

// checkParents checks that each key has stayed or has moved to a child of its partition, and that each client has moved some.
func (o *orderOracle) checkParents() error {
	o.mu.Lock()
	defer o.mu.Unlock()

	moved := map[string]bool{}
	for from, partitions := range o.partitions {
		for partition := range partitions {
			if len(partitions) > 2 || !partitions[partition%oldPartitions] || partitions[0] && partitions[1] {
				return fmt.Errorf("%+v was in the partitions %v", from, partitions)
			}
			if partition >= oldPartitions {
				moved[from.producer] = true
			}
		}
	}

	if len(moved) != len(growthClients) {
		return fmt.Errorf("only these clients have used the new partitions: %v", moved)
	}
	return nil
}

// growth is one run of checkGrowth.
type growth struct {
	oracle  orderOracle
	inputs  map[string]io.Writer // of the producers
	written int                  // the last number
}

// checkGrowth adds partitions while three clients write, and three read.
func (c *cluster) checkGrowth(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()

	if err := c.createTopics(ctx, growingTopic, oldPartitions); err != nil {
		return err
	}

	g := &growth{inputs: map[string]io.Writer{}}
	g.oracle.last = map[string]map[source]int{}
	g.oracle.partitions = map[source]map[int]bool{}
	for _, name := range growthClients {
		g.oracle.last[name] = map[source]int{}
	}

	if err := g.startFranz(ctx, c.bootstrap, &running); err != nil {
		return err
	}
	if err := g.startOthers(ctx, c.bootstrap, &running); err != nil {
		return err
	}

	g.write()
	if err := g.awaitAll(ctx); err != nil {
		return err
	}

	added := make(chan error, 1)
	running.Go(func() {
		added <- c.command(ctx, "topic", "add-partitions", growingTopic, "--to", strconv.Itoa(newPartitions), "--wait")
	})
	for len(added) == 0 {
		g.write()
		time.Sleep(200 * time.Millisecond)
	}
	if err := <-added; err != nil {
		return err
	}

	g.write()
	if err := errors.Join(g.awaitAll(ctx), g.oracle.checkParents()); err != nil {
		return err
	}

	fmt.Printf("ok growth: three groups got %d records of each key and producer in order\n", g.written)
	return nil
}

// write gives each producer the next number for each key.
func (g *growth) write() {
	g.written++
	for name, input := range g.inputs {
		for key := range keyCount {
			_, _ = fmt.Fprintln(input, name, key, g.written) // if the producer has ended, awaitAll misses its records
		}
	}
}

func (g *growth) awaitAll(ctx context.Context) error {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if complete, err := g.oracle.has(g.written); complete || err != nil {
			return err
		}
	}
	return fmt.Errorf("not every group has got number %d of every key", g.written)
}

// startFranz also gives all groups their offsets in the old partitions.
func (g *growth) startFranz(ctx context.Context, bootstrap string, running *sync.WaitGroup) error {
	const name = "franz-go"
	common := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.MetadataMinAge(time.Second),
		kgo.MetadataMaxAge(3 * time.Second),
	}

	producer, err := kgo.NewClient(append(common, kgo.DefaultProduceTopic(growingTopic), kgo.ProducerLinger(500*time.Millisecond))...)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, producer.Close)
	g.inputs[name] = franzInput{ctx: ctx, producer: producer, oracle: &g.oracle}

	var starts kadm.Offsets
	for partition := range int32(oldPartitions) {
		starts.AddOffset(growingTopic, partition, 0, -1)
	}
	for _, group := range growthClients {
		for kadm.NewClient(producer).CommitAllOffsets(ctx, group, starts) != nil && ctx.Err() == nil {
			time.Sleep(100 * time.Millisecond) // the coordinator may be loading
		}
	}

	consumer, err := kgo.NewClient(append(common, kgo.ConsumerGroup(name), kgo.ConsumeTopics(growingTopic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.AutoCommitInterval(500*time.Millisecond))...)
	if err != nil {
		return err
	}

	running.Go(func() {
		defer consumer.Close()
		for ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				g.oracle.check(name, fmt.Sprintf("%d %s",
					r.Partition, r.Value))
			})
		}
	})
	return nil
}

// franzInput produces each line that is written to it.
type franzInput struct {
	ctx      context.Context
	producer *kgo.Client
	oracle   *orderOracle
}

// Write implements io.Writer.
func (in franzInput) Write(line []byte) (int, error) {
	value := strings.TrimSpace(string(line))
	in.producer.Produce(in.ctx, kgo.KeyStringRecord(strings.Fields(value)[1], value), func(_ *kgo.Record, err error) {
		if err != nil {
			in.oracle.check("franz-go", "failed "+err.Error())
		}
	})
	return len(line), nil
}

func (g *growth) startOthers(ctx context.Context, bootstrap string, running *sync.WaitGroup) error {
	commands, err := launcher.ClientCommands(ctx, "interop/broker/delays/KeyedRecords.java", "interop/broker/delays/keyed.py")
	if err != nil {
		return err
	}

	for name, command := range commands {
		client := exec.CommandContext(ctx, command[0], append(command[1:], bootstrap, growingTopic)...)
		client.Stderr = os.Stderr

		input, inputErr := client.StdinPipe()
		output, outputErr := client.StdoutPipe()
		if err := errors.Join(inputErr, outputErr, client.Start()); err != nil {
			return fmt.Errorf("start %s: %w", name, err)
		}

		g.inputs[name] = input
		running.Go(func() {
			g.oracle.read(name, output)
			_ = client.Wait() // it is killed in the end
		})
	}
	return nil
}
