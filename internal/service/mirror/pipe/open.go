package pipe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// open has a client of its own connect and log in to the broker, and keeps that connection when the client is closed.
func (p *Pipe) open(ctx context.Context) error {
	var chosen atomic.Pointer[claimable]
	cl, err := p.Config.Connect(ctx, client.WrapConns(func(conn net.Conn) net.Conn {
		return &claimable{Conn: conn, chosen: &chosen}
	}))
	if err != nil {
		return err
	}
	defer cl.Close()

	broker := cl.Broker(int(p.Broker))
	supported, err := client.Checked(client.VersionsRequest().RequestWith(ctx, broker))
	if err == nil {
		_, err = kmsg.NewPtrListOffsetsRequest().RequestWith(ctx, broker)
	}
	if err != nil {
		return fmt.Errorf("broker %d: %w", p.Broker, err)
	}

	conn := chosen.Load()
	if conn == nil {
		return errors.New("the library has not shown its connection")
	}
	conn.claim()

	p.versions = map[int16]int16{}
	for _, api := range supported.ApiKeys {
		p.versions[api.ApiKey] = api.MaxVersion
	}

	clientID, _ := cl.OptValue(kgo.ClientID).(string)
	p.conn, p.formatter = conn.Conn, kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	return p.conn.SetDeadline(time.Time{})
}

// claimable is a connection of the library. The one that carries a ListOffsets request is the pipe's, because the library sends
// none by itself.
type claimable struct {
	net.Conn
	chosen *atomic.Pointer[claimable]

	mu      sync.Mutex
	claimed bool // the library can no longer close it, or interrupt it with a deadline
}

func (c *claimable) Write(request []byte) (int, error) {
	if len(request) >= 6 && kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.ListOffsets {
		c.chosen.Store(c)
	}
	return c.Conn.Write(request)
}

func (c *claimable) Close() error { return c.unlessClaimed(c.Conn.Close) }

func (c *claimable) SetDeadline(t time.Time) error {
	return c.unlessClaimed(func() error { return c.Conn.SetDeadline(t) })
}

func (c *claimable) SetReadDeadline(t time.Time) error {
	return c.unlessClaimed(func() error { return c.Conn.SetReadDeadline(t) })
}

func (c *claimable) SetWriteDeadline(t time.Time) error {
	return c.unlessClaimed(func() error { return c.Conn.SetWriteDeadline(t) })
}

func (c *claimable) claim() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.claimed = true
}

func (c *claimable) unlessClaimed(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.claimed {
		return nil
	}
	return f()
}
