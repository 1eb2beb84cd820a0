package layout

import (
	"errors"
	"fmt"
	"path"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Dir is the directory of one partition. It has no state of its own, and making one allocates nothing.
type Dir struct {
	FS disk.FS
	// Root is the log directory.
	Root string
	// ID is the log's. It is a pointer because recovery may fill in TopicID.
	ID *ID
}

// Path returns the path of a file in the directory.
func (d Dir) Path(name string) string { return path.Join(d.Root, d.ID.Dir(), name) }

// ReadCache returns up to limit bytes of a cache file from a position on. A file that is missing or cannot be read has none,
// because the segments can replace it. The only error is a lack of file descriptors, which says nothing about the file. It is a
// KAFKA_STORAGE_ERROR.
func (d Dir) ReadCache(name string, pos, limit int64) ([]byte, error) {
	f, err := d.FS.Open(d.Path(name))
	if errors.Is(err, disk.ErrNoDescriptor) {
		return nil, fmt.Errorf("%w: %w", code.KafkaStorageError, err)
	}
	if err != nil {
		return nil, nil
	}
	defer f.Close()

	size, err := f.Size()
	if err != nil || size <= pos {
		return nil, nil
	}

	b := make([]byte, min(size-pos, limit))
	n, _ := f.ReadAt(b, pos)
	return b[:n], nil
}

// ErrForeign is wrapped when a directory belongs to somebody else: another cluster,
// another node, a newer format, or Apache Kafka. Nothing in it has been touched.
var ErrForeign = errors.New("the log directory is not ours")

const (
	// MetaFile is the file that says whose a log directory is.
	MetaFile = "meta.properties"
	// MaxMetaBytes limits its size.
	MaxMetaBytes = 64 << 10
)
