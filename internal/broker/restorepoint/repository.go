package restorepoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/tier"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// parallelCalls is how many small requests to the store run at a time.
const parallelCalls = 16

// repository is one cluster's folder of points in the store. It checks all that it reads.
type repository struct {
	store    objectstore.Timely
	folder   points.Folder
	uploaded *atomic.Int64
}

// lostError says that an object is missing or damaged, so that waiting does not help.
type lostError struct {
	key    string
	reason error
}

func (e *lostError) Error() string { return fmt.Sprintf("%s: %v", e.key, e.reason) }

func (e *lostError) Unwrap() error { return e.reason }

// readError names the object that could not be read. err may be nil.
func readError(key string, err error) error {
	if !tier.IsLost(err) {
		return err
	}
	if failed, ok := errors.AsType[*objectstore.Error](err); ok {
		err = failed.Reason
	}
	return &lostError{key: key, reason: err}
}

// damageOf returns the object that an error is about, if that is lost.
func damageOf(err error) (points.Damage, bool) {
	lost, ok := errors.AsType[*lostError](err)
	if !ok {
		return points.Damage{}, false
	}
	return points.Damage{Object: lost.key, Reason: lost.reason.Error()}, true
}

// isUnusable reports whether an error is about an object that a new point must not share. An archived object is not lost,
// so the points that have it keep all their objects.
func isUnusable(err error) bool {
	_, lost := damageOf(err)
	return lost || errors.Is(err, objectstore.ErrArchived)
}

func (s repository) keyOf(o points.Object) string { return s.folder.Data() + string(o) }

func (s repository) put(ctx context.Context, key string, data []byte) error {
	err := s.store.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
	if err == nil {
		s.uploaded.Add(int64(len(data)))
	}
	return err
}

// readAt returns a part of any object in the store. It uses buffer if that is large enough.
func (s repository) readAt(ctx context.Context, key string, position, size int64, crc uint32, buffer []byte) ([]byte, error) {
	data := slices.Grow(buffer[:0], int(size))[:size]
	err := s.store.GetRange(ctx, key, position, data)
	if err == nil && tiering.Checksum(data) != crc {
		err = fmt.Errorf("%w: the checksum of the %d bytes at position %d is wrong", tiering.ErrDamaged, size, position)
	}
	return data, readError(key, err)
}

func (s repository) read(ctx context.Context, p points.Piece, buffer []byte) ([]byte, error) {
	return s.readAt(ctx, s.keyOf(p.Object), p.Position, p.Bytes, p.CRC, buffer)
}

// document fills in the document in a piece, and returns its bytes.
func (s repository) document(ctx context.Context, p points.Piece, d points.Document) ([]byte, error) {
	data, err := s.read(ctx, p, nil)
	if err != nil {
		return nil, err
	}
	return data, decodeError(s.keyOf(p.Object), points.Decode(data, d))
}

func decodeError(key string, err error) error {
	if err != nil && !tier.IsLost(err) { // a newer release has written it
		return fmt.Errorf("read %s: %w", key, err)
	}
	return readError(key, err)
}

// tierDocument fills in a page or an index of the tier.
func tierDocument[D tiering.Document](ctx context.Context, s repository, key string, d D) error {
	data, err := s.store.Get(ctx, key, tiering.MaxDocumentBytes)
	if err != nil {
		return readError(key, err)
	}
	return decodeError(key, tiering.Decode(data, d))
}

// heads returns the points, the oldest first.
func (s repository) heads(ctx context.Context) (all []points.Head, err error) {
	err = s.store.List(ctx, s.folder.Heads(), func(o objectstore.Object) error {
		if head, ok := s.folder.ParseHead(o.Key); ok {
			all = append(all, head)
		}
		return nil
	})
	return all, err
}

func (s repository) point(ctx context.Context, head points.Head) (*points.Point, error) {
	key := s.folder.Key(head)
	data, err := s.store.Get(ctx, key, tiering.MaxDocumentBytes)
	if err != nil {
		return nil, readError(key, err)
	}

	p := new(points.Point)
	if err := points.Decode(data, p); err != nil {
		return nil, decodeError(key, err)
	}
	return p, nil
}

// stored is what a list says about an object.
type stored struct {
	size     int64
	archived bool
}

// objects returns the objects below a prefix of the folder.
func (s repository) objects(ctx context.Context, prefix string) (map[points.Object]stored, error) {
	found := map[points.Object]stored{}
	err := s.store.List(ctx, prefix, func(o objectstore.Object) error {
		if name := points.Object(path.Base(o.Key)); name.Point() != 0 {
			found[name] = stored{size: o.Size, archived: o.Archived}
		}
		return nil
	})
	return found, err
}

// purged returns the topics that the points no longer have.
func (s repository) purged(ctx context.Context) (map[points.UUID]bool, error) {
	marks, err := s.objects(ctx, s.folder.Purged())

	topics := map[points.UUID]bool{}
	for mark := range marks {
		if topic, ok := mark.Topic(); ok {
			topics[topic] = true
		}
	}
	return topics, err
}
