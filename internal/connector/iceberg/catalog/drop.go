package catalog

import (
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// parallelDeletes is how many files are deleted at once.
const parallelDeletes = 16

// drop marks the hint, deletes the files, and deletes the hint last. The mark keeps readers and writers from a
// table that lacks files. It also tells the next attempt that the files are ours to delete, unlike the files
// in a directory without a hint.
func (c *inWarehouse) drop(ctx context.Context, name connect.TableName) error {
	dir, err := dirOf(c.location, name)
	if err != nil {
		return err
	}

	isMarked, err := c.markDropped(ctx, name, dir)
	if err != nil || !isMarked {
		return err
	}
	c.latest.set(name, nil)

	for _, subdir := range []string{dataDir, metadataDir} {
		if err := c.deleteOwnFiles(ctx, dir, dir.subdir(subdir)); err != nil {
			return err
		}
	}
	return c.files.Delete(ctx, dir.hint())
}

// markDropped reports false if there is no table.
func (c *inWarehouse) markDropped(ctx context.Context, name connect.TableName, dir tableDir) (bool, error) {
	for {
		h, err := c.readHint(ctx, dir)
		if err != nil || h.text == droppedHint {
			return err == nil, err
		}

		err = c.checkDrop(ctx, name, dir, h)
		if errors.Is(err, ErrNoTable) {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		err = c.files.Replace(ctx, dir.hint(), h.version, []byte(droppedHint))
		if !errors.Is(err, warehouse.ErrConflict) {
			return err == nil, err
		}
	}
}

// checkDrop returns nil for a table of this catalog that owns the files in its directory.
func (c *inWarehouse) checkDrop(ctx context.Context, name connect.TableName, dir tableDir, h hint) error {
	t, err := c.follow(ctx, name, dir, h)
	if err != nil {
		return err
	}

	if !ownStem().MatchString(h.text) {
		return errors.New("it belongs to Java's Hadoop catalog; drop it with that")
	}
	return checkPurge(t.Metadata)
}

// deleteOwnFiles deletes the files in a subdirectory of a table, except the hint. Another warehouse may be nested in this one, so
// it also leaves whatever is below a further directory named data or metadata.
func (c *inWarehouse) deleteOwnFiles(ctx context.Context, dir tableDir, subdir string) error {
	deletes, deleting := errgroup.WithContext(ctx)
	deletes.SetLimit(parallelDeletes)

	listed := c.files.List(deleting, subdir, func(o warehouse.Object) error {
		elements := strings.Split(strings.TrimPrefix(o.Location, subdir+"/"), "/")
		isNested := slices.ContainsFunc(elements[:len(elements)-1], isTableSubdir)

		if !isNested && o.Location != dir.hint() {
			deletes.Go(func() error { return c.files.Delete(deleting, o.Location) })
		}
		return deleting.Err()
	})

	if err := deletes.Wait(); err != nil {
		return err
	}
	return listed
}
