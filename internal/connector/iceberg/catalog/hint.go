package catalog

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// hint is the file that names a table's current metadata file. Its zero value stands for a missing one.
type hint struct{ text, version string }

func (h hint) exists() bool { return h.version != "" }

func (c *inWarehouse) readHint(ctx context.Context, dir tableDir) (hint, error) {
	data, version, err := c.files.GetVersion(ctx, dir.hint())
	if errors.Is(err, warehouse.ErrNotFound) {
		return hint{}, nil
	}

	return hint{text: strings.TrimSpace(string(data)), version: version}, err
}

func (c *inWarehouse) load(ctx context.Context, name connect.TableName) (*Table, error) {
	dir, err := dirOf(c.location, name)
	if err != nil {
		return nil, err
	}

	h, err := c.readHint(ctx, dir)
	if err != nil {
		return nil, err
	}

	for {
		t, failed := c.follow(ctx, name, dir, h)
		if failed == nil || errors.Is(failed, ErrNoTable) || connect.IsRetriable(failed) {
			return t, failed
		}

		// The table may only look damaged: since the hint was read, another writer may have created the table, or deleted the
		// file that the hint named. Then the hint has changed.
		again, err := c.readHint(ctx, dir)
		if err != nil {
			return nil, err
		}
		if again == h {
			return nil, failed
		}
		h = again
	}
}

// follow returns the table that a hint stands for.
func (c *inWarehouse) follow(ctx context.Context, name connect.TableName, dir tableDir, h hint) (*Table, error) {
	switch {
	case ownStem().MatchString(h.text):
		if t := c.latest.get(name); t != nil && t.MetadataLocation == dir.file(h.text) {
			return t, nil
		}
		return c.read(ctx, name, dir, h.text)

	case h.text == droppedHint:
		return nil, errors.New("its deletion has begun and not ended; delete it again")

	case h.exists() && !hadoopHint().MatchString(h.text):
		return nil, fmt.Errorf("%s names no metadata file; write the name of the newest one into it, without %s",
			dir.hint(), fileSuffix)
	}

	// Hadoop's hint may be behind, or missing.
	stems, err := c.listStems(ctx, dir)
	if err != nil {
		return nil, err
	}
	if stem := newest(hadoopStem(), stems); stem != "" {
		return c.read(ctx, name, dir, stem)
	}
	if h.exists() {
		return nil, errHadoop
	}

	return nil, c.explainMissingHint(ctx, dir, newest(ownStem(), stems))
}

// explainMissingHint returns ErrNoTable, unless the newest metadata file has data that a new table would hide and then delete.
// Files without a snapshot are left by writers that have not finished creating the table.
func (c *inWarehouse) explainMissingHint(ctx context.Context, dir tableDir, stem string) error {
	if stem == "" {
		return ErrNoTable
	}

	found, err := c.parse(ctx, dir.file(stem))
	if errors.Is(err, warehouse.ErrNotFound) {
		return connect.Retriable(fmt.Errorf("another writer is changing %s", dir))
	}
	if err != nil {
		return err
	}
	if len(found.Snapshots) == 0 {
		return ErrNoTable
	}

	return fmt.Errorf("%s has a table with data, but no version-hint.text. "+
		"If it belongs to another catalog, use that or another warehouse. "+
		"If the hint was lost, restore it; the newest metadata file is %s", dir, stem)
}

func (c *inWarehouse) read(ctx context.Context, name connect.TableName, dir tableDir, stem string) (*Table, error) {
	found, err := c.parse(ctx, dir.file(stem))
	if err != nil {
		return nil, err
	}

	// A copy refers to the original's files, and its maintenance would delete them.
	if warehouse.Canonical(found.Location) != warehouse.Canonical(string(dir)) {
		return nil, fmt.Errorf("it was copied or moved to %s from %.300q, where its metadata still expects its files; "+
			"move it back, or use another table", dir, found.Location)
	}

	t := &Table{Name: name, MetadataLocation: dir.file(stem), Metadata: found, Files: c.files}
	c.latest.set(name, t)
	return t, nil
}

func (c *inWarehouse) parse(ctx context.Context, location string) (*metadata.Table, error) {
	data, err := c.files.Get(ctx, location)
	if err != nil {
		return nil, err
	}

	found, err := metadata.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", location, err)
	}
	return found, nil
}

func (c *inWarehouse) listStems(ctx context.Context, dir tableDir) (stems []string, err error) {
	err = c.files.List(ctx, dir.subdir(metadataDir), func(o warehouse.Object) error {
		if stem := dir.stemOf(o.Location); stem != "" {
			stems = append(stems, stem)
		}
		return nil
	})
	return stems, err
}

// newest returns the stem with the highest number among those that a pattern matches, or "".
func newest(pattern *regexp.Regexp, stems []string) (found string) {
	highest := int64(-1)
	for _, stem := range stems {
		if number := numberOf(pattern, stem); number > highest {
			found, highest = stem, number
		}
	}

	return found
}
