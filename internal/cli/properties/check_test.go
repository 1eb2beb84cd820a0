package properties

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// nodeLines are the first four lines of a node's file.
const nodeLines = "node.id=1\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://localhost:9092\nlog.dirs=data"

func runCheck(t *testing.T, environ []string, args ...string) (exit int, output string) {
	var out bytes.Buffer
	a := &app.App{In: strings.NewReader(""), Out: &out, Err: &out, Environ: environ, Env: func(string) string { return "" }}
	exit = apptest.RunApp(t, a, commands, "", append([]string{"config", "check"}, args...)...)
	return exit, out.String()
}

func TestCheckAcceptsEveryKeyOfEveryServiceAndFindsItMisspelled(t *testing.T) {
	for _, kind := range services.All() {
		var right, wrong []string
		for _, key := range kind.Keys() {
			name, isFamily := strings.CutSuffix(key.Name, "*")
			if key.Members != nil {
				members := key.Members()
				name += members[slices.IndexFunc(members, func(m string) bool { return key.Includes == nil || key.Includes(m) })]
			} else if isFamily {
				name = strings.TrimSuffix(name, ".") + ".other.bootstrap.servers"
			}

			right = append(right, kind.Prefix()+name)
			wrong = append(wrong, kind.Prefix()+name[:2]+"q"+name[2:])
		}

		// Without klamm.services, no value is needed.
		exit, out := runCheck(t, nil, file(t, nodeLines, strings.Join(right, "=\n")))
		if exit != 0 || strings.Contains(out, "unknown") {
			t.Errorf("exit %d: %s", exit, out)
		}

		_, out = runCheck(t, nil, file(t, nodeLines, strings.Join(wrong, "=\n")))
		for i := range wrong {
			want := fmt.Sprintf(": %s is unknown to %s; did you mean %s?", wrong[i], kind.Title, right[i])
			if !strings.Contains(out, want) {
				t.Errorf("the output lacks %q", want)
			}
		}
	}
}

func TestCheckNamesThePlaceOfAMisspelledKeyAndTheIntendedOne(t *testing.T) {
	enabled := "klamm.services=" + strings.Join(services.Names(), ",")
	for _, c := range []struct {
		written, intended string
		refused           bool // because it is only one slip away
	}{
		{"registry.listners", "registry.listeners", true},
		{"registry.kafkastore.sasl.mechansim", "registry.kafkastore.sasl.mechanism", true},
		{"connect.grup.id", "connect.group.id", true},
		{"connect.offset.storage.topc", "connect.offset.storage.topic", true},
		{"connect.producer.lingr.ms", "connect.producer.linger.ms", true},
		{"connect.value.converter.schemas.enabled", "connect.value.converter.schemas.enable", true},
		{"sql.ksql.servce.id", "sql.ksql.service.id", true},
		{"rest.listeners.https.ssl.keystore.locaton", "rest.listeners.https.ssl.keystore.location", true},
		{"regsitry.listeners", "registry.listeners", true},
		{"console.clusters.eu.raed.only", "console.clusters.eu.read.only", true},
		{"scheduler.securty.protocol", "scheduler.security.protocol", true},
		{"mirror.allowed_paths", "mirror.allowed.paths", true},
		{"restproxy.listners", "rest.listeners", false},
		{"registry.lstners", "registry.listeners", false},
	} {
		written, intended := "klamm."+c.written, "klamm."+c.intended
		variable := nodeconfig.VariableOfKey(written)

		for _, line := range []string{"", enabled} {
			expect := func(place string, environ []string, args ...string) {
				exit, out := runCheck(t, environ, args...)
				suggests := strings.Contains(out, intended+"?") || strings.Contains(out, nodeconfig.VariableOfKey(intended)+"?")
				if !suggests || !strings.Contains(out, place) || (exit != 0) != c.refused {
					t.Errorf("%s with %q: exit %d: %s", place, line, exit, out)
				}
			}

			plain := file(t, nodeLines, line)
			expect("server.properties:6: "+written, nil, file(t, nodeLines, line, written+"=1"))
			expect(variable+" in the environment", []string{variable + "=1"}, plain)
			expect("--override "+written, nil, plain, "--override", written+"=1")
		}
	}
}

func TestCheckDoesNotWarnOfTheKeysOfTheJavaProducts(t *testing.T) {
	for name, properties := range map[string]string{
		services.Registry: "kafkastore.bootstrap.servers=PLAINTEXT://localhost:9092 kafkastore.topic=_schemas debug=false " +
			"metadata.encoder.secret=x access.control.allow.origin=* port=8081",
		services.Connect: "bootstrap.servers=localhost:9092 group.id=connect-cluster key.converter.schemas.enable=true " +
			"offset.flush.interval.ms=10000 config.storage.min.insync.replicas=2 rest.port=8083 plugin.discovery=hybrid_warn " +
			"value.converter.schema.registry.url=http://localhost:8081 klamm.connect.allowed.listeners=0.0.0.0:514",
		services.SQL: "ksql.logging.processing.topic.auto.create=true ksql.logging.processing.stream.auto.create=true " +
			"compression.type=snappy ksql.streams.producer.delivery.timeout.ms=1 consumer.auto.offset.reset=earliest " +
			"ksql.streams.cache.max.bytes.buffering=0 confluent.support.metrics.enable=false ksql.extension.dir=ext",
	} {
		path := file(t, strings.Fields(properties)...)
		if exit, out := runCheck(t, nil, "--service", name, path); exit != 0 || !strings.Contains(out, " 0 warnings") {
			t.Errorf("%s: exit %d: %s", name, exit, out)
		}
	}
}

func TestCheckReadsTheFileOfAStandaloneService(t *testing.T) {
	for _, kind := range services.All() {
		exit, out := runCheck(t, nil, "--service", kind.Name, file(t, "# a comment", "listners=http://localhost:1"))
		if exit == 0 || !strings.Contains(out, "server.properties:2: listners is unknown to "+kind.Title+"; did you mean listeners?") {
			t.Error(out)
		}
	}

	if exit, out := runCheck(t, nil, "--service", "sql", file(t, "klamm.spill.bytes=many")); exit != app.ExitFailed {
		t.Errorf("exit %d: %s", exit, out)
	}
	if exit, out := runCheck(t, nil, "--service", "ksql", file(t)); exit != app.ExitUsage {
		t.Errorf("exit %d: %s", exit, out)
	}
}
