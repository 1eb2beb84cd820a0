package logfile

import (
	"errors"
	"fmt"
	"strconv"
)

const (
	// slotField is the only field of a source partition. A connector can neither list nor delete its partitions, so they are
	// numbered and reused.
	slotField     = "slot"
	offsetVersion = 1
	// unwrappedVersion has the same fields. It says that line.format is not plain.
	unwrappedVersion = 2
	// revisionField is missing from legacy offsets.
	revisionField = "revision"
)

// offset is what is stored about a cursor. The zero value marks a free slot.
type offset struct {
	log      string // the key of the records
	path     string // where the content was last seen
	inode    uint64
	position int64 // in bytes, after decompression

	// The checksums of the first line, of the first headBytes, and of the window before position. None reaches past position.
	firstLine, head, window uint64

	finished       bool  // the file was rotated, and is read to its end
	compressedSize int64 // of a finished archive, which saves decompressing it after a restart

	legacy    bool // see upgradeCursors
	unwrapped bool // line.format is not plain
}

func parseOffset(fields map[string]any) (offset, error) {
	unwrapped := fields["version"] == int64(unwrappedVersion)
	if fields["version"] != int64(offsetVersion) && !unwrapped {
		return offset{}, fmt.Errorf("the offset has version %v, and this release reads up to version %d",
			fields["version"], unwrappedVersion)
	}
	if len(fields) == 1 {
		return offset{}, nil
	}

	o := offset{legacy: fields[revisionField] == nil, unwrapped: unwrapped}
	o.log, _ = fields["log"].(string)
	o.path, _ = fields["path"].(string)
	o.position, _ = fields["position"].(int64)
	o.finished, _ = fields["finished"].(bool)
	o.compressedSize, _ = fields["compressed_size"].(int64)
	inode, _ := fields["inode"].(string)
	o.inode, _ = strconv.ParseUint(inode, 10, 64) // it is only a hint

	// The checksums repeat the position, because they would match no file at another one.
	var position int64
	checksums, _ := fields["checksums"].(string)
	_, err := fmt.Sscanf(checksums, "%d:%x:%x:%x", &position, &o.firstLine, &o.head, &o.window)
	if err != nil || position != o.position || position <= 0 || o.log == "" {
		return offset{}, errors.New("the offset is not one that this source has written; " +
			"to read a file again, set its offset to null, or reset all offsets")
	}
	return o, nil
}

func (o offset) fields() map[string]any {
	fields := map[string]any{"version": int64(offsetVersion)}
	if o == (offset{}) {
		return fields
	}

	if o.unwrapped {
		fields["version"] = int64(unwrappedVersion)
	}
	if !o.legacy {
		fields[revisionField] = int64(1)
	}

	fields["log"] = o.log
	fields["path"] = o.path
	fields["inode"] = strconv.FormatUint(o.inode, 10)
	fields["position"] = o.position
	fields["checksums"] = fmt.Sprintf("%d:%x:%x:%x", o.position, o.firstLine, o.head, o.window)
	fields["finished"] = o.finished
	if o.compressedSize > 0 {
		fields["compressed_size"] = o.compressedSize
	}
	return fields
}

func partitionOf(slot int) map[string]any { return map[string]any{slotField: int64(slot)} }
