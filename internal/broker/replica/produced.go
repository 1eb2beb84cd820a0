package replica

import (
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Produced is what one Produce request sends to one partition. It can be reused:
// Append sets every result again.
type Produced struct {
	// Records are the bytes as they arrived, of any magic. Append writes offsets into them.
	Records []byte
	// Multi allows several batches, none at all, and magic 0 and 1. Produce before v3 does.
	Multi bool
	// Entry holds the results: offsets, append time and error. Its FromZero, Guard, Marker and NewEpoch are for the log, and stay.
	Entry commitlog.Entry
	// RecordErrors name the records at fault when Entry.Err is INVALID_RECORD or INVALID_TIMESTAMP (KIP-467).
	RecordErrors []record.RecordError
	// Cuts is what Partition.Cuts returned when the records were appended.
	Cuts uint32
	// Converted says that the log got a copy of the records, compressed again or in the current format.
	Converted bool
}

// Transactional reports whether any of the records belong to a transaction.
func (e *Produced) Transactional() bool {
	for rest := e.Records; record.Magic(rest) == 2 && len(rest) >= record.HeaderSize; {
		if record.Batch(rest).IsTransactional() {
			return true
		}
		_, after, err := record.Next(rest)
		if !e.Multi || err != nil {
			return false // what is no batch is refused later
		}
		rest = after
	}
	return false
}

// Producer returns the id and epoch of the producer of transactional records.
func (e *Produced) Producer() (id int64, epoch int16) {
	b := record.Batch(e.Records)
	return b.ProducerID(), b.ProducerEpoch()
}

// good reports whether the entry has something to append.
func (e *Produced) good() bool { return e.Entry.Err == nil && len(e.Entry.Records) > 0 }

// prepare checks e by the topic's rules. It leaves v2 batches in e.Entry.Records,
// or the reason for refusing them in e.Entry.Err. This is where the bytes are
// walked, so it holds no lock.
func (p *Partition) prepare(e *Produced, opts *commitlog.Options, o *AppendOptions) {
	e.Entry = commitlog.Entry{Records: e.Records, Client: !o.Internal, FromZero: e.Entry.FromZero, Guard: e.Entry.Guard, Marker: e.Entry.Marker, NewEpoch: e.Entry.NewEpoch, AppendTime: -1, BaseOffset: -1, LastOffset: -1}
	e.RecordErrors = nil
	e.Converted = false
	if o.Internal {
		return
	}
	switch magic := record.Magic(e.Records); {
	case len(e.Records) == 0 && e.Multi:
		// Old producers may send an empty set. There is nothing to append and nothing wrong.
	case len(e.Records) == 0:
		e.Entry.Err = code.Errorf(code.InvalidRecord, "no records for %s-%d; Produce v3 and later carries exactly one batch for each partition", p.topic, p.index)
	case magic == 2:
		e.Entry.Err = p.prepareBatches(e, opts, o)
	case (magic == 0 || magic == 1) && !e.Multi:
		e.Entry.Err = code.Errorf(code.InvalidRecord, "the records for %s-%d have magic %d; Produce v3 and later carries magic 2", p.topic, p.index, magic)
	case magic == 0 || magic == 1:
		e.Entry.Err = p.prepareOld(e, opts, o)
	default:
		c := code.CorruptMessage
		if len(e.Records) < record.PeekSize { // too short to tell its magic
			c = code.InvalidRecord
		}
		e.Entry.Err = code.Errorf(c, "the %d bytes for %s-%d are not a record batch", len(e.Records), p.topic, p.index)
	}
}

// prepareBatches checks v2 batches in place. If one of them has to be compressed
// again, all of them are copied.
func (p *Partition) prepareBatches(e *Produced, opts *commitlog.Options, o *AppendOptions) error {
	rules := rulesOf(opts, o.Now)
	var rewritten []byte
	for rest := e.Records; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return code.Errorf(code.CorruptMessage, "batch for %s-%d: %v", p.topic, p.index, err)
		}
		if len(after) > 0 && !e.Multi {
			return code.Errorf(code.InvalidRecord, "more than one batch for %s-%d; Produce v3 and later carries exactly one for each partition", p.topic, p.index)
		}
		if err := b.Check(); err != nil {
			return err
		}
		if b.ProducerID() >= 0 && b.ProducerEpoch() < 0 {
			return code.Errorf(code.InvalidProducerEpoch, "batch for %s-%d has producer id %d and epoch %d; epochs start at 0", p.topic, p.index, b.ProducerID(), b.ProducerEpoch())
		}
		if mirroring.IsMirrored(b.ProducerID()) {
			return code.Errorf(code.InvalidRecord, "batch for %s-%d has producer id %d, which is reserved for mirrors; "+
				"get an id with InitProducerId", p.topic, p.index, b.ProducerID())
		}
		if err := b.Validate(record.FromClient); err != nil {
			return err
		}
		out, refused, err := record.Apply(b, &rules, p.codecs)
		if err != nil {
			e.RecordErrors = refused
			return err
		}
		switch before := e.Records[:len(e.Records)-len(rest)]; {
		case rewritten != nil:
			rewritten = append(rewritten, out...)
		case &out[0] == &b[0]:
		case len(before) == 0:
			rewritten = out
		default:
			rewritten = slices.Concat(before, out)
		}
		rest = after
	}
	if rewritten != nil {
		e.Entry.Records = rewritten
		e.Converted = true
	}
	return nil
}

// prepareOld converts message sets of magic 0 and 1, so that the log holds only v2.
func (p *Partition) prepareOld(e *Produced, opts *commitlog.Options, o *AppendOptions) error {
	rules := rulesOf(opts, o.Now)
	converted, _, refused, err := record.ConvertUp(nil, e.Records, &rules, p.codecs)
	e.RecordErrors, e.Entry.Records = refused, converted
	e.Converted = true
	return err
}

// rulesOf returns what the topic's configuration demands of records that arrive now.
func rulesOf(opts *commitlog.Options, now time.Time) record.Rules {
	r := record.Rules{
		TimestampType: opts.TimestampType,
		Now:           now.UnixMilli(),
		NeedKeys:      opts.Compact,
		MaxBytes:      opts.MaxMessageBytes,
		OutputLimit:   record.OutputLimit(opts.MaxMessageBytes),

		MaxRecordBytes:  int32(min(opts.MaxDecompressedBytes, math.MaxInt32)),
		TrustCompressed: opts.TrustCompressed,
	}
	if opts.CompressionType != "producer" {
		r.Codec, r.Recompress = record.ParseCodec(opts.CompressionType)
		switch r.Codec {
		case record.Gzip:
			r.Level = record.Level(opts.GzipLevel)
		case record.LZ4:
			r.Level = record.Level(opts.LZ4Level)
		case record.Zstd:
			r.Level = record.Level(opts.ZstdLevel)
		}
	}
	if opts.TimestampBeforeMaxMs < r.Now {
		r.Earliest = r.Now - opts.TimestampBeforeMaxMs
	}
	if opts.TimestampAfterMaxMs < math.MaxInt64-r.Now {
		r.Latest = r.Now + opts.TimestampAfterMaxMs
	}
	return r
}
