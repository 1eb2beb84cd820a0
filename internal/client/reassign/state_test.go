package reassign

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/placement"
)

func TestTheStateHasSizesDisksAndFailedReplicas(t *testing.T) {
	holding := func(size int64) kadm.DescribedLogDirTopics { return kadm.DescribedLogDirTopics{"t": {0: {Size: size}}} }
	s := &State{
		Brokers: []placement.Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4, Fenced: true}, {ID: 5}},
		Addrs:   map[int32]string{1: "", 2: "", 3: "", 5: ""},
		Topics: kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{
			0: {Leader: 1, Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2}, OfflineReplicas: []int32{3, 4}},
		}}},
	}
	s.addPartitions(nil)
	s.addSizes(kadm.DescribedAllLogDirs{
		1: {
			"/a": {Dir: "/a", TotalBytes: -1, UsableBytes: -1},
			"/b": {Dir: "/b", TotalBytes: 1000, UsableBytes: 600, Topics: holding(100)},
		},
		2: {"/laptop": {Dir: "/laptop", TotalBytes: 1_000_000, UsableBytes: 50_000, Topics: holding(90)}},
		3: {"/a": {Dir: "/a", Err: kerr.KafkaStorageError}, "/b": {Dir: "/b", IsCordoned: true}},
	})

	parts := []placement.Partition{{
		Topic: "t", Replicas: []int32{1, 2, 3, 4}, Dirs: []int{1, 0, placement.NoDir, placement.NoDir},
		Leader: 1, OutOfSync: []int32{3, 4}, Failed: []int32{3}, Bytes: 100,
	}}
	if !reflect.DeepEqual(s.Partitions, parts) {
		t.Errorf("%#v", s.Partitions)
	}
	brokers := []placement.Broker{
		{ID: 1, Dirs: []placement.Dir{{Path: "/a"}, {Path: "/b", Capacity: 1000, Other: 300}}},
		{ID: 2, Dirs: []placement.Dir{{Path: "/laptop"}}},
		{ID: 3, Dirs: []placement.Dir{{Path: "/b", Cordoned: true}}},
		{ID: 4, Fenced: true},
		{ID: 5, Stale: true},
	}
	if !reflect.DeepEqual(s.Brokers, brokers) {
		t.Errorf("%+v", s.Brokers)
	}
}
