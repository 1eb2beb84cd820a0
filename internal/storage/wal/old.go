package wal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/bits"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Old is what an earlier process has left of its log.
type Old struct {
	// Damaged says which part of the log cannot be read, or is nil. What was only there is
	// lost. An unfinished last commit is not damage.
	Damaged error
	// Exists is false if there is no log, not even an empty one.
	Exists bool
	// Last is the number of the last commit, or 0.
	Last uint64

	fs    disk.FS
	dir   string
	files []*oldFile
	gap   uint64 // the first commit that is missing, if Damaged is set
}

// oldFile is one file. Its rounds have increasing numbers.
type oldFile struct {
	f      disk.File
	id     uint64 // of the log
	rounds []oldRound
}

type oldRound struct {
	number, first uint64
	pos           int64
	n             int
}

// Entry is the place of an entry in an old log.
type Entry struct {
	// AfterGap says that an earlier commit is missing.
	AfterGap bool

	f          disk.File
	pos        int64
	n          int // bytes
	stored     int // bytes in the file
	compressed bool
}

// Len returns the entry's size in bytes.
func (e Entry) Len() int { return e.n }

// ReadAt reads from the entry, as io.ReaderAt does.
func (e Entry) ReadAt(p []byte, off int64) (int, error) {
	stored := io.NewSectionReader(e.f, e.pos, int64(e.stored))
	if !e.compressed {
		return stored.ReadAt(p, off)
	}

	block := make([]byte, e.stored)
	if _, err := io.ReadFull(stored, block); err != nil {
		return 0, err
	}
	return bytes.NewReader(decompress(block)).ReadAt(p, off)
}

// OpenOld opens what is left of a log in dir. Every commit that an owner was told about is in
// it, unless the files are damaged. A single byte that has changed is repaired. whole says whether an
// entry can be what an owner has added, to distinguish such a byte from an unfinished commit.
func OpenOld(f disk.FS, dir string, whole func(entry []byte) bool) (*Old, error) {
	o := &Old{fs: f, dir: dir}
	list, err := f.List(path.Join(dir, dirName))
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	if err != nil {
		return nil, err
	}
	o.Exists = true
	buf := []byte(nil)
	for _, e := range list {
		var number, id uint64
		if _, err := fmt.Sscanf(e.Name(), "%d-%x", &number, &id); err != nil {
			continue // not ours
		}
		file := &oldFile{id: id}
		if file.f, err = f.Open(path.Join(dir, dirName, e.Name())); err == nil {
			o.files = append(o.files, file)
			buf, err = file.read(buf, whole)
		}
		if err != nil {
			o.Close()
			return nil, err
		}
	}
	o.order()
	return o, nil
}

// read finds the file's complete rounds. After the newest there may be some from an earlier
// use of the file, which have lower numbers.
func (f *oldFile) read(buf []byte, whole func([]byte) bool) ([]byte, error) {
	size, err := f.f.Size()
	if err != nil {
		return buf, err
	}
	size = min(size, maxFile)
	if int64(cap(buf)) < size {
		buf = make([]byte, size)
	}
	b := buf[:size]
	if n, err := f.f.ReadAt(b, 0); n < len(b) {
		return buf, fmt.Errorf("read %s: %w", f.f.Name(), err)
	}
	// The writer's disk may have had any sector size, so a round can begin at any multiple of the smallest.
	const step = disk.MinSectorSize
	last := uint64(0)
	for at := 0; at+roundHead <= len(b); {
		r, ok := parseRound(b[at:], f.id)
		if !ok {
			if i := mend(b[at:], f.id, whole); i >= 0 {
				if _, err := f.f.WriteAt(b[at+i:at+i+1], int64(at+i)); err != nil {
					return buf, fmt.Errorf("repair %s: %w", f.f.Name(), err)
				}
				continue
			}
			at += step
			continue
		}
		if r.number > last {
			last = r.number
			r.pos = int64(at)
			f.rounds = append(f.rounds, r)
		}
		at += (r.n + step - 1) / step * step
	}
	return buf, nil
}

// parseRound reads the round that b begins with.
func parseRound(b []byte, id uint64) (r oldRound, ok bool) {
	n := binary.BigEndian.Uint32(b)
	if binary.BigEndian.Uint64(b[8:]) != id || n < roundHead || n > maxRound || int(n) > len(b) ||
		crc32.Checksum(b[8:n], castagnoli) != binary.BigEndian.Uint32(b[4:]) {
		return r, false
	}
	return oldRound{number: binary.BigEndian.Uint64(b[16:]), first: binary.BigEndian.Uint64(b[24:]), n: int(n)}, true
}

