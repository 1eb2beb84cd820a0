package equality

import (
	"cmp"
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
)

const (
	// rangeRecords is the size of the range that describes a difference.
	rangeRecords = 1000
	// headRecords is how many records in a row identify a place in a log, in which single records may well be the same.
	headRecords = 100
)

// compareSequence compares record by record.
func (p *partition) compareSequence(ctx context.Context) error {
	if p.first != nil && p.at.copy >= p.copy.End { // nothing has arrived
		return nil
	}
	if !p.aligned {
		if err := p.align(ctx); err != nil || p.state != Behind {
			return err
		}
	}

	c := p.comparison
	originals := c.open(ctx, c.from, rest(p.source, p.at.source))
	defer originals.close()
	copies := c.open(ctx, c.to, rest(p.copy, p.at.copy))
	defer copies.close()

	original, more := originals.peek()
	copied, moreThere := copies.peek()
	for more && moreThere && p.matches(original, copied) {
		p.add(original, copied)
		p.at = position{original.offset + 1, copied.offset + 1}

		originals.skip()
		copies.skip()
		original, more = originals.peek()
		copied, moreThere = copies.peek()
	}

	first, second := originals.take(rangeRecords), copies.take(rangeRecords)
	switch {
	case more && moreThere:
		p.found(Different, first, second, "%s", mismatch(original, copied, p.exact))
	case more && p.exact && p.copy.End > original.offset:
		p.found(Different, first, nil, "offset %d is missing there", original.offset)
	case more:
		p.at.copy = max(p.at.copy, p.copy.End)
		p.found(Behind, first, nil, "it lacks the offsets from %d to %d", original.offset, p.source.End-1)
	case moreThere && p.exact && copied.offset < p.source.End:
		p.found(Different, nil, second, "offset %d is a committed record only there", copied.offset)
	case moreThere:
		p.found(Ahead, nil, second, "it has more records, from offset %d on", copied.offset)
	default:
		p.state = equal
	}
	return cmp.Or(originals.failed(), copies.failed())
}

// align moves past the records that one cluster has deleted and the other still has. A log cannot have lost more records than
// its start says.
func (p *partition) align(ctx context.Context) error {
	p.aligned = true
	if p.source.Start == 0 && p.copy.Start == 0 {
		return nil
	}

	common := max(p.at.source, p.at.copy)
	if p.exact {
		p.at.copy = common
		return p.skipExpired(ctx, common)
	}

	c := p.comparison
	originals, err := c.head(ctx, c.from, rest(p.source, common))
	if err != nil {
		return err
	}
	copies, err := c.head(ctx, c.to, rest(p.copy, common))
	if err != nil {
		return err
	}

	length := min(len(originals), len(copies))
	isSame := func(original, copied digest) bool {
		return original.offset == copied.offset && p.matches(original, copied)
	}
	if length > 0 && slices.EqualFunc(originals[:length], copies[:length], isSame) {
		p.at.copy = common
		return p.skipExpired(ctx, common)
	}
	return p.alignByContent(ctx)
}

// alignByContent looks for the first records of each side in the other one.
func (p *partition) alignByContent(ctx context.Context) error {
	c := p.comparison
	source, copied := rest(p.source, p.at.source), rest(p.copy, p.at.copy)
	originals, err := c.head(ctx, c.from, source)
	if err != nil {
		return err
	}
	copies, err := c.head(ctx, c.to, copied)
	if err != nil {
		return err
	}

	there, err := c.search(ctx, c.to, copied, originals, p.source.Start, p.matches)
	if err != nil {
		return err
	}
	if there.length > 0 && there.length == len(originals) {
		p.at.copy = there.offset
		return nil
	}

	isOriginal := func(copied, original digest) bool { return p.matches(original, copied) }
	here, err := c.search(ctx, c.from, source, copies, p.copy.Start, isOriginal)
	switch {
	case err != nil:
		return err
	case here.length > there.length:
		return p.skipExpired(ctx, here.offset)
	case there.length > 0:
		p.at.copy = there.offset
	case len(copies) == 0 && !here.exceeded && here.newest < p.expiry: // all have expired there
		return p.skipExpired(ctx, source.End)
	case !there.exceeded: // all copies may be older than the source's first record, so the next ones need another search
		p.at.copy = p.copy.End
		p.aligned = false
	}
	return nil
}

// skipExpired moves past the source's records below an offset, which the other cluster has deleted. That is a difference
// unless retention explains it.
func (p *partition) skipExpired(ctx context.Context, end int64) error {
	skipped := rest(p.source, p.at.source)
	skipped.End = min(end, skipped.End)

	var lost *Range
	err := p.comparison.scan(ctx, p.comparison.from, skipped, func(d digest) error {
		if d.time < p.expiry {
			p.expired++
		} else {
			lost = lost.with(d)
		}
		return nil
	})

	p.at.source = skipped.End
	if lost != nil {
		p.found(Different, lost, nil, "its log starts later, and retention does not explain that")
	}
	return err
}

// head returns the first records of a span.
func (c *comparison) head(ctx context.Context, cl *client.Client, span records.Span) (head []digest, err error) {
	err = c.scan(ctx, cl, span, func(d digest) error {
		if head = append(head, d); len(head) == headRecords {
			return records.ErrStop
		}
		return nil
	})
	return head, err
}

// run is a place where some of the wanted records follow each other.
type run struct {
	offset int64
	length int
}

// finding is the result of a search.
type finding struct {
	// run is the first of the longest ones. Its length is 0 if there is none.
	run
	// exceeded says that the span has more records than may be skipped. newest is the latest timestamp among those read.
	exceeded bool
	newest   int64
}

// search looks for records in a span, and skips at most limit others.
func (c *comparison) search(
	ctx context.Context, cl *client.Client, span records.Span, wanted []digest, limit int64, same func(wanted, seen digest) bool,
) (f finding, err error) {
	var runs []run
	err = c.scan(ctx, cl, span, func(d digest) error {
		f.newest = max(f.newest, d.time)
		if limit >= 0 && len(wanted) > 0 {
			runs = append(runs, run{offset: d.offset})
		}
		limit--
		f.exceeded = limit < 0

		runs = slices.DeleteFunc(runs, func(r run) bool { return !same(wanted[r.length], d) })
		for i := range runs {
			if runs[i].length++; runs[i].length > f.length {
				f.run = runs[i]
			}
		}

		if f.length > 0 && f.length == len(wanted) || f.exceeded && len(runs) == 0 {
			return records.ErrStop
		}
		return nil
	})
	return f, err
}
