package snapshot

import (
	"strconv"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

// The totals in a snapshot's summary, as Iceberg's specification names them.
const (
	TotalRecords     = "total-records"
	TotalDataFiles   = "total-data-files"
	TotalDeleteFiles = "total-delete-files"
	TotalBytes       = "total-files-size"

	// LiveRecords is our own. It leaves out the deleted rows, whose number the others do not give, because a delete can name a
	// row twice, or one whose file is gone.
	LiveRecords = "klamm.live-records"

	totalPositionDeletes = "total-position-deletes"
	totalEqualityDeletes = "total-equality-deletes"
)

// amounts counts some files.
type amounts struct {
	dataFiles, deleteFiles           int64
	records, bytes                   int64
	positionDeletes, equalityDeletes int64
}

func (a *amounts) add(content ice.ManifestEntryContent, rows, bytes int64) {
	a.bytes += bytes

	switch content {
	case ice.EntryContentData:
		a.dataFiles++
		a.records += rows
	case ice.EntryContentPosDeletes:
		a.deleteFiles++
		a.positionDeletes += rows
	case ice.EntryContentEqDeletes:
		a.deleteFiles++
		a.equalityDeletes += rows
	}
}

// summaryOf describes an update. manifests lists the new snapshot's manifests.
func summaryOf(parent *metadata.Snapshot, manifests []ice.ManifestFile, u Update) map[string]string {
	var added, removed, total amounts
	for _, f := range u.Add {
		added.add(f.ContentType(), f.Count(), f.FileSizeBytes())
	}
	for _, f := range u.Remove {
		removed.add(f.Content, f.Rows, f.Size)
	}
	for _, m := range manifests {
		files := int64(m.AddedDataFiles()) + int64(m.ExistingDataFiles())
		if m.ManifestContent() == ice.ManifestContentDeletes {
			total.deleteFiles += files
			continue
		}

		total.dataFiles += files
		total.records += m.AddedRows() + m.ExistingRows()
	}

	summary := map[string]string{
		"operation":      operationOf(u, added),
		"engine-name":    "klamm",
		TotalRecords:     strconv.FormatInt(total.records, 10),
		TotalDataFiles:   strconv.FormatInt(total.dataFiles, 10),
		TotalDeleteFiles: strconv.FormatInt(total.deleteFiles, 10),
	}

	for key, n := range map[string]int64{
		"added-data-files":         added.dataFiles,
		"added-delete-files":       added.deleteFiles,
		"added-records":            added.records,
		"added-files-size":         added.bytes,
		"added-position-deletes":   added.positionDeletes,
		"deleted-data-files":       removed.dataFiles,
		"removed-delete-files":     removed.deleteFiles,
		"deleted-records":          removed.records,
		"removed-files-size":       removed.bytes,
		"removed-position-deletes": removed.positionDeletes,
	} {
		if n > 0 {
			summary[key] = strconv.FormatInt(n, 10)
		}
	}

	// The manifest list lacks these, so they are known only if the parent has them.
	for key, change := range map[string]int64{
		TotalBytes:           added.bytes - removed.bytes,
		totalPositionDeletes: added.positionDeletes - removed.positionDeletes,
		totalEqualityDeletes: added.equalityDeletes - removed.equalityDeletes,
	} {
		if before, known := Total(parent, key); known {
			summary[key] = strconv.FormatInt(before+change, 10)
		}
	}

	if before, known := liveRecords(parent, u); known && total.deleteFiles > 0 {
		if !u.KeepsRows {
			before += added.records - added.positionDeletes
		}
		summary[LiveRecords] = strconv.FormatInt(before, 10)
	}

	return summary
}

// liveRecords returns the rows of the parent, if they are known.
func liveRecords(parent *metadata.Snapshot, u Update) (n int64, known bool) {
	if u.View != nil {
		return u.View.Rows(), true
	}
	return Total(parent, LiveRecords)
}

// operationOf tells other writers whether the update can conflict with theirs, and incremental readers whether to skip it.
func operationOf(u Update, added amounts) string {
	switch {
	case u.KeepsRows:
		return "replace"
	case len(u.Remove) == 0 && added.deleteFiles == 0:
		return "append"
	case added.dataFiles == 0:
		return "delete"
	}
	return "overwrite"
}

// Total returns a number in the summary of a snapshot. All are 0 for nil, which stands for an empty table.
func Total(s *metadata.Snapshot, key string) (n int64, known bool) {
	if s == nil {
		return 0, true
	}

	n, err := strconv.ParseInt(s.Summary[key], 10, 64)
	return n, err == nil
}
