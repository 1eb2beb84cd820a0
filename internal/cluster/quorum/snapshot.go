package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	checkpointSuffix = ".checkpoint"
	// keepSnapshots is how many snapshots are kept: the older one is for the case that the newer is damaged.
	keepSnapshots = 2
	// snapshotBatch is the size from which a snapshot begins a new batch.
	snapshotBatch = 1 << 20
)

// snapshot identifies a snapshot by the index and the term of its last record.
type snapshot struct {
	index, term uint64
}

// name returns the file's name, as in Kafka: the offset behind the last record, and the epoch.
func (s snapshot) name() string {
	return fmt.Sprintf("%020d-%010d%s", s.index+1, s.term, checkpointSuffix)
}

func parseSnapshotName(name string) (snapshot, bool) {
	stem, ok := strings.CutSuffix(name, checkpointSuffix)
	end, epoch, cut := strings.Cut(stem, "-")
	if !ok || !cut || len(end) != 20 || len(epoch) != 10 {
		return snapshot{}, false
	}
	e, err1 := strconv.ParseInt(end, 10, 64)
	t, err2 := strconv.ParseInt(epoch, 10, 32)
	if err1 != nil || err2 != nil || e <= 0 || t < 0 {
		return snapshot{}, false
	}
	return snapshot{uint64(e - 1), uint64(t)}, true
}

// snapshots are the snapshots of a directory, and when the next one is due.
type snapshots struct {
	fs   disk.FS
	dir  string
	list []snapshot // the newest last

	grown   int64     // bytes of records applied since the newest
	begun   time.Time // when the newest was begun, or the process
	writing bool
	wanted  bool     // a follower needs one, and the newest is too old
	damaged snapshot // the latest one that could not be read back, until it is written again
	done    chan written
}

// written is what became of a snapshot.
type written struct {
	snap  snapshot
	bytes int64 // of the records that are new in it
	err   error
}

// openSnapshots lists the snapshots of a directory, and removes one that was not finished.
func openSnapshots(fsys disk.FS, dir string) (*snapshots, error) {
	s := &snapshots{fs: fsys, dir: dir, begun: time.Now(), done: make(chan written, 1)}
	entries, err := fsys.List(dir)
	if err != nil {
		return nil, fmt.Errorf("quorum: list %s: %w", dir, err)
	}
	for _, e := range entries {
		if snap, ok := parseSnapshotName(e.Name()); ok {
			s.list = append(s.list, snap)
		} else if strings.HasSuffix(e.Name(), checkpointSuffix+partSuffix) {
			if err := fsys.Remove(path.Join(dir, e.Name())); err != nil {
				return nil, fmt.Errorf("quorum: remove the unfinished %s: %w", e.Name(), err)
			}
		}
	}
	slices.SortStableFunc(s.list, func(a, b snapshot) int { return int(int64(a.index) - int64(b.index)) })
	return s, nil
}

// newest returns the newest snapshot. An observer has none at first, and then begins with nothing at index 0.
func (s *snapshots) newest() snapshot {
	if len(s.list) == 0 {
		return snapshot{}
	}
	return s.list[len(s.list)-1]
}

func (s *snapshots) bytes(snap snapshot) ([]byte, error) {
	return readFile(s.fs, path.Join(s.dir, snap.name()), math.MaxInt) // the writer has no limit either
}

// load reads the image and the voters from a snapshot.
func (s *snapshots) load(snap snapshot, clusterID string) (*metadata.Image, members, error) {
	b, err := s.bytes(snap)
	if err == nil {
		var image *metadata.Image
		var m members
		if image, m, err = parseSnapshot(b, snap, clusterID); err == nil {
			return image, m, nil
		}
	}
	return nil, members{}, fmt.Errorf("snapshot %s is damaged: %w", path.Join(s.dir, snap.name()), err)
}

// due says whether it is time for another snapshot.
func (s *snapshots) due(o *Options, now time.Time) bool {
	old := o.SnapshotInterval > 0 && now.Sub(s.begun) >= o.SnapshotInterval
	broken := len(s.list) > 0 && s.damaged == s.newest()
	return !s.writing && (s.wanted || broken || s.grown >= o.SnapshotBytes || s.grown > 0 && old)
}

func (s *snapshots) begin(now time.Time) { s.writing, s.wanted, s.begun = true, false, now }

// take writes a snapshot of the image. It can run beside the loop.
func (s *snapshots) take(image *metadata.Image, m members, bytes int64, now time.Time) written {
	offset, epoch := image.Offset()
	snap := snapshot{uint64(offset), uint64(epoch)}
	return written{snap, bytes, s.write(snap, encodeSnapshot(image, m, now))}
}

// write writes a snapshot durably. It does not add it to the list.
func (s *snapshots) write(snap snapshot, b []byte) error {
	return replaceFile(s.fs, s.dir, snap.name(), b)
}

