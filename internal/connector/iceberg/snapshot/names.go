package snapshot

import (
	"cmp"
	"crypto/rand"
	"path"
	"strings"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

// NewDataLocation returns where to store a new file of rows or deletes.
func NewDataLocation(t *metadata.Table) string {
	return dataDirectory(t) + "/" + newName(t) + ".parquet"
}

func newManifestLocation(t *metadata.Table) string {
	return metadataDirectory(t) + "/" + newName(t) + ".avro"
}

func dataDirectory(t *metadata.Table) string { return directory(t, "data") }

func metadataDirectory(t *metadata.Table) string { return directory(t, "metadata") }

func directory(t *metadata.Table, kind string) string {
	usual := strings.TrimRight(t.Location, "/") + "/" + kind
	return strings.TrimRight(cmp.Or(t.Properties["write."+kind+".path"], usual), "/")
}

// newName is random, so a task that was replaced cannot overwrite a file of its successor.
func newName(t *metadata.Table) string { return namePrefix(t) + strings.ToLower(rand.Text()) }

// namePrefix has a part of the table's UUID, because two tables can share a directory: a table that is renamed keeps its
// location, and a new one with its old name gets the same.
func namePrefix(t *metadata.Table) string { return "klamm-" + t.UUID[:min(len(t.UUID), 8)] + "-" }

// isOwn reports whether this package has named a file of the table.
func isOwn(t *metadata.Table, location string) bool {
	return strings.HasPrefix(path.Base(location), namePrefix(t))
}
