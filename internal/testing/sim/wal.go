package sim

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/disk"
)

// walDir stands for the volume of a node's write-ahead logs, in runs that have one.
const walDir = "wal"

// separateWALs gives each node a volume for its write-ahead logs, and adds the faults of that volume.
func (r *run) separateWALs() {
	r.c.keys = append(r.c.keys, nodeconfig.KeyWALDirs+"="+walDir)
	r.faults = append(r.faults, breakWAL, breakWAL, loseWAL, loseWAL)
	if r.durable {
		r.faults = append(r.faults, mountWALsLate)
	}
}

// breakWAL lets a machine's volume fail, fill or disappear. The node must continue, and then survive a power failure without it.
func breakWAL(r *run) (string, func()) {
	r.settle()
	m := r.pick()

	failures := map[disk.Op]error{disk.OpSync: disk.ErrIO, disk.OpWrite: disk.ErrFull, "name": nil}
	failing := slices.Sorted(maps.Keys(failures))[r.rand.IntN(len(failures))]
	m.disk.Fail(func(op disk.Op, name string) error {
		if op == failing && strings.HasPrefix(name, walDir+"/") {
			return failures[op]
		}
		return nil
	})

	if failures[failing] == nil {
		r.unmountWAL(m)
		time.Sleep(12 * time.Second) // an idle directory looks for its files every ten seconds
	}
	time.Sleep(r.upTo(3 * time.Second))
	r.supervise()

	m.PowerOff()
	return fmt.Sprintf("each %s on the volume of the write-ahead log of %s fails, and then the power", failing, m.Name), m.revive
}

// loseWAL takes a machine's power, and replaces its volume with an empty one or an old copy. The operator asks for a repair, and
// accepts a loss only if the node has a sole replica.
func loseWAL(r *run) (string, func()) {
	r.settle()
	m, stale := r.pick(), r.rand.IntN(2) == 0
	snapshot := m.disk.Clone(m.nextSeed())
	time.Sleep(3 * time.Second)

	r.recover()
	inSync := r.topics()
	m.PowerOff()
	r.loseData(m, inSync)
	r.unmountWAL(m)
	if stale {
		if err := copyTree(m.disk, snapshot, walDir); err != nil {
			r.problem("copy the volume of %s: %v", m.Name, err)
		}
	}

	m.keys = []string{nodeconfig.KeyWALRepair + "=true"}
	m.revive()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(200 * time.Millisecond) {
		if !m.Up() {
			r.say("%s has refused to start: %v", m.Name, m.end.err)
			m.acceptLoss(fmt.Sprint(m.end.err))
			break
		}
		if ready, _ := m.readiness(); ready {
			break
		}
	}

	r.recover()
	m.keys = nil
	return fmt.Sprintf("%s has lost its write-ahead log (an old copy: %t)", m.Name, stale), nothing
}

var acceptance = regexp.MustCompile(nodeconfig.KeyWALAcceptLoss + "=[0-9a-f,]+")

// acceptLoss restarts a node with the setting that its advice names, if it names one.
func (m *Machine) acceptLoss(advice string) {
	if key := acceptance.FindString(advice); key != "" {
		m.Stop()
		m.keys = []string{key}
		m.revive()
	}
}

// mountWALsLate takes the power of all machines, and starts their nodes before their volumes are mounted.
func mountWALsLate(r *run) (string, func()) {
	r.settle()
	_, start := powerOffAll(r)

	unmounted := map[*Machine]string{}
	for _, m := range r.c.Running() {
		unmounted[m] = r.unmountWAL(m)
	}
	start()
	time.Sleep(r.upTo(5 * time.Second))

	for _, m := range r.c.Running() {
		if m.Up() { // it needed nothing from the volume
			continue
		}

		r.unmountWAL(m) // the mount hides what the node has put below its mount point
		if err := errors.Join(m.disk.Rename(unmounted[m], walDir), m.disk.SyncDir(".")); err != nil {
			r.problem("mount the volume of %s: %v", m.Name, err)
		}
	}
	start()
	return "power off all, and mount the volumes of their write-ahead logs late", nothing
}

// unmountedPrefix begins the names of the volumes that no node can reach.
const unmountedPrefix = "unmounted"

// unmountWAL gives a machine's volume another name, and returns that.
func (r *run) unmountWAL(m *Machine) string {
	name := fmt.Sprint(unmountedPrefix, m.nextSeed())
	if err := errors.Join(m.disk.MkdirAll(walDir), m.disk.Rename(walDir, name), m.disk.SyncDir(".")); err != nil {
		r.problem("unmount the volume of %s: %v", m.Name, err)
	}
	return name
}

// copyTree durably copies a directory, if it exists, with everything below it.
func copyTree(to, from *disk.Mem, name string) error {
	list, err := from.List(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	err = errors.Join(err, to.MkdirAll(name))
	for _, e := range list {
		copyEntry := copyFile
		if e.IsDir() {
			copyEntry = copyTree
		}
		err = errors.Join(err, copyEntry(to, from, name+"/"+e.Name()))
	}
	return errors.Join(err, to.SyncDir(name), to.SyncDir(name+"/.."))
}

func copyFile(to, from *disk.Mem, name string) error {
	in, err := from.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()

	out, err := to.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(in, 0, 1<<40))
	return errors.Join(err, out.Sync(), out.Close())
}
