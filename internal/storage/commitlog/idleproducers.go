package commitlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/storage/disk"
)

// Producers that have stopped writing leave the heap for files in the partition's directory. A file is a sequence of blocks, and
// is only appended to. It is a cache and is never synced. docs/reference/format/segments.md has the format.
const (
	idleExtension = ".idle"
	idleVersion   = 1 // the kind of a block's frame

	// idleBlockProducers is the most that a block has. A lookup reads one block, of about 4 KiB.
	idleBlockProducers = 128
	// idleFileBytes is the size from which the next block goes into a new file. The first lookup in a file reads all of it.
	idleFileBytes = 4 << 20
)

// idleRef names the beginning of a file, up to some block. The journal and the summaries of segments store these.
//
// The checksum ties a reference to exact bytes. A file has no meaning without one, so it cannot be stale by itself.
type idleRef struct {
	id   int64 // in its name
	size int64
	sum  uint32 // over the checksums of the blocks

	count          int64 // of states; a producer that came back and left again has several
	minID, maxID   int64
	last           int64 // the greatest offset in any state
	oldest, newest int64 // the range of producer.appended
	expired        int64 // states whose last append was before this time do not count

	// failed means that the file could not be read, so producers may have been taken for new ones since.
	failed bool
}

func idleName(id int64) string { return fmt.Sprintf("%020d%s", id, idleExtension) }

// idleFile is an idleRef with what lookups need.
type idleFile struct {
	idleRef
	blocks []idleBlock // nil until a lookup needs them
	used   bool        // there was a lookup since the last check for expired producers
}

// idleBlock says where a block is, and which producers it may have.
type idleBlock struct {
	pos, size    uint32
	minID, maxID int64
	filter       [idleBlockProducers * 16 / 64]uint64 // a Bloom filter that is wrong for one id in 400
}

func newIdleBlock(pos, size int, list []producer) idleBlock {
	b := idleBlock{pos: uint32(pos), size: uint32(size), minID: math.MaxInt64}
	for i := range list {
		id := list[i].id
		b.minID, b.maxID = min(b.minID, id), max(b.maxID, id)
		for _, bit := range b.bits(id) {
			b.filter[bit/64] |= 1 << (bit % 64)
		}
	}
	return b
}

// bits returns the bits of the filter for a producer.
func (b *idleBlock) bits(id int64) (bits [4]uint64) {
	h := uint64(id) * 0x9e3779b97f4a7c15
	h = (h ^ h>>32) * 0xd6e8feb86659fd93
	for i := range bits {
		bits[i] = h >> (16 + 12*i) % uint64(len(b.filter)*64)
	}
	return bits
}

