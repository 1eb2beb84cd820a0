package eraser

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// parallelReads is how many lists are read at a time.
const parallelReads = 16

// Lists are the erasures in the store, of all clusters that use it.
type Lists struct{ store objectstore.Timely }

// ListsIn returns the lists in a store.
func ListsIn(store objectstore.Store) Lists { return Lists{objectstore.Timely{Store: store}} }

func (l Lists) add(ctx context.Context, home tiering.Home, e *erasing.Erasure) error {
	return l.put(ctx, erasing.ListKey(home, e.ID), tiering.Seal(&erasing.List{Version: erasing.Version, Parts: e.Parts}))
}

// AddSuccessor notes that a restored topic has taken the place of the one in a home. What is erased in it is then also erased in
// each later restore from that home.
func (l Lists) AddSuccessor(ctx context.Context, home tiering.Home, s erasing.Successor) error {
	// The mark comes first, or the successor's cluster could delete lists that this home refers to.
	if err := l.put(ctx, erasing.RestoredKey(s.Home), nil); err != nil {
		return err
	}

	s.Version = erasing.Version
	data := tiering.Seal(&s)
	return l.put(ctx, erasing.SuccessorKey(home, data), data)
}

func (l Lists) put(ctx context.Context, key string, data []byte) error {
	return l.store.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

// Homes returns the homes of a cluster that have lists or successors.
func (l Lists) Homes(ctx context.Context, cluster string) (map[tiering.Home]bool, error) {
	homes := map[tiering.Home]bool{}
	note := func(o objectstore.Object) error {
		homes[tiering.Home(cluster+"/"+path.Base(path.Dir(o.Key)))] = true
		return nil
	}

	if err := l.store.List(ctx, erasing.FolderOfCluster(cluster), note); err != nil {
		return nil, err
	}
	return homes, l.store.List(ctx, erasing.SuccessorFolderOfCluster(cluster), note)
}

// Since returns what was erased in a home after an erasure, and in its successors.
func (l Lists) Since(ctx context.Context, home tiering.Home, after erasing.ID) ([]erasure.Part, error) {
	return l.since(ctx, []tiering.Home{home}, after)
}

// since reads the last home in a chain of successors.
func (l Lists) since(ctx context.Context, line []tiering.Home, after erasing.ID) ([]erasure.Part, error) {
	var lists []string
	err := l.store.List(ctx, erasing.Folder(line[len(line)-1]), func(o objectstore.Object) error {
		if id, ok := erasing.ParseListKey(o.Key); ok && id > after {
			lists = append(lists, o.Key)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	parts, err := l.readLists(ctx, lists)
	if err != nil {
		return nil, err
	}

	inherited, err := l.ofSuccessors(ctx, line)
	return erasure.Merge(append(parts, inherited...)), err
}

func (l Lists) readLists(ctx context.Context, keys []string) (parts []erasure.Part, err error) {
	var mu sync.Mutex
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(parallelReads)

	for _, key := range keys {
		readers.Go(func() error {
			var list erasing.List
			err := l.read(ctx, key, &list)

			mu.Lock()
			defer mu.Unlock()
			parts = append(parts, list.Parts...)
			return err
		})
	}

	err = readers.Wait()
	return parts, err
}

// ofSuccessors returns what successors have erased of the records that they got from the last home. Their own records have
// offsets that the home, or another successor, may have given to others.
func (l Lists) ofSuccessors(ctx context.Context, line []tiering.Home) (parts []erasure.Part, err error) {
	var keys []string
	err = l.store.List(ctx, erasing.SuccessorFolder(line[len(line)-1]), func(o objectstore.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	if err != nil {
		return nil, err
	}

	ends := map[tiering.Home]map[int32]int64{}
	for _, key := range keys {
		var s erasing.Successor
		if err := l.read(ctx, key, &s); err != nil {
			return nil, err
		}
		if s.Home == "" || slices.Contains(line, s.Home) {
			continue
		}

		if ends[s.Home] == nil {
			ends[s.Home] = map[int32]int64{}
		}
		for partition, end := range s.Ends {
			ends[s.Home][partition] = end
		}
	}

	for home := range ends {
		erased, err := l.since(ctx, append(slices.Clip(line), home), 0)
		if err != nil {
			return nil, err
		}
		for _, p := range erased {
			if end := ends[home][p.Partition]; end > 0 {
				parts = append(parts, p.Before(end))
			}
		}
	}
	return parts, nil
}

// read fills in a document. One that has just expired stays empty.
func (l Lists) read(ctx context.Context, key string, document any) error {
	data, err := l.store.Get(ctx, key, tiering.MaxDocumentBytes)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	// The error is not wrapped, so that nobody takes the restore for damaged and goes on with an older point.
	if err := tiering.Unseal(data, erasing.Version, document, func() error { return nil }); err != nil {
		return fmt.Errorf("read %s: %v; put it back from a backup, or delete it and erase those records again after the restore",
			key, err)
	}
	return nil
}

// expire deletes a cluster's lists up to an erasure. Those of a restored topic stay, for the points that it came from.
func (l Lists) expire(ctx context.Context, cluster string, last erasing.ID) error {
	var due []string
	restored := map[string]bool{}

	err := l.store.List(ctx, erasing.FolderOfCluster(cluster), func(o objectstore.Object) error {
		if id, ok := erasing.ParseListKey(o.Key); ok && id <= last {
			due = append(due, o.Key)
		} else if erasing.IsRestoredKey(o.Key) {
			restored[path.Dir(o.Key)] = true
		}
		return nil
	})

	for _, key := range due {
		if err == nil && !restored[path.Dir(key)] {
			err = l.store.Delete(ctx, key)
		}
	}
	return err
}
