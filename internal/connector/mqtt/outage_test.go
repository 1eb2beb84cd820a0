package mqtt

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

func outageConfig(login outage.Login, more ...string) map[string]string {
	user := "known"
	if login.WrongPassword {
		user = "stranger"
	}

	// If a connection breaks just as the library publishes or subscribes, that call waits for the whole timeout.
	seconds := int(min(max(login.Timeout, time.Second), 10*time.Second).Seconds())
	return connecttest.Config(append(more, "mqtt.server.uri=tcp://"+login.Address, "mqtt.username="+user,
		fmt.Sprint("mqtt.connect.timeout.seconds=", seconds), fmt.Sprint("mqtt.keepalive.interval.seconds=", seconds))...)
}

func TestTheSinkKeepsTheContractForOutages(t *testing.T) {
	t.Parallel()
	tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site {
		b := newBroker(t, 1)
		published := func() (payloads []string) {
			for _, event := range b.log() {
				if payload, ok := strings.CutPrefix(event, "t="); ok {
					payloads = append(payloads, payload)
				}
			}
			return payloads
		}

		return outage.Site{Server: b.address, Open: func(t *testing.T, login outage.Login) outage.Client {
			s := tasks.Sink{
				Connector: Sink{},
				Config:    outageConfig(login),
				Record:    func(n int) connect.Record { return connect.Record{Topic: "t", Value: strconv.Itoa(n)} },
				Stored:    published,
			}
			return s.Client(t)
		}}
	}})
}

func TestTheSourceKeepsTheContractForOutages(t *testing.T) {
	t.Parallel()
	tasks.Run(t, outage.Subject{Start: func(t *testing.T, _ *outage.Network) outage.Site {
		b := newBroker(t, 100)

		return outage.Site{Server: b.address, Open: func(t *testing.T, login outage.Login) outage.Client {
			s := tasks.Source{
				Connector:   Source{},
				Config:      outageConfig(login, "mqtt.topics=a/#", keyDetectDrops+"=false"),
				Add:         func(n int) { b.enqueue(uint16(n+1), strconv.Itoa(n)) },
				Item:        func(r connect.Record) string { return string(r.Value.([]byte)) },
				AtLeastOnce: true,
			}
			return s.Client(t)
		}}
	}})
}
