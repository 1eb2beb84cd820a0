package streams

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/klamm/klamm/streams/internal/engine"
	"github.com/klamm/klamm/streams/internal/group"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	defaultMemoryBytes = 64 << 20
	minMemoryBytes     = 8 << 20

	defaultCommitInterval = 100 * time.Millisecond
)

// Config says how an application runs. Only ApplicationID and Brokers must be set.
type Config struct {
	// ApplicationID names the group of the application's instances, and is the prefix of its internal topics.
	ApplicationID string

	// Brokers are the addresses (host:port) of some brokers.
	Brokers []string
	// TLS secures the connections, and SASL logs in, with a mechanism from github.com/twmb/franz-go/pkg/sasl. Both may be nil.
	TLS  *tls.Config
	SASL sasl.Mechanism
	// Dial replaces the network, and TLS with it. It may be nil.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// AdminClient is shared with other applications of the process. It may be nil.
	AdminClient *AdminClient

	// Rack is where the instance runs. Brokers with a replica selector then let it read from a replica in the same rack.
	Rack string
	// Compression is for the records that it writes: "none", which is the default, "gzip", "snappy", "lz4" or "zstd".
	Compression string
	// MaxRecordBytes limits the records that it writes, and is the max.message.bytes of new internal topics. With 0, each topic's
	// own limit counts, and internal topics take the highest limit of the inputs.
	MaxRecordBytes int
	// RequireOutputs makes a missing output topic an error, even if the brokers would create it with their defaults.
	RequireOutputs bool

	// StateDir holds the local copy of the state, in a directory named after the application. Each instance needs its own. The
	// default is klamm-streams in the user's cache directory. Losing it only costs a restoration from the changelogs.
	StateDir string
	// InMemory keeps the local state in memory instead. It is restored at every start.
	InMemory bool
	// MemoryBytes is the budget for the caches and buffers of all stores, for fetched and unsent records, and for their garbage with
	// the default GOGC; 0 means 64 MiB. State in memory comes on top. Below 16 MiB, large record batches may exceed it.
	MemoryBytes int64
	// Standbys is the number of other instances that keep a copy of each task's state, so that they can take over at once.
	Standbys int
	// ReplicationFactor is for new internal topics; 0 means the brokers' default.
	ReplicationFactor int

	// AtLeastOnce does without transactions, so a record may be processed again after a failure. The default is exactly once.
	AtLeastOnce bool
	// CommitInterval is how often results are committed; 0 means 100 ms. Queries, and with transactions also consumers, see
	// them only then.
	CommitInterval time.Duration
	// BacklogCommitInterval is a longer interval for the time in which the application catches up, that is, while more input waits
	// than it processes in a CommitInterval. Fewer commits save writes of state. 0 means CommitInterval.
	BacklogCommitInterval time.Duration
	// TransactionTimeout is how long a transaction may take, and so how long consumers wait for one after a crash. 0 means 10 s
	// more than the longer commit interval, and more if your functions turn out to need it.
	TransactionTimeout time.Duration
	// Threads is the number of goroutines that process records; 0 means 1.
	Threads int
	// Bounded makes Run end at the offsets where the input ends now, after closing all windows. It needs all tasks, so it takes one
	// thread, and waits while another instance runs.
	Bounded bool
	// ClassicGroup uses a classic group even if the brokers have streams groups (KIP-1071).
	ClassicGroup bool
	// SessionTimeout is how long a classic group waits for an instance that has failed; 0 means 10 s. A streams group has the
	// setting streams.session.timeout.ms at the brokers.
	SessionTimeout time.Duration

	// MaxTimeAhead is how far a record's time may be ahead of the wall clock. A later record is processed and reported, but moves
	// no clock, so it does not make the others late. 0 means no limit.
	MaxTimeAhead time.Duration
	// OnLate is called for each record that comes too late for a window, a join or a versioned table, unless a Late stream
	// takes it.
	// The threads call it, and may do so again after a failure. It may be nil.
	OnLate func(LateRecord)
	// Upstream returns other applications that may write this one's input. Clocks and joins with a table then wait for their
	// tasks, as behind a repartition topic. They need not run in this process. It is called often, by several goroutines, and
	// may be nil.
	Upstream func() []*App

	// SkipBadRecords goes on after a record that cannot be decoded, or on which your code fails or panics. DeadLetterTopic does
	// the same, and writes the record to that topic with the headers of KIP-1034. What the record has caused until then stays.
	// Without either, Run returns a [*RecordError].
	SkipBadRecords  bool
	DeadLetterTopic string
	// SkipDeletedRecords goes on when input was deleted before it was read, as by retention. Without it, Run returns an error
	// that names the command to accept this one loss.
	SkipDeletedRecords bool

	// Endpoint is the URL at which other instances reach this one's [App.Handler], such as http://10.0.0.5:7070. Without it, they
	// cannot ask it for its part of the state. All instances must use the same scheme and path.
	Endpoint string
	// HTTPClient asks the other instances; nil means http.DefaultClient.
	HTTPClient *http.Client

	// Logger receives the application's events; nil means slog.Default.
	Logger *slog.Logger
	// Registerer receives its metrics while it runs. It may be nil.
	Registerer prometheus.Registerer
}

