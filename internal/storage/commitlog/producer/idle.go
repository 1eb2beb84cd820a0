package producer

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Producers that have stopped writing leave the heap for files in the partition's directory. A file is a sequence of blocks, and
// is only appended to. It is a cache and is never synced. docs/reference/format/segments.md has the format.
const (
	IdleExtension = ".idle"
	idleVersion   = 1 // the kind of a block's frame

	// idleBlockProducers is the most that a block has. A lookup reads one block, of about 4 KiB.
	idleBlockProducers = 128
	// idleFileBytes is the size from which the next block goes into a new file. The first lookup in a file reads all of it.
	idleFileBytes = 4 << 20
)

// IdleRef names the beginning of a file, up to some block. The journal and the summaries of segments store these.
//
// The checksum ties a reference to exact bytes. A file has no meaning without one, so it cannot be stale by itself.
type IdleRef struct {
	ID   int64 // in its name
	Size int64
	sum  uint32 // over the checksums of the blocks

	count          int64 // of states; a producer that came back and left again has several
	minID, maxID   int64
	last           int64 // the greatest offset in any state
	oldest, newest int64 // the range of Producer.Appended
	expired        int64 // states whose last append was before this time do not count

	// failed means that the file could not be read, so producers may have been taken for new ones since.
	failed bool
}

// IdleName returns the name of the file with that id.
func IdleName(id int64) string { return fmt.Sprintf("%020d%s", id, IdleExtension) }

// idleFile is an IdleRef with what lookups need.
type idleFile struct {
	IdleRef
	blocks []idleBlock // nil until a lookup needs them
	used   bool        // there was a lookup since the last check for expired producers
}

// idleBlock says where a block is, and which producers it may have.
type idleBlock struct {
	pos, size    uint32
	minID, maxID int64
	filter       [idleBlockProducers * 16 / 64]uint64 // a Bloom filter that is wrong for one id in 400
}

