//go:build unix

// Command connect-systems tests the connectors for search servers, HTTP, MQTT and RabbitMQ against the servers that its arguments
// name. The script suite runs it, in the repository's root.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// suite is what the tests of all servers share.
type suite struct {
	klamm, dir, bootstrap string
	port                  int // of the server under test
	records               int // how many are produced at a time
	producer              *kgo.Client
}

func main() {
	var s suite
	flag.StringVar(&s.klamm, "klamm", "klamm", "the binary")
	flag.IntVar(&s.records, "records", 1000, "the records to produce before and during each fault")
	first := flag.Int("port", 21920, "the first of ten ports")
	flag.Parse()
	launcher.Main("connect-systems", func(ctx context.Context, dir string) error {
		// The search servers run as another user.
		if err := os.Chmod(dir, 0o711); err != nil {
			return err
		}
		brokers, bootstrap, err := launcher.StartThree(ctx, s.klamm, dir, *first, "offsets.topic.num.partitions=3")
		for _, b := range brokers {
			defer b.Kill()
		}
		if err != nil {
			return err
		}
		s.dir, s.bootstrap, s.port = dir, bootstrap, *first+6
		if s.producer, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...)); err != nil {
			return err
		}
		defer s.producer.Close()
		tests := map[string]func(context.Context, string) error{
			"mosquitto": s.testMQTT, "rabbitmq": s.testRabbitMQ, "opensearch": s.testSearch, "elasticsearch": s.testSearch,
		}
		for _, name := range flag.Args() {
			if err := tests[name](ctx, name); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

// server returns a server that is not started yet.
func (s *suite) server(name string) *launcher.Process {
	dir := filepath.Join(s.dir, name)
	args := []string{"interop/connect/systems/servers", "run", name, dir, strconv.Itoa(s.port)}
	return &launcher.Process{Args: args, Log: dir + ".log"}
}

// goTest runs the tests of a connector's package that need a real server.
func goTest(ctx context.Context, server, pkg, variable string) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-run", "RealServer", "./internal/connector/"+pkg)
	cmd.Env = append(os.Environ(), variable)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	fmt.Println("ok", server+"-tests")
	return nil
}
