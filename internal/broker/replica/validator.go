package replica

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// validator checks the records for one partition before they are appended. It never changes, and takes no lock.
type validator struct {
	topic  string
	index  int32
	codecs *record.Codecs
}

// prepare checks e by the topic's rules. It leaves v2 batches in e.Entry.Records,
// or the reason for refusing them in e.Entry.Err. This is where the bytes are
// walked, so it holds no lock.
func (v *validator) prepare(e *Produced, opts *commitlog.Options, o *AppendOptions) {
	e.Entry = commitlog.Entry{
		Records: e.Records, Client: !o.Internal,
		FromZero: e.Entry.FromZero, Guard: e.Entry.Guard, Marker: e.Entry.Marker, NewEpoch: e.Entry.NewEpoch,
		AppendTime: -1, BaseOffset: -1, LastOffset: -1,
	}
	e.RecordErrors = nil
	e.Converted = false
	e.Dropped = 0
	if o.Internal {
		return
	}
	switch magic := record.Magic(e.Records); {
	case len(e.Records) == 0 && e.Multi:
		// Old producers may send an empty set. There is nothing to append and nothing wrong.
	case len(e.Records) == 0:
		e.Entry.Err = code.Errorf(code.InvalidRecord,
			"no records for %s-%d; Produce v3 and later carries exactly one batch for each partition",
			v.topic, v.index)
	case magic == 2:
		e.Entry.Err = v.prepareBatches(e, opts, o)
	case (magic == 0 || magic == 1) && !e.Multi:
		e.Entry.Err = code.Errorf(code.InvalidRecord,
			"the records for %s-%d have magic %d; Produce v3 and later carries magic 2",
			v.topic, v.index, magic)
	case magic == 0 || magic == 1:
		e.Entry.Err = v.prepareOld(e, opts, o)
	default:
		c := code.CorruptMessage
		if len(e.Records) < record.PeekSize { // too short to tell its magic
			c = code.InvalidRecord
		}
		e.Entry.Err = code.Errorf(c, "the %d bytes for %s-%d are not a record batch", len(e.Records), v.topic, v.index)
	}
}

// prepareBatches checks v2 batches in place. If one of them has to be compressed
// again, all of them are copied.
func (v *validator) prepareBatches(e *Produced, opts *commitlog.Options, o *AppendOptions) error {
	rules := rulesOf(opts, o.Now)
	var rewritten []byte
	for rest := e.Records; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return code.Errorf(code.CorruptMessage, "batch for %s-%d: %v", v.topic, v.index, err)
		}
		if len(after) > 0 && !e.Multi {
			return code.Errorf(code.InvalidRecord,
				"more than one batch for %s-%d; Produce v3 and later carries exactly one for each partition",
				v.topic, v.index)
		}
		if err := b.Check(); err != nil {
			return err
		}
		if b.ProducerID() >= 0 && b.ProducerEpoch() < 0 {
			return code.Errorf(code.InvalidProducerEpoch,
				"batch for %s-%d has producer id %d and epoch %d; epochs start at 0",
				v.topic, v.index, b.ProducerID(), b.ProducerEpoch())
		}
		if mirroring.IsMirrored(b.ProducerID()) {
			return code.Errorf(code.InvalidRecord, "batch for %s-%d has producer id %d, which is reserved for mirrors; "+
				"get an id with InitProducerId", v.topic, v.index, b.ProducerID())
		}
		if err := b.Validate(record.FromClient); err != nil {
			return err
		}
		if len(b) == len(e.Records) { // among other batches, it would leave a gap
			b = b.DropContentChecksum()
			rest = b
			e.Records, e.Entry.Records = b, b
		}
		out, refused, err := record.Apply(b, &rules, v.codecs)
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
func (v *validator) prepareOld(e *Produced, opts *commitlog.Options, o *AppendOptions) error {
	rules := rulesOf(opts, o.Now)
	converted, _, refused, err := record.ConvertUp(nil, e.Records, &rules, v.codecs)
	e.RecordErrors, e.Entry.Records = refused, converted
	e.Converted = true
	return err
}

// prepareMirrored checks batches of another cluster, and marks their producers. It decompresses nothing, and holds no lock.
func (v *validator) prepareMirrored(batches []byte) error {
	for rest := batches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return code.Errorf(code.CorruptMessage, "batch for %s-%d: %v", v.topic, v.index, err)
		}
		if err := cmp.Or(b.Check(), b.Validate(record.FromReplica)); err != nil {
			return err
		}
		if b.IsControl() && b.Count() > 0 && b.Codec() != record.None { // the log would take an abort for a commit
			return code.Errorf(code.InvalidRecord, "the control batch at offset %d is compressed", b.BaseOffset())
		}

		if id := b.ProducerID(); id >= 0 {
			b.SetProducerID(id | mirroring.ProducerBit)
		}
		rest = after
	}
	return nil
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
