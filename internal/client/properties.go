package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/client/failure"
	logins "github.com/klamm/klamm/internal/security/sasl"
)

// Config says how to connect to a cluster. NewConfig sets the fields, and the caller may change them before it connects.
type Config struct {
	Brokers []string         // from bootstrap.servers
	Name    string           // the client id, unless client.id sets it
	Timeout time.Duration    // of requests and of waits for a broker; 30 s by default
	Now     func() time.Time // the clock for ages and relative times
	Ignored []string         // known properties that have no effect here

	opts    []kgo.Opt
	values  map[string]string            // of the properties that secure evaluates together, by their first name
	resolve func(string) (string, error) // may be nil
}

// property applies the value of one client property.
type property func(c *Config, value string) error

// NewConfig translates properties with the names of librdkafka or Java. Unknown names and invalid values are errors.
// secret, which may be nil, resolves passwords and tokens that refer to something else, such as a file.
func NewConfig(properties map[string]string, secret func(string) (string, error)) (*Config, error) {
	known := knownProperties()
	c := &Config{Name: "klamm", Timeout: 30 * time.Second, Now: time.Now, values: map[string]string{}, resolve: secret}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		take, ok := known[name]
		if !ok && !declaresProvider(name) {
			return nil, CheckProperty(name)
		}
		if take == nil {
			c.Ignored = append(c.Ignored, name)
			continue
		}
		if err := take(c, strings.TrimSpace(properties[name])); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if err := c.secure(); err != nil {
		return nil, err
	}
	return c, nil
}

// Options returns what the properties mean to franz-go, for a caller that creates its own client.
func (c *Config) Options() []kgo.Opt { return c.opts }

// secret resolves a password or a token.
func (c *Config) secret(v string) (string, error) {
	if c.resolve == nil {
		return v, nil
	}
	return c.resolve(v)
}

// CheckProperty returns an error if neither librdkafka nor the Java client has a property of this name. The error suggests the
// most similar one.
func CheckProperty(name string) error {
	if KnownProperty(name) {
		return nil
	}
	if near := failure.Nearest(name, slices.Sorted(maps.Keys(knownProperties()))); near != "" {
		return fmt.Errorf("unknown client property %s; did you mean %s?", name, near)
	}
	return fmt.Errorf("unknown client property %s; librdkafka and Java do not have it", name)
}