// add adds a written snapshot to the list, and removes all but the newest two.
func (s *snapshots) add(snap snapshot) error {
	s.list = slices.DeleteFunc(s.list, func(o snapshot) bool { return o.index == snap.index })
	s.list = append(s.list, snap)
	for len(s.list) > keepSnapshots {
		if err := s.fs.Remove(path.Join(s.dir, s.list[0].name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("quorum: remove the old snapshot %s: %w", s.list[0].name(), err)
		}
		s.list = s.list[1:]
	}
	return nil
}

// removeFrom removes the snapshots from an index on.
func (s *snapshots) removeFrom(index uint64) error {
	for len(s.list) > 0 && s.newest().index >= index {
		if err := s.fs.Remove(path.Join(s.dir, s.newest().name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.list = s.list[:len(s.list)-1]
	}
	return nil
}

// snapshotWriter builds a snapshot's bytes in Kafka's format (KIP-630, KIP-853): a
// control batch with the header, the KRaft version and the voters; batches of records; a control
// batch with the footer. Offsets count from 0.
type snapshotWriter struct {
	out   []byte
	b     record.Builder
	next  int64
	epoch int32
	now   int64
	value []byte
}

func encodeSnapshot(image *metadata.Image, m members, now time.Time) []byte {
	_, epoch := image.Offset()
	w := &snapshotWriter{epoch: epoch, now: now.UnixMilli()}
	w.begin(true)
	w.control(record.ControlSnapshotHeader, &wire.SnapshotHeaderRecord{LastContainedLogTimestamp: w.now})
	w.control(record.ControlKRaftVersion, &wire.KRaftVersionRecord{KRaftVersion: 1})
	w.control(record.ControlKRaftVoters, votersRecord(m))
	w.end()
	w.begin(false)
	image.Snapshot(func(r metadata.Record) {
		w.value = metadata.AppendRecord(w.value[:0], r)
		if w.b.Count() > 0 && w.b.Size()+len(w.value) > snapshotBatch {
			w.end()
			w.begin(false)
		}
		w.b.Append(w.now, nil, w.value)
	})
	w.end()
	w.begin(true)
	w.control(record.ControlSnapshotFooter, &wire.SnapshotFooterRecord{})
	w.end()
	return w.out
}

func (w *snapshotWriter) begin(control bool) {
	w.b.Reset(nil, record.BuilderOptions{BaseOffset: w.next, LeaderEpoch: w.epoch, Control: control})
}

func (w *snapshotWriter) control(t record.ControlType, m wire.Message) {
	_, version := m.Versions()
	w.b.AppendControl(w.now, t, m.Append(nil, version))
}

func (w *snapshotWriter) end() {
	if w.b.Count() == 0 {
		return
	}
	batch, err := w.b.Finish()
	if err != nil {
		panic(fmt.Sprintf("quorum: a batch without compression failed: %v", err))
	}
	w.next = batch.NextOffset()
	w.out = append(w.out, batch...)
}

// parseSnapshot reads a whole snapshot and checks all of it.
func parseSnapshot(b []byte, snap snapshot, clusterID string) (*metadata.Image, members, error) {
	var recs []metadata.Record
	var m members
	next := int64(0)
	header, footer := false, false
	for len(b) > 0 {
		batch, rest, err := record.Next(b)
		if err != nil {
			return nil, members{}, err
		}
		if err := batch.Check(); err != nil {
			return nil, members{}, err
		}
		if err := batch.Validate(record.FromReplica); err != nil {
			return nil, members{}, err
		}
		switch {
		case batch.BaseOffset() != next:
			return nil, members{}, fmt.Errorf("its batch at offset %d should be at %d", batch.BaseOffset(), next)
		case footer:
			return nil, members{}, fmt.Errorf("a batch follows its footer at offset %d", next)
		case batch.Codec() != record.None:
			return nil, members{}, fmt.Errorf("its batch at offset %d is compressed with %v, which this version cannot read", next, batch.Codec())
		}
		next, b = batch.NextOffset(), rest
		control := batch.IsControl()
		if !header && !control {
			return nil, members{}, errors.New("it does not begin with a header")
		}
		err = batch.Each(nil, 0, func(r record.Record) error {
			if !control {
				rec, err := metadata.ParseRecord(r.Value)
				recs = append(recs, rec)
				return err
			}
			t, err := record.ParseControl(r.Key)
			if err != nil {
				return err
			}
			switch {
			case footer:
				return errors.New("a record follows its footer")
			case t == record.ControlSnapshotHeader && header:
				return errors.New("it has two headers")
			case t != record.ControlSnapshotHeader && !header:
				return errors.New("it does not begin with a header")
			case t == record.ControlSnapshotHeader:
				header = true
				return decodeControl(r.Value, new(wire.SnapshotHeaderRecord))
			case t == record.ControlSnapshotFooter:
				footer = true
				return decodeControl(r.Value, new(wire.SnapshotFooterRecord))
			case t == record.ControlKRaftVoters:
				m, _, err = parseVoters(r.Value)
				return err
			case t == record.ControlKRaftVersion:
				return decodeControl(r.Value, new(wire.KRaftVersionRecord))
			}
			return fmt.Errorf("a snapshot has no control record %v", t)
		})
		if err != nil {
			return nil, members{}, err
		}
	}
	if !footer {
		return nil, members{}, errors.New("it has no footer: its end is missing")
	}
	if len(m.voters) == 0 {
		return nil, members{}, errors.New("it names no voters")
	}
	image, _, err := metadata.New(clusterID).Apply(recs, int64(snap.index), int32(snap.term))
	return image, m, err
}

func decodeControl(b []byte, m wire.Message) error {
	lo, hi := m.Versions()
	version := hi
	if len(b) >= 2 { // the version is the first field of every control record
		version = max(lo, min(hi, int16(binary.BigEndian.Uint16(b))))
	}
	d := wire.NewDecoder(b)
	m.Decode(&d, version)
	return d.Done()
}

func votersOf(r *wire.VotersRecord) []Voter {
	var voters []Voter
	for _, rv := range r.Voters {
		v := Voter{ID: rv.VoterId, Directory: rv.VoterDirectoryId}
		for _, e := range rv.Endpoints {
			v.Endpoints = append(v.Endpoints, metadata.Endpoint{Listener: strings.Clone(e.Name), Host: strings.Clone(e.Host), Port: e.Port})
		}
		voters = append(voters, v)
	}
	return voters
}
