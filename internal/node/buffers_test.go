package node_test

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/seeds"
)

// Case 53 of the failure catalogue (CVE-2026-35554): a buffer is not used again while a request that was abandoned still needs it, or
// records would get into the topic of somebody else. Clients send and fetch records of two topics, and leave at any moment.
func TestRecordsStayInTheirTopicWhenClientsLeave(t *testing.T) {
	n := boot(t, plan{dir: "/data", disk: disk.NewRAM()})
	c := dialRaw(t, n.addr)
	topics := []string{"a", "b"}
	batches := map[string][]byte{}
	for _, topic := range topics {
		c.createTopic(topic, 1)
		batches[topic] = plain(t, strings.Repeat(topic, 3000))
		c.put(topic, 1, batches[topic])
	}
	seed := seeds.For(t)
	const clients, rounds, pipelined = 8, 30, 10
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			for range rounds {
				nc, err := net.Dial("tcp", n.addr)
				if err != nil {
					t.Error(err)
					return
				}
				var requests []byte
				for id := range int32(pipelined) {
					topic := topics[r.IntN(len(topics))]
					if r.IntN(3) == 0 {
						requests = append(requests, frame(fetchRequest(topic, 0, 1, 1000), 12, id)...)
					} else {
						requests = append(requests, frame(produceRequest(topic, 0, int16(r.IntN(3)-1), batches[topic]), 9, id)...)
					}
				}
				_, _ = nc.Write(requests[:r.IntN(len(requests))])
				if r.IntN(2) == 0 {
					_ = nc.SetReadDeadline(time.Now().Add(10 * time.Millisecond)) // there may be no answer
					_, _ = nc.Read(make([]byte, r.IntN(5000)+1))                  // a part of the answers
				}
				_ = nc.Close()
			}
		})
	}
	all.Wait()
	for i, topic := range topics {
		other, records := []byte(strings.Repeat(topics[1-i], 8)), 0
		for offset, end := int64(0), c.listOffset(topic, -1); offset < end; {
			b := c.fetch(topic, offset, 1, 1000).Records
			if len(b) == 0 {
				t.Fatalf("topic %s has no records at offset %d of %d", topic, offset, end)
			}
			if bytes.Contains(b, other) {
				t.Fatalf("topic %s has records of the other one", topic)
			}
			for len(b) >= 61 { // the header of a batch
				size := 12 + int(binary.BigEndian.Uint32(b[8:]))
				if size > len(b) {
					break
				}
				offset = int64(binary.BigEndian.Uint64(b)) + int64(binary.BigEndian.Uint32(b[23:])) + 1
				records++
				b = b[size:]
			}
		}
		t.Logf("topic %s has %d records", topic, records)
	}
}
