package restorepoint

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
)

const (
	// verifySlice is how long one query begins further reads.
	verifySlice = time.Second
	// verifyWorkers is how many items are read at a time.
	verifyWorkers = 4
)

// checklist is the point that a client is verifying.
type checklist struct {
	source  points.Source
	summary *points.Summary
	*inventory
	// before has the size of the items before each cursor.
	before []int64
}

func (c *catalog) verify(ctx context.Context, q *points.VerifyQuery) (v *points.Verification, err error) {
	err = c.exclusively(ctx, func() error {
		v, err = c.verifyPart(ctx, q)
		return err
	})
	return v, err
}

func (c *catalog) verifyPart(ctx context.Context, q *points.VerifyQuery) (*points.Verification, error) {
	s, err := c.find(ctx, q.Cluster)
	if err != nil {
		return nil, err
	}
	head, ok, err := c.choose(ctx, s, q.Choice)
	if err != nil || !ok {
		return &points.Verification{}, err
	}

	list := c.checking
	if q.Cursor == 0 || list == nil || list.source != (points.Source{Folder: s.folder, Point: head.ID}) {
		list, err = c.newChecklist(ctx, s, head)
	}
	if damage, lost := damageOf(err); lost {
		return &points.Verification{Point: &points.Summary{ID: head.ID}, Damage: []points.Damage{damage}}, nil
	}
	if err != nil {
		return nil, err
	}
	if q.Cursor < 0 || q.Cursor > len(list.items) {
		return nil, code.Errorf(code.InvalidRequest, "point %s has changed during its verification; begin again", head.ID)
	}

	v, err := list.check(ctx, s.repository, q.Cursor)
	c.checking = list
	if err != nil || v.Cursor == 0 {
		c.checking = nil
	}
	return v, err
}

func (c *catalog) newChecklist(ctx context.Context, s series, head points.Head) (*checklist, error) {
	contents, err := s.open(ctx, head)
	if err != nil {
		return nil, err
	}
	purged, err := c.purgedOf(ctx, s)
	if err != nil {
		return nil, err
	}

	list := &checklist{source: points.Source{Folder: s.folder, Point: head.ID}, summary: &contents.point.Summary}
	if list.inventory, err = s.inventory(ctx, contents, contents.topicsWithout(purged)); err != nil {
		return nil, err
	}

	list.before = make([]int64, 1, len(list.items)+1)
	for n, i := range list.items {
		list.before = append(list.before, list.before[n]+i.bytes)
	}
	return list, nil
}

// check reads the items from a cursor on, for a while.
func (l *checklist) check(ctx context.Context, s repository, cursor int) (*points.Verification, error) {
	v := &points.Verification{Point: l.summary}
	if cursor == 0 {
		v.Damage = slices.Clone(l.damage)
	}

	var mu sync.Mutex // guards v and cursor
	first, until := cursor, time.Now().Add(verifySlice)
	take := func() (item, bool) {
		mu.Lock()
		defer mu.Unlock()
		if cursor == len(l.items) || cursor > first && time.Now().After(until) {
			return item{}, false
		}

		cursor++
		return l.items[cursor-1], true
	}

	err := inParallel(ctx, make([][]byte, verifyWorkers), func(ctx context.Context, buffer []byte) (err error) {
		for i, ok := take(); ok; i, ok = take() {
			buffer, err = s.check(ctx, i, buffer)
			damage, lost := damageOf(err)
			if err != nil && !lost {
				return err
			}

			if lost {
				mu.Lock()
				v.Damage = append(v.Damage, i.blame(damage))
				mu.Unlock()
			}
		}
		return nil
	})

	v.Progress = points.Progress{Bytes: l.before[cursor], Total: l.before[len(l.items)]}
	if cursor < len(l.items) {
		v.Cursor = cursor
	}
	return v, err
}
