package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// callTimeout limits each call of the store.
	callTimeout = 30 * time.Second
	// kept is how many snapshots of a series stay, so that a damaged one has a predecessor.
	kept = 2
	// nameFormat has the sequence number and the writer's epoch, so that no key is written twice.
	nameFormat = "%020d-%020d.snapshot"
)

// indexPrefix begins the keys ID/GENERATION of empty objects, by which one short list finds all clusters.
const indexPrefix = "clusters/"

// generationsOf returns the prefix of a cluster's snapshots of metadata, which have a folder for each generation.
func generationsOf(cluster string) string { return tiering.SnapshotsOf(cluster) + "cluster/" }

// shardsOf returns the prefix of a cluster's snapshots of offsets, which have the folders TOPIC-ID/PARTITION.
func shardsOf(cluster string) string { return tiering.SnapshotsOf(cluster) + "offsets/" }

// series writes the snapshots of one thing, each under a higher number than all before it.
type series struct {
	store  objectstore.Store
	clock  wall.Clock
	prefix string

	listed bool     // keys is known
	keys   []string // in the store, oldest first
	next   int64    // only grows, as a write that has failed may still arrive

	written string            // the key of the last write
	digest  [sha256.Size]byte // of its content
}

// list finds out which snapshots the store has.
func (s *series) list(ctx context.Context) error {
	s.listed = false
	folders, err := listSnapshots(ctx, s.store, s.prefix)
	if err != nil {
		return err
	}

	s.listed = true
	s.keys = folders[""]
	if len(s.keys) > 0 {
		last, _ := sequenceOf(s.keys[len(s.keys)-1])
		s.next = max(s.next, last+1)
	}
	return nil
}

// write uploads a snapshot unless the newest one has the same content, and deletes old ones. encode returns the
// snapshot with a time.
func (s *series) write(ctx context.Context, epoch int64, encode func(writtenAt int64) ([]byte, error)) error {
	content, err := encode(0)
	if err != nil {
		return s.unwritable(err)
	}

	digest := sha256.Sum256(content)
	if len(s.keys) == 0 || s.keys[len(s.keys)-1] != s.written || digest != s.digest {
		if content, err = encode(s.clock.Now().UnixMilli()); err != nil {
			return s.unwritable(err)
		}

		key := s.prefix + fmt.Sprintf(nameFormat, s.next, epoch)
		s.next++
		if err := put(ctx, s.store, key, content); err != nil {
			s.listed = false
			return err
		}

		s.keys = append(s.keys, key)
		s.written = key
		s.digest = digest
	}

	for len(s.keys) > kept {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		err := s.store.Delete(limited, s.keys[0])
		cancel()
		if err != nil {
			return err
		}
		s.keys = s.keys[1:]
	}
	return nil
}

func (s *series) unwritable(reason error) error {
	return fmt.Errorf("write a snapshot in %s: %w; delete what is no longer used", s.prefix, reason)
}

func put(ctx context.Context, store objectstore.Store, key string, content []byte) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return store.Put(ctx, key, bytes.NewReader(content), int64(len(content)))
}

func sequenceOf(key string) (sequence int64, ok bool) {
	var epoch int64
	_, err := fmt.Sscanf(path.Base(key), "%d-%d.snapshot", &sequence, &epoch)
	return sequence, err == nil && fmt.Sprintf(nameFormat, sequence, epoch) == path.Base(key)
}

// listSnapshots returns the keys of the snapshots below a prefix, oldest first, by the folders that follow the prefix.
func listSnapshots(ctx context.Context, store objectstore.Store, prefix string) (map[string][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	folders := map[string][]string{}
	err := store.List(ctx, prefix, func(o objectstore.Object) error {
		if _, ok := sequenceOf(o.Key); ok {
			folder, _ := path.Split(o.Key[len(prefix):])
			folder = folder[:max(0, len(folder)-1)]
			folders[folder] = append(folders[folder], o.Key)
		}
		return nil
	})
	return folders, err
}

// empty returns a document for readNewest to fill.
func empty[T any]() *T { return new(T) }

// readNewest returns the newest readable document of keys, which are sorted from the oldest on, or nil if there is
// none. damage names those that it had to pass over.
func readNewest[D tiering.Document](
	ctx context.Context, store objectstore.Store, keys []string, empty func() D,
) (found D, damage []string, err error) {
	for _, key := range slices.Backward(keys) {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		content, err := store.Get(limited, key, tiering.MaxDocumentBytes)
		cancel()
		if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrTooLarge) {
			damage = append(damage, err.Error())
			continue
		}
		if err != nil {
			return nil, nil, err
		}

		found := empty()
		if err := tiering.Decode(content, found); err != nil {
			damage = append(damage, fmt.Sprintf("read %s in %s: %v", key, objectstore.Name(store), err))
			continue
		}
		return found, damage, nil
	}
	return nil, damage, nil
}
