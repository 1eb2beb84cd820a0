package sim

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// absence keeps a node away for longer than the topics keep records, tombstones and markers.
func absence(r *run) (string, func()) {
	f := []fault{kill, powerOff, isolate}[r.rand.IntN(3)]
	what, heal := f(r)
	away := 10*time.Second + r.upTo(15*time.Second)
	time.Sleep(away)
	return fmt.Sprintf("%s for more than %s", what, away), heal
}

// crashInQuorumWrite kills a node, or takes its power, between two changes to the files of its quorum. Meanwhile the metadata changes,
// and the node has a slow disk or has been away, so that it learns of entries, commits and elections all at once. It may crash again
// while it recovers.
func crashInQuorumWrite(r *run) (string, func()) {
	m, other := r.pick(), r.controller()
	if r.careful || other == m {
		other = nil
	}
	var what []string
	for range 1 + r.rand.IntN(4) {
		changes, power := r.rand.IntN(12), r.rand.IntN(2) == 0
		if m.revive(); !m.Up() {
			break
		}
		m.device.slow(r.upTo(300 * time.Millisecond))
		var operator sync.WaitGroup
		operator.Go(func() { r.changeMetadata(3) })
		time.Sleep(r.upTo(100 * time.Millisecond))
		if other != nil && other.Up() {
			other.wanted = false
			other.stop() // it hands the quorum over
		}
		select {
		case <-m.device.setTrap(changes):
			what = append(what, fmt.Sprint(changes))
		case <-time.After(3 * time.Second):
		}
		m.kill(power)
		operator.Wait()
		if other != nil {
			other.Stop()
			other.revive()
			other = nil
		}
	}
	return fmt.Sprintf("crash %s after %s changes to the files of its quorum", m.Name, what), m.revive
}

// damageSnapshot changes a byte in the active controller's newest snapshot, while a node is away for so many changes of the
// metadata that it may need that snapshot.
func damageSnapshot(r *run) (string, func()) {
	r.settle()
	m, leader := r.pick(), r.controller()
	if leader == nil || leader == m {
		return "nothing", nothing
	}
	m.Kill()
	r.changeMetadata(80)
	name, err := leader.damageSnapshot(r.rand.Int64())
	m.revive()
	r.recover() // a node falls back on its older snapshot, so one must stay intact
	return fmt.Sprintf("%s was away, and a byte of %s changed on %s: %v", m.Name, name, leader.Name, err), nothing
}

// damageSnapshot inverts one byte of the newest snapshot of the metadata, and returns the name of the file.
func (m *Machine) damageSnapshot(random int64) (name string, err error) {
	const dir = dataDir + "/" + metadataDir
	files, err := m.disk.List(dir)
	if err != nil {
		return "", err
	}
	for _, f := range files {
		if strings.HasSuffix(f.Name(), ".checkpoint") {
			name = f.Name()
		}
	}
	f, err := m.disk.Open(dir + "/" + name)
	if err != nil {
		return name, err
	}
	defer func() { _ = f.Close() }()
	size, err := f.Size()
	if err != nil {
		return name, err
	}
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, random%size); err != nil {
		return name, err
	}
	b[0] ^= 0xff
	if _, err := f.WriteAt(b, random%size); err != nil {
		return name, err
	}
	m.suspect = true
	return name, f.Sync()
}

// changeMetadata changes a setting that has no effect here, several times.
func (r *run) changeMetadata(times int) {
	_ = r.administer(func(ctx context.Context, adm *kadm.Client) error { // under faults, it may fail
		for range times {
			value := fmt.Sprint(1<<20 + r.load.values.Add(1))
			if _, err := adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: &value}}, expiringTopic); err != nil {
				return err
			}
		}
		return nil
	})
}

// controller returns the machine whose node leads the quorum, or nil if that is unknown.
func (r *run) controller() *Machine {
	cl := r.load.client("operator")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	q, err := describeQuorum(ctx, cl)
	if err != nil || q.LeaderID < 1 {
		return nil
	}
	return r.c.Machines[q.LeaderID-1]
}
