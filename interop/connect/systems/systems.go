//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/internal/testing/launcher"
)

func (s *suite) address() string { return fmt.Sprint("127.0.0.1:", s.port) }

func awaitPort(ctx context.Context, port int) error {
	return launcher.Retry(ctx, func() error {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (s *suite) testMQTT(ctx context.Context, name string) error {
	server := s.server(name)
	defer server.Kill()
	if err := errors.Join(server.Start(), awaitPort(ctx, s.port)); err != nil {
		return err
	}
	for _, qos := range []string{"1", "2"} {
		uri, topic := "mqtt.server.uri=tcp://"+s.address(), name+"-qos"+qos
		p := pipeline{
			suite:      s,
			name:       topic,
			sink:       []string{"connector.class=MqttSink", uri, "mqtt.qos=" + qos, "klamm.mqtt.max.message.bytes=100"},
			source:     []string{"connector.class=MqttSource", uri, "mqtt.qos=" + qos, "mqtt.topics=" + topic},
			bad:        strings.Repeat("x", 100),
			server:     server,
			stopServer: server.Stop, // after a crash, Mosquitto lacks messages that it has acknowledged
		}
		if err := p.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *suite) testRabbitMQ(ctx context.Context, name string) error {
	epmd, server := s.server("epmd"), s.server(name)
	defer epmd.Kill()
	defer server.Kill()
	if err := errors.Join(epmd.Start(), awaitPort(ctx, s.port+1), server.Start(), awaitPort(ctx, s.port)); err != nil {
		return err
	}
	url := "amqp://klamm:klamm-test@" + s.address()
	if err := launcher.Retry(ctx, func() error { return declareQueue(url, name) }); err != nil {
		return err
	}
	if err := goTest(ctx, name, "rabbitmq", "KLAMM_TEST_RABBITMQ="+url); err != nil {
		return err
	}
	connector := func(own ...string) []string {
		return append(own, "rabbitmq.host=127.0.0.1", fmt.Sprint("rabbitmq.port=", s.port),
			"rabbitmq.username=klamm", "rabbitmq.password=klamm-test")
	}
	p := pipeline{
		suite:      s,
		name:       name,
		sink:       connector("connector.class=RabbitMQSink", "rabbitmq.routing.key="+name),
		source:     connector("connector.class=RabbitMQSource", "rabbitmq.queue="+name, "tasks.max=2"),
		bad:        strings.Repeat("x", 200_000),
		server:     server,
		stopServer: server.Kill,
	}
	return p.run(ctx)
}

func declareQueue(url, name string) error {
	conn, err := amqp.Dial(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	channel, err := conn.Channel()
	if err == nil {
		_, err = channel.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	}
	return err
}

// testSearch also tests the HTTP sink, on OpenSearch's API for single documents.
func (s *suite) testSearch(ctx context.Context, name string) error {
	server, url := s.server(name), "http://klamm:klamm-test@"+s.address()
	defer server.Stop()
	if err := server.Start(); err != nil {
		return err
	}
	err := launcher.Retry(ctx, func() error { return get(ctx, url+"/_cluster/health?wait_for_status=yellow", new(any)) })
	if err != nil {
		return err
	}
	if err := goTest(ctx, name, "search", "KLAMM_TEST_SEARCH="+url); err != nil {
		return err
	}
	// Elasticsearch's process is a launcher, whose server would survive a kill.
	pipelines := []pipeline{{name: name, stopServer: server.Stop, sink: []string{
		"connector.class=ElasticsearchSink", "connection.url=http://" + s.address(),
		"connection.username=klamm", "connection.password=klamm-test",
	}}}
	if name == "opensearch" {
		pipelines = []pipeline{
			{name: name, sink: []string{"connector.class=OpensearchSink", "connection.url=" + url}, stopServer: server.Kill},
			{name: "http", stopServer: server.Kill, sink: []string{
				"connector.class=io.confluent.connect.http.HttpSinkConnector", "http.api.url=" + url + "/${topic}/_doc/${key}",
				"request.method=PUT", "headers=Content-Type:application/json", "tasks.max=3",
			}},
		}
	}
	for _, p := range pipelines {
		p.suite, p.server, p.bad = s, server, `{"_id":"a field of the server"}`
		p.count = func(ctx context.Context) (int, error) {
			var answer struct{ Count int }
			err := errors.Join(get(ctx, url+"/"+p.name+"/_refresh", new(any)), get(ctx, url+"/"+p.name+"/_count", &answer))
			return answer.Count, err
		}
		if err := p.run(ctx); err != nil {
			return fmt.Errorf("pipeline %s: %w", p.name, err)
		}
	}
	return nil
}

func get(ctx context.Context, url string, answer any) error {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(answer)
}
