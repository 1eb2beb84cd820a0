package equality

import (
	"cmp"
	"context"
	"maps"
	"math"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

const (
	// keysAtOnce is how many keys of a partition are in memory, at about 200 bytes each. One with more is read several times.
	keysAtOnce = 400_000
	// quietRounds is how many rounds without new records make a compacted partition worth reading again.
	quietRounds = 5
	// maxNewerReads limits how often a comparison follows a source that keeps growing.
	maxNewerReads = 10
)

// latest has the last record of a key on each side.
type latest struct {
	original, copied       digest
	hasOriginal, hasCopied bool
	// rewritten says that the source has got the key again since the start.
	rewritten bool
}

// window has the keys with a checksum from low to high.
type window struct {
	low, high uint64
	keys      map[uint64]latest
	limit     int
}

// update changes the entry of a key that is in the window. A full window gives up its upper half.
func (w *window) update(key uint64, change func(latest) latest) {
	if key < w.low || key > w.high {
		return
	}

	w.keys[key] = change(w.keys[key])
	for len(w.keys) > w.limit {
		w.high = w.low + (w.high-w.low)/2
		maps.DeleteFunc(w.keys, func(key uint64, _ latest) bool { return key > w.high })
	}
}

// next moves to the following keys, and reports whether there are any.
func (w *window) next() bool {
	if w.high == math.MaxUint64 {
		return false
	}

	width := w.high - w.low
	w.low = w.high + 1
	w.high = w.low + min(width, math.MaxUint64-w.low)
	clear(w.keys)
	return true
}

// awaited is what a compacted partition that is behind waits for.
type awaited struct {
	// last is the source's last record, if known says so.
	last  digest
	known bool
	// passed says that the other cluster has it, and lacks only records that the source has got since the start.
	passed bool
	// quiet counts the rounds since records last arrived, and stale says that some have since the comparison.
	quiet int
	stale bool
}

// compareKeys compares what a reader of each side ends up with: the last record of each key that is not deleted.
func (p *partition) compareKeys(ctx context.Context) error {
	if worth, err := p.isWorthReading(ctx); err != nil || !worth {
		return err
	}

	p.progress = progress{began: p.began, at: position{p.source.Start, p.copy.End}}
	k := keyComparison{partition: p}
	w := &window{high: math.MaxUint64, keys: map[uint64]latest{}, limit: cmp.Or(p.comparison.maxKeys, keysAtOnce)}
	for more := true; more; more = w.next() {
		if err := k.compareWindow(ctx, w); err != nil {
			return err
		}
	}

	// A mirror that has passed the source's last record has nothing more to bring.
	arrived := k.arrived || !p.awaited.known || p.exact && p.copy.End >= p.source.End
	switch keys := humanize.Count(k.differing+k.overtaken, "key"); {
	case k.differing+k.overtaken == 0:
		p.state = equal
	case k.differing > 0 && arrived:
		p.found(Different, p.first, p.second, "a reader ends up with another record for %s", keys)
	default:
		p.awaited.passed = arrived
		p.awaited.stale = k.overtaken > 0
		p.found(Behind, p.first, p.second, "it lacks the last record of %s", keys)
	}
	return nil
}

// isWorthReading reports whether a partition that was behind may have caught up. It reads only the new copies.
func (p *partition) isWorthReading(ctx context.Context) (worth bool, err error) {
	a := &p.awaited
	switch {
	case p.reason == "":
		return true, nil
	case p.at.copy >= p.copy.End:
		a.quiet++
		return a.stale && a.quiet >= quietRounds, nil
	case a.passed || p.exact:
		return a.passed || p.copy.End >= p.source.End, nil
	}

	err = p.comparison.scan(ctx, p.comparison.to, rest(p.copy, p.at.copy), func(d digest) error {
		if worth = d.key == a.last.key && (p.grown || p.matches(a.last, d)); worth {
			return records.ErrStop
		}
		return nil
	})

	p.at.copy = p.copy.End
	a.quiet = 0
	a.stale = true
	return worth, err
}

// keyComparison is one reading of a compacted partition.
type keyComparison struct {
	*partition
	// differing and overtaken count the keys that are not the same. The source has got the latter again since the start.
	differing, overtaken int64
	// arrived says that the other cluster has the source's last record, or a newer one.
	arrived bool
}

func (k *keyComparison) compareWindow(ctx context.Context, w *window) error {
	c := k.comparison
	err := c.scan(ctx, c.from, k.source, func(d digest) error {
		k.awaited = awaited{last: d, known: true}
		w.update(d.key, func(latest) latest { return latest{original: d, hasOriginal: true} })
		return nil
	})
	if err != nil {
		return err
	}

	err = c.scan(ctx, c.to, k.copy, func(d digest) error {
		k.arrived = k.arrived || k.matches(k.awaited.last, d)
		w.update(d.key, func(l latest) latest {
			l.copied, l.hasCopied = d, true
			return l
		})
		return nil
	})
	if err != nil {
		return err
	}

	maps.DeleteFunc(w.keys, func(_ uint64, l latest) bool { return k.settle(l) })
	if err := k.settleNewer(ctx, w); err != nil {
		return err
	}

	for _, l := range w.keys {
		k.count(l)
	}
	return nil
}

// settle reports whether a key is the same on both sides, or differs only through retention.
func (k *keyComparison) settle(l latest) bool {
	here, there := l.hasOriginal && !l.original.tombstone, l.hasCopied && !l.copied.tombstone
	switch {
	case here && there && k.matches(l.original, l.copied):
		k.add(l.original, l.copied)
		return true
	case here && !l.hasCopied && k.copy.Start > 0 && l.original.time < k.expiry:
		k.expired++
		return true
	case there && !l.hasOriginal && k.source.Start > 0:
		return l.copied.time < k.expiry || k.exact && l.copied.offset < k.source.Start
	}
	return !here && !there
}

// settleNewer removes the keys whose copy is one of the records that the source has got since the start.
//
// Compaction may remove such a record before it is read, in favor of one behind the end that was located. So it reads on while
// the source grows and some key has shown no newer record.
func (k *keyComparison) settleNewer(ctx context.Context, w *window) error {
	c, next := k.comparison, k.source.End
	for range maxNewerReads {
		if !w.hasUnexplained() {
			return nil
		}

		spans, err := locate(ctx, c.from, []string{k.source.Topic})
		if err != nil || int(k.source.Partition) >= len(spans) {
			return err
		}

		newer := rest(spans[k.source.Partition], next)
		if newer.End <= next {
			return nil
		}
		if err := k.readNewer(ctx, w, newer); err != nil {
			return err
		}
		next = newer.End
	}
	return nil
}

// hasUnexplained reports whether a key differs that the source is not known to have got again.
func (w *window) hasUnexplained() bool {
	for _, l := range w.keys {
		if !l.rewritten {
			return true
		}
	}
	return false
}

func (k *keyComparison) readNewer(ctx context.Context, w *window, newer records.Span) error {
	c := k.comparison
	return c.scan(ctx, c.from, newer, func(d digest) error {
		switch l, differs := w.keys[d.key]; {
		case !differs:
		case l.hasCopied && k.matches(d, l.copied):
			k.add(d, l.copied)
			k.arrived = true
			delete(w.keys, d.key)
		default:
			l.rewritten = true
			w.keys[d.key] = l
		}
		return nil
	})
}

// count adds a key that differs.
func (k *keyComparison) count(l latest) {
	if l.rewritten { // compaction may have removed the record that would prove the copy right
		k.overtaken++
	} else {
		k.differing++
	}

	if l.hasOriginal {
		k.first = k.first.with(l.original)
	}
	if l.hasCopied {
		k.second = k.second.with(l.copied)
	}
}
