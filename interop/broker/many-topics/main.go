//go:build unix

// Command many-topics backs up a cluster with many topics, restores it, crashes it and empties it, all with the command line.
// It prints a line "ok NAME" or "FAIL NAME: why" for each step.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// stepTimeout guards against a hang.
	stepTimeout = 10 * time.Minute
	// filledEvery says which topics get a record, which is their name.
	filledEvery = 10
)

// site is a store, and the cluster that uses it at present.
type site struct {
	klamm  string
	dir    string
	port   int
	topics []string
	filled []string

	nodes     []*launcher.Process
	bootstrap string
}

func main() {
	s := &site{klamm: os.Getenv("KLAMM")}
	flag.IntVar(&s.port, "port", 22700, "first port; uses six")
	count := flag.Int("topics", 1500, "how many topics the cluster has")
	flag.Parse()

	for i := range *count {
		s.topics = append(s.topics, fmt.Sprint("t", i))
		if i%filledEvery == 0 {
			s.filled = append(s.filled, s.topics[i])
		}
	}
	launcher.Main("many-topics", s.run)
}

func (s *site) run(ctx context.Context, dir string) error {
	s.dir = dir
	defer s.kill()

	steps := []struct {
		name string
		run  func(context.Context) error
	}{
		{"create", s.create},
		{"backup", s.backup},
		{"restore", s.restore},
		{"read", s.read},
		{"crash", s.crash},
		{"read-after-crash", s.read},
		{"delete", s.delete},
		{"crash-when-empty", s.crash},
	}
	for _, step := range steps {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, stepTimeout)
		err := step.run(limited)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}

		fmt.Println("ok", step.name, time.Since(began).Round(time.Second))
	}
	return nil
}

// start starts the cluster of that name, with the data that it has.
func (s *site) start(ctx context.Context, name string) (err error) {
	store := filepath.Join(s.dir, "store")
	if err := os.MkdirAll(store, 0o700); err != nil {
		return err
	}

	s.nodes, s.bootstrap, err = launcher.StartThree(ctx, s.klamm, filepath.Join(s.dir, name), s.port,
		"remote.log.storage.system.enable=true", "rsm.config.storage.root="+store,
		"klamm.backup.scope=all", "klamm.delete.retention.ms=1000")
	return err
}

func (s *site) kill() {
	for _, node := range s.nodes {
		node.Kill()
	}
}

// command returns what a command of klamm prints.
func (s *site) command(ctx context.Context, line string, names ...string) (string, error) {
	args := slices.Concat(strings.Fields(line), names, []string{"-b", s.bootstrap, "--timeout", "5m"})
	out, err := exec.CommandContext(ctx, s.klamm, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		const shown = 1000
		err = fmt.Errorf("klamm %s: %w: %s", line, err, exit.Stderr[max(0, len(exit.Stderr)-shown):])
	}
	return strings.TrimSpace(string(out)), err
}

func (s *site) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(s.bootstrap, ",")...))...)
}

func (s *site) create(ctx context.Context) error {
	if err := s.start(ctx, "old"); err != nil {
		return err
	}
	if _, err := s.command(ctx, "topic create -p 1 -r 3 --wait", s.topics...); err != nil {
		return err
	}

	producer, err := s.client()
	if err != nil {
		return err
	}
	defer producer.Close()

	var records []*kgo.Record
	for _, topic := range s.filled {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(topic)})
	}
	return producer.ProduceSync(ctx, records...).FirstErr()
}

func (s *site) backup(ctx context.Context) error {
	if _, err := s.command(ctx, "backup create"); err != nil {
		return err
	}

	_, err := s.command(ctx, "backup verify")
	return err
}

func (s *site) restore(ctx context.Context) error {
	id, err := s.command(ctx, "cluster id")
	if err != nil {
		return err
	}

	s.kill()
	if err := s.start(ctx, "new"); err != nil {
		return err
	}
	if _, err := s.command(ctx, "cluster restore --from-store="+id); err != nil {
		return err
	}
	return s.awaitTopics(ctx)
}

func (s *site) read(ctx context.Context) error {
	consumer, err := s.client(kgo.ConsumeTopics(s.filled...))
	if err != nil {
		return err
	}
	defer consumer.Close()

	for left := len(s.filled); left > 0; {
		if ctx.Err() != nil {
			return fmt.Errorf("%d records are missing", left)
		}

		for _, r := range consumer.PollFetches(ctx).Records() {
			if string(r.Value) != r.Topic || r.Offset != 0 {
				return fmt.Errorf("topic %s has %q at offset %d", r.Topic, r.Value, r.Offset)
			}
			left--
		}
	}
	return nil
}

func (s *site) crash(ctx context.Context) error {
	s.kill()
	if err := s.start(ctx, "new"); err != nil {
		return err
	}
	return s.awaitTopics(ctx)
}

// awaitTopics waits until the cluster has exactly the site's topics, with all replicas in sync.
func (s *site) awaitTopics(ctx context.Context) error {
	client, err := s.client()
	if err != nil {
		return err
	}
	defer client.Close()

	return launcher.Retry(ctx, func() error {
		all, err := kadm.NewClient(client).ListTopics(ctx)
		if err != nil {
			return err
		}
		if len(all) != len(s.topics) {
			return fmt.Errorf("the cluster has %d topics instead of %d", len(all), len(s.topics))
		}

		for _, topic := range s.topics {
			if p := all[topic].Partitions[0]; p.Leader < 0 || len(p.ISR) != len(s.nodes) {
				return fmt.Errorf("topic %s has the leader %d, and the ISR %v", topic, p.Leader, p.ISR)
			}
		}
		return nil
	})
}

// delete purges half of the topics from a new restore point, and lets the others expire.
func (s *site) delete(ctx context.Context) error {
	if err := s.backup(ctx); err != nil {
		return err
	}

	half := len(s.topics) / 2
	if _, err := s.command(ctx, "topic delete -y --now", s.topics[:half]...); err != nil {
		return err
	}
	if _, err := s.command(ctx, "topic delete -y", s.topics[half:]...); err != nil {
		return err
	}
	s.topics = nil

	err := launcher.Retry(ctx, func() error {
		kept, err := s.command(ctx, "topic list --deleted -o name")
		if kept != "" {
			return errors.New("deleted topics are still kept")
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.backup(ctx)
}
