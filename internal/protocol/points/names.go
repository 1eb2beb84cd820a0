package points

import (
	"crypto/rand"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"
)

// ID names a point. It is the controller's time at which the point was begun, in ms since 1970, and only grows.
type ID int64

const idLayout = "20060102-150405.000"

// String returns the name that users see, such as 20260131-150405.000.
func (id ID) String() string { return time.UnixMilli(int64(id)).UTC().Format(idLayout) }

// ParseID reads what String has returned.
func ParseID(text string) (ID, bool) {
	t, err := time.Parse(idLayout, text)
	return ID(t.UnixMilli()), err == nil && t.UnixMilli() > 0
}

// Folder is the prefix of a cluster's points, with a slash at its end.
type Folder string

// FolderOf returns the folder of a series of points. Clusters that have had the same id have different series.
func FolderOf(cluster string, series UUID) Folder {
	return Folder(fmt.Sprintf("%s/points/%s/", cluster, series))
}

// Cluster returns the id of the cluster.
func (f Folder) Cluster() string {
	cluster, _, _ := strings.Cut(string(f), "/")
	return cluster
}

// Heads returns the prefix of the objects that each describe a [Point].
func (f Folder) Heads() string { return string(f) + "heads/" }

// Data returns the prefix of the objects that a [Piece] names.
func (f Folder) Data() string { return string(f) + "data/" }

// Purged returns the prefix of the empty objects by which [NewLog] names the purged topics.
func (f Folder) Purged() string { return string(f) + "purged/" }

// Trash returns the prefix of the lists of tiered objects that only points still need.
func (f Folder) Trash() string { return string(f) + "trash/" }

// Head is what the key of a point says.
type Head struct {
	ID ID
	// Base is the point whose objects it may share, or 0.
	Base ID
}

// Key returns the key of a point.
func (f Folder) Key(h Head) string {
	return fmt.Sprintf("%s%015d-%015d.point", f.Heads(), h.ID, h.Base)
}

// ParseHead reads the key of a point. It reports false for any other key.
func (f Folder) ParseHead(key string) (Head, bool) {
	var h Head
	_, err := fmt.Sscanf(path.Base(key), "%d-%d.point", &h.ID, &h.Base)
	return h, err == nil && f.Key(h) == key
}

// Object is the name of an object below [Folder.Data] or [Folder.Trash].
type Object string

// The extensions of objects.
const (
	// LogExtension is for an object with the batches of one partition.
	LogExtension = ".log"
	// PackExtension is for one with small ranges of many partitions.
	PackExtension = ".pack"
	// IndexExtension is for one with documents.
	IndexExtension = ".index"
	// TrashExtension is for a [Trash].
	TrashExtension = ".trash"
)

// NewObject returns a name that no object has had. suffix ends with an extension.
func NewObject(id ID, suffix string) Object {
	const randomLetters = 12
	return Object(fmt.Sprintf("%015d-%s%s", id, rand.Text()[:randomLetters], suffix))
}

// NewLog returns a name for an object with the batches of one partition.
func NewLog(id ID, topic UUID) Object { return NewObject(id, "."+topic.String()+LogExtension) }

// Point returns the point that the object was written for, or 0 if Klamm has not made the name.
func (o Object) Point() ID {
	number, _, _ := strings.Cut(string(o), "-")
	id, err := strconv.ParseInt(number, 10, 64)
	if err != nil || len(number) != 15 || strings.Contains(string(o), "/") {
		return 0
	}
	return ID(id)
}

// Shared reports whether the object is a pack.
func (o Object) Shared() bool { return strings.HasSuffix(string(o), PackExtension) }

// Topic returns the topic of an object that NewLog has named. It reports false for any other.
func (o Object) Topic() (topic UUID, ok bool) {
	parts := strings.Split(string(o), ".")
	ok = len(parts) == 3 && topic.UnmarshalText([]byte(parts[1])) == nil
	return topic, ok
}
