package app

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// testApp is an App with an environment of its own.
func testApp(env map[string]string) *App {
	return &App{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, Env: func(k string) string { return env[k] }}
}

func TestBrokersComeFromFlagProfileEnvironmentOrDefault(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "klamm", "config.yaml"), "version: 1\ncurrent: cur\nprofiles:\n  cur: {brokers: [cur:1]}\n  other: {brokers: [other:1], protect: true, colour: red}\n")
	for _, c := range []struct {
		name       string
		flag       string
		profile    string
		x          []string
		env        map[string]string
		want, from string
		protected  string
	}{
		{"nothing", "", "", nil, nil, "localhost:9092", "the default", ""},
		{"kafka", "", "", nil, map[string]string{"KAFKA_BOOTSTRAP_SERVERS": "k:1"}, "k:1", "KAFKA_BOOTSTRAP_SERVERS", ""},
		{"klamm before kafka", "", "", nil, map[string]string{"KAFKA_BOOTSTRAP_SERVERS": "k:1", "KLAMM_BROKERS": "e:1, e:2"}, "e:1 e:2", "KLAMM_BROKERS", ""},
		{"flag first", "f", "", nil, map[string]string{"KLAMM_BROKERS": "e:1"}, "f:9092", "--brokers", ""},
		{"ipv6", "[::1]:9092", "", nil, nil, "[::1]:9092", "--brokers", ""},
		{"-X", "", "", []string{"bootstrap.servers=x:1"}, map[string]string{"KLAMM_BROKERS": "e:1"}, "x:1", "-X", ""},
		{"the profile in use", "", "", nil, map[string]string{"XDG_CONFIG_HOME": dir}, "cur:1", "profile cur", ""},
		{"environment before the profile in use", "", "", nil, map[string]string{"XDG_CONFIG_HOME": dir, "KLAMM_BROKERS": "e:1"}, "e:1", "KLAMM_BROKERS", ""},
		{"a profile by name before the environment", "", "other", nil, map[string]string{"XDG_CONFIG_HOME": dir, "KLAMM_BROKERS": "e:1"}, "other:1", "profile other", "other"},
		{"a profile by KLAMM_PROFILE", "", "", nil, map[string]string{"XDG_CONFIG_HOME": dir, "KLAMM_PROFILE": "other"}, "other:1", "profile other", "other"},
		{"a protected profile stays so by another address", "f:1", "other", nil, map[string]string{"XDG_CONFIG_HOME": dir}, "f:1", "--brokers", "other"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := testApp(c.env)
			a.brokers, a.profile, a.properties = c.flag, c.profile, c.x
			addrs, from, err := a.Seeds()
			if err != nil || strings.Join(addrs, " ") != c.want || from != c.from || a.Protected() != c.protected {
				t.Errorf("%v from %s, protected %q, %v; want %+v", addrs, from, a.Protected(), err, c)
			}
		})
	}
	a := testApp(map[string]string{"XDG_CONFIG_HOME": dir})
	a.profile = "othr"
	if _, _, err := a.Seeds(); ExitCode(err) != ExitNotFound || !strings.Contains(failure.From(err).Try, "did you mean other") {
		t.Errorf("%+v", err)
	}
}

