package fetch

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAReaderDoesNotReturnToADeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledBy := func(broker, epoch int32) *kmsg.MetadataResponseTopic {
			return &kmsg.MetadataResponseTopic{
				Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: broker, LeaderEpoch: epoch}},
			}
		}

		p := newPosition(Topic{Name: "t", ID: [16]byte{1}}, 0, 0)
		if err := p.locate(ledBy(2, 5)); err != nil {
			t.Fatal(err)
		}
		p.advance(result{next: 10, lastEpoch: 5})
		p.advance(result{err: kerr.NotLeaderForPartition})

		if err := p.locate(ledBy(1, 4)); !errors.Is(err, kerr.LeaderNotAvailable) {
			t.Errorf("it would fetch from broker %d: %v", p.leader, err)
		}

		time.Sleep(deposedTime)
		if err := p.locate(ledBy(1, 4)); err != nil || p.leader != 1 {
			t.Errorf("it cannot notice that the cluster has gone back: %v", err)
		}
	})
}
