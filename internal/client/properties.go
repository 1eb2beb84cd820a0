package client

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/security/jaas"
)

// Config says how to connect to a cluster. NewConfig sets the fields, and the caller may change them before it connects.
type Config struct {
	Brokers []string         // from bootstrap.servers
	Name    string           // the client id, unless client.id sets it
	Timeout time.Duration    // of requests and of waits for a broker; 30 s by default
	Now     func() time.Time // the clock for ages and relative times
	Ignored []string         // known properties that have no effect here
	// Warnings are about properties that do not do what their author expects. The caller should show them.
	Warnings []string

	authorization func() string // the header for HTTP servers, if As has set one
	trustsSystem  bool          // also if the properties name authorities
	certificates  *certificates // nil unless the connections to brokers use TLS

	opts    []kgo.Opt
	codec   *kgo.CompressionCodec        // nil for the library's default
	network dialFunc                     // nil unless UseDialer has replaced the network
	values  map[string]string            // of the properties that secure evaluates together, by their first name
	resolve func(string) (string, error) // may be nil
	module  jaas.Module                  // of sasl.jaas.config
	chain   *aws.Chain                   // nil unless the mechanism is AWS_MSK_IAM
	tokens  *tokenCache                  // for OAUTHBEARER
}

// property applies the value of one client property.
type property func(c *Config, value string) error

// NewConfig translates properties with the names of librdkafka or Java. Unknown names and invalid values are errors.
// secret, which may be nil, resolves passwords and tokens that refer to something else, such as a file.
func NewConfig(properties map[string]string, secret func(string) (string, error)) (*Config, error) {
	known := knownProperties()
	c := &Config{Name: "klamm", Timeout: 30 * time.Second, Now: time.Now, values: map[string]string{}, resolve: secret}
	c.tokens = new(tokenCache)
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if _, ok := RegistryProperty(name); ok {
			continue // see Config.Registry
		}
		take, ok := known[name]
		if !ok && !declaresProvider(name) {
			return nil, CheckProperty(name)
		}
		if take == nil {
			c.ignore(name, properties[name])
			continue
		}
		if err := take(c, strings.TrimSpace(properties[name])); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	c.combine(properties)
	c.chooseIAM(properties)
	if err := c.secure(); err != nil {
		return nil, err
	}
	return c, nil
}

// ignore notes a property that has no effect, with a warning if a connection may be less secure without it.
func (c *Config) ignore(name, value string) {
	c.Ignored = append(c.Ignored, name)
	if weakensIfIgnored(name, strings.TrimSpace(value)) {
		c.warn("%s is not supported, and is ignored", name)
	}
}

func (c *Config) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// combine adds the options that depend on several properties, where franz-go refuses combinations that Java accepts.
func (c *Config) combine(properties map[string]string) {
	const defaultLimit, maxLimit, overhead = 100 << 20, 1 << 30, 1 << 20 // of franz-go's requests and responses
	value := func(names ...string) (v string) {
		for _, name := range names {
			v = cmp.Or(v, strings.TrimSpace(properties[name]))
		}
		return v
	}
	integer := func(names ...string) int64 {
		n, _ := strconv.ParseInt(value(names...), 10, 64) // 0 if it is not set
		return n
	}
	// An idempotent producer chooses the number of requests in flight itself.
	acks := value("acks", "request.required.acks")
	idempotent, err := truth(value("enable.idempotence"))
	if n := integer("max.in.flight.requests.per.connection", "max.in.flight"); n > 0 && (acks == "0" || acks == "1" || err == nil && !idempotent) {
		c.opts = append(c.opts, kgo.MaxProduceRequestsInflightPerBroker(int(min(n, 5))))
	}
	if n := integer("max.request.size", "message.max.bytes"); n > defaultLimit-overhead {
		c.opts = append(c.opts, kgo.BrokerMaxWriteBytes(int32(min(n+overhead, maxLimit))))
	}
	fetch, receive := integer("fetch.max.bytes"), integer("receive.message.max.bytes")
	if receive > 0 && (fetch == 0 || fetch > receive) {
		c.opts = append(c.opts, kgo.FetchMaxBytes(int32(min(receive, cmp.Or(fetch, defaultLimit/2), maxLimit))))
	} else if receive == 0 && fetch > defaultLimit-overhead {
		c.opts = append(c.opts, kgo.BrokerMaxReadBytes(int32(min(fetch+overhead, maxLimit))))
	}
	if session := integer("session.timeout.ms"); session > 0 && session <= 3000 && value("heartbeat.interval.ms") == "" {
		c.opts = append(c.opts, kgo.HeartbeatInterval(time.Duration(session)*time.Millisecond/3))
	}
}

