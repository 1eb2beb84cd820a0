package keyindex

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// maxGrowthBytes is how far a search extends the index of the last segment itself. It leaves more to the background.
const maxGrowthBytes = 1 << 20

// Budget limits the searches of one request together. They stop when any part is spent, but only after some progress.
type Budget struct {
	// ReadBytes is how much they may read of the logs, and AnswerBytes how much they may find.
	ReadBytes, AnswerBytes int64
	Deadline               time.Time
}

// Request is the searches for some keys in one log after another. Only one goroutine may use it.
type Request struct {
	set     *Set
	keys    int
	matcher *lookup.Matcher
	hashes  []keyHash // ordered by hash, and so by page
	all     bool

	budget      Budget
	read        int64
	hasProgress bool
	page        []byte // a buffer
}

// keyHash is the hash of a form of a key.
type keyHash struct {
	hash uint64
	key  int
}

// NewRequest prepares to search for the keys of a query.
func (s *Set) NewRequest(q *lookup.Query, budget Budget) *Request {
	r := &Request{set: s, keys: len(q.Keys), matcher: lookup.NewMatcher(q.Keys), all: q.All, budget: budget}
	for key, forms := range q.Keys {
		for _, f := range forms {
			r.hashes = append(r.hashes, keyHash{hashOf(append([]byte{}, f.Bytes...)), key})
		}
	}

	slices.SortFunc(r.hashes, func(a, b keyHash) int { return cmp.Compare(a.hash, b.hash) })
	return r
}

// ReadBytes returns how much the searches have read of the logs.
func (r *Request) ReadBytes() int64 { return r.read }

// Found is the result of a search.
type Found struct {
	// Reached is the first offset that was searched.
	Reached int64
	// Batches has each record in a batch of its own, the last one first.
	Batches [][]byte
	// Sealed is where the log's last segment began after the search.
	Sealed int64
}

// Search searches a log backwards, from offset before to offset from or to the log's start. It ends earlier when the budget is
// spent, or each key has its last committed record. before must not exceed the last stable offset, or the high watermark if the
// query asks for all records. The result is void if the log has been truncated meanwhile.
//
// It fails only if the log cannot be read. The result then says what was found so far.
func (r *Request) Search(ctx context.Context, l *commitlog.Log, from, before int64) (Found, error) {
	select {
	case r.set.searches <- struct{}{}:
		defer func() { <-r.set.searches }()
	case <-ctx.Done():
		return Found{Reached: before}, ctx.Err()
	}

	s := &search{
		Request: r,
		reader:  reader{log: l, codecs: r.set.codecs, class: iosched.Consume},
		from:    from,
		before:  before,
		isFound: map[int]bool{},
	}
	err := s.run(ctx)

	r.read += s.reader.read
	r.set.readBytes.Add(float64(s.reader.read))

	found := Found{Reached: s.before, Batches: s.batches}
	if segments := l.KeySegments(); len(segments) > 0 {
		found.Sealed = segments[len(segments)-1].Base
	}
	if err == errStop {
		err = nil
	}
	return found, err
}

// search is the state of one call of Search. It has searched everything from offset before on.
type search struct {
	*Request
	reader       reader
	from, before int64
	batches      [][]byte
	isFound      map[int]bool // the keys that have their last record
}

// run returns errStop if it ends before it has reached from.
func (s *search) run(ctx context.Context) error {
	l := s.reader.log

	// In this order, the segments have everything from the start on.
	segments := l.KeySegments()
	s.from = max(s.from, l.Bounds().Start)

	if len(segments) > 0 && s.set.background.noteSearch(l) {
		last := segments[len(segments)-1]
		if last.Size > maxGrowthBytes {
			s.set.cache.entry(last.File).wanted.Store(true)
		}
		s.set.background.enqueue(l)
	}

	for _, segment := range slices.Backward(segments) {
		if s.before <= s.from {
			break
		}
		if segment.Base >= s.before {
			continue
		}

		if err := s.searchSegment(ctx, segment); err != nil {
			return err
		}
		s.moveTo(segment.Base)
	}

	s.moveTo(s.from)
	return nil
}

