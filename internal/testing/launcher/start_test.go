//go:build unix

package launcher

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// fakeCluster returns two nodes whose binary is a script. They claim to need TLS, so that Start does not ask them.
func fakeCluster(t *testing.T, script string) Cluster {
	dir := t.TempDir()
	c := Cluster{Broker: Klamm, Binary: filepath.Join(dir, "klamm"), Dir: dir, Nodes: Loopback(dir, 26000, 2)}
	c.Properties = []string{"listeners=SSL://127.0.0.1:26000"}
	if err := os.WriteFile(c.Binary, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := Stop(dir, syscall.SIGKILL); err != nil {
			t.Error(err)
		}
	})

	return c
}

func TestStartRevivesOnlyTheNodesThatAreDown(t *testing.T) {
	c := fakeCluster(t, `echo '{"event":"ready"}'; exec sleep 600`)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}

	if err := Stop(c.Dir, syscall.SIGKILL, 2); err != nil {
		t.Fatal(err)
	}
	if !c.Running(c.Nodes[0]) || c.Running(c.Nodes[1]) {
		t.Fatal("only node 1 should run")
	}

	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		if starts := strings.Count(Tail(c.Log(n), 10), "ready"); starts != n.ID {
			t.Errorf("node %d has started %d times", n.ID, starts)
		}
	}
}

func TestANodeThatEndsWhileItStartsIsReportedWithItsLog(t *testing.T) {
	c := fakeCluster(t, "echo unknown key; exit 1")
	if err := c.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "unknown key") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyAPlaintextListenerOnTheClientsPortIsAsked(t *testing.T) {
	for line, want := range map[string]bool{
		"num.partitions=1": true,
		"listeners = SSL://localhost:26002, PLAINTEXT://localhost:26000": true,
		"listeners=SASL_PLAINTEXT://127.0.0.1:26000":                     false,
		"listeners=SSL://127.0.0.1:26000,PLAINTEXT://127.0.0.1:26002":    false,
	} {
		c := Cluster{Broker: Klamm, Nodes: Loopback("", 26000, 1), Properties: []string{line}}
		if got := c.servesPlaintext(c.Nodes[0]); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
}
