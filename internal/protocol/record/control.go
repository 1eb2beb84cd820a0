package record

import (
	"encoding/binary"

	"github.com/klamm/klamm/internal/foundation/code"
)

// ControlType is the type of a control record. It is in the record's key, after a version.
type ControlType int16

// Kafka's control records, as of version 4.4.
const (
	ControlAbort          ControlType = 0
	ControlCommit         ControlType = 1
	ControlLeaderChange   ControlType = 2
	ControlSnapshotHeader ControlType = 3
	ControlSnapshotFooter ControlType = 4
	ControlKRaftVersion   ControlType = 5
	ControlKRaftVoters    ControlType = 6
)

// String returns Kafka's name for the type.
func (t ControlType) String() string {
	names := [...]string{"ABORT", "COMMIT", "LEADER_CHANGE", "SNAPSHOT_HEADER", "SNAPSHOT_FOOTER", "KRAFT_VERSION", "KRAFT_VOTERS"}
	if t < 0 || int(t) >= len(names) {
		return "UNKNOWN"
	}
	return names[t]
}

// AppendControl adds a control record of type t. The caller has encoded value, including its
// version. The builder's options must have Control set.
func (b *Builder) AppendControl(timestamp int64, t ControlType, value []byte) {
	if !b.o.Control {
		panic("record: control record appended to a batch without the control bit")
	}
	var key [4]byte
	binary.BigEndian.PutUint16(key[2:], uint16(t))
	b.Append(timestamp, key[:], value)
}

// AppendEndTxn adds the marker that ends a producer's transaction. t is ControlCommit or ControlAbort
// (KIP-98).
func (b *Builder) AppendEndTxn(timestamp int64, t ControlType, coordinatorEpoch int32) {
	var value [6]byte
	binary.BigEndian.PutUint32(value[2:], uint32(coordinatorEpoch))
	b.AppendControl(timestamp, t, value[:])
}

// ParseControl returns the type in the key of a control record, even if it is unknown. A key of
// less than 4 bytes is an INVALID_RECORD error.
func ParseControl(key []byte) (ControlType, error) {
	if len(key) < 4 {
		return 0, code.Errorf(code.InvalidRecord, "the key of a control record has %d bytes; a version and a type need 4", len(key))
	}
	return ControlType(binary.BigEndian.Uint16(key[2:])), nil
}

// ParseEndTxn returns the coordinator's epoch in the value of a marker that ends a transaction. A
// value of less than 6 bytes is an INVALID_RECORD error.
func ParseEndTxn(value []byte) (coordinatorEpoch int32, err error) {
	if len(value) < 6 {
		return 0, code.Errorf(code.InvalidRecord, "the marker that ends a transaction has a value of %d bytes; a version and an epoch need 6", len(value))
	}
	return int32(binary.BigEndian.Uint32(value[2:])), nil
}
