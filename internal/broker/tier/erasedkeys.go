package tier

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// This file keeps a restore from bringing back the records of an erased key that had left the tier before the erasure. No
// erasure has their offsets, so they are searched for.

// erasedKeys returns the keys of the erasures that a restore has repeated in the partition.
func (l *leader) erasedKeys() (keys []erasure.Key) {
	for e := range l.engine.view.Load().image.Erasures() {
		if e.TopicIDs[0] == points.UUID(l.replica.TopicID()) {
			keys = append(keys, e.Part(l.replica.Index()).Keys.All()...)
		}
	}

	return keys
}

// eraseKeysIn erases the records that a manifest has for some keys. It comes before the partition adopts that manifest, so the
// metadata has the erasure first, and no reader gets those records.
func (l *leader) eraseKeysIn(ctx context.Context, m *tiering.Manifest, list []erasure.Key) error {
	keys := erasure.NewKeys(list...)

	var found []erasure.Record
	for _, part := range m.All() {
		if part.Base >= keys.End() {
			break
		}

		extents, err := l.engine.store.unfold(ctx, part)
		for i := 0; err == nil && i < len(extents) && extents[i].Base < keys.End(); i++ {
			if found, err = l.appendMatches(ctx, found, extents[i], keys); IsLost(err) {
				err = nil // no reader gets its records either, and it must not keep the others from coming back
			}
		}
		if err != nil && !IsLost(err) {
			return fmt.Errorf("look for erased keys: %w", err)
		}
	}

	return l.eraseAgain(ctx, []erasure.Part{{Partition: l.replica.Index(), Records: erasure.NewSet(found...)}})
}

// appendMatches appends the records that an extent has for some erased keys.
func (l *leader) appendMatches(ctx context.Context, found []erasure.Record, e tiering.Extent, keys erasure.Keys) (
	[]erasure.Record, error) {
	meta, err := l.engine.store.meta(ctx, e)
	if err != nil {
		return found, err
	}

	note := func(_ record.Record, at erasure.Record, erased bool) {
		if erased {
			found = append(found, at)
		}
	}

	for _, c := range meta.Chunks {
		data := make([]byte, c.Bytes)
		if err := l.engine.store.getChunk(ctx, e, c, data); err != nil {
			return found, err
		}
		if err := keys.Find(l.engine.cfg.Codecs, data, note); err != nil {
			return found, err
		}
	}
	return found, nil
}

// eraseAgain erases records in a partition that is being restored.
func (l *leader) eraseAgain(ctx context.Context, parts []erasure.Part) error {
	for _, some := range erasing.Split(parts) {
		r := &erasing.Request{Name: erasing.RestoreRequest, TopicID: points.UUID(l.replica.TopicID()), Parts: some}
		if err := l.engine.erasures.Send(ctx, erasing.Command{Erase: r, Repeats: true}); err != nil {
			return fmt.Errorf("erase the records that were erased there: %w", err)
		}
	}

	return nil
}
