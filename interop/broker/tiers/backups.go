//go:build unix

package main

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// librdkafka writes the tiered topic input, and Totals.java turns that into output, which is not tiered.
const (
	input  = "librdkafka"
	output = "totals"
)

// backupTrial takes restore points while transactions run, and restores each into a new cluster.
type backupTrial struct {
	*trial
	classes string // of Kafka Streams
	writer  *library
	streams *launcher.Process
	taken   []takenPoint
}

// takenPoint is a point with the transactions that it must have, and the last one that it may have.
type takenPoint struct {
	name     string
	required []int
	last     int
}

func (t *backupTrial) steps() []step {
	steps := []step{{"backups/start", t.start}, {"backups/points", t.takePoints}}
	for i := range t.points {
		restore := func(ctx context.Context) error { return t.restorePoint(ctx, t.taken[i]) }
		steps = append(steps, step{fmt.Sprintf("backups/restore-%d", i+1), restore})
	}

	unchanged := func(ctx context.Context) error { return t.store.checkUnchanged(ctx, t.oldID+"/", t.oldKeys) }
	return append(steps, step{"backups/drill", unchanged})
}

// start returns once the application has written results.
func (t *backupTrial) start(ctx context.Context) (err error) {
	if err := t.store.process.Start(); err != nil {
		return err
	}
	if t.cluster, err = startCluster(ctx, filepath.Join(t.dir, "old"), t.port, t.store); err != nil {
		return err
	}
	if err := t.store.awaitBucket(ctx); err != nil {
		return err
	}

	if err := t.cluster.createTopic(ctx, input); err != nil {
		return err
	}
	_, err = t.cluster.klamm(ctx, "topic", "create", output, "-p", strconv.Itoa(partitions), "-r", "3",
		"-c", points.KeyInclude+"=true")
	if err != nil {
		return err
	}

	if err := t.startClients(ctx); err != nil {
		return err
	}
	return launcher.Retry(ctx, func() error {
		results, err := t.results(ctx)
		if err == nil && len(results) < recordsInTransaction {
			return fmt.Errorf("the application has results for only %d keys", len(results))
		}
		return err
	})
}

func (t *backupTrial) startClients(ctx context.Context) error {
	classes, err := launcher.KafkaClassPath(ctx, "streams")
	if err != nil {
		return fmt.Errorf("find Kafka Streams: %w", err)
	}
	t.classes = classes

	commands, err := launcher.ClientCommands(ctx, "", "interop/broker/tiers/transactions.py")
	if err != nil {
		return err
	}
	if t.writer, err = startLibrary(t.dir, t.cluster.bootstrap, input, commands[input]); err != nil {
		return err
	}
	t.libraries = append(t.libraries, t.writer)

	t.writer.tell("write")
	return t.startStreams("old")
}

// startStreams starts the application without local state.
func (t *backupTrial) startStreams(name string) error {
	t.streams = &launcher.Process{
		Args: []string{
			"java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
			"-cp", t.classes, "interop/broker/tiers/Totals.java",
			t.cluster.bootstrap, input, output, filepath.Join(t.dir, name, "state"),
		},
		Log: filepath.Join(t.dir, name, "streams.log"),
	}
	return t.streams.Start()
}

func (t *backupTrial) stopStreams() {
	if t.streams != nil {
		t.streams.Kill()
	}
}

// takePoints ends with the loss of the cluster.
func (t *backupTrial) takePoints(ctx context.Context) (err error) {
	for range t.points {
		if err := t.writer.awaitCommits(ctx, 10); err != nil {
			return err
		}

		point := takenPoint{required: t.writer.commits()}
		said, err := t.cluster.klamm(ctx, "backup", "create", "-q", "-o", "name")
		if err != nil {
			return err
		}
		point.name = strings.TrimSpace(said)

		// The next commit may have been under way.
		if err := t.writer.awaitCommits(ctx, 1); err != nil {
			return err
		}
		point.last = slices.Max(t.writer.commits())
		t.taken = append(t.taken, point)
	}

	if err := t.writer.stop(ctx); err != nil {
		return err
	}
	if _, err := t.cluster.klamm(ctx, "backup", "verify", t.taken[0].name); err != nil {
		return err
	}

	t.oldID = t.cluster.id
	t.stopStreams()
	t.cluster.kill()
	return nil
}

