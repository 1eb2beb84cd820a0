//go:build synctests

package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// moment is the state of a machine when its files are damaged.
type moment string

const (
	whileRunning moment = "while it runs"
	afterStop    moment = "after a clean stop"
	afterKill    moment = "after a kill"
	afterOutage  moment = "after a power failure"
)

// keepers says which machines keep their copy of a partition intact: early the offsets before split, and late all others.
type keepers struct {
	split       int64
	early, late *Machine
	compacted   bool
}

// injector damages files, and leaves one intact copy of each batch. It knows the copies from the disks, and asks no node.
// Call its methods only while all goroutines are blocked.
type injector struct {
	rand *rand.Rand
	// files selects the paths that may be damaged.
	files *regexp.Regexp
	// keepers has the partitions whose segments may be damaged, by their directories.
	keepers map[string]keepers
	// spare is no partition's late keeper, so only its write-ahead log may be damaged.
	spare *Machine
	// voter is the only machine whose metadata may be damaged. A majority that has lost the ends of its logs needs an operator.
	voter *Machine
	// forged has the batches with a matching CRC that injuries have made, or would have.
	forged map[string]bool
	// reseal gives damaged batches a matching CRC, for a mutant.
	reseal bool
}

// injury is a change of one file.
type injury struct {
	what    string
	removed bool
	content []byte // what the file has afterwards, up to its last byte that was not zero
	short   bool   // the file ends after content
}

// storedBatch is an intact batch in a file.
type storedBatch struct {
	record.Batch
	position int
}

// damage damages a random file of a machine, and returns its kind and what has happened. The kind is empty if nothing has.
func (in *injector) damage(m *Machine) (kind, what string, err error) {
	byKind := map[string][]string{}
	var kinds []string
	for _, file := range filesBelow(m.disk, dataDir) {
		if kind := kindOfFile(file); kind != "" && in.files.MatchString(file) {
			if byKind[kind] == nil {
				kinds = append(kinds, kind)
			}
			byKind[kind] = append(byKind[kind], file)
		}
	}

	for range 20 * min(1, len(kinds)) {
		kind = kinds[in.rand.IntN(len(kinds))]
		if in.rand.IntN(2) == 0 && byKind["segment"] != nil {
			kind = "segment"
		}

		file := byKind[kind][in.rand.IntN(len(byKind[kind]))]
		before := usedBytes(m.disk, file)
		change := in.invent(m, before, byKind[kind])
		if in.allows(m, file, before, change) {
			return kind, file + ": " + change.what, change.apply(m.disk, file)
		}
	}
	return "", "", nil
}

// kindOfFile names the purpose of a file. It is empty for meta.properties, without which a directory belongs to no node.
func kindOfFile(file string) string {
	_, segment := layout.ParseSegment(path.Base(file))
	switch {
	case path.Base(file) == layout.MetaFile:
		return ""
	case strings.Contains(file, "klamm.wal/"):
		return "write-ahead log"
	case strings.Contains(file, metadataDir):
		return "metadata " + cmp.Or(path.Ext(file), path.Base(file))
	case segment:
		return "segment"
	case path.Dir(file) == dataDir:
		return path.Base(file)
	}
	return strings.TrimRight(path.Ext(file), "-0123456789")
}

// invent returns a random injury for a file with some content. A misplaced block comes from one of its siblings.
func (in *injector) invent(m *Machine, before []byte, siblings []string) injury {
	way := in.rand.IntN(8)
	if way == 0 || len(before) == 0 {
		return injury{what: "removed", removed: true}
	}

	at := in.rand.IntN(len(before))
	after := slices.Clone(before)
	block := after[at:min(len(after), at+1+in.rand.IntN(512))]
	batches := intactBatches(before)

	switch {
	case way == 1:
		if len(batches) > 0 && in.rand.IntN(2) == 0 { // what is left looks whole
			at = batches[in.rand.IntN(len(batches))].position
		}
		return injury{what: fmt.Sprintf("cut at %d of %d", at, len(before)), content: after[:at], short: true}
	case way == 2:
		clear(block)
		return injury{what: fmt.Sprintf("%d bytes zeroed at %d of %d", len(block), at, len(before)), content: after}
	case way == 3:
		other := siblings[in.rand.IntN(len(siblings))]
		source := usedBytes(m.disk, other)
		from := at
		if from >= len(source) || in.rand.IntN(2) == 0 {
			from = in.rand.IntN(len(source) + 1)
		}
		n := copy(block, source[from:])
		what := fmt.Sprintf("%d bytes at %d of %d replaced from %s at %d", n, at, len(before), other, from)
		return injury{what: what, content: after}
	case way == 4 && len(batches) > 0: // the fields that the CRC leaves out
		at = min(len(after)-1, batches[in.rand.IntN(len(batches))].position+in.rand.IntN(unprotectedBytes))
	}

	bit := in.rand.IntN(8)
	after[at] ^= 1 << bit
	if in.reseal {
		for _, b := range batches {
			if end := b.position + len(b.Batch); end <= len(after) && at >= b.position+record.HeaderSize && at < end {
				record.Batch(after[b.position:end]).Seal()
			}
		}
	}
	return injury{what: fmt.Sprintf("bit %d changed at %d of %d", bit, at, len(before)), content: after}
}