// knownProperties returns all properties by all their names. Those without effect here are nil.
func knownProperties() map[string]property {
	known := map[string]property{}
	for _, n := range strings.Fields(withoutEffect) {
		known[n] = nil
	}
	add := func(names string, p property) {
		for _, n := range strings.Fields(names) {
			known[n] = p
		}
	}
	keep := func(names string) {
		canonical := strings.Fields(names)[0]
		add(names, func(c *Config, v string) error { c.values[canonical] = v; return nil })
	}
	add("bootstrap.servers metadata.broker.list", func(c *Config, v string) error { c.Brokers = SplitBrokers(v); return nil })
	add("client.id", text(kgo.ClientID))
	add("client.rack", text(func(s string) kgo.Opt { return kgo.Rack(s) }))
	add("request.timeout.ms socket.timeout.ms", millis(kgo.RequestTimeoutOverhead))
	add("socket.connection.setup.timeout.ms", millis(kgo.DialTimeout))
	add("connections.max.idle.ms", millis(kgo.ConnIdleTimeout))
	add("metadata.max.age.ms topic.metadata.refresh.interval.ms", millis(kgo.MetadataMaxAge))
	add("retries message.send.max.retries", number(0, math.MaxInt32, func(n int64) kgo.Opt { return kgo.RecordRetries(int(n)) }))
	add("receive.message.max.bytes", number(1000, math.MaxInt32, func(n int64) kgo.Opt { return kgo.BrokerMaxReadBytes(int32(n)) }))

	all, sloppy := kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DisableIdempotentWrite()
	add("acks request.required.acks", choice(map[string][]kgo.Opt{"all": {all}, "-1": {all}, "1": {kgo.RequiredAcks(kgo.LeaderAck()), sloppy}, "0": {kgo.RequiredAcks(kgo.NoAck()), sloppy}}))
	add("compression.type compression.codec", func(c *Config, v string) error {
		k, err := Codec(v)
		c.opts = append(c.opts, kgo.ProducerBatchCompression(k))
		return err
	})
	add("linger.ms queue.buffering.max.ms", millis(func(d time.Duration) kgo.Opt { return kgo.ProducerLinger(d) }))
	add("max.request.size message.max.bytes", number(1000, math.MaxInt32/2, func(n int64) kgo.Opt { return kgo.ProducerBatchMaxBytes(int32(n)) }))
	add("buffer.memory", number(1, math.MaxInt32, func(n int64) kgo.Opt { return kgo.MaxBufferedBytes(int(n)) }))
	add("queue.buffering.max.messages", number(1, math.MaxInt32, func(n int64) kgo.Opt { return kgo.MaxBufferedRecords(int(n)) }))
	add("max.in.flight.requests.per.connection max.in.flight", number(1, 1_000_000, func(n int64) kgo.Opt { return kgo.MaxProduceRequestsInflightPerBroker(int(min(n, 5))) }))
	add("delivery.timeout.ms message.timeout.ms", millis(func(d time.Duration) kgo.Opt { return kgo.RecordDeliveryTimeout(d) }))
	add("enable.idempotence", unless(sloppy))
	add("transaction.timeout.ms", millis(func(d time.Duration) kgo.Opt { return kgo.TransactionTimeout(d) }))
	byKey, byTurn := []kgo.Opt{kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))}, []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}
	add("partitioner partitioner.class", choice(map[string][]kgo.Opt{
		"murmur2_random": byKey, "murmur2": byKey, "DefaultPartitioner": byKey, "UniformStickyPartitioner": byKey, "random": byTurn, "RoundRobinPartitioner": byTurn,
	}))

	add("fetch.min.bytes", number(1, math.MaxInt32, func(n int64) kgo.Opt { return kgo.FetchMinBytes(int32(n)) }))
	add("fetch.max.bytes", number(1, math.MaxInt32, func(n int64) kgo.Opt { return kgo.FetchMaxBytes(int32(n)) }))
	add("max.partition.fetch.bytes fetch.message.max.bytes", number(1, math.MaxInt32, func(n int64) kgo.Opt { return kgo.FetchMaxPartitionBytes(int32(n)) }))
	add("fetch.max.wait.ms fetch.wait.max.ms", millis(func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(d) }))
	add("isolation.level", choice(map[string][]kgo.Opt{"read_uncommitted": nil, "read_committed": {kgo.FetchIsolationLevel(kgo.ReadCommitted())}}))
	add("session.timeout.ms", millis(func(d time.Duration) kgo.Opt { return kgo.SessionTimeout(d) }))
	add("heartbeat.interval.ms", millis(func(d time.Duration) kgo.Opt { return kgo.HeartbeatInterval(d) }))
	add("max.poll.interval.ms", millis(func(d time.Duration) kgo.Opt { return kgo.RebalanceTimeout(d) }))
	add("group.instance.id", text(func(s string) kgo.Opt { return kgo.InstanceID(s) }))
	add("partition.assignment.strategy", assignors)
	add("check.crcs", unless(kgo.DisableFetchCRCValidation()))

	for _, names := range []string{
		"security.protocol", "sasl.mechanism sasl.mechanisms", "sasl.username", "sasl.password", "sasl.jaas.config", "sasl.oauthbearer.token",
		"sasl.kerberos.service.name", "sasl.kerberos.principal", "sasl.kerberos.keytab",
		"ssl.endpoint.identification.algorithm", "enable.ssl.certificate.verification",
		"ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location", "ssl.certificate.pem", "ssl.key.location", "ssl.key.pem", "ssl.key.password",
		"ssl.truststore.location", "ssl.truststore.type", "ssl.truststore.certificates", "ssl.truststore.password",
		"ssl.keystore.location", "ssl.keystore.type", "ssl.keystore.certificate.chain", "ssl.keystore.key", "ssl.keystore.password",
	} {
		keep(names)
	}
	return known
}

