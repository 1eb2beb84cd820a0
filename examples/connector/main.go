// Command connector is klamm with one more connector: a sink that sets keys in Redis, and deletes them on tombstones.
//
//	go run ./examples/connector connect run examples/connector/redis.properties -b localhost:9092
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/klammcmd"
)

func main() { klammcmd.Main(redisSink{}) }

type redisSink struct{}

// Definition implements connect.Connector.
func (redisSink) Definition() connect.Definition {
	return connect.Definition{Class: "example.RedisSinkConnector", Keys: []connect.Key{
		{Name: "redis.address", Required: true, Doc: "The host and port of the server."},
	}}
}

// OpenSink implements connect.Sink.
func (redisSink) OpenSink(_ context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	return redisTask{env}, nil
}

type redisTask struct{ env connect.SinkEnv }

// Put implements connect.SinkTask. The worker repeats it during an outage, which is harmless because the commands are idempotent.
func (t redisTask) Put(ctx context.Context, records []connect.Record) error {
	var commands []byte
	var replies int
	for _, r := range records {
		key, hasKey := r.Key.(string)
		switch value, isText := r.Value.(string); {
		case hasKey && r.Value == nil:
			commands, replies = fmt.Appendf(commands, "*2\r\n$3\r\nDEL\r\n$%d\r\n%s\r\n", len(key), key), replies+1
		case hasKey && isText:
			commands = fmt.Appendf(commands, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(key), key, len(value), value)
			replies++
		default:
			if err := t.env.Reject(r, errors.New("it needs a key, and strings; use StringConverter")); err != nil {
				return err
			}
		}
	}
	return connect.Retriable(t.send(ctx, commands, replies))
}

// Close implements connect.SinkTask.
func (redisTask) Close() error { return nil }

func (t redisTask) send(ctx context.Context, commands []byte, replies int) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.env.Config.String("redis.address"))
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	_, err = conn.Write(commands)
	for lines := bufio.NewReader(conn); err == nil && replies > 0; replies-- {
		var reply string
		if reply, err = lines.ReadString('\n'); err == nil && reply[0] == '-' {
			err = fmt.Errorf("the server refused a command: %s", reply[1:])
		}
	}
	return err
}