// check returns the mistakes in a configuration.
func (c Config) check() error {
	var errs []error
	refuse := func(wrong bool, message string) {
		if wrong {
			errs = append(errs, errors.New(message))
		}
	}
	refuse(len(c.Brokers) == 0, `Config.Brokers is empty; name a broker, such as "localhost:9092"`)
	for i, addr := range c.Brokers {
		if strings.Contains(addr, "://") { // not shown, because it may have a password
			errs = append(errs, fmt.Errorf("Config.Brokers[%d] is a URL; write only host:port, and use Config.TLS and Config.SASL", i))
		} else if !validBroker(addr) {
			errs = append(errs, fmt.Errorf("Config.Brokers has the invalid address %q; write one host:port in each element", addr))
		}
	}
	refuse(c.MemoryBytes != 0 && c.MemoryBytes < minMemoryBytes, "Config.MemoryBytes must be at least 8 MiB")
	shortest := min(c.CommitInterval, c.BacklogCommitInterval, c.SessionTimeout, c.TransactionTimeout, c.MaxTimeAhead)
	refuse(min(c.Standbys, c.Threads, c.ReplicationFactor) < 0 || shortest < 0, "Config has a negative number")
	refuse(c.MaxRecordBytes != 0 && (c.MaxRecordBytes < engine.MinBatchBytes || c.MaxRecordBytes > engine.MaxBatchBytes),
		"Config.MaxRecordBytes must be from 512 bytes to 96 MiB")
	longestInterval := max(cmp.Or(c.CommitInterval, defaultCommitInterval), c.BacklogCommitInterval)
	refuse(c.TransactionTimeout > 0 && c.TransactionTimeout <= longestInterval,
		"Config.TransactionTimeout must be longer than the commit intervals")
	if _, known := codecOf(c.Compression); !known {
		errs = append(errs, fmt.Errorf("Config.Compression %q is unknown; use none, gzip, snappy, lz4 or zstd", c.Compression))
	}
	refuse(c.Bounded && c.Threads > 1, "Config.Bounded needs all tasks in one thread; remove Threads")
	refuse(c.InMemory && c.StateDir != "", "Config has both InMemory and StateDir; choose one")
	refuse(c.Dial != nil && c.TLS != nil, "Config has both Dial and TLS; let Dial return a TLS connection")
	if u, err := url.Parse(c.Endpoint); c.Endpoint != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "") {
		errs = append(errs, fmt.Errorf("Config.Endpoint %q is invalid; write a URL with a port, such as http://10.0.0.5:7070", c.Endpoint))
	}
	return errors.Join(errs...)
}

// validBroker reports whether an address could be dialed. The client adds Kafka's default port to a host without one.
func validBroker(addr string) bool {
	if _, port, err := net.SplitHostPort(addr); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return false
		}
	}
	return addr != "" && !strings.ContainsAny(addr, ", ")
}

func codecOf(name string) (codec kgo.CompressionCodec, known bool) {
	switch name {
	case "", "none":
		return kgo.NoCompression(), true
	case "gzip":
		return kgo.GzipCompression(), true
	case "snappy":
		return kgo.SnappyCompression(), true
	case "lz4":
		return kgo.Lz4Compression(), true
	case "zstd":
		return kgo.ZstdCompression(), true
	}

	return codec, false
}

// upstream returns the topologies of Upstream.
func (c Config) upstream() (all []*task.Topology) {
	for _, app := range c.Upstream() {
		if app != nil {
			all = append(all, app.topology)
		}
	}

	return all
}

// clientOptions returns what a client needs to reach the cluster.
func (c Config) clientOptions() []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers(c.Brokers...)}
	if c.TLS != nil {
		options = append(options, kgo.DialTLSConfig(c.TLS))
	}
	if c.SASL != nil {
		options = append(options, kgo.SASL(c.SASL))
	}
	if c.Dial != nil {
		options = append(options, kgo.Dialer(c.Dial))
	}

	return options
}

// engineOptions returns the options of a configuration that was checked.
func (c Config) engineOptions(topology *task.Topology, endpoint *url.URL) engine.Options {
	o := engine.Options{
		Topology:          topology,
		Client:            c.clientOptions(),
		MemoryBytes:       cmp.Or(c.MemoryBytes, defaultMemoryBytes),
		Threads:           max(c.Threads, 1),
		AtLeastOnce:       c.AtLeastOnce,
		CommitInterval:    cmp.Or(c.CommitInterval, defaultCommitInterval),
		Bounded:           c.Bounded,
		ReplicationFactor: int16(cmp.Or(c.ReplicationFactor, -1)),
		BadRecords:        task.BadRecordPolicy{Skip: c.SkipBadRecords, DeadLetterTopic: c.DeadLetterTopic},
		Group: group.Options{
			Endpoint: endpoint.Host, Standbys: c.Standbys, Classic: c.ClassicGroup, SessionTimeout: cmp.Or(c.SessionTimeout, 10*time.Second),
		},
		Logger:     cmp.Or(c.Logger, slog.Default()).With("application", c.ApplicationID),
		Registerer: c.Registerer,

		MaxRecordBytes:     c.MaxRecordBytes,
		RequireOutputs:     c.RequireOutputs,
		SkipDeletedRecords: c.SkipDeletedRecords,
		TransactionTimeout: c.TransactionTimeout,
		Rack:               c.Rack,
		MaxTimeAhead:       c.MaxTimeAhead,
	}
	o.Compression, _ = codecOf(c.Compression)
	if c.OnLate != nil {
		o.OnLate = func(late task.LateRecord) { c.OnLate(publicLate(late)) }
	}
	if c.Upstream != nil {
		o.Upstream = c.upstream
	}
	o.BacklogCommitInterval = max(c.BacklogCommitInterval, o.CommitInterval)
	if c.AdminClient != nil {
		o.Admin = c.AdminClient.client
	}
	if !c.InMemory {
		cache, err := os.UserCacheDir()
		if err != nil {
			cache = os.TempDir()
		}
		o.Dir = filepath.Join(cmp.Or(c.StateDir, filepath.Join(cache, "klamm-streams")), c.ApplicationID)
	}
	return o
}
