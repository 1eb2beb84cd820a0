package tier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// bucket gives every call of the store a deadline, and counts them.
type bucket struct {
	store objectstore.Store // may be nil

	uploads, downloads   pacer
	uploaded, downloaded atomic.Int64
	failed, repaired     atomic.Int64
}

var errNoStore = errors.New("this broker has no store; set remote.log.storage.system.enable=true and the " +
	"rsm.config. keys in its file, and restart it")

// call runs f with the store, and counts its failure.
func (b *bucket) call(ctx context.Context, f func(store objectstore.Store) error) error {
	if b.store == nil {
		return errNoStore
	}

	err := f(objectstore.Timely{Store: b.store})
	if err != nil && ctx.Err() == nil {
		b.failed.Add(1)
	}
	return err
}

func (b *bucket) put(ctx context.Context, key string, data []byte) error {
	err := b.call(ctx, func(store objectstore.Store) error {
		return store.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
	})
	if err == nil {
		b.uploaded.Add(int64(len(data)))
	}
	return err
}

// getRange fills into with the bytes of an object from a position on.
func (b *bucket) getRange(ctx context.Context, key string, position int64, into []byte) error {
	err := b.call(ctx, func(store objectstore.Store) error { return store.GetRange(ctx, key, position, into) })
	if err == nil {
		b.downloaded.Add(int64(len(into)))
	}
	return err
}

// getChunk fills into with a chunk of an extent, and checks it.
func (b *bucket) getChunk(ctx context.Context, e tiering.Extent, c tiering.Chunk, into []byte) error {
	if err := b.getRange(ctx, e.Object, e.Position+c.Position, into); err != nil {
		return err
	}

	if tiering.Checksum(into) != c.CRC {
		return b.damaged(e.Object, fmt.Errorf("%w: the checksum of the offsets from %d to %d is wrong",
			tiering.ErrDamaged, c.Base, c.End-1))
	}
	return nil
}

// get returns the bytes of a document.
func (b *bucket) get(ctx context.Context, key string) (data []byte, err error) {
	err = b.call(ctx, func(store objectstore.Store) (err error) {
		data, err = store.Get(ctx, key, tiering.MaxDocumentBytes)
		return err
	})

	b.downloaded.Add(int64(len(data)))
	return data, err
}

// getDocument fills in a manifest, a page or an index, and returns its size in the store.
func getDocument[D tiering.Document](ctx context.Context, b *bucket, key string, document D) (int, error) {
	data, err := b.get(ctx, key)
	if err != nil {
		return 0, err
	}

	if err := tiering.Decode(data, document); err != nil {
		return 0, b.damaged(key, err)
	}
	return len(data), nil
}

func (b *bucket) manifest(ctx context.Context, key string) (*tiering.Manifest, error) {
	m := new(tiering.Manifest)
	if _, err := getDocument(ctx, b, key, m); err != nil {
		return nil, err
	}
	return m, nil
}

func (b *bucket) meta(ctx context.Context, e tiering.Extent) (*tiering.Meta, error) {
	m := new(tiering.Meta)
	if _, err := getDocument(ctx, b, e.Meta, m); err != nil {
		return nil, err
	}
	if err := b.checkMeta(e, m); err != nil {
		return nil, err
	}
	return m, nil
}

// checkMeta returns an error if an intact index is not that of an extent, as when the store has mixed up two objects.
func (b *bucket) checkMeta(e tiering.Extent, m *tiering.Meta) error {
	first, last := m.Chunks[0], m.Chunks[len(m.Chunks)-1]
	if first.Base != e.Base || last.End != e.End || last.Position+last.Bytes != e.Bytes {
		return b.damaged(e.Meta, fmt.Errorf("%w: it is the index of the offsets from %d to %d",
			tiering.ErrDamaged, first.Base, last.End-1))
	}
	return nil
}

// unfold returns the extents of a page, or the extent itself if it is none.
func (b *bucket) unfold(ctx context.Context, e tiering.Extent) ([]tiering.Extent, error) {
	if !e.IsPage() {
		return []tiering.Extent{e}, nil
	}

	var page tiering.Page
	_, err := getDocument(ctx, b, e.Object, &page)
	return page.Extents, err
}

// keysOf returns the keys of all objects that a manifest needs.
func (b *bucket) keysOf(ctx context.Context, m *tiering.Manifest) (map[string]bool, error) {
	keys := map[string]bool{}
	for _, e := range m.All() {
		extents, err := b.unfold(ctx, e)
		if err != nil {
			return nil, err
		}

		keys[e.Object] = true
		for _, e := range extents {
			keys[e.Object], keys[e.Meta] = true, true
		}
	}
	return keys, nil
}

// list returns the keys below a prefix that Klamm has made, oldest first within a partition.
func (b *bucket) list(ctx context.Context, prefix string) (keys []string, err error) {
	err = b.visit(ctx, prefix, func(o objectstore.Object) {
		if _, ours := tiering.ParseName(o.Key); ours {
			keys = append(keys, o.Key)
		}
	})
	return keys, err
}

// visit calls f for all objects below a prefix, sorted by key.
func (b *bucket) visit(ctx context.Context, prefix string, f func(objectstore.Object)) error {
	return b.call(ctx, func(store objectstore.Store) error {
		return store.List(ctx, prefix, func(o objectstore.Object) error {
			f(o)
			return nil
		})
	})
}

// listPartition returns the keys of a partition in a home. The manifests come first, because they have to be deleted
// first: then a manifest that is still there has its objects.
func (b *bucket) listPartition(ctx context.Context, home tiering.Home, partition int32) ([]string, error) {
	manifests, err := b.list(ctx, home.Manifests(partition))
	if err != nil {
		return nil, err
	}

	objects, err := b.list(ctx, home.Objects(partition))
	return append(manifests, objects...), err
}

func (b *bucket) delete(ctx context.Context, key string) error {
	return b.call(ctx, func(store objectstore.Store) error { return store.Delete(ctx, key) })
}

// damaged returns the error of an object that cannot be used.
func (b *bucket) damaged(key string, reason error) error {
	b.failed.Add(1)
	err := &objectstore.Error{Store: objectstore.Name(b.store), Operation: objectstore.Read, Key: key, Reason: reason}
	if errors.Is(reason, tiering.ErrDamaged) {
		err.Remedy = "put it back from a backup or an earlier version, or give up its records with klamm topic trim"
	}
	return err
}

// IsLost reports whether an object is missing or damaged, so that waiting does not help.
func IsLost(err error) bool {
	return errors.Is(err, tiering.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound) ||
		errors.Is(err, objectstore.ErrTooShort) || errors.Is(err, objectstore.ErrTooLarge)
}

// pacer spaces transfers out, so that they keep to a rate on average.
type pacer struct {
	mu   sync.Mutex
	next time.Time // when the transfers so far are paid for
}

// wait returns when a transfer of size bytes may begin. rate is in bytes per second.
func (p *pacer) wait(ctx context.Context, size, rate int64) error {
	p.mu.Lock()
	now := time.Now()
	delay := max(0, p.next.Sub(now))
	p.next = now.Add(delay + time.Duration(float64(size)/float64(rate)*float64(time.Second)))
	p.mu.Unlock()

	if delay > 0 {
		backoff.Sleep(ctx, delay)
	}
	return ctx.Err()
}
