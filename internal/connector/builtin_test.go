package connector

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

// samples has the keys with which each connector would connect to a closed port with TLS, by a part of its class.
var samples = map[string]string{
	"FileStreamSource": "file=lines topic=t",
	"FileStreamSink":   "file=lines",
	"LogSource":        "path=*.log topic=t",
	"SyslogSource":     "listeners=tls://127.0.0.1:1",
	"OtlpSource":       "listeners=https://127.0.0.1:1",
	"Datagen":          "kafka.topic=t schema.filename=schema.avsc",
	"JdbcSource":       "connection.url=jdbc:postgresql://127.0.0.1:1/db mode=bulk topic.prefix=t",
	"JdbcSink":         "connection.url=jdbc:mysql://127.0.0.1:1/db",
	"Postgres":         "database.hostname=127.0.0.1 database.port=1 database.user=me database.dbname=db topic.prefix=t",
	"MySql": "database.hostname=127.0.0.1 database.port=1 database.user=me " +
		"database.server.id=1 topic.prefix=t",
	"MariaDb": "database.hostname=127.0.0.1 database.port=1 database.user=me " +
		"database.server.id=1 topic.prefix=t",
	"searchSink":               "connection.url=https://127.0.0.1:1",
	"confluent.connect.http":   "http.api.url=https://127.0.0.1:1",
	"aiven.kafka.connect.http": "http.url=https://127.0.0.1:1",
	"MqttSource":               "mqtt.server.uri=ssl://127.0.0.1:1 mqtt.topics=a kafka.topic=t",
	"MqttSink":                 "mqtt.server.uri=ssl://127.0.0.1:1",
	"RabbitMQSource": "rabbitmq.host=127.0.0.1 rabbitmq.port=1 rabbitmq.security.protocol=SSL " +
		"rabbitmq.queue=q kafka.topic=t",
	"RabbitMQSink": "rabbitmq.host=127.0.0.1 rabbitmq.port=1 rabbitmq.security.protocol=SSL " +
		"rabbitmq.exchange=e rabbitmq.routing.key=k",
	"S3": "store.url=https://127.0.0.1:1 s3.bucket.name=bucket s3.region=us-east-1 " +
		"aws.access.key.id=a aws.secret.access.key=s flush.size=1 " +
		"format.class=io.confluent.connect.s3.format.json.JsonFormat",
	"Iceberg": "iceberg.catalog.type=rest iceberg.catalog.uri=https://127.0.0.1:1",
	"Hdfs":    "hdfs.url=swebhdfs://127.0.0.1:1 klamm.hdfs.user=me flush.size=1",
}

// mayNameFile finds the keys that could name a local file, by their names or their descriptions.
var mayNameFile = regexp.MustCompile(`(?i)(file|path|location|dir|directory|home|store|cert|key|keytab|socket)$|` +
	`\bThe (PEM )?file (to|with)`)

// noLocalFile are the keys that mayNameFile finds, and that name no local file.
const noLocalFile = `klamm.api.key aws.secret.access.key rabbitmq.routing.key table.field.event.key ` +
	`topics.dir logs.dir hadoop.home iceberg.hadoop-conf-dir`

// sample returns a valid configuration of a connector, and then sets the keys in lines.
func sample(t *testing.T, c connect.Connector, lines string) map[string]string {
	t.Helper()
	class := c.Definition().Class
	raw := map[string]string{"name": "test", "connector.class": class}
	if spec.IsSink(c) {
		raw["topics"] = "t"
	}

	for part, own := range samples {
		if !strings.Contains(class, part) {
			continue
		}
		for line := range strings.FieldsSeq(own + " " + lines) {
			key, value, _ := strings.Cut(line, "=")
			raw[key] = value
		}
		return raw
	}
	t.Fatalf("%s has no sample", class)
	return nil
}

