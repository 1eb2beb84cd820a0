package mirrors

import (
	"fmt"
	"hash/crc32"
	"time"
)

const (
	// SidePrefix begins the name of every side topic. Mirrors leave out such names by default.
	SidePrefix = "__klamm_set_aside."
	// maxTopicName is the length of the longest name of a topic.
	maxTopicName = 249
)

// SideTopic returns the name of the topic for what a failover at some time has removed from another.
func SideTopic(topic string, at time.Time) string {
	name := SidePrefix + at.UTC().Format("20060102-150405") + "." + topic
	if len(name) <= maxTopicName {
		return name
	}

	sum := fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(topic)))
	return name[:maxTopicName-len(sum)] + sum
}
