package commitlog

// prefillPolicy says which appends get zeros written ahead of them. All sizes are in bytes.
type prefillPolicy struct {
	block   int64 // is filled at a time; at most maxPrefill
	after   int64 // has to be appended first, so that thousands of quiet logs cost no memory
	largest int   // of an append, and at most a block; larger ones get large folios by themselves
}

// maxPrefill is the size beyond which larger blocks gain nothing.
const maxPrefill = 64 << 10

var (
	defaultPrefill = prefillPolicy{block: maxPrefill, after: 256 << 10, largest: 8 << 10}
	prefillZeros   [2 * maxPrefill]byte
)

// prefill writes zeros up to the end of the block in which a small append of n bytes will end. The page cache then has
// one large folio for the block. An append to it allocates nothing, and the disk gets it in one piece. mu is held.
func (sw *segmentWriter) prefill(s *segment, n int, o *Options) {
	policy, end := &sw.d.opt.prefill, s.size+int64(n)
	if end <= s.filled || n > policy.largest {
		return
	}
	if sw.appended < policy.after || sw.d.opt.NoPreallocation {
		return
	}

	from := max(s.filled, s.size)
	to := min((end/policy.block+1)*policy.block, o.SegmentBytes)
	if to <= end {
		return
	}

	// The append works without the zeros, and reports a disk that fails.
	_, _ = s.h.f.WriteAt(prefillZeros[:to-from], from)
	s.alloc = max(s.alloc, to)
	s.filled = to
}