// withoutEffect are properties of the Java client or librdkafka that have no effect here: they control metrics,
// callbacks or caches, or a flag of the command replaces them.
const withoutEffect = `
allow.auto.create.topics api.version.fallback.ms api.version.request api.version.request.timeout.ms auto.commit.enable auto.commit.interval.ms auto.offset.reset
batch.num.messages batch.size bootstrap.controllers bootstrap.resolve.timeout.ms broker.address.family broker.address.ttl broker.version.fallback buffer.memory.allocation.strategy
client.dns.lookup compression.gzip.level compression.level compression.lz4.level compression.zstd.level config.providers coordinator.query.interval.ms
debug default.api.timeout.ms enable.auto.commit enable.auto.offset.store enable.gapless.guarantee enable.metrics.push enable.partition.eof enable.random.seed exclude.internal.topics
fetch.error.backoff.ms fetch.queue.backoff.ms group.id group.protocol group.protocol.type group.remote.assignor interceptor.classes
key.deserializer key.serializer value.deserializer value.serializer log.connection.close log.queue log.thread.name log_level
max.block.ms max.poll.records metadata.cluster.check.enable metadata.max.idle.ms metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy
metric.reporters metrics.num.samples metrics.recording.level metrics.sample.window.ms message.copy.max.bytes
partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms partitioner.ignore.keys partitioner.rack.aware
queue.buffering.backpressure.threshold queue.buffering.max.kbytes queued.max.messages.kbytes queued.min.messages
receive.buffer.bytes send.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms reconnect.backoff.jitter.ms retry.backoff.max.ms retry.backoff.ms
sasl.client.callback.handler.class sasl.login.callback.handler.class sasl.login.class sasl.login.connect.timeout.ms sasl.login.read.timeout.ms
sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor sasl.login.refresh.window.jitter
sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor
sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms security.providers share.acknowledgement.mode share.acquire.mode
socket.blocking.max.ms socket.connection.setup.timeout.max.ms socket.keepalive.enable socket.max.fails socket.nagle.disable socket.receive.buffer.bytes socket.send.buffer.bytes
ssl.cipher.suites ssl.curves.list ssl.enabled.protocols ssl.keymanager.algorithm ssl.protocol ssl.provider ssl.secure.random.implementation ssl.sigalgs.list ssl.trustmanager.algorithm
statistics.interval.ms sticky.partitioning.linger.ms topic.blacklist topic.metadata.propagation.max.ms topic.metadata.refresh.fast.cnt
topic.metadata.refresh.fast.interval.ms topic.metadata.refresh.sparse transaction.two.phase.commit.enable transactional.id`

// text returns a property whose value an option takes unchanged.
func text(opt func(string) kgo.Opt) property {
	return func(c *Config, v string) error { c.opts = append(c.opts, opt(v)); return nil }
}

// millis returns a property in milliseconds.
func millis(opt func(time.Duration) kgo.Opt) property {
	return number(0, math.MaxInt32, func(n int64) kgo.Opt { return opt(time.Duration(n) * time.Millisecond) })
}

// number returns a property that is a whole number from low to high.
func number(low, high int64, opt func(int64) kgo.Opt) property {
	return func(c *Config, v string) error {
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil || n < low || n > high {
			return fmt.Errorf("%q is not a whole number from %d to %d", v, low, high)
		}
		c.opts = append(c.opts, opt(n))
		return nil
	}
}

// truth parses true or false.
func truth(v string) (bool, error) {
	switch strings.ToLower(v) {
	case "true", "1", "yes":
		return true, nil
	case "false", "0", "no":
		return false, nil
	}
	return false, fmt.Errorf("%q is not true or false", v)
}

// unless returns a property that is true or false, and has an effect only if it is false.
func unless(opt kgo.Opt) property {
	return func(c *Config, v string) error {
		on, err := truth(v)
		if err == nil && !on {
			c.opts = append(c.opts, opt)
		}
		return err
	}
}

// choice returns a property that has one of a few values. Java's classes may have their whole names.
func choice(values map[string][]kgo.Opt) property {
	return func(c *Config, v string) error {
		opts, ok := values[v[strings.LastIndexByte(v, '.')+1:]]
		if !ok {
			return fmt.Errorf("%q is not one of %s", v, strings.Join(slices.Sorted(maps.Keys(values)), ", "))
		}
		c.opts = append(c.opts, opts...)
		return nil
	}
}

// Codec returns the compression codec that has this name in Kafka.
func Codec(name string) (kgo.CompressionCodec, error) {
	codec, ok := map[string]func() kgo.CompressionCodec{"none": kgo.NoCompression, "gzip": kgo.GzipCompression, "snappy": kgo.SnappyCompression, "lz4": kgo.Lz4Compression, "zstd": kgo.ZstdCompression}[name]
	if !ok {
		return kgo.CompressionCodec{}, fmt.Errorf("%q is not a codec; the codecs are none, gzip, snappy, lz4 and zstd", name)
	}
	return codec(), nil
}

func assignors(c *Config, v string) error {
	known := map[string]kgo.GroupBalancer{
		"range": kgo.RangeBalancer(), "RangeAssignor": kgo.RangeBalancer(), "roundrobin": kgo.RoundRobinBalancer(), "RoundRobinAssignor": kgo.RoundRobinBalancer(),
		"sticky": kgo.StickyBalancer(), "StickyAssignor": kgo.StickyBalancer(), "cooperative-sticky": kgo.CooperativeStickyBalancer(), "CooperativeStickyAssignor": kgo.CooperativeStickyBalancer(),
	}
	var balancers []kgo.GroupBalancer
	for s := range strings.SplitSeq(v, ",") {
		b, ok := known[strings.TrimSpace(s[strings.LastIndexByte(s, '.')+1:])]
		if !ok {
			return fmt.Errorf("%q is not range, roundrobin, sticky or cooperative-sticky", s)
		}
		balancers = append(balancers, b)
	}
	c.opts = append(c.opts, kgo.Balancers(balancers...))
	return nil
}

