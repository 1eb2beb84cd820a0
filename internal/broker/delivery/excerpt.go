package delivery

import (
	"slices"

	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/protocol/record"
)

// excerptBytes is the size from which it pays to build new batches, instead of sending records that a worker has not acquired.
const excerptBytes = 32 << 10

// batchesOf returns the batches that have some acquired records, and how many offsets those batches cover.
func (r *Records) batchesOf(got []share.Acquisition) (data []byte, offsets int64) {
	first := slices.IndexFunc(r.places, func(b place) bool { return b.Last >= got[0].First })
	last := first
	for last+1 < len(r.places) && r.places[last+1].First <= got[len(got)-1].Last {
		last++
	}

	from, to := r.places[first], r.places[last]
	return r.read.Data.Bytes()[from.from:to.to], to.Last - from.First + 1
}

// excerpt returns batches with only the acquired records, if that saves much. Otherwise a worker that takes one job at a time
// would get a whole large batch with each of them.
func excerpt(data []byte, offsets int64, got []share.Acquisition, codecs *record.Codecs, limit int) []byte {
	var acquired int64
	for _, g := range got {
		acquired += g.Last - g.First + 1
	}
	if len(data) < excerptBytes || 2*acquired > offsets {
		return data
	}

	var kept []byte
	for rest := data; len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err == nil {
			kept, err = appendAcquired(kept, b, got, codecs, limit)
		}
		if err != nil || len(kept) >= len(data) {
			return data // the worker reports a batch that cannot be read
		}
		rest = next
	}

	return kept
}

// appendAcquired appends a batch with the acquired records of b, unless it has none.
func appendAcquired(dst []byte, b record.Batch, got []share.Acquisition, codecs *record.Codecs, limit int) ([]byte, error) {
	for len(got) > 0 && got[0].Last < b.BaseOffset() {
		got = got[1:]
	}

	switch {
	case len(got) == 0 || got[0].First > b.LastOffset():
		return dst, nil
	case got[0].First <= b.BaseOffset() && got[0].Last >= b.LastOffset():
		return append(dst, b...), nil
	}

	// The new batch gets a new checksum, which must not vouch for damaged bytes.
	if err := b.Check(); err != nil {
		return nil, err
	}

	built := record.NewBuilder(codecs, record.BuilderOptions{
		BaseOffset:    b.BaseOffset(),
		LeaderEpoch:   b.LeaderEpoch(),
		Codec:         b.Codec(),
		TimestampType: b.TimestampType(),
		AppendTime:    b.MaxTimestamp(),
		Producer:      &record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()},
		Transactional: b.IsTransactional(),
	})

	records := b.Iter(codecs, limit)
	defer records.Close()

	var r record.Record
	for len(got) > 0 && records.Next(&r) {
		for len(got) > 0 && got[0].Last < r.Offset {
			got = got[1:]
		}
		if len(got) > 0 && r.Offset >= got[0].First {
			built.AppendRecord(r)
		}
	}
	if err := records.Err(); err != nil || built.Count() == 0 {
		return dst, err
	}

	batch, err := built.Finish()
	return append(dst, batch...), err
}
