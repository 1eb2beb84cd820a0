package restorepoint

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// item is a run of records that a point needs: a range, or an extent of the tier.
type item struct {
	topic     string
	partition int32
	key       string
	// Only a range has a crc. An extent's checksums are in the index with the key meta.
	position, bytes int64
	crc             uint32
	meta            string
}

func (i item) blame(d points.Damage) points.Damage {
	d.Topic, d.Partition = i.topic, i.partition
	return d
}

// inventory is all that some topics need of a point.
type inventory struct {
	items []item
	// damage has the documents that could not be read, so that items are missing.
	damage []points.Damage
}

// inventory reads the pages and manifests of some topics. The order of the items is always the same.
func (s repository) inventory(ctx context.Context, c *contents, topics []points.Topic) (*inventory, error) {
	names := map[points.UUID]string{}
	for _, t := range topics {
		names[t.KafkaID] = t.Name
	}

	var mu sync.Mutex // guards all
	all := new(inventory)
	err := inParallel(ctx, c.partsOf(topics), func(ctx context.Context, p *points.Partition) error {
		of := item{topic: names[p.Topic], partition: p.Index}
		items, err := s.itemsOf(ctx, p, of)

		mu.Lock()
		defer mu.Unlock()
		all.items = append(all.items, items...)
		if damage, lost := damageOf(err); lost {
			all.damage, err = append(all.damage, of.blame(damage)), nil
		}
		return err
	})

	slices.SortStableFunc(all.items, func(a, b item) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return all, err
}

func (s repository) itemsOf(ctx context.Context, p *points.Partition, of item) (all []item, err error) {
	extents, err := s.extents(ctx, p)
	if err != nil {
		return nil, err
	}
	for _, e := range extents {
		next := of
		next.key = e.Object
		next.meta = e.Meta
		next.position = e.Position
		next.bytes = e.Bytes
		all = append(all, next)
	}

	ranges, err := s.ranges(ctx, p)
	for _, r := range ranges {
		next := of
		next.key, next.position, next.bytes, next.crc = s.keyOf(r.Object), r.Position, r.Bytes, r.CRC
		all = append(all, next)
	}
	return all, err
}

// check reads an item, and compares all its checksums. It returns the buffer for the next one.
func (s repository) check(ctx context.Context, i item, buffer []byte) (_ []byte, err error) {
	if i.meta == "" {
		return s.readAt(ctx, i.key, i.position, i.bytes, i.crc, buffer)
	}

	var meta tiering.Meta
	if err := tierDocument(ctx, s, i.meta, &meta); err != nil {
		return buffer, err
	}
	for _, c := range meta.Chunks {
		if buffer, err = s.readAt(ctx, i.key, i.position+c.Position, c.Bytes, c.CRC, buffer); err != nil {
			return buffer, err
		}
	}
	return buffer, nil
}

// lister tells which objects exist, with one list for each folder of points and for each topic's home.
type lister struct {
	repository
	listed map[string]bool
	found  map[string]stored
	// avoid are objects that exist, and are known to be damaged.
	avoid []string
}

func newLister(s repository, avoid []string) *lister {
	return &lister{repository: s, listed: map[string]bool{}, found: map[string]stored{}, avoid: avoid}
}

// namedDamage is how many damaged objects an answer names.
const namedDamage = 100

// lacking returns the objects of an inventory that are missing, too short or archived.
func (l *lister) lacking(ctx context.Context, all *inventory) ([]points.Damage, error) {
	found := slices.Clone(all.damage)
	for _, i := range all.items {
		for _, key := range []string{i.key, i.meta} {
			if key == "" || len(found) >= namedDamage {
				continue
			}

			reason, err := l.judge(ctx, key, i)
			if err != nil {
				return nil, err
			}
			if reason != "" && !slices.ContainsFunc(found, func(d points.Damage) bool { return d.Object == key }) {
				found = append(found, i.blame(points.Damage{Object: key, Reason: reason}))
			}
		}
	}
	return found, nil
}

func (l *lister) judge(ctx context.Context, key string, i item) (reason string, err error) {
	prefix := l.folder.Data()
	if i.meta != "" {
		prefix = path.Dir(path.Dir(key)) + "/"
	}

	if !l.listed[prefix] {
		l.listed[prefix] = true
		err = l.store.List(ctx, prefix, func(o objectstore.Object) error {
			l.found[o.Key] = stored{size: o.Size, archived: o.Archived}
			return nil
		})
	}

	switch o, exists := l.found[key]; {
	case !exists:
		return objectstore.ErrNotFound.Error(), err
	case key == i.key && o.size < i.position+i.bytes:
		return objectstore.ErrTooShort.Error(), err
	case slices.Contains(l.avoid, key):
		return tiering.ErrDamaged.Error(), err
	case o.archived && err == nil:
		return l.judgeArchived(ctx, key)
	}
	return "", err
}

// judgeArchived reads a byte, because a list shows an object as archived even while it has a restored copy.
func (l *lister) judgeArchived(ctx context.Context, key string) (reason string, err error) {
	err = l.store.GetRange(ctx, key, 0, make([]byte, 1))
	if errors.Is(err, objectstore.ErrArchived) {
		return objectstore.ErrArchived.Error(), nil
	}

	if err == nil {
		l.found[key] = stored{size: l.found[key].size}
	}
	return "", err
}
