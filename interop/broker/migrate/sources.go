//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// sources mirrors clusters of Apache Kafka that have an unusual past. They need no logins.
type sources struct {
	*site
	kafka launcher.Cluster
}

func (s *sources) old() string  { return " -b " + s.address(0) }
func (s *sources) next() string { return " -b " + s.address(10) }

// histories lets a source lose records that are copied. The mirror must stop with the cause, and keep them.
func (s *sources) histories() []step {
	return []step{
		{"histories/copy", s.startThree},
		{"histories/recreated-topic", s.recreate},
		{"histories/unclean-election", s.electUncleanly},
	}
}

// startThree starts a controller, and two more brokers for the replicas of the topic lossy.
func (s *sources) startThree(ctx context.Context) error {
	s.kafka = launcher.Cluster{
		Broker:      launcher.Kafka,
		JavaOptions: launcher.QuickJava("256m"),
		Dir:         s.path("kafka"),
		Nodes:       launcher.Loopback(s.path("kafka"), s.port, 3),
		Properties: []string{
			"controller.quorum.voters=1@" + s.address(3),
			"offsets.topic.replication.factor=1",
			"log.cleaner.enable=false",
		},
	}
	for i := 1; i < 3; i++ {
		s.kafka.Nodes[i].Properties = []string{"process.roles=broker", "listeners=PLAINTEXT://" + s.address(i)}
	}

	if err := s.startCluster(ctx, s.kafka); err != nil {
		return err
	}

	err := s.do(ctx,
		"klamm kafka-topics --create --topic lossy --replica-assignment 2:3 --bootstrap-server "+s.address(0),
		"klamm kafka-topics --create --topic recreated --replica-assignment 1 --bootstrap-server "+s.address(0),
		"seq 100 | klamm produce lossy"+s.old(),
		"seq 100 | klamm produce recreated"+s.old(),
	)
	if err != nil {
		return err
	}
	return s.mirror(ctx)
}

// mirror starts a node with the mirror service, and copies everything.
func (s *sources) mirror(ctx context.Context) error {
	klamm := launcher.Cluster{
		Broker:     launcher.Klamm,
		Binary:     s.klamm,
		Dir:        s.path("klamm"),
		Nodes:      launcher.Loopback(s.path("klamm"), s.port+10, 1),
		Properties: []string{"klamm.services=mirror"},
	}
	if err := s.startCluster(ctx, klamm); err != nil {
		return err
	}
	return s.do(ctx, "klamm mirror create old --set bootstrap.servers="+s.address(0)+s.next(), s.compare(""))
}

func (s *sources) compare(topic string) string {
	return "klamm cluster compare " + topic + " --same-offsets --wait --timeout 2m --to-brokers " + s.address(10) + s.old()
}

func (s *sources) recreate(ctx context.Context) error {
	if err := s.do(ctx, "klamm topic delete recreated -y"+s.old()); err != nil {
		return err
	}

	create := "klamm kafka-topics --create --topic recreated --replica-assignment 1 --bootstrap-server " + s.address(0)
	if err := eventually(ctx, func() error { return s.do(ctx, create) }); err != nil {
		return err
	}
	if err := s.do(ctx, "seq 1001 1300 | klamm produce recreated"+s.old()); err != nil {
		return err
	}
	return s.awaitStop(ctx, "recreated", "deleted", 100)
}

// electUncleanly elects a replica that lacks 100 copied records. It then gets more than that, so its end proves nothing.
func (s *sources) electUncleanly(ctx context.Context) error {
	if err := launcher.Stop(s.kafka.Dir, syscall.SIGTERM, 3); err != nil {
		return err
	}

	err := s.do(ctx, "seq 101 200 | klamm produce lossy"+s.old(), s.compare("lossy"), "klamm mirror pause old"+s.next())
	if err != nil {
		return err
	}
	if err := launcher.Stop(s.kafka.Dir, syscall.SIGTERM, 2); err != nil {
		return err
	}

	node, err := s.kafka.Prepare(ctx, s.kafka.Nodes[2])
	if err != nil {
		return err
	}
	if _, err := s.start("kafka-3", node.Args...); err != nil {
		return err
	}

	elect := "klamm kafka-leader-election --election-type unclean --topic lossy --partition 0 --bootstrap-server " + s.address(0)
	if err := eventually(ctx, func() error { return s.do(ctx, elect) }); err != nil {
		return err
	}
	if err := s.do(ctx, "seq 1001 1300 | klamm produce lossy"+s.old(), "klamm mirror resume old"+s.next()); err != nil {
		return err
	}
	return s.awaitStop(ctx, "lossy", "lost offsets 100 to 199", 200)
}

