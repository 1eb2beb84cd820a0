package taskmeta

import (
	"fmt"
	"hash/crc32"
)

// A task commits an entry for each topic that it writes, so that the next owner can tell whether the topic is still the same.
// The entry's name is WrittenPrefix and then ShortID. For a changelog, the value is the offset after the task's last record.

// WrittenPrefix returns how the name of a topic's entry begins.
func WrittenPrefix(topic string) string {
	return fmt.Sprintf("klamm#%08x:", crc32.ChecksumIEEE([]byte(topic)))
}

// ShortID returns the part of a topic's id that its entry has.
func ShortID(id [16]byte) string { return fmt.Sprintf("%x", id[:4]) }
