package mirrors

import (
	"bytes"
	"compress/gzip"
	"io"
)

const (
	// formatCompressed is the first byte of a large status, and the gzip stream of a value in the usual format follows.
	formatCompressed = '2'
	// maxPlainStatus is the size above which a status is compressed. It names each topic of each group, so a million offsets
	// would not fit into one write.
	maxPlainStatus = 4 << 20
	// maxStatus limits what a compressed status expands to.
	maxStatus = 256 << 20
)

// compressStatus returns the value that stores an encoded status.
func compressStatus(plain []byte) []byte {
	if len(plain) <= maxPlainStatus {
		return plain
	}

	// Neither the level nor a write to memory can fail.
	value := bytes.NewBuffer([]byte{formatCompressed})
	w, _ := gzip.NewWriterLevel(value, gzip.BestSpeed)
	_, _ = w.Write(plain)
	_ = w.Close()

	return value.Bytes()
}

// expandStatus undoes compressStatus. It returns nil if the value is damaged or expands to more than maxStatus.
func expandStatus(value []byte) []byte {
	if len(value) == 0 || value[0] != formatCompressed {
		return value
	}

	r, err := gzip.NewReader(bytes.NewReader(value[1:]))
	if err != nil {
		return nil
	}

	plain, err := io.ReadAll(io.LimitReader(r, maxStatus+1))
	if err != nil || len(plain) > maxStatus {
		return nil
	}
	return plain
}
