package mirroring

import (
	"encoding/json"
	"strconv"
	"strings"
)

// Fence is a condition in an OffsetCommit of a standby's mirror. The coordinator refuses the whole request with POLICY_VIOLATION
// unless it holds.
//
// A request can arrive long after it was sent, as from an instance that was frozen. By then a failover may have given the group
// the offsets of its cut, and the group may have gone on from there. Any other offset would make an exactly-once job skip or
// repeat work.
type Fence struct {
	// Epochs has topics that must be mirror topics, each with a KeyEpoch of at most this.
	Epochs map[string]int32 `json:"epochs"`
	// Exact says that KeyEpoch must not be lower either. A coordinator that accepts such a commit has learned of the failover,
	// and so refuses all later ones of earlier epochs.
	Exact bool `json:"exact,omitempty"`
}

// Encode returns the value of the field tagged.MirrorCommit.
func (f Fence) Encode() []byte {
	value, _ := json.Marshal(f) // it has only texts and numbers
	return value
}

// FenceHolds reports whether an encoded Fence holds. configs returns those of a topic.
func FenceHolds(value []byte, configs func(topic string) map[string]string) bool {
	var f Fence
	if json.Unmarshal(value, &f) != nil {
		return false
	}

	for topic, sent := range f.Epochs {
		keys := configs(topic)
		epoch, _ := strconv.Atoi(strings.TrimSpace(keys[KeyEpoch])) // 0 without the key
		if Name(keys) == "" || epoch > int(sent) || f.Exact && epoch < int(sent) {
			return false
		}
	}
	return true
}
