package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func TestTheSinkLosesNothingInACrash(t *testing.T) {
	connecttest.Sink{
		Connector: redisSink{},
		Setup: func(t testing.TB) (map[string]string, func() []string) {
			server := startServer(t)
			return map[string]string{"redis.address": server.address}, server.entries
		},
		Records: []connect.Record{{Key: "a", Value: "1"}, {Key: "b\r\n", Value: "two words"}, {Key: "c", Value: ""}},
		ID:      func(r connect.Record) string { return fmt.Sprint(r.Key, "=", r.Value) },
	}.Crash(t)
}

func TestATombstoneDeletesItsKey(t *testing.T) {
	server := startServer(t)
	config, err := redisSink{}.Definition().Parse(map[string]string{"redis.address": server.address})
	if err != nil {
		t.Fatal(err)
	}
	task := redisTask{connect.SinkEnv{Env: connect.Env{Config: config}}}
	err = task.Put(t.Context(), []connect.Record{{Key: "a", Value: "1"}, {Key: "b", Value: "2"}, {Key: "a"}})
	if got := fmt.Sprint(server.entries()); err != nil || got != "[b=2]" {
		t.Errorf("got %s, %v", got, err)
	}
}

// server is a fake Redis.
type server struct {
	address string
	values  sync.Map
}

func startServer(t testing.TB) *server {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{address: listener.Addr().String()}
	var wg sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
	wg.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			s.serve(conn)
		}
	})
	return s
}

func (s *server) serve(conn net.Conn) {
	defer conn.Close()
	for r := bufio.NewReader(conn); ; {
		var count, size int
		if _, err := fmt.Fscanf(r, "*%d\n", &count); err != nil {
			return
		}
		var words []string
		for range count {
			_, _ = fmt.Fscanf(r, "$%d\n", &size)
			word := make([]byte, size+2)
			_, _ = io.ReadFull(r, word)
			words = append(words, string(word[:size]))
		}
		if words[0] == "SET" {
			s.values.Store(words[1], words[2])
		} else {
			s.values.Delete(words[1])
		}
		fmt.Fprint(conn, "+OK\r\n")
	}
}

func (s *server) entries() (entries []string) {
	for key, value := range s.values.Range {
		entries = append(entries, fmt.Sprint(key, "=", value))
	}
	return entries
}