// moveTo notes that nothing is left to find from an offset on.
func (s *search) moveTo(offset int64) {
	if offset = max(offset, s.from); offset < s.before {
		s.before, s.hasProgress = offset, true
	}
}

// mayContinue returns errStop if the search has all that it needs, or has spent the budget.
func (s *search) mayContinue() error {
	b := &s.budget
	isSpent := s.read+s.reader.read >= b.ReadBytes || b.AnswerBytes <= 0 || time.Now().After(b.Deadline)
	if isSpent && s.hasProgress || !s.all && len(s.isFound) == s.keys {
		return errStop
	}
	return nil
}

// searchSegment scans what the segment's index does not cover, and then the runs that may have a key.
func (s *search) searchSegment(ctx context.Context, segment commitlog.KeySegment) error {
	if err := s.mayContinue(); err != nil {
		return err
	}

	e := s.set.cache.entry(segment.File)
	x := s.indexOf(ctx, e, segment)
	if err := s.scan(ctx, segment, x.covered()); err != nil {
		return err
	}

	pages := pageReader{cache: s.set.cache, entry: e, index: x, file: segment.File}
	defer func() {
		pages.close()
		if pages.isDamaged {
			e.suspect.Store(x)
			s.set.background.want(s.reader.log, e)
		}
	}()

	for _, b := range slices.Backward(x.blocks) {
		if s.before <= s.from {
			break
		}
		if b.from() >= s.before {
			continue
		}
		if err := s.mayContinue(); err != nil {
			return err
		}

		if err := s.searchBlock(ctx, segment, b, &pages); err != nil {
			return err
		}
	}
	return nil
}

// searchBlock scans the runs of a block that may have a key, the last one first.
func (s *search) searchBlock(ctx context.Context, segment commitlog.KeySegment, b *block, pages *pageReader) error {
	for runs := s.candidates(b, pages); runs != 0; {
		run := bits.Len64(runs) - 1
		runs &^= 1 << run

		found := len(s.isFound)
		s.moveTo(b.bounds[run+1])
		if err := s.scan(ctx, segment, b.bounds[run]); err != nil {
			return err
		}

		// A key that has its record now may be in all the other runs too.
		if len(s.isFound) > found {
			runs &= s.candidates(b, pages)
		}
	}

	s.moveTo(b.from())
	return nil
}

// indexOf returns the index of a segment, as far as it is at hand, and sees to it that the next search finds more.
func (s *search) indexOf(ctx context.Context, e *entry, segment commitlog.KeySegment) *index {
	x := e.index.Load()
	if x != nil && x.covered() >= min(s.before, segment.End) {
		return x
	}

	none := &index{base: segment.Base}
	if !e.changing.TryLock() {
		return cmp.Or(x, none)
	}
	defer e.changing.Unlock()

	// If loading or growing fails because of the log, the scan that follows meets the same error.
	x, err := s.set.cache.load(ctx, e, &s.reader, segment)
	if err != nil {
		return none
	}

	to := min(segment.End, s.reader.log.HighWatermark())
	if x.covered() >= to {
		return x
	}

	if bytesIn(segment, x.end(), to) <= maxGrowthBytes && !segment.Sealed {
		if made, _ := buildBlock(ctx, &s.reader, x.end(), to, maxGrowthBytes); made != nil {
			x = x.with(made)
			s.set.cache.publish(e, x)
		}
	}

	if x.end() < to || x.needsStoring() {
		s.set.background.want(s.reader.log, e)
	}
	return x
}

// candidates returns a bit for each run of a block that may have one of the keys that are still missing. If a page cannot be
// read, all of them may.
func (s *search) candidates(b *block, pages *pageReader) (runs uint64) {
	if b.pages == 0 {
		return 0
	}

	var page []byte
	number := -1
	for _, h := range s.hashes {
		if s.isFound[h.key] {
			continue
		}

		if n := b.pageOf(h.hash); n != number {
			if page = pages.read(b, n, &s.page); page == nil {
				return b.allRuns()
			}
			number = n
		}
		runs |= b.candidates(h.hash, page)
	}
	return runs
}