func TestCommandsPreferTheDefaultAddressAndNeverGuessAmongNodes(t *testing.T) {
	env := map[string]string{"XDG_RUNTIME_DIR": t.TempDir()}
	listening := map[string]bool{}
	seeds := func() (string, string, *failure.Error) {
		t.Helper()
		a := testApp(env)
		a.Listens = func(addr string) bool { return listening[addr] }
		addrs, from, err := a.Seeds()
		if err != nil {
			return "", "", failure.From(err)
		}
		return strings.Join(addrs, ","), from, nil
	}
	announce := func(addr string) (forget func()) {
		listening[addr] = true
		return testApp(env).Announce(addr, "data of "+addr, "", "", "", "")
	}
	want := func(addr, from string) {
		t.Helper()
		if got, by, f := seeds(); got != addr || by != from || f != nil {
			t.Errorf("%s from %s (%v), want %s from %s", got, by, f, addr, from)
		}
	}
	want(DefaultBroker, "the default")
	forget := announce("localhost:19092")
	want("localhost:19092", "the only node on this machine")
	listening[DefaultBroker] = true // Apache Kafka, or another user's node
	want(DefaultBroker, "the default")
	listening[DefaultBroker] = false
	announce("localhost:29092")
	if _, _, f := seeds(); f == nil || ExitCode(f) != ExitUsage || !strings.Contains(f.Why, "localhost:19092") || !strings.Contains(f.Why, "data of localhost:29092") || !strings.Contains(f.Try, "-b localhost:") {
		t.Errorf("a command guesses among two nodes: %+v", f)
	}
	listening["localhost:29092"] = false // the node was killed
	want("localhost:19092", "the only node on this machine")
	forget()
	want(DefaultBroker, "the default")
	if left, _ := filepath.Glob(filepath.Join(env["XDG_RUNTIME_DIR"], "klamm", "*")); len(left) != 0 {
		t.Errorf("the announcements of nodes that ended are left: %v", left)
	}
}

// A login for a node that has ended would make commands use TLS with the next one at its address, which may have none.
func TestLoginsBelongToTheNodeThatRuns(t *testing.T) {
	dir := t.TempDir()
	login := filepath.Join(dir, "login")
	write(t, login, "security.protocol=SASL_SSL\n")
	const addr = "localhost:9092"
	for name, test := range map[string]struct {
		before func(a *App)
		want   string
	}{
		"a secure node": {func(a *App) { a.Announce(addr, dir, login, "", "", "") }, "SASL_SSL"},
		"an open node after one that was killed": {func(a *App) {
			a.Announce("127.0.0.1:9092", dir, login, "", "", "")
			a.Announce(addr, dir, "", "", "", "")
		}, ""},
		"a secure cluster": {func(a *App) { a.AnnounceCluster(dir, []string{addr}, []string{addr}, login) }, "SASL_SSL"},
		"an open node after a secure cluster": {func(a *App) {
			a.AnnounceCluster(dir, []string{addr}, []string{addr}, login)
			a.Announce(addr, dir, "", "", "", "")
		}, ""},
		"a secure cluster that was stopped": {func(a *App) { a.AnnounceCluster(dir, []string{addr}, nil, login) }, ""},
		"an open cluster after a secure node": {func(a *App) {
			a.Announce(addr, dir, login, "", "", "")
			a.AnnounceCluster(dir, []string{addr}, []string{addr}, "")
		}, ""},
	} {
		a := testApp(map[string]string{"XDG_RUNTIME_DIR": t.TempDir()})
		test.before(a)
		if got := a.localLogin([]string{addr})["security.protocol"]; got != test.want {
			t.Errorf("%s: security.protocol=%s, want %q", name, got, test.want)
		}
	}
}

