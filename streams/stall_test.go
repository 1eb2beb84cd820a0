package streams_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/streams"
)

// outage makes the application's requests of some kinds fail while it is active.
type outage struct {
	keys         []kmsg.Key
	active, felt atomic.Bool
}

type outageConn struct {
	net.Conn
	*outage
}

func (c outageConn) Write(request []byte) (int, error) {
	if c.active.Load() && slices.Contains(c.keys, kmsg.Key(binary.BigEndian.Uint16(request[4:]))) {
		c.felt.Store(true)
		return 0, net.ErrClosed
	}
	return c.Conn.Write(request)
}

func (b *bubble) prepareOutage(keys ...kmsg.Key) *outage {
	o := &outage{keys: keys}
	b.config.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := b.dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return outageConn{conn, o}, nil
	}
	return o
}

func (b *bubble) awaitStall(text string) {
	b.Helper()
	b.cluster.Until(b, "it has stalled with "+text, func(context.Context) bool { return strings.Contains(b.app.Stall(), text) })
	b.awaitLog("streams_waiting")

	response := httptest.NewRecorder()
	b.app.Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/stall", nil))
	if !strings.Contains(response.Body.String(), `{"stall":"it has no tasks`) {
		b.Errorf("/stall: %d %s", response.Code, response.Body)
	}
}

func (b *bubble) awaitLog(text string) {
	b.Helper()
	b.cluster.Until(b, "it logs "+text, func(context.Context) bool { return strings.Contains(b.log.String(), text) })
}

func TestAnInstanceThatCannotGetItsTasksBackSaysWhy(t *testing.T) {
	for name, c := range map[string]struct {
		keys    []kmsg.Key
		classic bool
		want    string
	}{
		"no metadata":                {keys: []kmsg.Key{kmsg.Metadata}, want: "to list the topics"},
		"no transaction coordinator": {keys: []kmsg.Key{kmsg.EndTxn, kmsg.InitProducerID}, want: "to get a producer id"},
		"no group coordinator":       {keys: []kmsg.Key{kmsg.TxnOffsetCommit, kmsg.StreamsGroupHeartbeat}, want: "to join"},
		"no classic coordinator":     {keys: []kmsg.Key{kmsg.TxnOffsetCommit, kmsg.JoinGroup}, want: "to join", classic: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				outage := b.prepareOutage(c.keys...)
				b.config.ClassicGroup = c.classic
				b.startCopying()
				b.write("in", 0, "before")
				b.expect("before")

				outage.active.Store(true)
				b.write("in", 0, "during")
				b.awaitStall(c.want)

				outage.active.Store(false)
				b.write("in", 0, "after")
				b.expect("after", "during", "before")
				if stall := b.app.Stall(); stall != "" {
					b.Errorf("after the outage: %s", stall)
				}
			})
		})
	}
}

func TestAnInstanceThatCannotStartSaysWhy(t *testing.T) {
	inBubble(t, func(b *bubble) {
		outage := b.prepareOutage(kmsg.ApiVersions)
		outage.active.Store(true)
		b.startCopying()
		b.awaitStall("has no tasks")

		outage.active.Store(false)
		b.write("in", 0, "first")
		b.expect("first")
	})
}

func TestASpareInstanceHasNotStalled(t *testing.T) {
	for _, classic := range []bool{false, true} {
		t.Run(fmt.Sprint("classic=", classic), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.config.ClassicGroup = classic
				b.config.Threads = 1
				b.config.Registerer = nil

				var apps []*streams.App
				for range 3 { // for two partitions
					b.config.StateDir = b.TempDir()
					b.startCopying()
					apps = append(apps, b.app)
				}
				time.Sleep(5 * time.Minute) // of the bubble's clock

				if !slices.ContainsFunc(apps, func(app *streams.App) bool { return len(app.Tasks()) == 0 }) {
					b.Error("every instance has a task")
				}
				for _, app := range apps {
					if stall := app.Stall(); stall != "" || strings.Contains(b.log.String(), "streams_waiting") {
						b.Errorf("the stall is %q, and the log:\n%s", stall, b.log)
					}
				}
			})
		})
	}
}
