package testcluster_test

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// requests calls before with the API key of each request that the connection sends.
type requests struct {
	net.Conn
	before func(key int16)
}

func (c requests) Write(b []byte) (int, error) {
	for rest := b; len(rest) >= 6; {
		c.before(int16(binary.BigEndian.Uint16(rest[4:])))
		rest = rest[min(len(rest), 4+int(binary.BigEndian.Uint32(rest))):]
	}
	return c.Conn.Write(b)
}

// brokers returns how many brokers clients are told of.
func brokers(ctx context.Context, client *kgo.Client) (int, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{}
	a, err := q.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	return len(a.Brokers), nil
}

// A broker registers fenced, copies what it lacks, and only then gets clients: by its first heartbeat, which this test holds back.
func TestABrokerFetchesBeforeItServes(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 1, 3)
	c.InSync(t, "events")
	c.Stop(3)
	client := c.Client(t, kgo.DefaultProduceTopic("events"))
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("while 3 was down")).FirstErr(); err != nil {
		t.Fatal(err)
	}

	fetches, beats, release := make(chan struct{}), make(chan struct{}), make(chan struct{})
	var fetch, beat sync.Once
	c.Nodes[3].Dial = func(_ context.Context, _ string, connect func() (net.Conn, error)) (net.Conn, error) {
		conn, err := connect()
		return requests{conn, func(key int16) {
			switch key {
			case kmsg.Fetch.Int16():
				fetch.Do(func() { close(fetches) })
			case kmsg.BrokerHeartbeat.Int16():
				beat.Do(func() { close(beats) })
				<-release
			}
		}}, err
	}
	if err := c.Nodes[3].Start(); err != nil {
		t.Fatal(err)
	}
	<-beats
	<-fetches
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	if n, err := brokers(ctx, client); n != 2 || err != nil {
		t.Errorf("clients are told of %d brokers before broker 3 is unfenced, %v", n, err)
	}
	select {
	case <-c.Nodes[3].Run().Ready():
		t.Error("node 3 is ready while it is fenced")
	default:
	}
	close(release)
	c.Nodes[3].Await()
	c.Until(t, "clients are told of all brokers", func(ctx context.Context) bool {
		n, err := brokers(ctx, client)
		return err == nil && n == 3
	})
	c.InSync(t, "events")
}

// The disk fails while a node registers its broker, which cannot succeed any more.
func TestANodeWhoseDiskFailsDuringItsStartEnds(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.Stop(3)
	n := c.Nodes[3]
	n.Dial = func(_ context.Context, _ string, connect func() (net.Conn, error)) (net.Conn, error) {
		conn, err := connect()
		return requests{conn, func(key int16) {
			if key == kmsg.Envelope.Int16() { // with the registration
				n.Disk.Fail(func(op disk.Op, _ string) error {
					if op == disk.OpSync {
						return syscall.EIO
					}
					return nil
				})
			}
		}}, err
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if err := n.Ended(); !errors.Is(err, syscall.EIO) { // from whichever part noticed it first
		t.Error(err)
	}
}