func (b *idleBlock) mayHave(id int64) bool {
	if id < b.minID || id > b.maxID {
		return false
	}
	for _, bit := range b.bits(id) {
		if b.filter[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return true
}

// idleDamage says that a file is missing, or differs from its reference.
type idleDamage struct {
	id   int64
	good int64 // references up to this size may still be right
}

func (e *idleDamage) Error() string {
	return fmt.Sprintf("%s is missing or damaged after byte %d", idleName(e.id), e.good)
}

// parseIdleBlock returns the producers of the first block in b, and its size, or 0 if it is not intact.
func parseIdleBlock(b []byte) (list []producer, size int) {
	p, size := nextFrame(b)
	if size == 0 || p[0] != idleVersion {
		return nil, 0
	}

	r := unitReader{b: p[1:]}
	list = r.producers()
	if r.bad {
		return nil, 0
	}
	return list, size
}

// chain returns the checksum of a reference that has one more block.
func chain(sum uint32, block []byte) uint32 { return crc32.Update(sum, castagnoli, block[:frameHead]) }

// walk calls visit for the blocks, oldest first. What it was given counts only if the result is nil.
func (ref *idleRef) walk(dir partitionDir, visit func(pos, size int, list []producer)) error {
	b, err := dir.readCache(idleName(ref.id), 0, ref.size)
	if err != nil {
		return err
	}

	sum := uint32(0)
	for pos := 0; int64(pos) < ref.size; {
		list, size := parseIdleBlock(b[pos:])
		if size == 0 {
			return &idleDamage{id: ref.id, good: int64(pos)}
		}

		visit(pos, size, list)
		sum = chain(sum, b[pos:])
		pos += size
	}

	if sum != ref.sum && !dir.d.hooks.staleIdle {
		return &idleDamage{id: ref.id, good: ref.size - 1}
	}
	return nil
}

// load reads the file, unless its blocks are known.
func (f *idleFile) load(dir partitionDir) error {
	if f.blocks != nil {
		return nil
	}

	var blocks []idleBlock
	err := f.walk(dir, func(pos, size int, list []producer) { blocks = append(blocks, newIdleBlock(pos, size, list)) })
	if err == nil {
		f.blocks = blocks
	}
	return err
}

// find returns the latest state of a producer in the file, or nil.
func (f *idleFile) find(dir partitionDir, id int64) (*producer, error) {
	if id < f.minID || id > f.maxID {
		return nil, nil
	}
	f.used = true
	if err := f.load(dir); err != nil {
		return nil, err
	}

	for i := len(f.blocks) - 1; i >= 0; i-- {
		block := &f.blocks[i]
		if !block.mayHave(id) {
			continue
		}

		b, err := dir.readCache(idleName(f.id), int64(block.pos), int64(block.size))
		if err != nil {
			return nil, err
		}
		list, size := parseIdleBlock(b)
		if size == 0 {
			return nil, &idleDamage{id: f.id, good: int64(block.pos)}
		}
		if at := slices.IndexFunc(list, func(p producer) bool { return p.id == id }); at >= 0 {
			return new(list[at]), nil
		}
	}
	return nil, nil
}

// extend appends producers to the open file. After an error, the reference is as before.
func (f *idleFile) extend(file disk.File, list []producer) error {
	ref, blocks := f.idleRef, f.blocks
	if ref.size == 0 {
		ref.minID, ref.oldest = math.MaxInt64, math.MaxInt64
	}

	var b []byte
	for chunk := range slices.Chunk(list, idleBlockProducers) {
		at := len(b)
		b = appendFrame(b, idleVersion, func(b []byte) []byte { return appendProducers(b, chunk) })
		ref.sum = chain(ref.sum, b[at:])
		if f.blocks != nil || f.size == 0 {
			blocks = append(blocks, newIdleBlock(int(f.size)+at, len(b)-at, chunk))
		}
	}
	if _, err := file.WriteAt(b, f.size); err != nil {
		return err
	}

	ref.size += int64(len(b))
	ref.count += int64(len(list))
	for i := range list {
		p := &list[i]
		ref.minID, ref.maxID = min(ref.minID, p.id), max(ref.maxID, p.id)
		ref.oldest, ref.newest = min(ref.oldest, p.appended), max(ref.newest, p.appended)
		ref.last = max(ref.last, p.lastOffset())
	}
	f.idleRef, f.blocks = ref, blocks
	return nil
}

// idleProducers are the files of one log, oldest first. A later state of a producer replaces earlier ones.
type idleProducers struct {
	files  []*idleFile
	count  int64 // the sum over the files
	failed bool  // some file has
}

func newIdleProducers(refs []idleRef) (s idleProducers) {
	for _, ref := range refs {
		s.files = append(s.files, &idleFile{idleRef: ref})
	}
	s.recount()
	return s
}

func (s *idleProducers) recount() {
	s.count, s.failed = 0, false
	for _, f := range s.files {
		s.count += f.count
		s.failed = s.failed || f.failed
	}
}

func (s *idleProducers) refs() (refs []idleRef) {
	for _, f := range s.files {
		refs = append(refs, f.idleRef)
	}
	return refs
}

// reaches reports whether any state has a batch from offset on.
func (s *idleProducers) reaches(offset int64) bool {
	return slices.ContainsFunc(s.files, func(f *idleFile) bool { return f.last >= offset })
}

// find returns a producer that has not expired, or nil. A damaged file sets failed, and is no error.
func (s *idleProducers) find(dir partitionDir, id int64) (*producer, error) {
	for _, f := range slices.Backward(s.files) {
		if f.failed {
			continue
		}

		p, err := f.find(dir, id)
		_, damaged := errors.AsType[*idleDamage](err)
		switch {
		case damaged && dir.d.hooks.idleAsEmpty:
		case damaged:
			f.failed, s.failed = true, true
			return nil, nil
		case err != nil:
			return nil, err
		case p != nil && p.appended < f.expired:
			return nil, nil
		case p != nil:
			return p, nil
		}
	}
	return nil, nil
}

// add stores producers that have no open transaction. After an error, some of them may be stored.
func (s *idleProducers) add(dir partitionDir, list []producer) error {
	const perWrite = idleFileBytes / 128 // a state takes fewer bytes, so no file gets much too large

	slices.SortFunc(list, func(a, b producer) int { return cmp.Compare(a.id, b.id) })
	defer s.recount()

	for chunk := range slices.Chunk(list, perWrite) {
		if err := s.write(dir, chunk); err != nil {
			return err
		}
	}
	return nil
}

// write appends producers to the last file, or to a new one.
func (s *idleProducers) write(dir partitionDir, list []producer) error {
	if f, file := s.extensible(dir, list); f != nil {
		defer file.Close()
		return f.extend(file, list)
	}

	f := &idleFile{idleRef: idleRef{id: list[0].lastOffset()}}
	if n := len(s.files); n > 0 {
		f.id = max(f.id, s.files[n-1].id+1) // a missing file must not get a successor with its name
	}
	file, err := dir.d.fs.Create(dir.path(idleName(f.id)))
	for errors.Is(err, fs.ErrExist) {
		f.id++
		file, err = dir.d.fs.Create(dir.path(idleName(f.id)))
	}
	if err != nil {
		return err
	}

	err = f.extend(file, list)
	_ = file.Close()
	if err != nil {
		_ = dir.d.fs.Remove(dir.path(idleName(f.id)))
		return err
	}
	s.files = append(s.files, f)
	return nil
}

// extensible opens the last file if these producers can go there.
func (s *idleProducers) extensible(dir partitionDir, list []producer) (*idleFile, disk.File) {
	if len(s.files) == 0 {
		return nil, nil
	}
	f := s.files[len(s.files)-1]

	// A file that has begun to expire gets nothing new, so that it can be deleted. After the clock was set back, it would also
	// count new states as expired.
	expires := func(p producer) bool { return p.appended < f.expired }
	if f.failed || f.size >= idleFileBytes || f.oldest < f.expired || slices.ContainsFunc(list, expires) {
		return nil, nil
	}

	file, err := dir.d.fs.Open(dir.path(idleName(f.id)))
	if err != nil {
		return nil, nil
	}

	// A longer file has blocks that the summary of a later segment may refer to. A shorter one has lost its end.
	if size, err := file.Size(); err != nil || size != f.size {
		_ = file.Close()
		return nil, nil
	}
	return f, file
}

// expire forgets the states whose last append was before a time, and returns the files that have no others.
func (s *idleProducers) expire(before int64) (gone []*idleFile) {
	var kept []*idleFile
	for _, f := range s.files {
		if !f.used {
			f.blocks = nil
		}
		f.used = false

		f.expired = max(f.expired, before)
		if f.newest < f.expired {
			gone = append(gone, f)
		} else {
			kept = append(kept, f)
		}
	}

	s.files = kept
	s.recount()
	return gone
}

func appendIdleRefs(b []byte, refs []idleRef) []byte {
	b = binary.AppendUvarint(b, uint64(len(refs)))
	for _, f := range refs {
		failed := int64(0)
		if f.failed {
			failed = 1
		}
		for _, v := range [...]int64{
			f.id, f.size, int64(f.sum),
			f.count, f.minID, f.maxID, f.last,
			f.oldest, f.newest, f.expired, failed,
		} {
			b = binary.AppendVarint(b, v)
		}
	}
	return b
}

// idleRefs reads what appendIdleRefs has written.
func (r *unitReader) idleRefs() (refs []idleRef) {
	for range r.count(11) {
		refs = append(refs, idleRef{
			id:      r.within(0, math.MaxInt64),
			size:    r.within(1, math.MaxUint32),
			sum:     uint32(r.within(0, math.MaxUint32)),
			count:   r.int(),
			minID:   r.int(),
			maxID:   r.int(),
			last:    r.int(),
			oldest:  r.int(),
			newest:  r.int(),
			expired: r.int(),
			failed:  r.int() == 1,
		})
	}
	return refs
}
