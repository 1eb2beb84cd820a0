package mirroring

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/klamm/klamm/internal/protocol/record"
)

// DigestSize is the length of a Digest.
const DigestSize = 16

// Digest is equal for a batch and its copy. It lets a mirror compare the two without fetching either.
type Digest [DigestSize]byte

// DigestOf covers a batch's records with their offsets and timestamps. It leaves out what the leader of a copy changes: the leader
// epoch, the producer id and the CRC.
func DigestOf(b record.Batch) Digest {
	var header []byte
	for _, field := range []int64{b.BaseOffset(), b.LastOffset(), b.BaseTimestamp(), b.MaxTimestamp(), int64(b.Attributes())} {
		header = binary.BigEndian.AppendUint64(header, uint64(field))
	}

	hash := sha256.New()
	hash.Write(header)
	hash.Write(b.Records())
	return Digest(hash.Sum(nil))
}
