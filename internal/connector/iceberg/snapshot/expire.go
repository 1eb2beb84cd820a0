package snapshot

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// defaultMaxAge is how long a snapshot can be read after it was replaced, unless the table has Iceberg's property for that.
const defaultMaxAge = 24 * time.Hour

// Expired returns the ids of the snapshots to remove. It returns none until the oldest is overdue by a twenty-fourth of the
// maximum age, so that they are removed in batches.
func Expired(t *metadata.Table, now time.Time) []int64 {
	if !collectsGarbage(t) {
		return nil
	}

	maxAge := numberProperty(t, "history.expire.max-snapshot-age-ms", defaultMaxAge.Milliseconds())
	if len(expiredAt(t, now.UnixMilli()-maxAge/24, maxAge)) == 0 {
		return nil
	}
	return expiredAt(t, now.UnixMilli(), maxAge)
}

// expiredAt applies the retention of the table and its branches. All numbers are milliseconds.
func expiredAt(t *metadata.Table, now, maxAge int64) (expired []int64) {
	kept := map[int64]bool{}
	for _, ref := range t.Refs {
		kept[ref.SnapshotID] = true
		if ref.Type != "branch" {
			continue
		}

		least := numberProperty(t, "history.expire.min-snapshots-to-keep", 1)
		if ref.MinSnapshotsToKeep != nil {
			least = int64(*ref.MinSnapshotsToKeep)
		}
		age := maxAge
		if ref.MaxSnapshotAgeMs != nil {
			age = *ref.MaxSnapshotAgeMs
		}

		// The age counts from when a snapshot was replaced. A query may have begun just before that, however old the snapshot is.
		replaced := int64(math.MaxInt64)
		for s := range Ancestors(t, t.SnapshotByID(ref.SnapshotID)) {
			if least <= 0 && now-replaced > age {
				break
			}
			kept[s.ID], replaced = true, s.TimestampMs
			least--
		}
	}

	for _, s := range t.Snapshots {
		if !kept[s.ID] && now-s.TimestampMs > maxAge {
			expired = append(expired, s.ID)
		}
	}
	return expired
}

// DeleteExpired deletes the files that were needed only by the snapshots that a commit removed. If it fails, [Sweep]
// later finds the ones that have our names.
func DeleteExpired(ctx context.Context, before *metadata.Table, after *catalog.Table) error {
	needed := newFileSet(after.Files)
	for _, s := range guardsOf(after.Metadata) {
		if err := needed.add(ctx, s); err != nil {
			return err
		}
	}

	// The files of a snapshot off the main branch may have been picked into a later one, which is no guard.
	var expired []*metadata.Snapshot
	for s := range Ancestors(before, before.Current()) {
		if after.Metadata.SnapshotByID(s.ID) == nil {
			expired = append(expired, s)
		}
	}

	// Files go before the manifests that name them. A failure then leaves nothing that no manifest explains.
	for _, s := range slices.Backward(expired) {
		unneeded, err := needed.addNew(ctx, s)
		if err != nil && !errors.Is(err, warehouse.ErrNotFound) { // another program may expire the same snapshots
			return err
		}

		for _, location := range unneeded {
			if !isInside(after.Metadata, location) {
				continue
			}
			if err := after.Files.Delete(ctx, location); err != nil {
				return err
			}
		}
	}
	return nil
}

// guardsOf returns the snapshots that together have every file that a table still needs from its expired ones. On the
// main branch, a snapshot has such a file only if its parent has it, so the oldest stands for the rest. The current one
// covers a file that was added again by hand.
func guardsOf(t *metadata.Table) []*metadata.Snapshot {
	main := slices.Collect(Ancestors(t, t.Current()))

	between := map[int64]bool{}
	for i := 1; i < len(main)-1; i++ {
		between[main[i].ID] = true
	}
	return slices.DeleteFunc(slices.Clone(t.Snapshots), func(s *metadata.Snapshot) bool { return between[s.ID] })
}

// isInside is false for a file that was imported from elsewhere, where something else may still need it.
func isInside(t *metadata.Table, location string) bool {
	return strings.HasPrefix(location, dataDirectory(t)+"/") || strings.HasPrefix(location, metadataDirectory(t)+"/")
}

// collectsGarbage is false for a table that shares its files with others.
func collectsGarbage(t *metadata.Table) bool {
	value, set := t.Properties["gc.enabled"]
	return !set || strings.EqualFold(value, "true")
}

func numberProperty(t *metadata.Table, key string, fallback int64) int64 {
	text, set := t.Properties[key]
	if !set {
		return fallback
	}

	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt32 * 1000 // whatever the user has meant, keeping too much does no harm
	}
	return n
}
