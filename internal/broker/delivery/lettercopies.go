package delivery

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
)

// This file builds the records of dead letters.

// headerPrefix begins the names of the headers that say where a dead letter comes from (KIP-1191).
const headerPrefix = "__dlq.errors."

// addLetters adds the first of some letters to an empty batch for a topic: at least one, and as many as fit.
// Each letter is for one record.
func (p *Partition) addLetters(ctx context.Context, b *record.Builder, topic string, s *Settings, letters []share.Letter) error {
	isDefault := topic == queue.DefaultLetterTopic
	if !s.CopyLetters && !isDefault {
		for _, l := range letters {
			p.addLetter(b, l, nil)
		}
		return nil
	}

	err := p.readRecords(ctx, letters[0].First, letters[len(letters)-1].Last, func(r *record.Record) bool {
		for letters[b.Count()].First < r.Offset {
			p.addLetter(b, letters[b.Count()], nil) // its record is gone
		}

		switch l := letters[b.Count()]; {
		case l.First > r.Offset:
		case isDefault:
			p.addLetter(b, l, nil, header(queue.HeaderTimestamp, strconv.FormatInt(r.Timestamp, 10)))
		case b.Count() > 0 && b.Size()+len(r.Key)+len(r.Value)+len(r.Headers) > letterBytes:
			return false
		default:
			p.addLetter(b, l, r, p.keptHeaders(s, r)...)
		}
		return b.Count() < len(letters) && b.Size() < letterBytes
	})

	switch {
	case b.Count() > 0:
		return nil
	case err != nil && !isDefault: // a record that cannot be read must not hold up a group that has asked for no copy
		return err
	}

	// Only the first record is known to be gone. The read may have ended before the others.
	p.addLetter(b, letters[0], nil)
	return nil
}

// readRecords calls f for the records from first to last that the log still has, until f returns false. It may end earlier.
func (p *Partition) readRecords(ctx context.Context, first, last int64, f func(*record.Record) bool) error {
	var read replica.ReadResult
	defer read.Data.Release()

	q := replica.ReadQuery{Offset: first, MaxBytes: 1 << 20, MinOne: true, LeaderEpoch: -1, FetchedEpoch: -1}
	switch err := p.replica.ReadWhenLoaded(ctx, &q, &read); {
	case errors.Is(err, code.OffsetOutOfRange):
		return nil // deleted in the meantime
	case err != nil:
		return err
	}

	limit := record.OutputLimit(p.replica.Log().Options().MaxMessageBytes)
	for r, err := range record.All(read.Data.Bytes(), p.set.cfg.Codecs, limit) {
		if err != nil {
			return err
		}
		if r.Offset > last || r.Offset >= first && (!f(r) || r.Offset == last) {
			break
		}
	}

	return nil
}

// keptHeaders returns the headers that the letter of a record begins with. A job gets its origin, unless it has one, because
// the letter has another timestamp, and the job may be deleted before it is retried.
func (p *Partition) keptHeaders(s *Settings, r *record.Record) (headers []record.Header) {
	topic := p.replica.Topic()
	needsOrigin := s.Queue

	it := r.Headers.Iter()
	for h, ok := it.Next(); ok; h, ok = it.Next() {
		if !strings.HasPrefix(string(h.Key), headerPrefix) {
			headers = append(headers, h)
		}
		if queue.IsOriginHeader(string(h.Key), topic) {
			needsOrigin = false
		}
	}

	if needsOrigin {
		origin := queue.Origin{Topic: topic, Partition: p.key.Index, Offset: r.Offset, Time: r.Timestamp}
		headers = append(headers, header(queue.OriginHeader(topic), origin.String()))
	}
	return headers
}

// addLetter adds one dead letter, whose headers begin with some given ones. r is the record, or nil if it is not copied.
func (p *Partition) addLetter(b *record.Builder, l share.Letter, r *record.Record, headers ...record.Header) {
	headers = append(headers,
		header(headerPrefix+"topic", p.replica.Topic()),
		header(headerPrefix+"partition", strconv.Itoa(int(p.key.Index))),
		header(headerPrefix+"offset", strconv.FormatInt(l.First, 10)),
		header(headerPrefix+"group", p.key.Group),
		header(headerPrefix+"delivery.count", strconv.Itoa(int(l.Deliveries))),
		header(headerPrefix+"message", letterMessage(l)))
	if l.Reason != "" {
		headers = append(headers, header(queue.HeaderReason, l.Reason))
	}

	if r == nil {
		r = &record.Record{}
	}
	b.Append(p.set.cfg.Clock.Now().UnixMilli(), r.Key, r.Value, headers...)
}

// letterMessage returns why the group has given up on a record. The coordinator may have dropped the reason, but only a job
// that has expired is dead without a delivery.
func letterMessage(l share.Letter) string {
	switch {
	case l.Rejected:
		return "Offset rejected by client."
	case l.Reason == queue.ReasonExpired || l.Deliveries == 0:
		return "Offset expired."
	}

	return "Offset delivery count exceeded the threshold."
}

func header(name, value string) record.Header {
	return record.Header{Key: []byte(name), Value: []byte(value)}
}
