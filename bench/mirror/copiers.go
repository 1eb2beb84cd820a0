//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// startService starts an instance of the service, and replaces the previous mirror with one for a topic.
func (c *clusters) startService(ctx context.Context, _ row, topic string) (*launcher.Process, error) {
	config := filepath.Join(c.dir, "source.properties")
	if err := os.WriteFile(config, fmt.Appendf(nil, "bootstrap.servers=%s\ntopics.include=%s\n", c.from, topic),
		0o644); err != nil {
		return nil, err
	}

	service, err := c.start("service", *klamm, "mirror", "serve", "-b", c.to)
	if err != nil {
		return nil, err
	}

	_ = exec.CommandContext(ctx, *klamm, "mirror", "delete", "bench", "--force", "--yes", "-b",
		c.to).Run() // the first row has none
	create := exec.CommandContext(ctx, *klamm, "mirror", "create", "bench", "--standby=false", "--config", config, "-b", c.to)
	if out, err := create.CombinedOutput(); err != nil {
		service.Kill()
		return nil, fmt.Errorf("%w\n%s%s", err, out, launcher.Tail(service.Log, logLines))
	}
	return service, nil
}

// startMirrorMaker starts MirrorMaker 2 for a topic, with Kafka's flags for the JVM. Its batches are as large as its buffer
// allows, which makes it cheaper than with its defaults.
func (c *clusters) startMirrorMaker(ctx context.Context, r row, topic string) (*launcher.Process, error) {
	jars, err := launcher.KafkaClassPath(ctx, "mirror")
	if err != nil {
		return nil, fmt.Errorf("the jars of MirrorMaker: %w", err)
	}

	if _, err := c.home.CreateTopic(ctx, r.partitions, 1, nil, topic); err != nil {
		return nil, err
	}

	const buffer = 128 << 20
	from := "old-" + r.String() // so that it does not find the connectors of the previous row
	lines := []string{
		"clusters=" + from + ",new", from + ".bootstrap.servers=" + c.from, "new.bootstrap.servers=" + c.to,
		from + "->new.enabled=true", from + "->new.topics=" + topic, "new->" + from + ".enabled=false",
		"replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
		"emit.heartbeats.enabled=false", "sync.topic.acls.enabled=false", "sync.topic.configs.enabled=false",
		"new.producer.compression.type=" + r.codec, "new.producer.linger.ms=50",
		fmt.Sprint("new.producer.buffer.memory=", buffer),
		fmt.Sprint("new.producer.batch.size=", min(buffer/4/r.partitions, 256<<10)), from + ".consumer.max.poll.records=5000",
		"replication.factor=1",
	}
	for _, kind := range []string{"offset.storage", "status.storage", "config.storage", "offset-syncs.topic",
		"checkpoints.topic"} {
		lines = append(lines, kind+".replication.factor=1")
	}

	config := filepath.Join(c.dir, "maker.properties")
	if err := os.WriteFile(config, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
		return nil, err
	}

	return c.start("maker", "java", "-server", "-Xms256M", "-Xmx2G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars,
		"org.apache.kafka.connect.mirror.MirrorMaker", config)
}