// awaitStop waits until a topic has stopped for a cause. Its copy must still have the numbers from 1 to last, and nothing else.
func (s *sources) awaitStop(ctx context.Context, topic, cause string, last int) error {
	err := eventually(ctx, func() error {
		out, err := s.sh(ctx, "klamm mirror describe old "+topic+s.next())
		if err == nil || !strings.Contains(out, "stopped") || !strings.Contains(out, cause) {
			return fmt.Errorf("topic %s has not stopped with the cause %q: %s", topic, cause, out)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.do(ctx, fmt.Sprintf("seq %d > wanted", last),
		"klamm consume "+topic+` -o start:end -f '%v\n'`+s.next()+" | cmp wanted")
}

// formats copies topics with the message formats 0 and 1. Only Kafka 3 with ZooKeeper still writes them.
func (s *sources) formats() []step {
	if !strings.HasPrefix(os.Getenv("KAFKA"), "3.") {
		return nil
	}
	return []step{{"formats/write", s.writeOldFormats}, {"formats/copy", s.mirror}, {"formats/promote", s.promoteOldFormats}}
}

func (s *sources) writeOldFormats(ctx context.Context) error {
	if err := s.startWithZooKeeper(ctx); err != nil {
		return err
	}

	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()}
	for topic, release := range map[string]string{"format0": "0.9.0", "format1": "0.10.2"} {
		create := "klamm topic create " + topic + " -c message.format.version=" + release + s.old()
		if err := eventually(ctx, func() error { return s.do(ctx, create) }); err != nil {
			return err
		}

		for _, codec := range codecs {
			if err := s.writeBatch(ctx, topic, codec); err != nil {
				return err
			}
		}
	}

	// The format is the 17th byte of a segment. One topic then begins within a compressed message set.
	return s.do(ctx,
		`test "$(od -An -j16 -N1 -td1 kafka/format0-0/*0.log)" -eq 0`,
		`test "$(od -An -j16 -N1 -td1 kafka/format1-0/*0.log)" -eq 1`,
		"klamm topic trim format1 --before 150 -y"+s.old(),
	)
}

func (s *sources) startWithZooKeeper(ctx context.Context) error {
	classes, err := launcher.KafkaClassPath(ctx, "broker")
	if err != nil {
		return fmt.Errorf("download Apache Kafka: %w", err)
	}
	java := slices.Concat([]string{"java", "-cp", classes}, launcher.QuickJava("256m"))

	err = s.write("zookeeper.cfg", fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\nadmin.enableServer=false\n",
		s.path("zookeeper"), s.port+1))
	if err != nil {
		return err
	}

	server := []string{"org.apache.zookeeper.server.ZooKeeperServerMain", s.path("zookeeper.cfg")}
	if _, err := s.start("zookeeper", slices.Concat(java, server)...); err != nil {
		return err
	}

	err = s.write("kafka.properties", strings.Join([]string{
		"broker.id=1",
		"zookeeper.connect=" + s.address(1),
		"listeners=PLAINTEXT://" + s.address(0),
		"log.dirs=" + s.path("kafka"),
		"inter.broker.protocol.version=2.7",
		"offsets.topic.replication.factor=1",
		"log.cleaner.enable=false",
	}, "\n"))
	if err != nil {
		return err
	}
	_, err = s.start("kafka", slices.Concat(java, []string{"kafka.Kafka", s.path("kafka.properties")})...)
	return err
}

// writeBatch writes 100 records without a producer id, which old formats cannot hold.
func (s *sources) writeBatch(ctx context.Context, topic string, codec kgo.CompressionCodec) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	cl, err := kgo.NewClient(
		kgo.SeedBrokers(s.address(0)),
		kgo.DefaultProduceTopic(topic),
		kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(codec),
	)
	if err != nil {
		return err
	}
	defer cl.Close()

	var records []*kgo.Record
	for n := range 100 {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint(n), strings.Repeat("value ", n)))
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}

func (s *sources) promoteOldFormats(ctx context.Context) error {
	return s.do(ctx, "klamm mirror promote old"+s.next(), s.compare(""), "echo new | klamm produce format0"+s.next())
}
