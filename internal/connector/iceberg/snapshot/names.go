package snapshot

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"path"
	"strings"
	"uuid"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

// NewDataLocation returns where to store a new file of rows or deletes.
func NewDataLocation(t *metadata.Table) string {
	return dataDirectory(t) + "/" + newName(t) + ".parquet"
}

// newManifestLocation keeps to the form UUID-mNUMBER.avro of Java's manifests, because SeaweedFS refuses other names.
func newManifestLocation(t *metadata.Table) string {
	return metadataDirectory(t) + "/" + uuid.New().String() + manifestSuffix(t)
}

// manifestSuffix does for manifests what namePrefix does for other files. Java's numbers are small, and have no leading zero.
func manifestSuffix(t *metadata.Table) string {
	return fmt.Sprintf("-m0%010d.avro", crc32.ChecksumIEEE([]byte(t.UUID)))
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
	return strings.HasPrefix(path.Base(location), namePrefix(t)) || strings.HasSuffix(location, manifestSuffix(t))
}
