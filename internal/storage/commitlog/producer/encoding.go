package producer

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
)

// AppendList appends the encoding of producers to b.
func AppendList(b []byte, list []Producer) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for i := range list {
		p := &list[i]
		for _, v := range [...]int64{p.ID, int64(p.Epoch), p.First, p.LastTime, p.Appended, p.TxnStart, p.LastMarker,
			int64(p.Coordinator)} {
			b = binary.AppendVarint(b, v)
		}
		b = append(b, p.N)
		for _, s := range p.Batches[:p.N] {
			b = binary.AppendUvarint(b, uint64(s.Offset))
			b = binary.AppendUvarint(b, uint64(s.Delta))
			b = binary.AppendUvarint(b, uint64(s.Seq))
		}
	}
	return b
}

// ReadList reads what AppendList has written.
func ReadList(r *framing.Reader) (list []Producer) {
	count := r.Count(9)
	list = slices.Grow(list, int(count))
	for range count {
		p := Producer{
			ID:          r.Int(),
			Epoch:       int16(r.Within(math.MinInt16, math.MaxInt16)),
			First:       r.Int(),
			LastTime:    r.Int(),
			Appended:    r.Int(),
			TxnStart:    r.Int(),
			LastMarker:  r.Int(),
			Coordinator: int32(r.Within(math.MinInt32, math.MaxInt32)),
		}
		n := r.Bytes(1)
		if r.Bad() || n[0] > RememberedBatches {
			r.Fail()
			return nil
		}
		p.N = n[0]
		for i := range p.Batches[:p.N] {
			p.Batches[i] = Batch{Offset: r.Uint(), Delta: r.Uint31(), Seq: r.Uint31()}
		}
		list = append(list, p)
	}
	return list
}

// AppendEnded appends the encoding of ended transactions to b.
func AppendEnded(b []byte, list []Ended) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, t := range list {
		b = binary.AppendUvarint(b, uint64(t.Start))
		b = binary.AppendUvarint(b, uint64(t.Marker))
	}
	return b
}

// ReadEnded reads what AppendEnded has written.
func ReadEnded(r *framing.Reader) (list []Ended) {
	for range r.Count(2) {
		list = append(list, Ended{r.Uint(), r.Uint()})
	}
	return list
}

// AppendAborted appends the encoding of aborted transactions to b.
func AppendAborted(b []byte, list []Aborted) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, t := range list {
		for _, v := range [...]int64{t.Producer, t.Start, t.Marker, t.Stable} {
			b = binary.AppendUvarint(b, uint64(v))
		}
	}
	return b
}

// ReadAborted reads what AppendAborted has written.
func ReadAborted(r *framing.Reader) (list []Aborted) {
	n := r.Count(4)
	list = slices.Grow(list, int(n))
	for range n {
		list = append(list, Aborted{r.Uint(), r.Uint(), r.Uint(), r.Uint()})
	}
	return list
}

// AppendIdleRefs appends the encoding of references to b.
func AppendIdleRefs(b []byte, refs []IdleRef) []byte {
	b = binary.AppendUvarint(b, uint64(len(refs)))
	for _, f := range refs {
		failed := int64(0)
		if f.failed {
			failed = 1
		}
		for _, v := range [...]int64{
			f.ID, f.Size, int64(f.sum),
			f.count, f.minID, f.maxID, f.last,
			f.oldest, f.newest, f.expired, failed,
		} {
			b = binary.AppendVarint(b, v)
		}
	}
	return b
}

// ReadIdleRefs reads what AppendIdleRefs has written.
func ReadIdleRefs(r *framing.Reader) (refs []IdleRef) {
	for range r.Count(11) {
		refs = append(refs, IdleRef{
			ID:      r.Within(0, math.MaxInt64),
			Size:    r.Within(1, math.MaxUint32),
			sum:     uint32(r.Within(0, math.MaxUint32)),
			count:   r.Int(),
			minID:   r.Int(),
			maxID:   r.Int(),
			last:    r.Int(),
			oldest:  r.Int(),
			newest:  r.Int(),
			expired: r.Int(),
			failed:  r.Int() == 1,
		})
	}
	return refs
}