// mend repairs the round that b begins with, if a single byte of it has changed, and returns the
// position of that byte or -1.
func mend(b []byte, id uint64, whole func([]byte) bool) int {
	for i, was := range binary.BigEndian.AppendUint64(nil, id) {
		if b[8+i] != was { // it can only be this byte
			was, b[8+i] = b[8+i], was
			if r, ok := parseRound(b, id); ok && allWhole(b[:r.n], whole) {
				return 8 + i
			}
			b[8+i] = was
			return -1
		}
	}
	if n := int(binary.BigEndian.Uint32(b)); n >= roundHead && n <= min(maxRound, len(b)) {
		diff := binary.BigEndian.Uint32(b[4:]) ^ crc32.Checksum(b[8:n], castagnoli)
		if bits.LeadingZeros32(diff)/8+bits.TrailingZeros32(diff)/8 == 3 && allWhole(b[:n], whole) { // the checksum itself
			at := 4 + bits.LeadingZeros32(diff)/8
			b[at] ^= byte(diff >> (8 * (7 - at)))
			return at
		}
		for at, by := range record.Changed(b[8:n], diff) {
			if b[8+at] ^= by; allWhole(b[:n], whole) {
				return 8 + at
			}
			b[8+at] ^= by
		}
	}
	for i := range 4 { // the length
		was := b[i]
		for x := range 256 {
			b[i] = byte(x)
			if r, ok := parseRound(b, id); ok && allWhole(b[:r.n], whole) {
				return i
			}
		}
		b[i] = was
	}
	return -1
}

// allWhole reports whether a round is well-formed, and whole accepts each of its entries.
func allWhole(b []byte, whole func([]byte) bool) bool {
	return eachEntry(b, func(entry []byte, _ Entry) bool { return whole(entry) })
}

// eachEntry calls do for each entry of a round, with its place in the round, until it returns false. It returns false then
// too, or if the round is malformed.
func eachEntry(b []byte, do func([]byte, Entry) bool) bool {
	for at := roundHead; at < len(b); {
		length := uint32(0)
		if at += entryHead; at <= len(b) {
			length = binary.BigEndian.Uint32(b[at-entryHead:])
		}

		e := Entry{pos: int64(at), stored: int(length &^ compressedFlag), compressed: length&compressedFlag != 0}
		if e.stored == 0 || e.stored > len(b)-at {
			return false
		}

		entry := b[at : at+e.stored]
		if e.compressed {
			entry = decompress(entry)
		}

		e.n = len(entry)
		if entry == nil || !do(entry, e) {
			return false
		}
		at += e.stored
	}
	return true
}

// order sorts the files by age, and drops the rounds that no longer count.
func (o *Old) order() {
	var last oldRound
	for _, f := range o.files {
		if n := len(f.rounds); n > 0 && f.rounds[n-1].number > last.number {
			last = f.rounds[n-1]
		}
	}
	for _, f := range o.files {
		f.rounds = slices.DeleteFunc(f.rounds, func(r oldRound) bool { return r.number < last.first })
	}
	slices.SortFunc(o.files, func(a, b *oldFile) int { return cmp.Compare(a.oldest(), b.oldest()) })
	o.Last = last.number
	next := last.first
	for _, f := range o.files {
		for _, r := range f.rounds {
			if r.number != next && o.Damaged == nil {
				o.gap = next
				o.Damaged = fmt.Errorf("commits %d to %d are missing before byte %d of %s", next, r.number-1, r.pos, f.f.Name())
			}
			next = r.number + 1
		}
	}
}

func (f *oldFile) oldest() uint64 {
	if len(f.rounds) == 0 {
		return 0
	}
	return f.rounds[0].number
}

// IDs returns the id of the log that each file belongs to.
func (o *Old) IDs() (ids []uint64) {
	for _, f := range o.files {
		ids = append(ids, f.id)
	}
	return ids
}

// Each calls do for each entry, in the order in which they were added. b is the entry, and
// valid until do returns; e reads it again until Close. last says that it belongs to the last
// commit, of which nobody may have been told.
func (o *Old) Each(do func(b []byte, e Entry, last bool) error) error {
	var buf []byte
	for i, f := range o.files {
		for k, r := range f.rounds {
			buf = slices.Grow(buf[:0], r.n)[:r.n]
			if n, err := f.f.ReadAt(buf, r.pos); n < r.n {
				return fmt.Errorf("read %s: %w", f.f.Name(), err)
			}
			var err error
			ok := eachEntry(buf, func(b []byte, entry Entry) bool {
				entry.AfterGap = o.Damaged != nil && r.number > o.gap
				entry.f, entry.pos = f.f, r.pos+entry.pos
				err = do(b, entry, i+1 == len(o.files) && k+1 == len(f.rounds))
				return err == nil
			})
			if err != nil {
				return err
			}
			if !ok {
				return fmt.Errorf("%s has a malformed commit at byte %d", f.f.Name(), r.pos)
			}
		}
	}
	return nil
}

// Close closes the files.
func (o *Old) Close() {
	for _, f := range o.files {
		if f.f != nil {
			_ = f.f.Close()
		}
	}
}

// Keep closes the files and sets them aside, so that nobody reads them at the next start. It
// returns their new path.
func (o *Old) Keep() (string, error) {
	o.Close()
	kept := path.Join(o.dir, fmt.Sprint(keptPrefix, time.Now().Unix()))
	if err := o.fs.Rename(path.Join(o.dir, dirName), kept); err != nil {
		return "", err
	}
	return kept, o.fs.SyncDir(o.dir)
}

// Kept returns the path of a log that Old.Keep has set aside in dir, or "".
func Kept(f disk.FS, dir string) (string, error) {
	list, err := f.List(dir)
	for _, e := range list {
		if strings.HasPrefix(e.Name(), keptPrefix) {
			return path.Join(dir, e.Name()), nil
		}
	}
	return "", err
}

// Remove closes and removes the files. Everything in them has to be durable elsewhere.
func (o *Old) Remove() error {
	o.Close()
	return remove(o.fs, o.dir)
}