// secure translates the properties of TLS and SASL, which depend on each other.
func (c *Config) secure() error {
	protocol := c.values["security.protocol"]
	on, ok := map[string][2]bool{"": {}, "PLAINTEXT": {}, "SSL": {true, false}, "SASL_PLAINTEXT": {false, true}, "SASL_SSL": {true, true}}[strings.ToUpper(protocol)]
	if !ok {
		return fmt.Errorf("security.protocol: %q is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	if tlsOn := on[0]; tlsOn {
		conf, err := c.tls()
		if err != nil {
			return err
		}
		c.opts = append(c.opts, kgo.DialTLSConfig(conf))
	}
	if saslOn := on[1]; saslOn {
		m, err := c.sasl()
		if err != nil {
			return err
		}
		c.opts = append(c.opts, kgo.SASL(m))
	}
	return nil
}

// sasl returns the SASL mechanism with its credentials.
func (c *Config) sasl() (sasl.Mechanism, error) {
	mechanism := strings.ToUpper(c.values["sasl.mechanism"])
	if mechanism == "OAUTHBEARER" {
		token, err := c.secret(c.values["sasl.oauthbearer.token"])
		if err != nil {
			return nil, fmt.Errorf("sasl.oauthbearer.token: %w", err)
		}
		if token == "" {
			return nil, errors.New("sasl.mechanism=OAUTHBEARER needs sasl.oauthbearer.token, for example cmd:get-token or file:/run/token")
		}
		return oauth.Auth{Token: token}.AsMechanism(), nil
	}
	if mechanism == logins.GSSAPI {
		return c.kerberos(), nil
	}
	user, password, err := c.account()
	if err != nil {
		return nil, err
	}
	if user == "" || password == "" {
		return nil, errors.New("SASL needs sasl.username and sasl.password, or sasl.jaas.config with both")
	}
	switch mechanism {
	case "PLAIN":
		return saslplain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
	case "":
		return nil, errors.New("SASL needs sasl.mechanism: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI")
	}
	return nil, fmt.Errorf("sasl.mechanism: %q is not PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI", mechanism)
}

// account returns the name and the password to log in with, or "" if they are not set.
func (c *Config) account() (user, password string, err error) {
	user, password = c.values["sasl.username"], c.values["sasl.password"]
	if jaas := c.values["sasl.jaas.config"]; jaas != "" {
		if u, ok := jaasValue(jaas, "username"); ok {
			user = u
		}
		if p, ok := jaasValue(jaas, "password"); ok {
			password = p
		}
	}
	if password, err = c.secret(password); err != nil {
		return "", "", fmt.Errorf("sasl.password: %w", err)
	}
	return user, password, nil
}

// jaasValue finds key="value" in a line of JAAS configuration.
func jaasValue(line, key string) (string, bool) {
	found := regexp.MustCompile(`(?:^|[ \t;])` + key + ` *= *(?:"((?:[^"\\]|\\.)*)"|([^" ;][^ ;]*))`).FindStringSubmatch(line)
	if found == nil {
		return "", false
	}
	return regexp.MustCompile(`\\(.)`).ReplaceAllString(found[1], "$1") + found[2], true
}

// tls returns the TLS configuration: trusted authorities and the client's certificate.
func (c *Config) tls() (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if v := c.values["enable.ssl.certificate.verification"]; v != "" {
		on, err := truth(v)
		if err != nil {
			return nil, fmt.Errorf("enable.ssl.certificate.verification: %w", err)
		}
		conf.InsecureSkipVerify = !on
	}
	roots, err := c.roots()
	if err != nil {
		return nil, err
	}
	conf.RootCAs = roots
	algorithm, said := c.values["ssl.endpoint.identification.algorithm"]
	switch {
	case !said || strings.EqualFold(algorithm, "https"):
	case algorithm == "" || algorithm == "none":
		trustAnyName(conf)
	default:
		return nil, fmt.Errorf("ssl.endpoint.identification.algorithm: %q is not https or none", algorithm)
	}
	cert, err := c.certificate()
	if err != nil {
		return nil, err
	}
	if cert != nil {
		conf.Certificates = []tls.Certificate{*cert}
	}
	return conf, nil
}

// KnownProperty reports whether librdkafka or the Java client has a property of this name, even if it has no effect
// here. Commands that read files written for other programs ignore unknown properties, as those programs do.
func KnownProperty(name string) bool {
	_, ok := knownProperties()[name]
	return ok || declaresProvider(name)
}
