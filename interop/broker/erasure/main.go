//go:build unix

// Command erasure proves with real processes and files that klamm topic erase leaves nothing behind. The file suite describes it.
//
// It prints a line `ok NAME ...` for each step, or `FAIL NAME: why`.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/internal/testing/remains"
)

// trial is one run.
type trial struct {
	port int
	dir  string

	pair     *launcher.Pair
	restored launcher.Cluster

	// point is from before the erasure. inPoint and all are the other people's records at that time, and in the end.
	point        string
	inPoint, all []string
}

func main() {
	var t trial
	flag.IntVar(&t.port, "port", 22500, "the first of twenty ports")
	flag.Parse()

	launcher.Main("erasure", t.run)
}

func (t *trial) run(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()

	t.dir = dir
	defer t.close()

	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"start", t.start},
		{"copies", t.makeCopies},
		{"erase", t.eraseWithoutANode},
		{"restore", t.restore},
		{"return", t.bringNodeBack},
		{"failover", t.failOver},
		{"files", t.searchFiles},
	} {
		began := time.Now()
		if err := step.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Printf("ok %s after %.1f s\n", step.name, time.Since(began).Seconds())
	}
	return nil
}

func (t *trial) close() {
	if t.pair != nil {
		t.pair.Close()
	}
	if t.restored.Dir != "" {
		_ = launcher.Stop(t.restored.Dir, syscall.SIGKILL) // it fails only if it had to kill them
	}
}

// klamm runs a command, and returns its standard output.
func klamm(ctx context.Context, c launcher.Cluster, line string) (string, error) {
	var messages strings.Builder
	command := exec.CommandContext(ctx, c.Binary, append(strings.Fields(line), "-b", c.Bootstrap(), "--timeout", "2m")...)
	command.Stderr = &messages

	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("klamm %s: %w: %s", line, err, messages.String())
	}
	return string(out), nil
}

func runAll(ctx context.Context, c launcher.Cluster, lines ...string) error {
	for _, line := range lines {
		if _, err := klamm(ctx, c, line); err != nil {
			return err
		}
	}
	return nil
}

// properties only make the nodes work sooner. Deleted files keep their usual delay, which an erasure must not wait for.
func (t *trial) properties() []string {
	return []string{
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.root=" + filepath.Join(t.dir, "store"),
		points.KeyScope + "=all",
		tiering.KeySnapshotInterval + "=500",
		"remote.log.manager.task.interval.ms=300",
		"log.retention.check.interval.ms=500",
		"log.cleaner.backoff.ms=500",
		"offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3",
		"group.initial.rebalance.delay.ms=0",
	}
}

func (t *trial) start(ctx context.Context) (err error) {
	if err := os.MkdirAll(filepath.Join(t.dir, "store"), 0o700); err != nil {
		return err
	}
	if t.pair, err = launcher.StartPair(ctx, os.Getenv("KLAMM"), t.dir, t.port, 0, t.properties()...); err != nil {
		return err
	}

	err = runAll(ctx, t.pair.Primary,
		"topic create orders -p 3 -r 3",
		"topic create events -p 3 -r 3 -c segment.bytes=1048576 -c local.retention.ms=500 -c remote.storage.enable=true"+
			" -c "+tiering.KeyUploadInterval+"=500",
		"topic create customers -p 3 -r 3 -c cleanup.policy=compact -c delete.retention.ms=2000 -c file.delete.delay.ms=500")
	if err != nil {
		return err
	}
	return t.pair.CreateMirror(ctx)
}

// makeCopies writes records, and waits until the tier, a point and the standby have the person.
func (t *trial) makeCopies(ctx context.Context) (err error) {
	if err := write(ctx, t.pair.Primary, 0, true); err != nil {
		return err
	}
	if t.inPoint, err = readOthers(ctx, t.pair.Primary); err != nil {
		return err
	}

	err = launcher.Retry(ctx, func() error {
		inTier := func(name string) bool { return !strings.Contains(name, "/points/") }
		if !slices.ContainsFunc(t.filesWith("store", email), inTier) {
			return errors.New("the tier does not have the person")
		}
		return nil
	})
	if err != nil {
		return err
	}

	if t.point, err = klamm(ctx, t.pair.Primary, "backup create -o name"); err != nil {
		return err
	}
	if err := write(ctx, t.pair.Primary, 1, true); err != nil {
		return err
	}
	if err := t.pair.AwaitCut(ctx); err != nil {
		return err
	}

	if len(t.filesWith("primary", email)) == 0 || len(t.filesWith("standby", email)) == 0 {
		return errors.New("the search does not find the person before the erasure")
	}
	return nil
}

