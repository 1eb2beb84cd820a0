package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// connections are plain connections to client listeners, which use up what a node has for its clients.
type connections []net.Conn

// open connects count times from a host to a machine, and stops at the first failure.
func (all *connections) open(c *Cluster, host string, to *Machine, count int) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // a machine without power never answers
	defer cancel()

	dial := c.Net.dialer(host, c.Net.boot(host))
	for range count {
		conn, err := dial(ctx, "tcp", to.Name+":9092")
		if err != nil {
			return
		}
		*all = append(*all, conn)
	}
}

// flood opens more connections than a node of a small run accepts, from as many hosts as that takes.
func (all *connections) flood(c *Cluster, to *Machine) {
	for i := range smallConnections/smallHostConnections + 1 {
		all.open(c, fmt.Sprint("flood", i), to, smallHostConnections)
	}
}

// hoard begins requests that need more than the memory budget of a small run, and does not finish them.
func (all *connections) hoard(c *Cluster, to *Machine) {
	all.open(c, "hoarder", to, 3)
	all.beginRequest(smallRequestBytes, smallBudgetBytes)
}

// beginRequest sends the first bytes of a Metadata request of some size on each connection.
func (all *connections) beginRequest(size, sent int) {
	frame := make([]byte, sent)
	binary.BigEndian.PutUint32(frame, uint32(size))
	binary.BigEndian.PutUint16(frame[4:], uint16(kmsg.Metadata))

	for _, conn := range *all {
		_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = conn.Write(frame) // a node that is out of memory stops reading
	}
}

func (all *connections) close() {
	for _, conn := range *all {
		_ = conn.Close()
	}
}

// answers reports whether a node answers an ApiVersions request within a second.
func answers(conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
		return false
	}

	_, err := conn.Read(make([]byte, 1))
	return err == nil
}
