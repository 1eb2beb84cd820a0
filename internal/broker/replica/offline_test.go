package replica_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/disk"
)

func (c *cluster) isr(topic string) []int32 {
	return slices.Sorted(slices.Values(c.Image().Topic(topic).Partitions[0].ISR))
}

func TestLeaderWhoseLogFailsHandsOverAndReturnsWhenItWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.topic("other", 2, 1, all)
		b := c.brokers[1]
		b.produce("t", "a")
		c.converge("t", 1, "[a]")
		b.slow.Immutable.Store(true)
		if e := <-b.send(1, "refused", time.Second); e != code.KafkaStorageError {
			t.Fatal(e)
		}
		synctest.Wait()
		leader := c.Image().Topic("t").Partitions[0].Leader
		if other := c.Image().Topic("other").Partitions[0].Leader; leader == 1 || other != 1 {
			t.Fatalf("the leaders are %d and %d", leader, other)
		}
		c.brokers[leader].produce("t", "b")
		time.Sleep(time.Minute)
		if isr := c.isr("t"); !slices.Equal(isr, []int32{2, 3}) {
			t.Fatalf("the ISR is %v", isr)
		}
		b.slow.Immutable.Store(false)
		c.awaitISR(3)
		c.converge("t", leader, "[a b]")
	})
}

func TestLogThatCannotBeOpenedIsRetried(t *testing.T) {
	for _, replicas := range [][]int32{{1}, all} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, len(replicas))
			c.topic("t", 1, 1, replicas)
			b := c.brokers[1]
			b.produce("t", "a")
			c.converge("t", 1, "[a]")
			b.crash(1, false)
			b.disk.Fail(func(_ disk.Op, path string) error {
				if strings.Contains(path, "/t-0/") {
					return fs.ErrPermission
				}
				return nil
			})
			b.start()
			time.Sleep(time.Minute)
			if _, err := b.set.Partition("t", 0); code.Of(err) != code.KafkaStorageError {
				t.Fatalf("the partition has the error %v", err)
			}
			b.disk.Fail(nil)
			time.Sleep(time.Minute)
			if isr := c.isr("t"); !slices.Equal(isr, replicas) {
				t.Fatalf("the ISR is %v", isr)
			}
			c.converge("t", c.Image().Topic("t").Partitions[0].Leader, "[a]")
		})
	}
}
