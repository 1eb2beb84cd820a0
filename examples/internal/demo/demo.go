// Package demo has what the examples share: their flags, a broker and a registry for those who have none, and a way to test them.
package demo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/registrytest"
	"github.com/klamm/klamm/streams"
)

// Example is the body of an example. It returns when it is done, or when its context ends.
type Example func(context.Context, *Env) error

// Env is the surroundings of an example.
type Env struct {
	// Cluster is the embedded broker, or the brokers of the flag -b.
	Cluster kafka.Cluster
	// Out is the standard output.
	Out io.Writer

	brokers, registryURL string
	registry             *registrytest.Server
}

// Main runs an example with the flags of the command line, until it ends or is interrupted.
func Main(example Example) {
	env := &Env{Out: os.Stdout}
	flag.StringVar(&env.brokers, "b", "", "`brokers` of a cluster, as host:port,host:port (default: an embedded broker)")
	flag.StringVar(&env.registryURL, "registry", "", "`URL` of a schema registry, which the examples with Avro need with -b")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := env.run(ctx, example); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (e *Env) run(ctx context.Context, example Example) error {
	e.Cluster.Brokers = strings.Split(e.brokers, ",")
	if e.brokers == "" {
		// The broker outlives an interrupt, so that the example can commit.
		broker, err := klamm.Start(context.WithoutCancel(ctx), klamm.Options{Config: map[string]string{
			"group.initial.rebalance.delay.ms":         "0",
			"group.streams.initial.rebalance.delay.ms": "0",
			"group.streams.assignment.interval.ms":     "0",
			"group.streams.heartbeat.interval.ms":      "100",
			"group.streams.min.session.timeout.ms":     "1000",
			"group.streams.min.heartbeat.interval.ms":  "100",
		}})
		if err != nil {
			return err
		}
		defer broker.Close()
		e.Cluster.Brokers = []string{broker.Addr()}
	}
	err := example(ctx, e)
	if e.registry != nil {
		e.registry.Close()
	}
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
		return nil
	}
	return err
}

// CreateTopics creates the topics that do not exist yet, and waits until all brokers know them.
func (e *Env) CreateTopics(ctx context.Context, partitions int32, topics ...string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(e.Cluster.Brokers...))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, topic := range topics {
		_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create topic %q on %v: %w", topic, e.Cluster.Brokers, err)
		}
		if err := awaitTopic(ctx, client, topic); err != nil {
			return fmt.Errorf("wait for topic %q on %v: %w", topic, e.Cluster.Brokers, err)
		}
	}
	return nil
}

// awaitTopic is needed because the controller confirms a new topic before the brokers have heard of it.
func awaitTopic(ctx context.Context, client *kgo.Client, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	for _, broker := range client.DiscoveredBrokers() {
		for {
			response, err := request.RequestWith(ctx, broker)
			if err == nil {
				err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
			}
			if err == nil {
				break
			}
			if !kerr.IsRetriable(err) || ctx.Err() != nil {
				return err
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	return nil
}

// Flags returns the flags that give another process the same brokers and registry.
func (e *Env) Flags() []string {
	return []string{"-b", strings.Join(e.Cluster.Brokers, ","), "-registry", e.registryURL}
}

// ShortenSessionTimeout makes the embedded broker remove a dead instance of an application after two seconds. A cluster keeps its
// own timeout, which is 45 seconds by default.
func (e *Env) ShortenSessionTimeout(ctx context.Context, applicationID string) error {
	if e.brokers != "" {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(e.Cluster.Brokers...))
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: applicationID,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "streams.session.timeout.ms", Value: new("2000")}},
	}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// Registry returns a client of the schema registry. Without the flag -registry, it starts one on the embedded broker.
func (e *Env) Registry(ctx context.Context) (_ *serde.Registry, err error) {
	if e.registryURL == "" {
		// A cluster may already have a registry, and a second one would write to the same topic.
		if e.brokers != "" {
			return nil, errors.New("with -b, this example needs the cluster's schema registry; add -registry http://HOST:8081")
		}
		if e.registry, err = registrytest.Start(ctx, registrytest.Options{Brokers: e.Cluster.Brokers}); err != nil {
			return nil, err
		}
		e.registryURL = e.registry.URL()
	}
	return serde.NewRegistry(serde.RegistryOptions{URLs: []string{e.registryURL}})
}

// Config returns the configuration of an application that leaves no files behind, and logs only problems.
func (e *Env) Config(applicationID string) streams.Config {
	return streams.Config{
		ApplicationID: applicationID,
		Brokers:       e.Cluster.Brokers,
		InMemory:      true,
		Logger:        slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
}

// RunBounded runs an application until it has processed what its topics hold now.
func (e *Env) RunBounded(ctx context.Context, applicationID string, b *streams.Builder) error {
	config := e.Config(applicationID)
	config.Bounded = true
	app, err := streams.New(b, config)
	if err != nil {
		return err
	}
	return app.Run(ctx)
}

// Listen listens on a free port of this machine, and returns its URL too.
func Listen() (net.Listener, string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	return listener, "http://" + listener.Addr().String(), nil
}

// Serve answers HTTP requests until ctx ends, which also ends their contexts.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 10 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
