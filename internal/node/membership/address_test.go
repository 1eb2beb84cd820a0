package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// routed is a UDP connection that only knows its two addresses.
type routed struct {
	net.Conn
	local, remote *net.UDPAddr
}

func (r routed) LocalAddr() net.Addr  { return r.local }
func (r routed) RemoteAddr() net.Addr { return r.remote }
func (r routed) Close() error         { return nil }

// route is the Dial of a machine whose address is 10.0.0.1, and that knows no names.
func route(_ context.Context, _, addr string) (net.Conn, error) {
	remote, err := net.ResolveUDPAddr("udp", addr)
	switch {
	case err != nil || net.ParseIP(addr[:strings.LastIndex(addr, ":")]) == nil:
		return nil, errors.New("no such host")
	case remote.IP.IsLoopback():
		return routed{nil, &net.UDPAddr{IP: remote.IP, Port: 1}, remote}, nil
	}
	return routed{nil, &net.UDPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1}, remote}, nil
}

func TestOtherNodesAreToldAnAddressThatTheyCanReach(t *testing.T) {
	const cluster = "controller.quorum.bootstrap.servers=10.0.0.1:9093,10.0.0.2:9093,10.0.0.3:9093"
	for _, c := range []struct {
		name               string
		config             []string
		broker, controller string // host:port, or a part of the error
	}{
		{"all interfaces", []string{cluster, "listeners=B://0.0.0.0:9092,C://0.0.0.0:9093,X://10.0.0.1:9099"}, "10.0.0.1:9092", "10.0.0.1:9093"},
		{"all interfaces, and all nodes on this machine", []string{"controller.quorum.bootstrap.servers=127.0.0.1:9093,127.0.0.1:9193,127.0.0.1:9293", "listeners=B://0.0.0.0:9092,C://0.0.0.0:9093,X://10.0.0.1:9099"},
			"127.0.0.1:9092", "127.0.0.1:9093"},
		{"all interfaces of the first node", []string{"listeners=B://0.0.0.0:9092,C://0.0.0.0:9093,X://10.0.0.1:9099"}, "10.0.0.1:9092", "10.0.0.1:9093"},
		{"one interface", []string{cluster, "listeners=B://10.0.0.1:9092,C://10.0.0.1:9093,X://10.0.0.1:9099"}, "10.0.0.1:9092", "10.0.0.1:9093"},
		{"advertised", []string{cluster, "listeners=B://0.0.0.0:9092,C://0.0.0.0:9093,X://10.0.0.1:9099", "advertised.listeners=B://b.example:19092,C://c.example:19093"}, "b.example:19092", "c.example:19093"},
		{"loopback", []string{"controller.quorum.bootstrap.servers=127.0.0.1:9093,127.0.0.1:9193,127.0.0.1:9293", "listeners=B://127.0.0.1:9092,C://127.0.0.1:9093,X://10.0.0.1:9099"}, "127.0.0.1:9092", "127.0.0.1:9093"},
		{"loopback, and nodes on other machines", []string{cluster, "listeners=B://127.0.0.1:9092,C://0.0.0.0:9093,X://10.0.0.1:9099"}, "write listeners=B://10.0.0.1:9092", "10.0.0.1:9093"},
		{"names that are not known yet", []string{"controller.quorum.bootstrap.servers=a:9093,b:9093,c:9093", "listeners=B://0.0.0.0:9092,C://0.0.0.0:9093,X://10.0.0.1:9099"}, "127.0.0.1:9092", "127.0.0.1:9093"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, err := nodeconfig.Read(nodeconfig.Source{InsecureListen: true, Overrides: append([]string{"node.id=1", "process.roles=broker,controller", "controller.listener.names=C", "inter.broker.listener.name=B",
				"listener.security.protocol.map=B:PLAINTEXT,C:PLAINTEXT,X:PLAINTEXT", "admin.listener="}, c.config...)})
			if err != nil {
				t.Fatal(err)
			}
			n := unopened(&cfg)
			list, err := n.endpoints(t.Context())
			if err != nil {
				if !strings.Contains(err.Error(), c.broker) {
					t.Error(err)
				}
			} else if got := fmt.Sprintf("%s:%d", list[0].Host, list[0].Port); got != c.broker {
				t.Errorf("the broker is at %s, want %s", got, c.broker)
			}
			if got := hostPort(n.controllerEndpoint(t.Context())); got != c.controller {
				t.Errorf("the controller is at %s, want %s", got, c.controller)
			}
		})
	}
}

// unopened returns the addresses of a node whose listeners and quorum are not open.
func unopened(cfg *nodeconfig.Config) *Addresses {
	id := &Identity{Alone: len(cfg.Voters) == 0}
	return &Addresses{Config: cfg, Identity: id, Cluster: NewCluster(cfg), Dial: route, Listening: new(server.Server).Addr}
}
