//go:build linux

package main

import (
	"context"
	"net"
	"sync"
	"time"
)

// oneWayDelay is how long a relay holds bytes in each direction.
const oneWayDelay = 10 * time.Millisecond

// relay forwards connections with a delay. Unlike a real link, it does not limit TCP's window.
type relay struct {
	stop    context.CancelFunc
	running sync.WaitGroup
}

// delayed is bytes on their way.
type delayed struct {
	bytes []byte
	due   time.Time
}

func startRelay(address, target string) (*relay, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}

	ctx, stop := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { _ = l.Close() })

	r := &relay{stop: stop}
	r.running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			r.running.Go(func() { connect(ctx, client, target) })
		}
	})
	return r, nil
}

func (r *relay) close() {
	r.stop()
	r.running.Wait()
}

func connect(ctx context.Context, client net.Conn, target string) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()

	broker, err := net.Dial("tcp", target)
	if err != nil {
		return // the client sees a closed connection
	}

	var both sync.WaitGroup
	both.Go(func() { forward(broker, client) })
	forward(client, broker)
	both.Wait()
}

// forward copies until from ends, and then closes to, which ends the other direction.
func forward(to, from net.Conn) {
	underWay := make(chan delayed, 1024)

	var writer sync.WaitGroup
	writer.Go(func() {
		for d := range underWay {
			time.Sleep(time.Until(d.due))
			_, _ = to.Write(d.bytes) // the other direction notices an error
		}
	})

	buffer := make([]byte, 256<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			break
		}
		underWay <- delayed{bytes: append([]byte(nil), buffer[:n]...), due: time.Now().Add(oneWayDelay)}
	}

	close(underWay)
	writer.Wait()
	_ = to.Close()
}
