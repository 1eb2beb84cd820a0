package tiering

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
)

// All returns the pages, and then the extents that are in no page.
func (m *Manifest) All() []Extent { return slices.Concat(m.Pages, m.Extents) }

// YieldsTo reports whether a restore takes an older manifest that is complete, when this one lacks objects. It does if that
// gives up only the last extent, which may come from an upload that was never committed.
func (m *Manifest) YieldsTo(older *Manifest) bool {
	all := m.All()
	return len(all) == 0 || older.End >= all[len(all)-1].Base
}

// Borrowed returns the origins of a restored partition that it has not taken over, the latest first.
func (m *Manifest) Borrowed() []Origin {
	if len(m.Sources) == 0 {
		return nil
	}

	all := append([]Origin{{Home: m.Sources[0], End: m.RestoredEnd, SourceEnd: m.SourceEnd}}, m.Ancestors...)
	return slices.DeleteFunc(all, func(o Origin) bool { return slices.Contains(m.Inherited, o.Home) })
}

// Summary sums up all extents.
func (m *Manifest) Summary() Extent { return Summarize(m.All()) }

// Summarize returns one extent that spans consecutive ones. It names no object.
func Summarize(extents []Extent) Extent {
	if len(extents) == 0 {
		return Extent{FirstTimestamp: -1, MaxTimestamp: -1}
	}

	first, last := extents[0], extents[len(extents)-1]
	sum := Extent{
		Base:           first.Base,
		End:            last.End,
		FirstTimestamp: first.FirstTimestamp,
		MaxTimestamp:   -1,
		FirstUpload:    first.FirstUpload,
		LastUpload:     last.LastUpload,
	}
	for _, e := range extents {
		sum.Bytes += e.Bytes
		sum.MaxTimestamp = max(sum.MaxTimestamp, e.MaxTimestamp)
	}
	return sum
}

// IsPage reports whether the extent sums up a page.
func (e Extent) IsPage() bool { return e.Meta == "" }

// Search returns the index of the first extent that ends after offset, or len(extents).
func Search(extents []Extent, offset int64) int {
	return sort.Search(len(extents), func(i int) bool { return extents[i].End > offset })
}

// EpochAt returns the leader epoch of the record at offset, or -1 if it is unknown.
func (m *Manifest) EpochAt(offset int64) int32 {
	i := sort.Search(len(m.Epochs), func(i int) bool { return m.Epochs[i].Start > offset })
	if i == 0 || offset >= m.End {
		return -1
	}
	return m.Epochs[i-1].Epoch
}

// TimestampAt estimates the timestamp of the record at offset, as if timestamps grew evenly in its extent; -1 for none.
func (m *Manifest) TimestampAt(offset int64) int64 {
	all := m.All()
	i := Search(all, offset)
	if i == len(all) || all[i].FirstTimestamp < 0 {
		return -1
	}

	e := all[i]
	fraction := float64(max(0, offset-e.Base)) / float64(max(1, e.End-1-e.Base))
	return e.FirstTimestamp + int64(fraction*float64(e.MaxTimestamp-e.FirstTimestamp))
}

// EndOfEpoch returns the greatest epoch that is at most epoch, and the offset after its last record (KIP-279). It reports
// false unless a later epoch begins in the uploaded records.
func (m *Manifest) EndOfEpoch(epoch int32) (found int32, end int64, ok bool) {
	i := sort.Search(len(m.Epochs), func(i int) bool { return m.Epochs[i].Epoch > epoch })
	switch i {
	case len(m.Epochs):
		return -1, -1, false
	case 0:
		return epoch, m.Epochs[0].Start, true
	}
	return m.Epochs[i-1].Epoch, m.Epochs[i].Start, true
}

func (m *Manifest) check() error {
	if m.Start < 0 || m.Start > m.End {
		return fmt.Errorf("it starts at offset %d and ends at %d", m.Start, m.End)
	}

	all := m.All()
	if len(all) == 0 && m.Start == m.End {
		return nil
	}
	if sum := Summarize(all); sum.Base > m.Start || sum.End != m.End {
		return fmt.Errorf("its extents do not cover the offsets from %d to %d", m.Start, m.End)
	}
	return checkExtents(all)
}

func (p *Page) check() error {
	if len(p.Extents) == 0 {
		return errors.New("it has no extents")
	}
	return checkExtents(p.Extents)
}

func checkExtents(extents []Extent) error {
	for i, e := range extents {
		if e.Position < 0 || e.Bytes <= 0 || e.Base >= e.End || i > 0 && e.Base != extents[i-1].End {
			return fmt.Errorf("the extent at offset %d is empty, or does not continue the one before", e.Base)
		}
	}
	return nil
}

func (m *Meta) check() error {
	if len(m.Chunks) == 0 {
		return errors.New("it has no chunks")
	}

	position, base := int64(0), m.Chunks[0].Base
	for _, c := range m.Chunks {
		if c.Position != position || c.Base != base || c.Base >= c.End || c.Bytes <= 0 || c.Bytes > math.MaxInt32 {
			return fmt.Errorf("the chunk at offset %d is empty, or does not continue the one before", c.Base)
		}
		position, base = position+c.Bytes, c.End
	}
	return nil
}
