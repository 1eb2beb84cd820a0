package klamm

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

const (
	// defaultListen lets the system pick a free port on the loopback interface.
	defaultListen = "127.0.0.1:0"
	// memoryHost is the host name of the listener in memory. It is not the name of a machine.
	memoryHost = "klamm.memory"
	// memoryAddr is the broker's address with DialerOnly.
	memoryAddr = memoryHost + ":9092"
	// memoryDir is the data directory of a broker in memory, in its own file system.
	memoryDir = "/memory"
)

// Options configure a broker. The zero value is a broker in memory that listens on a free port of the
// loopback interface.
type Options struct {
	// Dir is the data directory. It is created if it does not exist, and only one broker can use it at a
	// time. If Dir is empty, the broker stores its data in memory and loses it when it stops.
	Dir string
	// Listen is the address for clients, as host:port. The host must be a loopback address. The default is
	// 127.0.0.1:0, and port 0 means any free port.
	Listen string
	// DialerOnly disables TCP. Clients must then connect with Broker.Dialer.
	DialerOnly bool
	// Topics are created before Start returns. A topic that already exists in Dir is left unchanged. Other
	// topics are created on first use, unless Config sets auto.create.topics.enable=false.
	Topics []Topic
	// Faults are active from the start. To add faults later, use Broker.Inject.
	Faults []Fault
	// Config sets Kafka broker keys, such as num.partitions. Use Listen and Dir instead of the keys for
	// addresses and directories.
	Config map[string]string
	// Logger receives the broker's log messages. If it is nil, they are discarded.
	Logger *slog.Logger
	// Registerer receives the broker's metrics while the broker runs. If it is nil, they are discarded.
	// Brokers that run at the same time need a registry each.
	Registerer prometheus.Registerer
}

// Topic describes a topic to create.
type Topic struct {
	// Name is the topic's name.
	Name string
	// Partitions is the number of partitions. 0 means the broker's num.partitions, which is 1 by default.
	Partitions int32
	// Configs sets Kafka topic keys, such as retention.ms.
	Configs map[string]string
}

// owned maps each key that has an option of its own to that option.
func owned() map[string]string {
	return map[string]string{"listeners": "Listen", "log.dirs": "Dir", "log.dir": "Dir", "metadata.log.dir": "Dir"}
}

// config converts the options to a node's configuration.
func (o *Options) config() (nodeconfig.Config, error) {
	keys, err := nodeconfig.Keys()
	if err != nil {
		return nodeconfig.Config{}, err
	}
	listen, err := o.listen()
	if err != nil {
		return nodeconfig.Config{}, err
	}
	if strings.Contains(o.Dir, ",") {
		return nodeconfig.Config{}, fmt.Errorf("klamm: Options.Dir=%q: Kafka uses commas to separate directories; choose a path without a comma", o.Dir)
	}
	set := []string{
		"node.id=1",
		"process.roles=broker,controller",
		"listeners=PLAINTEXT://" + listen,
		"log.dirs=" + cmp.Or(o.Dir, memoryDir),
		"group.initial.rebalance.delay.ms=0",
		"klamm.queue.handover.timeout.ms=1500", // Close must not wait long for a worker that its caller has left running
		"admin.listener=",
	}
	var errs []error
	for _, k := range slices.Sorted(maps.Keys(o.Config)) {
		if err := known(keys, k); err != nil {
			errs = append(errs, err)
		}
		set = append(set, k+"="+o.Config[k])
	}
	if len(errs) > 0 {
		return nodeconfig.Config{}, errors.Join(errs...)
	}
	cfg, err := nodeconfig.Read(nodeconfig.Source{File: "klamm: Options", Overrides: set, Keys: keys})
	if err != nil {
		return nodeconfig.Config{}, errors.New(strings.ReplaceAll(err.Error(), "--override ", "klamm: Options.Config: "))
	}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if o.DialerOnly {
			l.Hosts = nil
			cfg.Static["listeners"] = "PLAINTEXT://" + memoryAddr
		}
		l.Hosts = append(l.Hosts, memoryHost)
	}
	return cfg, nil
}

// listen validates Listen and returns the listener's address.
func (o *Options) listen() (string, error) {
	if o.DialerOnly {
		if o.Listen != "" {
			return "", fmt.Errorf("klamm: Options.Listen=%q: Options.DialerOnly disables TCP; set only one of them", o.Listen)
		}
		return "localhost:9092", nil // a placeholder: config replaces it with memoryAddr
	}
	listen := cmp.Or(o.Listen, defaultListen)
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return "", fmt.Errorf("klamm: Options.Listen=%q: %w; write host:port, such as 127.0.0.1:0", listen, err)
	}
	host = cmp.Or(host, "localhost")
	if ip := net.ParseIP(host); !strings.EqualFold(host, "localhost") && (ip == nil || !ip.IsLoopback()) {
		return "", fmt.Errorf("klamm: Options.Listen=%q: only loopback addresses are allowed, because clients are not authenticated; write 127.0.0.1:%s", listen, port)
	}
	return net.JoinHostPort(host, port), nil
}

// known returns an error if name may not be used in Config.
func known(keys *config.Set, name string) error {
	if option := owned()[name]; option != "" {
		return fmt.Errorf("klamm: Options.Config: %s is set by Options.%s", name, option)
	}
	if _, ok := keys.Lookup(config.Broker, name); ok {
		return nil
	}
	if k, ok := keys.Lookup(config.Topic, name); ok {
		if len(k.Synonyms) > 0 {
			return fmt.Errorf("klamm: Options.Config: %s is a topic key; to set it for all topics, use %s", name, k.Synonyms[0])
		}
		return fmt.Errorf("klamm: Options.Config: %s is a topic key; set it in Topic.Configs", name)
	}
	if near := keys.Nearest(config.Broker, name); near != "" {
		return fmt.Errorf("klamm: Options.Config: Kafka has no key %s; did you mean %s?", name, near)
	}
	return fmt.Errorf("klamm: Options.Config: Kafka has no key %s", name)
}

// explain adds to a start error the option that caused it.
func (o *Options) explain(err error) error {
	var op *net.OpError
	var twice prometheus.AlreadyRegisteredError
	switch {
	case errors.As(err, &twice):
		return registered(err)
	case errors.As(err, &op):
		return fmt.Errorf("klamm: Options.Listen=%q: %w", o.Listen, err)
	case o.Dir != "":
		return fmt.Errorf("klamm: Options.Dir=%q: %w", o.Dir, err)
	}
	return fmt.Errorf("klamm: %w", err)
}

// logger returns the logger to use.
func (o *Options) logger() *slog.Logger {
	if o.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return o.Logger
}

// registerer returns the registerer to use.
func (o *Options) registerer() prometheus.Registerer {
	if o.Registerer == nil {
		return prometheus.NewRegistry()
	}
	return o.Registerer
}
