//go:build unix

// Command tiers tests tiered storage on a real store. Java and librdkafka write and read with transactions, while nodes
// and the store are killed and paused. Then all log directories are deleted, and a new cluster is restored.
//
// With -points, it tests restore points instead. They are taken while librdkafka and Kafka Streams run transactions, and
// each is restored into a new cluster, where the results must be exact.
//
// It prints a line `ok NAME ...` for each step, or `FAIL NAME: why`.
package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// trial is one run on one store.
type trial struct {
	name            string
	port            int
	seed            uint64
	rounds, objects int
	points          int
	outage          time.Duration

	dir       string
	store     *store
	cluster   *cluster
	libraries []*library
	topics    []string // also the names of the libraries and their groups

	// These describe the lost cluster.
	oldID   string
	oldKeys []string
	sums    map[string]string
	offsets map[string]int64
}

func main() {
	var t trial
	flag.StringVar(&t.name, "store", "minio", "minio or seaweedfs")
	flag.IntVar(&t.port, "port", 22300, "the first of fourteen ports")
	flag.Uint64Var(&t.seed, "seed", 1, "chooses the nodes that fail")
	flag.IntVar(&t.rounds, "rounds", 1, "how often a node and the store are each killed and paused")
	flag.IntVar(&t.objects, "objects", 10, "how many objects the check of the store lists")
	flag.IntVar(&t.points, "points", 0, "test this many restore points instead")
	flag.DurationVar(&t.outage, "outage", time.Second, "how long each fault lasts")
	flag.Parse()

	launcher.Main("tiers-"+t.name, t.run)
}

func (t *trial) run(ctx context.Context, dir string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 14*time.Minute)
	defer cancel()

	t.dir = dir
	if t.store, err = newStore(t.name, dir, t.port+6); err != nil {
		return err
	}
	defer t.close()

	steps := t.steps()
	if t.points > 0 {
		backups := &backupTrial{trial: t}
		defer backups.stopStreams()
		steps = backups.steps()
	}

	for _, step := range steps {
		began := time.Now()
		if err := step.do(ctx); err != nil {
			return fmt.Errorf("%s, with seed %d: %w", step.name, t.seed, err)
		}
		fmt.Printf("ok %s/%s after %.1f s\n", t.name, step.name, time.Since(began).Seconds())
	}
	return nil
}

// step is a part of a trial that is reported by itself.
type step struct {
	name string
	do   func(context.Context) error
}

func (t *trial) steps() []step {
	return []step{
		{"start", t.start},
		{"faults", t.attack},
		{"records", t.finishWriting},
		{"health", t.checkHealth},
		{"loss", t.loseAllDisks},
		{"restore", t.restore},
		{"checksums", t.compareRecords},
		{"offsets", t.compareOffsets},
		{"continue", t.writeAgain},
		{"drill", func(ctx context.Context) error { return t.store.checkUnchanged(ctx, t.oldID+"/", t.oldKeys) }},
		{"answers", func(ctx context.Context) error { return t.store.checkAnswers(ctx, t.objects) }},
	}
}

func (t *trial) close() {
	for _, l := range t.libraries {
		l.close()
	}
	if t.cluster != nil {
		t.cluster.kill()
	}
	t.store.process.Kill()
}

// start starts the nodes before the store answers, and waits until the first records have left the disks.
func (t *trial) start(ctx context.Context) (err error) {
	if err := t.store.process.Start(); err != nil {
		return err
	}
	if t.cluster, err = startCluster(ctx, filepath.Join(t.dir, "old"), t.port, t.store); err != nil {
		return err
	}
	commands, err := launcher.ClientCommands(ctx,
		"interop/broker/tiers/Transactions.java", "interop/broker/tiers/transactions.py")
	if err != nil {
		return err
	}

	t.topics = slices.Sorted(maps.Keys(commands))
	for _, name := range t.topics {
		if err := t.cluster.createTopic(ctx, name); err != nil {
			return err
		}
		l, err := startLibrary(t.dir, t.cluster.bootstrap, name, commands[name])
		if err != nil {
			return err
		}
		t.libraries = append(t.libraries, l)
		l.tell("start")
	}

	if err := t.store.awaitBucket(ctx); err != nil {
		return err
	}
	if err := t.awaitCommits(ctx); err != nil {
		return err
	}
	return t.cluster.awaitTiers(ctx, t.topics, "leave the disk", func(p tiers.Partition) bool {
		return p.LocalStart > 0
	})
}

func (t *trial) awaitCommits(ctx context.Context) error {
	for _, l := range t.libraries {
		if err := l.awaitCommits(ctx, 5); err != nil {
			return err
		}
	}
	return nil
}

// attack has the libraries start to read from offset 0 during each fault. Without the store, they must still commit.
func (t *trial) attack(ctx context.Context) error {
	rng := rand.New(rand.NewPCG(t.seed, 0))
	duringAny := func() error {
		for _, l := range t.libraries {
			l.askForSum(t.topics[rng.IntN(len(t.topics))])
		}
		time.Sleep(t.outage)
		return ctx.Err()
	}
	duringStore := func() error {
		if err := duringAny(); err != nil {
			return err
		}
		return t.awaitCommits(ctx)
	}

	for range t.rounds {
		afterNode := func() error { return t.awaitCommits(ctx) }
		if err := launcher.Attack(rng, duringAny, afterNode, t.cluster.nodes); err != nil {
			return err
		}
		afterStore := func() error { return t.store.awaitBucket(ctx) }
		if err := launcher.Attack(rng, duringStore, afterStore, []*launcher.Process{t.store.process}); err != nil {
			return err
		}
	}
	return nil
}