func TestPropertiesAreKnownByBothNames(t *testing.T) {
	for _, good := range []map[string]string{
		{"acks": "all", "linger.ms": "5", "compression.type": "zstd", "client.id": "x"},
		{"request.required.acks": "1", "queue.buffering.max.ms": "0", "compression.codec": "lz4", "message.timeout.ms": "1000"},
		{"isolation.level": "read_committed", "fetch.min.bytes": "1", "fetch.wait.max.ms": "10", "fetch.max.wait.ms": "10"},
		{"partition.assignment.strategy": "org.apache.kafka.clients.consumer.CooperativeStickyAssignor,range", "session.timeout.ms": "45000"},
		{"key.serializer": "org.apache.kafka.common.serialization.StringSerializer", "statistics.interval.ms": "0"},
		{"partitioner": "murmur2_random", "enable.idempotence": "false", "check.crcs": "false"},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "u", "sasl.password": "p"},
		{"security.protocol": "sasl_plaintext", "sasl.mechanisms": "SCRAM-SHA-256", "sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="u" password="p\"q";`},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token": "cmd:echo t"},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": "kafka", "sasl.kerberos.keytab": "/a", "sasl.kerberos.principal": "alice"},
		{"security.protocol": "SSL", "ssl.endpoint.identification.algorithm": ""},
		{"security.protocol": "PLAINTEXT", "ssl.ca.location": "/none"},
	} {
		if _, err := client.NewConfig(good, Secret); err != nil {
			t.Errorf("%v: %v", good, err)
		}
	}
	for _, bad := range []struct {
		properties map[string]string
		want       string
	}{
		{map[string]string{"client.idd": "x"}, "did you mean client.id?"},
		{map[string]string{"foo.bar.baz.qux": "x"}, "unknown client property"},
		{map[string]string{"linger.ms": "soon"}, "linger.ms: \"soon\" is not a whole number"},
		{map[string]string{"acks": "2"}, "acks: "},
		{map[string]string{"compression.type": "brotli"}, "none, gzip, snappy, lz4 and zstd"},
		{map[string]string{"security.protocol": "TLS"}, "SASL_SSL"},
		{map[string]string{"security.protocol": "SASL_SSL"}, "sasl.username"},
		{map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.username": "u", "sasl.password": "p"}, "needs sasl.mechanism"},
		{map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "NTLM", "sasl.username": "u", "sasl.password": "p"}, "GSSAPI"},
		{map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "u", "sasl.password": "env:KLAMM_NO_SUCH"}, "KLAMM_NO_SUCH is not set"},
		{map[string]string{"security.protocol": "SSL", "ssl.ca.location": "/no/such"}, "ssl.ca.location"},
		{map[string]string{"partitioner": "consistent"}, "murmur2_random"},
		{map[string]string{"isolation.level": "serializable"}, "read_committed"},
	} {
		if _, err := client.NewConfig(bad.properties, Secret); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%v: %v, want %q", bad.properties, err, bad.want)
		}
	}
}

func TestSecretsStandElsewhere(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	write(t, path, "from a file\n")
	t.Setenv("KLAMM_TEST_SECRET", "from the environment")
	for v, want := range map[string]string{"plain": "plain", "a:b": "a:b", "file:" + path: "from a file", "env:KLAMM_TEST_SECRET": "from the environment", "cmd:echo from a command": "from a command"} {
		if got, err := Secret(v); err != nil || got != want {
			t.Errorf("%s: %q, %v", v, got, err)
		}
	}
	for _, bad := range []string{"file:/no/such/file", "cmd:exit 3"} {
		if _, err := Secret(bad); err == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

func TestTheOutputOfASecretsCommandHasALimit(t *testing.T) {
	if _, err := Secret("cmd:head -c 2000000 /dev/zero"); err == nil || !strings.Contains(err.Error(), "limit of 1 MiB") {
		t.Error(err)
	}
}

func TestAFileOfProfilesThatCannotBeUsedIsRefusedWhole(t *testing.T) {
	for text, want := range map[string]string{
		"version: 2\n":                                                             "version 2",
		"version: 1\nprofiles: {a: {}}\n":                                          "has no brokers",
		"version: 1\nprofiles: {a: {brokers: ['x:abc']}}\n":                        "x:abc is not a broker address",
		"version: 1\ncurrent: b\nprofiles: {a: {brokers: [x]}}\n":                  "does not exist",
		"version: 1\nprofiles: {a: {brokers: [x], color: red}}\n":                  "color",
		"version: 1\nprofiles: {a: {brokers: [x], colour: pink}}\n":                "pink",
		"version: 1\nprofiles: {a: {brokers: [x], properties: {sasl.usernam: u}}}": "sasl.username",
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "klamm", "config.yaml"), text)
		if _, err := testApp(map[string]string{"XDG_CONFIG_HOME": dir}).Profiles(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// write makes a file and its folder.
func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