// allows reports whether an injury changes something, leaves a copy of each batch, and is none of the known limits.
func (in *injector) allows(m *Machine, file string, before []byte, change injury) bool {
	if !change.removed && bytes.Equal(before, change.content) {
		return false
	}

	id, segment := layout.ParseSegment(path.Base(file))
	dir := path.Dir(file)
	switch {
	case strings.Contains(file, "klamm.wal/"):
		return m == in.spare && in.allTailsKept(m)
	case strings.Contains(file, metadataDir) && m != in.voter:
		return false
	case change.removed && hidesStart(m.disk, file):
		return false
	case !segment:
		return true
	}

	k, known := in.keepers[path.Base(dir)]
	s := spoiledSegment{id: id, end: segmentEnd(m.disk, dir, id), compacted: k.compacted, before: before, change: change}
	switch {
	case s.looksCleaned(), s.hasForgery(lastBatch(m.disk, dir), in.forged) && !in.reseal:
		return false
	case strings.Contains(file, metadataDir):
		return true
	case !known, m == k.early && id.Base < k.split, m == k.late && s.end > k.split:
		return false
	}
	return s.end <= k.split || hasTailOf(k.late, m, dir)
}

func (in *injector) allTailsKept(m *Machine) bool {
	for name, k := range in.keepers {
		if !hasTailOf(k.late, m, path.Join(dataDir, name)) {
			return false
		}
	}
	return len(in.keepers) == damagedPartitions
}

// hasTailOf reports whether a keeper's log has all that may be committed in another machine's. So it is if it ends no earlier,
// and in no earlier epoch.
func hasTailOf(keeper, other *Machine, dir string) bool {
	kept, last := lastBatch(keeper.disk, dir), lastBatch(other.disk, dir)
	if last == nil {
		return len(segmentsIn(other.disk, dir)) == 0
	}
	return kept != nil && kept.NextOffset() >= last.NextOffset() && kept.LeaderEpoch() >= last.LeaderEpoch()
}

func (change injury) apply(d disk.FS, file string) error {
	if change.removed {
		return errors.Join(d.Remove(file), d.SyncDir(path.Dir(file)))
	}

	f, err := d.Open(file)
	if err != nil {
		return err
	}

	if change.short {
		err = f.Truncate(int64(len(change.content)))
	} else {
		_, err = f.WriteAt(change.content, 0)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// filesBelow returns the paths of all files in a directory and its subdirectories.
func filesBelow(d disk.FS, dir string) (files []string) {
	entries, _ := d.List(dir)
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			files = append(files, filesBelow(d, name)...)
		} else {
			files = append(files, name)
		}
	}
	return files
}

// usedBytes returns a file's content without the zeros at its end, which are mostly prepared space.
func usedBytes(d disk.FS, file string) []byte {
	content, _ := disk.ReadFile(d, file, disk.AnySize)
	return bytes.TrimRight(content, "\x00")
}

// intactBatches returns all batches with a matching CRC in the used bytes of a file, also those after damage.
func intactBatches(used []byte) (batches []storedBatch) {
	const magicPosition = 16

	content := append(slices.Clone(used), make([]byte, record.HeaderSize)...) // the last batch may end with zeros
	for at := 0; at+magicPosition < len(used); at++ {
		if content[at+magicPosition] != 2 {
			continue
		}
		if b, _, err := record.Next(content[at:]); err == nil && b.Check() == nil {
			batches = append(batches, storedBatch{b, at})
			at += len(b) - 1
		}
	}
	return batches
}

// segmentsIn returns the segments in a partition's directory, sorted by their base offsets.
func segmentsIn(d disk.FS, dir string) (ids []layout.SegmentID) {
	for _, file := range filesBelow(d, dir) {
		if id, ok := layout.ParseSegment(path.Base(file)); ok {
			ids = append(ids, id)
		}
	}

	slices.SortStableFunc(ids, func(a, b layout.SegmentID) int { return cmp.Compare(a.Base, b.Base) })
	return ids
}

// segmentEnd returns an offset before which all batches of a segment end. It is math.MaxInt64 for the last segment.
func segmentEnd(d disk.FS, dir string, id layout.SegmentID) int64 {
	for _, next := range segmentsIn(d, dir) {
		if next.Base > id.Base {
			return max(next.Base, id.Until)
		}
	}
	return math.MaxInt64
}

// lastBatch returns the last intact batch in a partition's directory, or nil.
func lastBatch(d disk.FS, dir string) record.Batch {
	for _, id := range slices.Backward(segmentsIn(d, dir)) {
		if batches := intactBatches(usedBytes(d, path.Join(dir, id.LogName()))); len(batches) > 0 {
			return batches[len(batches)-1].Batch
		}
	}
	return nil
}
