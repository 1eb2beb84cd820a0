package keyindex

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

const (
	// The background stores the blocks that searches have added, once there are maxUnstoredBlocks, or they cover
	// maxUnstoredBytes of records.
	maxUnstoredBlocks = 16
	maxUnstoredBytes  = 1 << 20
	// minKeptBytes is the size below which the last stored block is always merged with those that follow.
	minKeptBytes = 256 << 10
)

// index is the blocks of one segment at one moment. It is never changed. The blocks cover the offsets from the segment's
// base up to end without a gap, and the stored ones come first.
type index struct {
	blocks []*block
	base   int64
	// emptyTo is the end of a sealed segment that is known to have no batch after the blocks, or 0.
	emptyTo int64
}

// covered returns the offset from which a search has to scan.
func (x *index) covered() int64 { return max(x.end(), x.emptyTo) }

func (x *index) end() int64 {
	if len(x.blocks) == 0 {
		return x.base
	}
	return x.blocks[len(x.blocks)-1].end()
}

// first returns the index with only its first n blocks.
func (x *index) first(n int) *index { return &index{blocks: slices.Clip(x.blocks[:n]), base: x.base} }

// with returns the index with another block.
func (x *index) with(b *block) *index {
	return &index{blocks: append(slices.Clip(x.blocks), b), base: x.base}
}

func (x *index) memory() (bytes int64) {
	for _, b := range x.blocks {
		bytes += b.memory()
	}
	return bytes
}

// unstored returns how many blocks are only in memory, and how many bytes of records they cover.
func (x *index) unstored() (blocks int, bytes int64) {
	for _, b := range slices.Backward(x.blocks) {
		if b.isStored() {
			break
		}
		blocks++
		bytes += b.bytes
	}
	return blocks, bytes
}

// needsStoring reports whether searches have added enough blocks for the background to store them.
func (x *index) needsStoring() bool {
	blocks, bytes := x.unstored()
	return blocks >= maxUnstoredBlocks || bytes >= maxUnstoredBytes
}

// kept returns how many blocks stay when the background extends the index of a segment. It builds the others again, together
// with the new records. A sealed segment keeps only full blocks. Otherwise a block stays while it is larger than all that
// follows it, so that there are few small blocks, and each record is read only a few times.
func (x *index) kept(s commitlog.KeySegment) int {
	unstored, following := x.unstored()
	following += bytesIn(s, x.end(), s.End)

	n := len(x.blocks) - unstored
	for ; n > 0; n-- {
		b := x.blocks[n-1]
		if b.isFull() || !s.Sealed && b.bytes > max(following, minKeptBytes) {
			break
		}
		following += b.bytes
	}
	return n
}

// bytesIn estimates the size of the batches between two offsets of a segment.
func bytesIn(s commitlog.KeySegment, from, to int64) int64 {
	return int64(float64(s.Size) * float64(max(to-from, 0)) / float64(max(s.End-s.Base, 1)))
}

// loadIndex returns the index in a segment's file. It removes a file that has nothing of use.
func loadIndex(ctx context.Context, r *reader, s commitlog.KeySegment) (*index, error) {
	x := &index{base: s.Base}

	f, err := openScheduled(s.File, r.class)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	if err != nil {
		return nil, err
	}

	size, err := f.Size()
	x.blocks = readBlocks(f, size, s.Base, s.End)
	f.Close()
	if err != nil {
		return nil, err
	}

	// A crash can take the end of a segment and leave this file, and other records then get the same offsets. If the log has
	// the last batch that was indexed, it also has the same ones before that.
	isValid := false
	if len(x.blocks) > 0 {
		if isValid, err = r.has(ctx, x.blocks[len(x.blocks)-1].last); err != nil {
			return nil, err
		}
	}
	if !isValid {
		return x.first(0), s.File.Remove()
	}
	return x, nil
}

// store writes a block after an index's blocks, which are all stored. It returns the index with the block. Nothing is
// synced, because the checksums tell what a crash has left.
func (x *index) store(file commitlog.KeyFile, b *block) (*index, error) {
	var data []byte
	position := int64(0)
	if len(x.blocks) > 0 {
		position = x.blocks[len(x.blocks)-1].storedEnd()
	} else {
		data = []byte(fileHeader)
	}
	data, b = appendBlock(data, b, position+int64(len(data)))

	f, err := file.OpenToWrite()
	if err != nil {
		return nil, err
	}
	defer f.Close()

	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size < position {
		return nil, errShortFile
	}

	if err := f.Truncate(position); err != nil {
		return nil, err
	}
	if _, err := f.WriteAt(data, position); err != nil {
		return nil, err
	}
	return x.with(b), nil
}

// errShortFile says that somebody has deleted or shortened a file since it was loaded.
var errShortFile = errors.New("the key index has lost its end")

// scheduledFile is a file whose reads wait for their turn if they need the disk.
type scheduledFile struct {
	disk.File
	device *iosched.Device
	class  iosched.Class
}

func openScheduled(file commitlog.KeyFile, class iosched.Class) (*scheduledFile, error) {
	f, err := file.Open()
	if err != nil {
		return nil, err
	}
	return &scheduledFile{f, file.Device(), class}, nil
}

// ReadAt implements io.ReaderAt.
func (f *scheduledFile) ReadAt(p []byte, position int64) (int, error) {
	if loader, ok := f.File.(disk.Loader); ok && !loader.Cached(position, int64(len(p))) {
		defer f.device.Acquire(f.class, int64(len(p))).Done()
	}
	return f.File.ReadAt(p, position)
}