// Options returns what the properties mean to franz-go, for a caller that creates its own client. Call it for each
// client: the library writes to the list of codecs in the options.
func (c *Config) Options() []kgo.Opt {
	options := slices.Clip(c.opts)
	if c.certificates != nil && c.network == nil { // Timeout may have changed
		options = append(options, kgo.Dialer(c.certificates.dialer(c.dialTimeout())))
	}
	if c.codec != nil {
		options = append(options, kgo.ProducerBatchCompression(*c.codec))
	}
	return slices.Clip(options)
}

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

// knownProperties returns all properties by all their names. Those without effect here are nil. The map is shared.
var knownProperties = sync.OnceValue(listProperties)

func listProperties() map[string]property {
	known := map[string]property{}
	for _, n := range strings.Fields(withoutEffect + securityWithoutEffect) {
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
	add("request.timeout.ms socket.timeout.ms", millisWithin(100*time.Millisecond, 15*time.Minute, kgo.RequestTimeoutOverhead))
	add("socket.connection.setup.timeout.ms", millis(kgo.DialTimeout))
	add("connections.max.idle.ms", millisWithin(100*time.Millisecond, 15*time.Minute, kgo.ConnIdleTimeout))
	add("metadata.max.age.ms topic.metadata.refresh.interval.ms", millisWithin(100*time.Millisecond, time.Hour, kgo.MetadataMaxAge))
	add("retries message.send.max.retries", number(0, math.MaxInt32, func(n int64) kgo.Opt { return kgo.RecordRetries(int(n)) }))
	add("receive.message.max.bytes", number(1000, math.MaxInt32, func(n int64) kgo.Opt { return kgo.BrokerMaxReadBytes(int32(min(max(n, 1<<10), 1<<30))) }))

	all, sloppy := kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DisableIdempotentWrite()
	add("acks request.required.acks", choice(map[string][]kgo.Opt{"all": {all}, "-1": {all}, "1": {kgo.RequiredAcks(kgo.LeaderAck()), sloppy}, "0": {kgo.RequiredAcks(kgo.NoAck()), sloppy}}))
	add("compression.type compression.codec", func(c *Config, v string) error {
		k, err := Codec(v)
		c.codec = &k
		return err
	})
	add("linger.ms queue.buffering.max.ms", millisWithin(0, time.Minute, func(d time.Duration) kgo.Opt { return kgo.ProducerLinger(d) }))
	add("max.request.size message.max.bytes", number(0, math.MaxInt32, func(n int64) kgo.Opt {
		return kgo.ProducerBatchMaxBytes(int32(min(max(n, 512), 1<<30)))
	}))
	add("buffer.memory", number(0, math.MaxInt64, func(n int64) kgo.Opt { return kgo.MaxBufferedBytes(int(min(n, math.MaxInt32))) }))
	add("queue.buffering.max.messages", number(1, math.MaxInt32, func(n int64) kgo.Opt { return kgo.MaxBufferedRecords(int(n)) }))
	add("max.in.flight.requests.per.connection max.in.flight", number(1, math.MaxInt32, nil)) // see combine
	add("delivery.timeout.ms message.timeout.ms", millis(func(d time.Duration) kgo.Opt {
		if d > 0 { // 0 is no limit
			d = max(d, time.Second)
		}
		return kgo.RecordDeliveryTimeout(d)
	}))
	add("enable.idempotence", unless(sloppy))
	add("transaction.timeout.ms", millis(func(d time.Duration) kgo.Opt { return kgo.TransactionTimeout(d) }))
	byKey, byTurn := []kgo.Opt{kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))}, []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}
	partitioners := choice(map[string][]kgo.Opt{
		"murmur2_random": byKey, "murmur2": byKey, "DefaultPartitioner": byKey, "UniformStickyPartitioner": byKey, "random": byTurn, "RoundRobinPartitioner": byTurn,
	})
	add("partitioner", partitioners)
	add("partitioner.class", func(c *Config, v string) error {
		if v != "" && partitioners(c, v) != nil {
			// The file still serves commands that do not produce, and no record goes to a partition that the class would not choose.
			c.warn("partitioner.class: %s cannot be loaded, so records cannot be produced", v)
			nowhere := func(string) func(*kgo.Record, int) int { return func(*kgo.Record, int) int { return -1 } }
			c.opts = append(c.opts, kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(nowhere)))
		}
		return nil
	})

	add("fetch.min.bytes", number(0, math.MaxInt32, func(n int64) kgo.Opt { return kgo.FetchMinBytes(int32(n)) }))
	add("fetch.max.bytes", number(0, math.MaxInt32, func(n int64) kgo.Opt { return kgo.FetchMaxBytes(int32(min(max(n, 1), 1<<30))) }))
	add("max.partition.fetch.bytes fetch.message.max.bytes", number(0, math.MaxInt32, func(n int64) kgo.Opt {
		return kgo.FetchMaxPartitionBytes(int32(max(n, 1)))
	}))
	add("fetch.max.wait.ms fetch.wait.max.ms", millis(func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(max(d, 10*time.Millisecond)) }))
	add("isolation.level", choice(map[string][]kgo.Opt{"read_uncommitted": nil, "read_committed": {kgo.FetchIsolationLevel(kgo.ReadCommitted())}}))
	add("session.timeout.ms", millis(func(d time.Duration) kgo.Opt { return kgo.SessionTimeout(max(d, 100*time.Millisecond)) }))
	add("heartbeat.interval.ms", millis(func(d time.Duration) kgo.Opt { return kgo.HeartbeatInterval(d) }))
	add("max.poll.interval.ms", millis(func(d time.Duration) kgo.Opt { return kgo.RebalanceTimeout(max(d, 100*time.Millisecond)) }))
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
		"ssl.enabled.protocols", "ssl.cipher.suites",
		"sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.scope", "sasl.oauthbearer.header.urlencode", "sasl.oauthbearer.extensions",
		"sasl.oauthbearer.client.id sasl.oauthbearer.client.credentials.client.id",
		"sasl.oauthbearer.client.secret sasl.oauthbearer.client.credentials.client.secret",
		"sasl.oauthbearer.assertion.file", "sasl.oauthbearer.jwt.retriever.class",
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
sasl.login.connect.timeout.ms sasl.login.read.timeout.ms
sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor sasl.login.refresh.window.jitter
sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor
sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms share.acknowledgement.mode share.acquire.mode
socket.blocking.max.ms socket.connection.setup.timeout.max.ms socket.keepalive.enable socket.max.fails socket.nagle.disable socket.receive.buffer.bytes socket.send.buffer.bytes
ssl.keymanager.algorithm ssl.protocol ssl.secure.random.implementation ssl.trustmanager.algorithm
internal.throw.on.fetch.stable.offset.unsupported sasl.oauthbearer.method sasl.oauthbearer.clock.skew.seconds
sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer sasl.oauthbearer.expected.audience
sasl.oauthbearer.expected.issuer sasl.oauthbearer.jwks.endpoint.url sasl.oauthbearer.jwks.endpoint.refresh.ms
sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.ms
sasl.oauthbearer.scope.claim.name sasl.oauthbearer.sub.claim.name sasl.oauthbearer.assertion.algorithm
sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.exp.seconds sasl.oauthbearer.assertion.claim.iss
sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds sasl.oauthbearer.assertion.claim.sub
sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.assertion.template.file
statistics.interval.ms sticky.partitioning.linger.ms topic.blacklist topic.metadata.propagation.max.ms topic.metadata.refresh.fast.cnt
topic.metadata.refresh.fast.interval.ms topic.metadata.refresh.sparse transaction.two.phase.commit.enable transactional.id`

// securityWithoutEffect are properties without effect that could make a connection more secure, or that a login could need.
const securityWithoutEffect = `
sasl.client.callback.handler.class sasl.login.callback.handler.class sasl.login.class sasl.oauthbearer.jwt.validator.class
sasl.oauthbearer.assertion.private.key.file security.providers ssl.crl.location ssl.curves.list ssl.engine.factory.class ssl.provider
ssl.sigalgs.list`

// text returns a property whose value an option takes unchanged. An empty value keeps the default.
func text(opt func(string) kgo.Opt) property {
	return func(c *Config, v string) error {
		if v != "" {
			c.opts = append(c.opts, opt(v))
		}
		return nil
	}
}

// millis returns a property in milliseconds.
func millis(opt func(time.Duration) kgo.Opt) property {
	return millisWithin(0, math.MaxInt32*time.Millisecond, opt)
}

// millisWithin returns a property in milliseconds for an option with a narrower range than Java's, which gets the nearest value that it
// accepts. -1 means never.
func millisWithin(low, high time.Duration, opt func(time.Duration) kgo.Opt) property {
	return number(-1, math.MaxInt64, func(n int64) kgo.Opt {
		if n < 0 || n > high.Milliseconds() {
			return opt(high)
		}
		return opt(max(time.Duration(n)*time.Millisecond, low))
	})
}

// number returns a property that is a whole number from low to high. If opt is nil, it only checks the value.
func number(low, high int64, opt func(int64) kgo.Opt) property {
	return func(c *Config, v string) error {
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil || n < low || n > high {
			return fmt.Errorf("%q is not a whole number from %d to %d", v, low, high)
		}
		if opt != nil {
			c.opts = append(c.opts, opt(n))
		}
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
			opts, ok = values[strings.ToLower(v)]
		}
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
	for s := range strings.FieldsSeq(strings.ReplaceAll(v, ",", " ")) {
		b, ok := known[s[strings.LastIndexByte(s, '.')+1:]]
		if !ok && strings.Contains(s, ".") {
			c.warn("partition.assignment.strategy: %s cannot be loaded, and is skipped", s)
			continue
		}
		if !ok {
			return fmt.Errorf("%q is not range, roundrobin, sticky or cooperative-sticky", s)
		}
		balancers = append(balancers, b)
	}
	if len(balancers) > 0 {
		c.opts = append(c.opts, kgo.Balancers(balancers...))
	}
	return nil
}

// KnownProperty reports whether librdkafka or the Java client has a property of this name, even if it has no effect
// here. Commands that read files written for other programs ignore unknown properties, as those programs do.
func KnownProperty(name string) bool {
	_, ok := knownProperties()[name]
	_, forRegistry := RegistryProperty(name)
	return ok || forRegistry || declaresProvider(name)
}

// PropertyNames returns the names of the client properties, including those for a schema registry, sorted.
func PropertyNames() []string {
	names := slices.AppendSeq(registryLoginKeys(), maps.Keys(knownProperties()))
	for _, name := range names {
		if strings.HasPrefix(name, "ssl.") || slices.Contains(registryLoginKeys(), name) {
			names = append(names, registryPrefix+name)
		}
	}

	names = append(names, registryclient.KeyURL)
	slices.Sort(names)
	return names
}

// WithoutLogin returns the properties of a listener with SASL as they are before a login: with its encryption, and without SASL.
func WithoutLogin(properties map[string]string) map[string]string {
	transport := maps.Clone(properties)
	maps.DeleteFunc(transport, func(key, _ string) bool { return strings.HasPrefix(key, "sasl.") })
	if protocol, ok := strings.CutPrefix(strings.ToUpper(strings.TrimSpace(properties["security.protocol"])), "SASL_"); ok {
		transport["security.protocol"] = protocol
	}
	return transport
}
