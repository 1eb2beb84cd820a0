package api

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestOnlyAClientWithVeryManyProducersIsNamed(t *testing.T) {
	var log bytes.Buffer
	churn := newProducerChurn(slog.New(slog.NewTextHandler(&log, nil)), prometheus.NewRegistry())
	now := time.Unix(1000, 0)
	producer := func(host int, clientID string) {
		remote := &net.TCPAddr{IP: net.IPv4(10, byte(host>>16), byte(host>>8), byte(host))}
		churn.note(&rpc.Call{Conn: &rpc.Conn{Remote: remote}, Header: wire.Header{ClientID: clientID}, Arrived: now})
	}
	warnings := func() int { return strings.Count(log.String(), "event=producer_churn") }

	for i := range 3 * churnLimit {
		producer(2+i, "healthy")
	}
	if warnings() != 0 || len(churn.counts) > churnSources {
		t.Fatalf("%d sources are counted, and the log has %s", len(churn.counts), &log)
	}

	for i := range 3 * churnLimit {
		producer(1, "checkout")
		producer(2+i, "healthy")
	}
	if text := log.String(); warnings() != 1 || !strings.Contains(text, "client_id=checkout") || !strings.Contains(text, "host=10.0.0.1") {
		t.Fatalf("the log has %s", text)
	}

	now = now.Add(churnWindow)
	for range churnLimit {
		producer(1, "checkout")
	}
	if warnings() != 2 {
		t.Errorf("%d warnings after the second window", warnings())
	}
}
