package nodeconfig

import (
	"strings"
	"testing"
)

func TestMistakesInTheFilesOfAClusterAreNamed(t *testing.T) {
	const three = "controller.quorum.bootstrap.servers=10.0.0.1:9093,10.0.0.2:9093,10.0.0.3:9093"
	const own = "listeners=PLAINTEXT://10.0.0.1:9092,CONTROLLER://10.0.0.1:9093,REPLICATION://10.0.0.1:9094"
	for _, c := range []struct {
		name string
		set  []string // after those that all have; the last value wins
		want []string
	}{
		{"as in the docs", nil, nil},
		{"a node alone", []string{"controller.quorum.bootstrap.servers=", "min.insync.replicas=3"}, nil},
		{"two nodes", []string{"controller.quorum.bootstrap.servers=10.0.0.1:9093,10.0.0.2:9093"}, []string{"names 2 nodes, which survive no more failures than 1 would; name 3"}},
		{"four voters", []string{"controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093,4@d:9093"}, []string{"controller.quorum.voters names 4 nodes"}},
		{"another address", []string{strings.ReplaceAll(own, "0.1:", "0.4:")}, []string{"does not name this node"}},
		{"another port", []string{"controller.quorum.bootstrap.servers=a:9092,b:9092,c:9092"}, []string{"does not name this node"}},
		{"names", []string{"controller.quorum.bootstrap.servers=a:9093,b:9093,c:9093"}, nil},
		{"another id", []string{"controller.quorum.voters=2@a:9093,3@b:9093,4@c:9093"}, []string{"does not name this node"}},
		{"all addresses", []string{strings.ReplaceAll(own, "10.0.0.1:9092", "0.0.0.0:9092")}, []string{"listener PLAINTEXT is open on all addresses"}},
		{"all addresses, and what clients are told", []string{strings.ReplaceAll(own, "10.0.0.1:9092", "0.0.0.0:9092"), "advertised.listeners=PLAINTEXT://kafka1:9092"}, nil},
		{"a listener for this machine", []string{strings.ReplaceAll(own, "PLAINTEXT://10.0.0.1", "PLAINTEXT://")}, []string{"listener PLAINTEXT only accepts connections from this machine"}},
		{"all replicas in sync", []string{"min.insync.replicas=3"}, []string{"refuse acks=all as soon as one node is down; write min.insync.replicas=2"}},
		{"more than there are", []string{"min.insync.replicas=3", "default.replication.factor=2"}, []string{"new topics with 2 replicas"}},
	} {
		cfg, err := Read(Source{File: "f", InsecureListen: true, Overrides: append([]string{
			"node.id=1", "process.roles=broker,controller", "log.dirs=/d", own, "controller.listener.names=CONTROLLER", "inter.broker.listener.name=REPLICATION", three}, c.set...)})
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		got := cfg.Advice()
		if len(got) != len(c.want) {
			t.Errorf("%s: %q", c.name, got)
			continue
		}
		for i := range got {
			if !strings.Contains(got[i], c.want[i]) {
				t.Errorf("%s: %q lacks %q", c.name, got[i], c.want[i])
			}
		}
	}
}
