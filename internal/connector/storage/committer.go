package storage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/connect"
)

const (
	stateFormat = 1
	// parallelism is how many partitions commit at once, and how many files each of them encodes and stages at once.
	parallelism = 4
)

// state is what the store knows about a partition. It is kept as JSON.
type state struct {
	Format int `json:"format"`
	// Sequence counts the states of the partition, from 1.
	Sequence int64 `json:"sequence"`
	// Next is the offset at which to continue, or -1 before the first commit.
	Next int64 `json:"next"`
	// Restore is the connect.Restore.ID of the cluster that Next is an offset in.
	Restore string `json:"restore,omitempty"`
	// Files are committed, and may not be published yet.
	Files []stagedFile `json:"files,omitempty"`
}

// stagedFile is a file that is complete in the store, and that readers do not see.
type stagedFile struct {
	Path string `json:"path"`
	Size int64  `json:"size"`
	// ID names a multipart upload in S3, or a temporary file in HDFS.
	ID string `json:"id"`
	// Parts are the ETags of an upload's parts.
	Parts []string `json:"parts,omitempty"`
}

// committer moves the closed files of one partition into the store. After an error, commit continues where it was.
type committer struct {
	store  store
	layout *layout
	home   string

	restore  string // for the next state
	state    state
	version  string    // of state in the store
	saved    time.Time // when state was read or written
	proposed *state    // the next state, which the store may have already
	queue    []*file   // closed, and in no state yet
	queueEnd int64     // the offset after the queue's records
	swept    bool      // what earlier tasks had staged is removed
}

func openCommitter(ctx context.Context, s store, l *layout, home string) (*committer, error) {
	data, version, err := s.load(ctx, home)
	if err != nil {
		return nil, fmt.Errorf("read the state %s: %w", home, err)
	}
	c := &committer{store: s, layout: l, home: home, state: state{Next: -1}, version: version, saved: time.Now()}
	if data != nil && (json.Unmarshal(data, &c.state) != nil || c.state.Format != stateFormat || c.state.Next < 0) {
		return nil, fmt.Errorf("the state %s is damaged or from a newer version of Klamm; without it, the task continues at the "+
			"group's offset and may repeat records", home)
	}
	c.restore, c.queueEnd = c.state.Restore, c.state.Next
	err = c.commit(ctx)
	c.swept = false // the files that were just published were the earlier task's
	return c, err
}

// continueIn refuses a state that another incarnation of the cluster has taken past the restore point. The task would
// skip the records that have those offsets now, and their files would replace the only copy of the lost ones.
func (c *committer) continueIn(restore connect.Restore) error {
	switch {
	case c.state.Restore == restore.ID:
	case restore.ID == "":
		return fmt.Errorf("the state %s is from a restored copy of this cluster, whose offsets mean other records; "+
			"choose another topics.dir", c.home)
	case c.state.Next > restore.End:
		return fmt.Errorf("the cluster was restored up to offset %d, and the files of the state %s reach offset %d, "+
			"so new records would be skipped; choose another topics.dir, or move the later files away and delete the state",
			restore.End, c.home, c.state.Next)
	}

	c.restore = restore.ID
	return nil
}

// enqueue takes files that hold all records before end that no earlier file has.
func (c *committer) enqueue(files map[fileKey]*file, end int64) {
	byOffset := func(a, b *file) int { return cmp.Compare(a.lastOffset, b.lastOffset) }
	c.queue, c.queueEnd = append(c.queue, slices.SortedStableFunc(maps.Values(files), byOffset)...), end
}

func (c *committer) isPending() bool {
	return c.proposed != nil || len(c.state.Files) > 0 || c.queueEnd > c.state.Next
}

// commit returns once all queued files are published.
func (c *committer) commit(ctx context.Context) (err error) {
	for err == nil && c.isPending() {
		switch {
		case c.proposed != nil:
			err = c.save(ctx)
		case len(c.state.Files) > 0:
			err = c.publish(ctx)
		default:
			err = c.stage(ctx)
		}
	}
	return err
}

func (c *committer) propose(next int64, files []stagedFile) {
	c.proposed = &state{Format: stateFormat, Sequence: c.state.Sequence + 1, Next: next, Restore: c.restore, Files: files}
}

// stage uploads the queue, and proposes a state that lists it.
func (c *committer) stage(ctx context.Context) error {
	if err := inParallel(c.queue, func(f *file) error { return c.stageFile(ctx, f) }); err != nil {
		return err
	}
	var files []stagedFile
	for _, f := range c.queue {
		files = append(files, *f.staged)
	}
	c.propose(c.queueEnd, files)
	c.queue = nil
	return nil
}

func (c *committer) stageFile(ctx context.Context, f *file) error {
	if f.staged != nil {
		return nil
	}
	path := c.layout.path(f.stem, f.lastOffset)
	var data bytes.Buffer
	if err := f.encoder.WriteFile(&data, f.rows); err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	staged, err := c.store.stage(ctx, c.home, c.state.Sequence+1, path, data.Bytes())
	if err != nil {
		return fmt.Errorf("upload %s: %w", path, err)
	}
	f.staged, f.rows = &staged, nil
	return nil
}

func (c *committer) save(ctx context.Context) error {
	data, err := json.Marshal(c.proposed)
	if err != nil {
		return err
	}
	version, err := c.store.save(ctx, c.home, c.proposed.Sequence, c.version, data)
	if errors.Is(err, errConflict) {
		// An earlier attempt may have succeeded, with its response lost.
		var found []byte
		if found, version, err = c.store.load(ctx, c.home); err == nil && !bytes.Equal(found, data) {
			err = fmt.Errorf("%w, so this one starts again from there", errConflict)
		}
	}
	if err != nil {
		return fmt.Errorf("write the state %s: %w", c.home, err)
	}
	c.state, c.version, c.saved, c.proposed = *c.proposed, version, time.Now(), nil
	return nil
}

// publish makes the state's files visible, and proposes a state without them. From then on, users may move or delete them.
func (c *committer) publish(ctx context.Context) error {
	for len(c.state.Files) > 0 {
		f := c.state.Files[0]
		if err := c.publishFile(ctx, f); err != nil {
			return fmt.Errorf("publish %s: %w", f.Path, err)
		}
		// A crashed task began its files at the same offsets as this task's first ones, so they mostly have the same paths.
		if s, ok := c.store.(sweeper); ok && !c.swept {
			s.sweep(ctx, f.Path)
		}
		c.state.Files = c.state.Files[1:]
	}
	c.swept = true
	c.propose(c.state.Next, nil)
	return nil
}

func (c *committer) publishFile(ctx context.Context, f stagedFile) error {
	err := c.store.publish(ctx, c.home, f)
	if !errors.Is(err, errNotStaged) {
		return err
	}
	if published, err := c.store.exists(ctx, f); err != nil || published {
		return err
	}
	return fmt.Errorf("the file was committed, and is now neither staged nor published; if a reader has moved it, remove it from the "+
		"state %s; otherwise delete the state and the files that it lists, and set the connector's offset to the lowest in their names",
		c.home)
}

// inParallel calls f for each item. After an error it begins no more calls, and lets the running ones finish, so that they leave
// nothing half done.
func inParallel[T any](items []T, f func(T) error) error {
	calls, failed := errgroup.WithContext(context.Background())
	calls.SetLimit(parallelism)
	for _, item := range items {
		calls.Go(func() error {
			if failed.Err() != nil {
				return nil
			}
			return f(item)
		})
	}
	return calls.Wait()
}