// newWorker returns a worker that lets connectors use no file.
func newWorker(t *testing.T) *spec.Worker {
	t.Helper()
	w, err := spec.ParseWorker(nil, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	w.Connectors = Builtin()
	return w
}

// fileKeys returns the names of the keys that may name a local file.
func fileKeys(keys []connect.Key) (names []string) {
	for _, key := range keys {
		isSuspect := mayNameFile.MatchString(key.Name) || mayNameFile.MatchString(key.Doc)
		isText := key.Type == "" || key.Type == connect.KeyString || key.Type == connect.KeyList
		if isSuspect && isText && key.Unsupported == "" && len(key.Values) == 0 &&
			!slices.Contains(strings.Fields(noLocalFile), key.Name) {
			names = append(names, key.Name)
		}
	}
	return names
}

func TestEveryKeyThatNamesAFilePassesTheCheckOfPaths(t *testing.T) {
	w, path := newWorker(t), t.TempDir()+"/file"

	for _, plugin := range Builtin() {
		for _, key := range fileKeys(plugin.Definition().Keys) {
			raw := sample(t, plugin, "")
			raw[key] = path

			c, err := w.Parse(raw)
			if err == nil {
				err = plugin.(connect.Checker).Check(t.Context(), c.Env(0, slog.New(slog.DiscardHandler)))
			}
			if !strings.Contains(fmt.Sprint(err), "connectors may not use "+path) {
				t.Errorf("%s: %s must pass Env.CheckPath, or be listed in noLocalFile; got %v", raw["connector.class"], key, err)
			}
		}
	}
}

func TestTheWorkerKnowsEachFileOfAConverterOrTransform(t *testing.T) {
	var definitions []connect.Definition
	for _, plugin := range convert.Plugins() {
		definitions = append(definitions, plugin.Definition)
	}
	for _, plugin := range transform.Plugins() {
		definitions = append(definitions, plugin.Definition)
	}

	for _, d := range definitions {
		for _, key := range fileKeys(d.Keys) {
			// Package spec checks what client.Files finds among the keys of converters.
			if client.Files(key, "store") == nil || !strings.HasSuffix(d.Class, "Converter") {
				t.Errorf("%s: package spec must check the path in %s, or noLocalFile must list it", d.Class, key)
			}
		}
	}
}

func TestEveryConnectorRefusesDemandsForSecurityThatItDoesNotKnow(t *testing.T) {
	w := newWorker(t)
	demands := []string{
		"ssl.enabled=true", "USE.TLS=1", "Security.Protocol=SSL", "Producer.Override.security.protocol=SSL", "transport=TLS",
		"connection.ssl.crl=x", "driver.kerberosServerName=x", "s3.sse.kms.keyid=k", "ssl.disabled=false",
		"producer.override.Security.Protocol=SSL", "consumer.override.ssl.crl.location=probe", "admin.override.ssl.provider=fips",
		"producer.override.ssl.truststore.certificates=x", "producer.override.sasl.username=me",
		"producer.override.ssl.enabled.protocols=tlsv1.3",
	}
	const harmless = "ssl.enabled=false confluent.topic.security.protocol=SSL " +
		"kerberos.ticket.renew.period.ms=1 author=me classloader=x"

	for _, plugin := range Builtin() {
		class := plugin.Definition().Class
		if _, err := w.Parse(sample(t, plugin, harmless)); err != nil {
			t.Errorf("%s: %v", class, err)
		}

		// A password file is a parameter of the driver, and each family of connectors has its own prefix for those.
		lines := slices.Clone(demands)
		switch {
		case strings.Contains(class, ".jdbc."):
			lines = append(lines, "connection.passfile=x")
		case strings.Contains(class, "debezium"):
			lines = append(lines, "database.passfile=x")
		}

		for _, line := range lines {
			key, _, _ := strings.Cut(line, "=")
			_, err := w.Parse(sample(t, plugin, line))
			if refusal, ok := errors.AsType[*connect.KeyError](err); !ok || refusal.Key != key {
				t.Errorf("%s with %s: got %v", class, line, err)
			}
		}
	}
}

func TestSettingsForTLSAreRefusedWhereTheyWouldHaveNoEffect(t *testing.T) {
	const (
		roots    = "ssl.truststore.certificates=x"
		registry = "value.converter=Avro value.converter.schema.registry.url="
	)
	w := newWorker(t)

	for _, c := range []struct{ class, lines, want string }{
		{"S3Sink", "store.url=HTTP://127.0.0.1:1 klamm." + roots, "would not use TLS"},
		{"S3Sink", "store.url=http://127.0.0.1:1?useSSL=true", "parameter useSSL"},
		{"S3Sink", "AWS.Access.Key.Id=a", "lower case"},
		{"HdfsSink", "hdfs.url=swebhdfs://127.0.0.1:1,webhdfs://127.0.0.1:2 klamm." + roots, "would not use TLS"},
		{"MqttSink", "mqtt.server.uri=tcp://127.0.0.1:1?tls", "parameter tls"},
		{"MqttSink", "mqtt.ssl.enabled.protocols=tlsv1.3", "expected TLSv1.2"},
		{"RabbitMQSink", "rabbitmq.uri=amqps://127.0.0.1:1", "rabbitmq.uri: the key is unknown"},
		{"MySql", "driver.sslMode=DISABLED database." + roots, "would not use TLS"},
		{"MySql", "database.ssl.mode=disabled driver.requireSSL=true", "driver.requireSSL: it needs TLS"},
		{"MySql", "database.SSL.truststore=x", "database.SSL.truststore: it is not supported"},
		{"Postgres", "database.sslmode=require driver.sslmode=disable", "driver.sslmode: it contradicts database.sslmode"},
		{"MqttSink", registry + "127.0.0.1:1 value.converter.schema.registry." + roots, "would not use TLS"},
		{"MqttSink", registry + "https://127.0.0.1:1,http://127.0.0.1:2 value.converter." + roots, "would not use TLS"},
		{"MqttSink", registry + "HTTPS://127.0.0.1:1 value.converter." + roots, "no certificate"},
		{"MqttSink", registry + "https://127.0.0.1:1 value.converter.schema.registry.SSL.truststore.type=x",
			"the key is unknown"},
		{"MqttSink", registry + "https://127.0.0.1:1 value.converter.bearer.auth.client.id=x", "the key is unknown"},
	} {
		plugin, err := w.Find(c.class)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Parse(sample(t, plugin, c.lines)); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %s: got %v", c.class, c.lines, err)
		}
	}
}

func TestAParameterThatTakesEffectIsNotCalledIgnored(t *testing.T) {
	w := newWorker(t)
	plugin, _ := w.Find("Postgres")

	c, err := w.Parse(sample(t, plugin, "driver.sslmode=require driver.loginTimeout=1"))
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(c.Warnings); got != "[driver.loginTimeout is unknown and ignored]" {
		t.Errorf("got %s", got)
	}
}
