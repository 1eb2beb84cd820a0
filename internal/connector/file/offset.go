package file

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/connector/tail"
)

// The fields of an offset. Kafka's connector writes and reads only the first.
const (
	positionField = "position"
	checksumField = "klamm.checksum"
	inodeField    = "klamm.inode"
)

// offset is a position in a file, and what identifies that file.
type offset struct {
	position int64
	checksum string // of the bytes before position, as POSITION:HEX; empty if it is unknown
	inode    string
}

func offsetAt(r *tail.Reader, info fs.FileInfo) offset {
	if r.Position() == 0 {
		return offset{}
	}

	_, inode := tail.Identity(info)
	return offset{
		position: r.Position(),
		checksum: fmt.Sprintf("%d:%016x", r.Position(), r.Checksum()),
		inode:    strconv.FormatUint(inode, 10),
	}
}

func parseOffset(fields map[string]any) (offset, error) {
	position, ok := fields[positionField].(int64)
	if !ok || position < 0 {
		return offset{}, fmt.Errorf(`the offset needs a "position" of at least 0 bytes, not %v`, fields[positionField])
	}

	// A user who moves the position may have left the checksum of the old one.
	checksum, _ := fields[checksumField].(string)
	if !strings.HasPrefix(checksum, fmt.Sprintf("%d:", position)) {
		return offset{position: position}, nil
	}

	inode, _ := fields[inodeField].(string)
	return offset{position: position, checksum: checksum, inode: inode}, nil
}

func (o offset) fields() map[string]any {
	return map[string]any{positionField: o.position, checksumField: o.checksum, inodeField: o.inode}
}