// restorePoint checks the input of a new cluster, lets the clients go on, and compares the results with the input.
func (t *backupTrial) restorePoint(ctx context.Context, point takenPoint) (err error) {
	t.stopStreams()
	t.cluster.kill()
	if t.cluster, err = startCluster(ctx, filepath.Join(t.dir, point.name), t.port, t.store); err != nil {
		return err
	}

	if t.oldKeys == nil { // only now have the old nodes' last requests surely ended
		if t.oldKeys, err = t.store.list(ctx, t.oldID+"/"); err != nil {
			return err
		}
	}
	if _, err := t.cluster.klamm(ctx, "cluster", "restore", "--from-store="+t.oldID, "--at", point.name); err != nil {
		return err
	}
	if err := t.startStreams(point.name); err != nil {
		return err
	}

	restored, err := t.checkInput(ctx, point)
	if err != nil {
		return fmt.Errorf("the input of point %s: %w", point.name, err)
	}
	added, err := t.writeMore(ctx)
	if err != nil {
		return err
	}

	want := totalsOf(slices.Concat(restored, added))
	return launcher.Retry(ctx, func() error { return t.checkResults(ctx, want) })
}

// checkInput expects the first committed transactions, each of them whole, and returns their numbers.
func (t *backupTrial) checkInput(ctx context.Context, point takenPoint) ([]int, error) {
	found, err := t.cluster.read(ctx, input)
	if err != nil {
		return nil, err
	}

	committed := t.writer.commits()
	committed = committed[:min(len(committed), len(found.keys)/recordsInTransaction)]
	if len(committed) < len(point.required) || slices.Max(committed) > point.last {
		return nil, fmt.Errorf("it has %d records, but %d transactions were committed before it, and none above %d",
			len(found.keys), len(point.required), point.last)
	}

	expected := map[int]bool{}
	for _, number := range committed {
		expected[number] = true
	}
	return committed, found.checkTransactions(expected)
}

// writeMore returns the numbers of some new transactions.
func (t *backupTrial) writeMore(ctx context.Context) ([]int, error) {
	before := len(t.writer.commits())
	t.writer.tell("write")
	if err := t.writer.awaitCommits(ctx, 5); err != nil {
		return nil, err
	}
	if err := t.writer.stop(ctx); err != nil {
		return nil, err
	}
	return t.writer.commits()[before:], nil
}

// totalsOf returns the values that the application writes for each key.
func totalsOf(transactions []int) (values []string) {
	sum := 0
	for i, number := range transactions {
		sum += number
		values = append(values, fmt.Sprintf("%d:%d", i+1, sum))
	}
	return values
}

// results returns the committed values of the output, by key.
func (t *backupTrial) results(ctx context.Context) (map[string][]string, error) {
	results := map[string][]string{}
	err := t.cluster.each(ctx, output, func(r *kgo.Record) {
		results[string(r.Key)] = append(results[string(r.Key)], string(r.Value))
	})
	return results, err
}

func (t *backupTrial) checkResults(ctx context.Context, want []string) error {
	results, err := t.results(ctx)
	if err != nil {
		return err
	}
	if len(results) != recordsInTransaction {
		return fmt.Errorf("the results have the keys %v", slices.Sorted(maps.Keys(results)))
	}

	for key, got := range results {
		if !slices.Equal(got, want) {
			return fmt.Errorf("the results for key %s are\n%v\ninstead of\n%v", key, got, want)
		}
	}
	return nil
}
