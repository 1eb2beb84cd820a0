package erasing

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// List is an erasure in the store.
type List struct {
	Version int            `json:"version"`
	Parts   []erasure.Part `json:"parts"`
}

// Successor says that a topic was restored from a home under its old name.
type Successor struct {
	Version int          `json:"version"`
	Home    tiering.Home `json:"home"`
	// Ends has the offset after the last restored record, by partition.
	Ends map[int32]int64 `json:"ends"`
}

const (
	listExtension      = ".erasure"
	successorExtension = ".successor"
	restoredName       = "restored"
)

// FolderOfCluster returns the prefix of all objects about a cluster's erasures.
func FolderOfCluster(cluster string) string { return cluster + "/erasures/" }

// Folder returns the prefix of the objects about the erasures in a home.
func Folder(home tiering.Home) string {
	return FolderOfCluster(home.Cluster()) + path.Base(string(home)) + "/"
}

// ListKey returns the key of a [List].
func ListKey(home tiering.Home, id ID) string {
	return fmt.Sprintf("%s%015d%s", Folder(home), id, listExtension)
}

// ParseListKey returns the erasure that a key from ListKey belongs to. It reports false for any other key.
func ParseListKey(key string) (ID, bool) {
	name, isList := strings.CutSuffix(path.Base(key), listExtension)
	id, err := strconv.ParseInt(name, 10, 64)
	return ID(id), isList && err == nil
}

// SuccessorFolderOfCluster returns the prefix of the successors of a cluster's homes. It is outside the cluster's own folder,
// which a restore into another cluster leaves untouched.
func SuccessorFolderOfCluster(cluster string) string { return "successors/" + cluster + "/" }

// SuccessorFolder returns the prefix of a home's successors.
func SuccessorFolder(home tiering.Home) string { return SuccessorFolderOfCluster(string(home)) }

// SuccessorKey returns the key of an encoded [Successor] of a home. It depends on the content, so writing it again adds nothing.
func SuccessorKey(home tiering.Home, encoded []byte) string {
	sum := sha256.Sum256(encoded)
	return fmt.Sprintf("%s%x%s", SuccessorFolder(home), sum[:12], successorExtension)
}

// RestoredKey returns the key of the empty object that marks a home as a successor.
func RestoredKey(home tiering.Home) string { return Folder(home) + restoredName }

// IsRestoredKey reports whether a key is from RestoredKey.
func IsRestoredKey(key string) bool { return path.Base(key) == restoredName }