func (t *trial) filesWith(dir, text string) []string {
	return remains.FilesWith(disk.OS(), filepath.Join(t.dir, dir), text)
}

// eraseWithoutANode erases while a producer goes on.
func (t *trial) eraseWithoutANode(ctx context.Context) error {
	primary := t.pair.Primary
	down := primary.Nodes[2].ID
	_ = launcher.Stop(primary.Dir, syscall.SIGKILL, down) // it fails only if it had to kill it

	written := make(chan error, 1)
	go func() { written <- write(ctx, primary, 2, false) }()
	err := runAll(ctx, primary, "topic erase "+strings.Join(topics, " ")+" --key "+person+" -y")
	if err := errors.Join(err, <-written); err != nil {
		return err
	}

	if t.all, err = readOthers(ctx, primary); err != nil {
		return err
	}
	if want := 3 * len(t.inPoint); len(t.all) != want {
		return fmt.Errorf("the topics have %d records of others instead of %d", len(t.all), want)
	}
	if err := expect(ctx, primary, t.all); err != nil {
		return err
	}

	out, err := klamm(ctx, primary, "topic erasures orders -o json")
	var listed []erasures.Erasure
	if err := errors.Join(err, json.Unmarshal([]byte(out), &listed)); err != nil {
		return err
	}

	isDown := func(c erasures.Copy) bool { return c.Kind == erasures.OnNode && c.Name == fmt.Sprint(down) }
	isPoint := func(c erasures.Copy) bool { return c.Kind == erasures.InPoints && c.Until != nil }
	if len(listed) != 1 || listed[0].Done ||
		!slices.ContainsFunc(listed[0].Copies, isDown) || !slices.ContainsFunc(listed[0].Copies, isPoint) {
		return fmt.Errorf("the list does not name the node and the points: %s", out)
	}
	return nil
}

func (t *trial) restore(ctx context.Context) error {
	dir := filepath.Join(t.dir, "restored")
	t.restored = launcher.Cluster{
		Broker:     launcher.Klamm,
		Binary:     t.pair.Primary.Binary,
		Dir:        dir,
		Properties: t.properties(),
		Nodes:      launcher.Loopback(dir, t.port+18, 1),
	}
	if err := t.restored.Start(ctx); err != nil {
		return err
	}

	id, err := clusterID(ctx, t.pair.Primary)
	if err != nil {
		return err
	}
	if err := runAll(ctx, t.restored, "cluster restore --from-store="+id+" --at "+t.point); err != nil {
		return err
	}
	return expect(ctx, t.restored, t.inPoint)
}

func (t *trial) bringNodeBack(ctx context.Context) error {
	if err := t.pair.Primary.Start(ctx); err != nil {
		return err
	}
	if err := runAll(ctx, t.pair.Primary, "topic erasures --wait"); err != nil {
		return err
	}

	if left := t.filesWith("primary", email); len(left) > 0 {
		return fmt.Errorf("the erasure is done, and these files have its records: %v", left)
	}
	return expect(ctx, t.pair.Primary, t.all)
}

func (t *trial) failOver(ctx context.Context) error {
	if err := t.pair.AwaitCut(ctx); err != nil {
		return err
	}

	_ = launcher.Stop(t.pair.Primary.Dir, syscall.SIGKILL)
	if err := t.pair.Mirror(ctx, "failover", "-y"); err != nil {
		return err
	}
	return expect(ctx, t.pair.Standby, t.all)
}

// searchFiles lets the older points and the tombstone expire, and looks for the key and the value everywhere, also in the logs.
func (t *trial) searchFiles(ctx context.Context) error {
	if err := t.pair.Mirror(ctx, "delete", "-y"); err != nil { // or it would make the primary read-only
		return err
	}
	if err := t.pair.Primary.Start(ctx); err != nil {
		return err
	}

	for _, c := range []launcher.Cluster{t.pair.Primary, t.pair.Standby, t.restored} {
		if err := runAll(ctx, c, "cluster config --set "+points.KeyRetention+"=1000 -y"); err != nil {
			return err
		}
	}

	return launcher.Retry(ctx, func() error {
		time.Sleep(time.Second) // each search reads all files
		if left := append(t.filesWith(".", email), t.filesWith(".", person)...); len(left) > 0 {
			return fmt.Errorf("these files have the person: %v", left)
		}
		return nil
	})
}