func newIdleBlock(pos, size int, list []Producer) idleBlock {
	b := idleBlock{pos: uint32(pos), size: uint32(size), minID: math.MaxInt64}
	for i := range list {
		id := list[i].ID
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

// IdleDamage says that a file is missing, or differs from its reference.
type IdleDamage struct {
	ID   int64
	good int64 // references up to this size may still be right
}

// Error implements error.
func (e *IdleDamage) Error() string {
	return fmt.Sprintf("%s is missing or damaged after byte %d", IdleName(e.ID), e.good)
}

// AppendIdleBlock appends a block with producers to b.
func AppendIdleBlock(b []byte, list []Producer) []byte {
	return framing.Append(b, idleVersion, func(b []byte) []byte { return AppendList(b, list) })
}

// ParseIdleBlock returns the producers of the first block in b, and its size, or 0 if it is not intact.
func ParseIdleBlock(b []byte) (list []Producer, size int) {
	p, size := framing.Next(b)
	if size == 0 || p[0] != idleVersion {
		return nil, 0
	}

	r := framing.NewReader(p[1:])
	list = ReadList(r)
	if r.Bad() {
		return nil, 0
	}
	return list, size
}

// chain returns the checksum of a reference that has one more block.
func chain(sum uint32, block []byte) uint32 {
	return framing.UpdateChecksum(sum, block[:framing.HeadSize])
}

// walk calls visit for the blocks, oldest first. What it was given counts only if the result is nil.
func (ref *IdleRef) walk(dir Files, visit func(pos, size int, list []Producer)) error {
	b, err := dir.ReadCache(IdleName(ref.ID), 0, ref.Size)
	if err != nil {
		return err
	}

	sum := uint32(0)
	for pos := 0; int64(pos) < ref.Size; {
		list, size := ParseIdleBlock(b[pos:])
		if size == 0 {
			return &IdleDamage{ID: ref.ID, good: int64(pos)}
		}

		visit(pos, size, list)
		sum = chain(sum, b[pos:])
		pos += size
	}

	if sum != ref.sum && !dir.Bugs.StaleIdle {
		return &IdleDamage{ID: ref.ID, good: ref.Size - 1}
	}
	return nil
}

// load reads the file, unless its blocks are known.
func (f *idleFile) load(dir Files) error {
	if f.blocks != nil {
		return nil
	}

	var blocks []idleBlock
	err := f.walk(dir, func(pos, size int, list []Producer) { blocks = append(blocks, newIdleBlock(pos, size, list)) })
	if err == nil {
		f.blocks = blocks
	}
	return err
}

// find returns the latest state of a producer in the file, or nil.
func (f *idleFile) find(dir Files, id int64) (*Producer, error) {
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

		b, err := dir.ReadCache(IdleName(f.ID), int64(block.pos), int64(block.size))
		if err != nil {
			return nil, err
		}
		list, size := ParseIdleBlock(b)
		if size == 0 {
			return nil, &IdleDamage{ID: f.ID, good: int64(block.pos)}
		}
		if at := slices.IndexFunc(list, func(p Producer) bool { return p.ID == id }); at >= 0 {
			return new(list[at]), nil
		}
	}
	return nil, nil
}

// extend appends producers to the open file. After an error, the reference is as before.
func (f *idleFile) extend(file disk.File, list []Producer) error {
	ref, blocks := f.IdleRef, f.blocks
	if ref.Size == 0 {
		ref.minID, ref.oldest = math.MaxInt64, math.MaxInt64
	}

	var b []byte
	for chunk := range slices.Chunk(list, idleBlockProducers) {
		at := len(b)
		b = AppendIdleBlock(b, chunk)
		ref.sum = chain(ref.sum, b[at:])
		if f.blocks != nil || f.Size == 0 {
			blocks = append(blocks, newIdleBlock(int(f.Size)+at, len(b)-at, chunk))
		}
	}
	if _, err := file.WriteAt(b, f.Size); err != nil {
		return err
	}

	ref.Size += int64(len(b))
	ref.count += int64(len(list))
	for i := range list {
		p := &list[i]
		ref.minID, ref.maxID = min(ref.minID, p.ID), max(ref.maxID, p.ID)
		ref.oldest, ref.newest = min(ref.oldest, p.Appended), max(ref.newest, p.Appended)
		ref.last = max(ref.last, p.lastOffset())
	}
	f.IdleRef, f.blocks = ref, blocks
	return nil
}

// idleProducers are the files of one log, oldest first. A later state of a producer replaces earlier ones.
type idleProducers struct {
	files  []*idleFile
	count  int64 // the sum over the files
	failed bool  // some file has
}

func newIdleProducers(refs []IdleRef) (s idleProducers) {
	for _, ref := range refs {
		s.files = append(s.files, &idleFile{IdleRef: ref})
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

func (s *idleProducers) refs() (refs []IdleRef) {
	for _, f := range s.files {
		refs = append(refs, f.IdleRef)
	}
	return refs
}

// find returns a producer that has not expired, or nil. A damaged file sets failed, and is no error.
func (s *idleProducers) find(dir Files, id int64) (*Producer, error) {
	for _, f := range slices.Backward(s.files) {
		if f.failed {
			continue
		}

		p, err := f.find(dir, id)
		_, damaged := errors.AsType[*IdleDamage](err)
		switch {
		case damaged && dir.Bugs.IdleAsEmpty:
		case damaged:
			f.failed, s.failed = true, true
			return nil, nil
		case err != nil:
			return nil, err
		case p != nil && p.Appended < f.expired:
			return nil, nil
		case p != nil:
			return p, nil
		}
	}
	return nil, nil
}

// add stores producers that have no open transaction. After an error, some of them may be stored.
func (s *idleProducers) add(dir Files, list []Producer) error {
	const perWrite = idleFileBytes / 128 // a state takes fewer bytes, so no file gets much too large

	slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	defer s.recount()

	for chunk := range slices.Chunk(list, perWrite) {
		if err := s.write(dir, chunk); err != nil {
			return err
		}
	}
	return nil
}

// write appends producers to the last file, or to a new one.
func (s *idleProducers) write(dir Files, list []Producer) error {
	if f, file := s.extensible(dir, list); f != nil {
		defer file.Close()
		return f.extend(file, list)
	}

	f := &idleFile{IdleRef: IdleRef{ID: list[0].lastOffset()}}
	if n := len(s.files); n > 0 {
		f.ID = max(f.ID, s.files[n-1].ID+1) // a missing file must not get a successor with its name
	}
	file, err := dir.FS.Create(dir.Path(IdleName(f.ID)))
	for errors.Is(err, fs.ErrExist) {
		f.ID++
		file, err = dir.FS.Create(dir.Path(IdleName(f.ID)))
	}
	if err != nil {
		return err
	}

	err = f.extend(file, list)
	_ = file.Close()
	if err != nil {
		_ = dir.FS.Remove(dir.Path(IdleName(f.ID)))
		return err
	}
	s.files = append(s.files, f)
	return nil
}

// extensible opens the last file if these producers can go there.
func (s *idleProducers) extensible(dir Files, list []Producer) (*idleFile, disk.File) {
	if len(s.files) == 0 {
		return nil, nil
	}
	f := s.files[len(s.files)-1]

	// A file that has begun to expire gets nothing new, so that it can be deleted. After the clock was set back, it would also
	// count new states as expired.
	expires := func(p Producer) bool { return p.Appended < f.expired }
	if f.failed || f.Size >= idleFileBytes || f.oldest < f.expired || slices.ContainsFunc(list, expires) {
		return nil, nil
	}

	file, err := dir.FS.Open(dir.Path(IdleName(f.ID)))
	if err != nil {
		return nil, nil
	}

	// A longer file has blocks that the summary of a later segment may refer to. A shorter one has lost its end.
	if size, err := file.Size(); err != nil || size != f.Size {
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
