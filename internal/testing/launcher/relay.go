package launcher

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Relay forwards connections with a delay. Unlike a real link, it does not limit TCP's window.
type Relay struct {
	delay   time.Duration // in each direction
	bytes   atomic.Int64
	stop    context.CancelFunc
	running sync.WaitGroup
}

// delayed is bytes on their way.
type delayed struct {
	bytes []byte
	due   time.Time
}

// StartRelay listens at an address, and adds roundTrip to each exchange with the target. The caller must close it.
func StartRelay(address, target string, roundTrip time.Duration) (*Relay, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}

	ctx, stop := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { _ = l.Close() })

	r := &Relay{delay: roundTrip / 2, stop: stop}
	r.running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			r.running.Go(func() { r.connect(ctx, client, target) })
		}
	})
	return r, nil
}

// Bytes returns how much it has forwarded, in both directions together.
func (r *Relay) Bytes() int64 { return r.bytes.Load() }

// Close ends all connections.
func (r *Relay) Close() {
	r.stop()
	r.running.Wait()
}

func (r *Relay) connect(ctx context.Context, client net.Conn, target string) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()

	broker, err := net.Dial("tcp", target)
	if err != nil {
		return // the client sees a closed connection
	}

	var both sync.WaitGroup
	both.Go(func() { r.forward(broker, client) })
	r.forward(client, broker)
	both.Wait()
}

// forward copies until from ends, and then closes to, which ends the other direction.
func (r *Relay) forward(to, from net.Conn) {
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
		r.bytes.Add(int64(n))
		underWay <- delayed{bytes: append([]byte(nil), buffer[:n]...), due: time.Now().Add(r.delay)}
	}

	close(underWay)
	writer.Wait()
	_ = to.Close()
}