// finishWriting stops the libraries, and checks the records and what the libraries have read of them.
func (t *trial) finishWriting(ctx context.Context) error {
	contents := map[string]*content{}
	t.sums = map[string]string{}
	for _, l := range t.libraries {
		if err := l.stop(ctx); err != nil {
			return err
		}
	}

	for _, l := range t.libraries {
		err := launcher.Retry(ctx, func() (err error) { // the last markers may be on their way
			if contents[l.name], err = t.cluster.read(ctx, l.name); err != nil {
				return err
			}
			return contents[l.name].checkTransactions(l.committed)
		})
		if err != nil {
			return fmt.Errorf("topic %s: %w", l.name, err)
		}
		t.sums[l.name] = contents[l.name].sum()
	}

	return t.eachSum(ctx, func(topic, sum string) error { return contents[topic].checkPrefix(sum) })
}

// eachSum checks the sums that the libraries were asked for.
func (t *trial) eachSum(ctx context.Context, check func(topic, sum string) error) error {
	for _, l := range t.libraries {
		sums, err := l.takeSums(ctx)
		if err != nil {
			return err
		}
		for _, line := range sums {
			topic, sum, _ := strings.Cut(line, " ")
			if err := check(topic, sum); err != nil {
				return fmt.Errorf("%s reading %s: %w", l.name, topic, err)
			}
		}
	}
	return nil
}

func (t *trial) checkHealth(ctx context.Context) error {
	uploaded := func(p tiers.Partition) bool { return p.TieredEnd == p.End }
	if err := t.cluster.awaitTiers(ctx, t.topics, "upload everything", uploaded); err != nil {
		return err
	}
	_, err := t.cluster.klamm(ctx, "cluster", "health", "--wait", "--min-free", "0", "--timeout", "3m")
	return err
}

func (t *trial) loseAllDisks(ctx context.Context) (err error) {
	if t.offsets, err = t.cluster.offsets(ctx, t.topics); err != nil {
		return err
	}
	if len(t.offsets) != len(t.topics)*partitions {
		return fmt.Errorf("the groups have only the offsets %v", t.offsets)
	}
	if err := t.cluster.awaitSnapshots(ctx, t.offsets); err != nil {
		return err
	}
	if _, err := t.cluster.klamm(ctx, "backup", "create"); err != nil {
		return err
	}

	t.oldID = t.cluster.id
	t.cluster.kill()
	for _, node := range launcher.Loopback(filepath.Join(t.dir, "old", "brokers"), t.port, 3) {
		if err := os.RemoveAll(node.Data); err != nil {
			return err
		}
	}

	if t.cluster, err = startCluster(ctx, filepath.Join(t.dir, "new"), t.port, t.store); err != nil {
		return err
	}
	t.oldKeys, err = t.store.list(ctx, t.oldID+"/")
	return err
}

// restore knows nothing of the old cluster but its store.
func (t *trial) restore(ctx context.Context) error {
	listed, err := t.cluster.klamm(ctx, "cluster", "stored", "-o", "name")
	if err != nil {
		return err
	}
	if !slices.Contains(strings.Fields(listed), t.oldID) {
		return fmt.Errorf("cluster %s is not among the stored ones: %s", t.oldID, listed)
	}

	for _, more := range [][]string{{"--dry-run"}, nil, nil} { // the second restore finds nothing to do
		if _, err := t.cluster.klamm(ctx,
			append([]string{"cluster", "restore", "--from-store", t.oldID}, more...)...); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) compareRecords(ctx context.Context) error {
	same := func(topic, sum string) error {
		if sum != t.sums[topic] {
			return fmt.Errorf("the sums of %s were %s, and are %s", topic, t.sums[topic], sum)
		}
		return nil
	}

	for _, topic := range t.topics {
		for _, l := range t.libraries {
			l.askForSum(topic)
		}
		found, err := t.cluster.read(ctx, topic)
		if err != nil {
			return err
		}
		if err := same(topic, found.sum()); err != nil {
			return err
		}
	}
	return t.eachSum(ctx, same)
}

func (t *trial) compareOffsets(ctx context.Context) error {
	offsets, err := t.cluster.offsets(ctx, t.topics)
	if err == nil && !maps.Equal(offsets, t.offsets) {
		return fmt.Errorf("they were %v, and are %v", t.offsets, offsets)
	}
	return err
}

// writeAgain shows that new transactions mix up nothing with the old ones, whose producers the cluster never knew.
func (t *trial) writeAgain(ctx context.Context) error {
	for _, l := range t.libraries {
		l.tell("start")
	}
	if err := t.awaitCommits(ctx); err != nil {
		return err
	}
	if err := t.finishWriting(ctx); err != nil {
		return err
	}
	return t.checkHealth(ctx)
}
