package rabbitmq

import (
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

func outageConfig(login outage.Login, more ...string) map[string]string {
	host, port, _ := net.SplitHostPort(login.Address)
	millis := login.Timeout.Milliseconds()

	return connecttest.Config(append(more, "rabbitmq.host="+host, "rabbitmq.port="+port, "rabbitmq.password="+login.Password("guest"),
		fmt.Sprint("rabbitmq.connection.timeout.ms=", millis), fmt.Sprint("rabbitmq.publish.ack.timeout=", millis),
		fmt.Sprint("rabbitmq.requested.heartbeat.seconds=", int(max(login.Timeout, time.Second).Seconds())))...)
}

func TestTheSinkKeepsTheContractForOutages(t *testing.T) {
	t.Parallel()
	tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site {
		server := newServer(t)

		return outage.Site{Server: server.hostPort, Open: func(t *testing.T, login outage.Login) outage.Client {
			s := tasks.Sink{
				Connector: Sink{},
				Config:    outageConfig(login, "rabbitmq.exchange=e", "rabbitmq.routing.key=k"),
				Record:    func(n int) connect.Record { return connect.Record{Topic: "t", Value: strconv.Itoa(n)} },
				Stored:    server.messages,
			}
			return s.Client(t)
		}}
	}})
}

func TestTheSourceKeepsTheContractForOutages(t *testing.T) {
	t.Parallel()
	tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site {
		server := newServer(t)

		return outage.Site{Server: server.hostPort, Open: func(t *testing.T, login outage.Login) outage.Client {
			s := tasks.Source{
				Connector:   Source{},
				Config:      outageConfig(login, "kafka.topic=t", "rabbitmq.queue=q"),
				Add:         func(n int) { server.enqueue(strconv.Itoa(n)) },
				Item:        func(r connect.Record) string { return string(r.Value.([]byte)) },
				AtLeastOnce: true,
			}
			return s.Client(t)
		}}
	}})
}
