// Bids sends auction bids from a Ruby producer to a Java consumer.
//
// The producer needs ruby and the gem ruby-kafka. The consumer needs a JDK, and the jars of kafka-clients and slf4j-api in
// CLASSPATH. Where one of them is missing, the example says so, and Go plays that part.
package main

import (
	"context"
	"embed"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
)

const (
	topic    = "bids"
	bidders  = 2
	bidsEach = 5
)

//go:embed producer.rb BidConsumer.java
var programs embed.FS

func main() { demo.Main(run) }

func run(ctx context.Context, env *demo.Env) error {
	if err := env.CreateTopics(ctx, 2, topic); err != nil {
		return err
	}
	if err := produce(ctx, env); err != nil {
		return err
	}
	if err := consume(ctx, env); err != nil {
		return err
	}
	fmt.Fprintln(env.Out, "The auction is over.")
	return nil
}

func produce(ctx context.Context, env *demo.Env) error {
	if exec.CommandContext(ctx, "ruby", "-e", `require "kafka"`).Run() == nil {
		return launch(ctx, env, "ruby", "producer.rb", bidsEach)
	}
	fmt.Fprintln(env.Out, "Skipping Ruby: install ruby, and run gem install ruby-kafka.")
	var bids []kafka.Record[string, string]
	for i := range bidders * bidsEach {
		item := 1 + rand.IntN(10)
		bid := fmt.Sprintf(`{"bid_amount":%d,"producer_id":"producer_%d"}`, item*(1+i/bidders), 1+i%bidders)
		bids = append(bids, kafka.Record[string, string]{Key: strconv.Itoa(item), Value: bid})
		fmt.Fprintf(env.Out, "Go sent item %d: %s\n", item, bid)
	}
	return flow.Of(bids...).To(ctx, kafka.To(env.Cluster, topic, kafka.SinkOptions[string, string]{}))
}

func consume(ctx context.Context, env *demo.Env) error {
	// javap comes with a JDK, and fails if CLASSPATH lacks the class.
	if exec.CommandContext(ctx, "javap", "org.apache.kafka.clients.consumer.KafkaConsumer").Run() == nil {
		return launch(ctx, env, "java", "BidConsumer.java", bidders*bidsEach)
	}
	fmt.Fprintln(env.Out, "Skipping Java: install a JDK, and put the jars of kafka-clients and slf4j-api in CLASSPATH.")
	bids := kafka.From(env.Cluster, topic, kafka.SourceOptions[string, string]{Group: "bids"}).Take(bidders * bidsEach)
	return bids.To(ctx, flow.ForEach(func(_ context.Context, bid kafka.Record[string, string]) error {
		_, err := fmt.Fprintf(env.Out, "Go received item %s: %s\n", bid.Key, bid.Value)
		return err
	}))
}

// launch runs one of the embedded programs.
func launch(ctx context.Context, env *demo.Env, interpreter, program string, bids int) error {
	dir, err := os.MkdirTemp("", "bids")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.CopyFS(dir, programs); err != nil {
		return err
	}
	brokers := strings.Join(env.Cluster.Brokers, ",")
	cmd := exec.CommandContext(ctx, interpreter, filepath.Join(dir, program), brokers, topic, strconv.Itoa(bids))
	cmd.Stdout, cmd.Stderr = env.Out, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w", interpreter, program, err)
	}
	return nil
}
