package main

import (
	"bytes"
	"encoding/json/jsontext"
	"net"
	"os"
)

var logRows = []row{
	{
		name: "file/source",
		ours: source(writes(asLines, sameLines), with(plainText, "connector.class=FileStreamSource", "file=$lines", "topic=$new")...),
		peer: kcatProduces,
	},
	{
		name: "file/sink",
		ours: fileSink,
		peer: kcatConsumes,
	},
	{
		name: "logs/files",
		ours: source(writes(asLines, sameLines), "connector.class=LogSource", "path=$lines", "topic=$new"),
		peer: kcatProduces,
	},
	{
		name: "logs/syslog",
		ours: syslog,
		peer: kcatProduces,
	},
	{
		name: "logs/otlp",
		ours: otlp,
		peer: kcatProduces,
	},
	{
		name: "datagen",
		ours: source(writesCount, with(plainJSON,
			"connector.class=DatagenConnector", "kafka.topic=$new", "quickstart=orders", "max.interval=0", "iterations=$records")...),
		peer: kcatProduces,
	},
}

func fileSink(t *trial) {
	path := t.expand("$dir/lines")
	input, err := os.Stat(t.fixture("lines"))
	t.must(err)

	isDone := func() bool {
		output, err := os.Stat(path)
		return err == nil && output.Size() >= input.Size()
	}
	t.measureConnector(isDone, with(plainText, "connector.class=FileStreamSink", "topics=$topic", "file="+path)...)

	t.expect(t.readFile(path), asLines, sameLines)
}

func syslog(t *trial) {
	t.startListener("connector.class=SyslogSource", "listeners=tcp://"+address(listenerPort), "topic=$new")

	e := envelope{record: "<134>1 2026-01-31T12:00:00.003Z web1 shop 42 - - %s\n"}
	messages := net.Buffers(e.wrap(t.readFile(t.fixture("lines"))))

	conn, err := net.Dial("tcp", address(listenerPort))
	t.must(err)
	defer conn.Close()

	deadline, _ := t.ctx.Deadline()
	t.must(conn.SetDeadline(deadline))

	send := func() {
		_, err := messages.WriteTo(conn)
		t.must(err)
	}
	t.measureUntil(send, t.watchConnector(t.watchTopic()))
	writes(inField("message", asLines), sameLines)(t)
}

func otlp(t *trial) {
	t.startListener("connector.class=OtlpSource", "listeners="+url(listenerPort), "logs.topic=$new")

	var quoted []byte
	for line := range bytes.Lines(t.readFile(t.fixture("lines"))) {
		quoted, _ = jsontext.AppendQuote(quoted, line[:len(line)-1]) // it is valid UTF-8
		quoted = append(quoted, '\n')
	}

	e := envelope{
		start: `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},` +
			`"scopeLogs":[{"logRecords":[`,
		record:    `{"timeUnixNano":"1770000000000000000","severityNumber":9,"body":{"stringValue":%s}}`,
		separator: ",",
		end:       "]}]}]}",
	}
	t.measure(t.preparePosts(url(listenerPort)+"/v1/logs", "application/json", e, quoted))
	writes(inField("body", asLines), sameLines)(t)
}

// startListener creates a source that listens, and waits until it does.
func (t *trial) startListener(settings ...string) {
	t.await(func() bool { return !isListening(listenerPort) }) // an earlier trial's may still be stopping

	t.prepareConnector(settings...)()
	t.await(t.watchConnector(func() bool { return isListening(listenerPort) }))
}

// writesCount checks that the trial's topic has as many JSON objects as the input has records.
func writesCount(t *trial) {
	got := t.digest(asJSON, t.readTopic(appendValue))
	t.compare(digest{count: got.count}, digest{count: t.records})
}
