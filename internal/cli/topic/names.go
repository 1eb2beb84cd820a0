package topic

import "github.com/twmb/franz-go/pkg/kadm"

// anyLeader returns a broker that leads a partition of topics, or -1.
func anyLeader(topics ...kadm.TopicDetail) int32 {
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				return p.Leader
			}
		}
	}
	return -1
}
