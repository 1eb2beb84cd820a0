package api

import (
	"cmp"
	"log/slog"
	"net"
	"strconv"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// telemetryAPIs serves the APIs for client metrics (KIP-714).
type telemetryAPIs struct {
	log     *slog.Logger
	clients *telemetry.Manager
	codecs  *record.Codecs
}

// telemetryClient describes the client, and makes sure that the manager learns when its connection ends.
func (api *telemetryAPIs) telemetryClient(c *rpc.Call) telemetry.Client {
	connection := c.Conn.ID
	whenClosed(c.Conn, api, func() { api.clients.Disconnected(connection) })
	who := telemetry.Client{Connection: c.Conn.ID, ID: c.Header.ClientID, Software: cmp.Or(c.Conn.Client.Name, "unknown"), Version: cmp.Or(c.Conn.Client.Version, "unknown"),
		Principal: c.Conn.Principal.String(), Address: hostOf(c.Conn.Remote)}
	if tcp, ok := c.Conn.Remote.(*net.TCPAddr); ok {
		who.Port = strconv.Itoa(tcp.Port)
	}
	return who
}

// hostOf returns the IP address of a, or "".
func hostOf(a net.Addr) string {
	if t, ok := a.(*net.TCPAddr); ok {
		return t.IP.String()
	}
	return ""
}

// getTelemetrySubscriptions returns which metrics the client should push, and how often.
func (api *telemetryAPIs) getTelemetrySubscriptions(c *rpc.Call, q *wire.GetTelemetrySubscriptionsRequest, _ *rpc.Reply) wire.Message {
	a := wire.NewGetTelemetrySubscriptionsResponse()
	t, err := api.clients.Ask(q.ClientInstanceId, api.telemetryClient(c), c.Arrived)
	if err != nil {
		a.ErrorCode = int16(code.Of(err))
		return a
	}
	a.ClientInstanceId, a.SubscriptionId, a.RequestedMetrics = t.Instance, t.Subscription, t.Metrics
	a.PushIntervalMs, a.TelemetryMaxBytes = int32(t.Interval.Milliseconds()), int32(api.clients.MaxBytes())
	a.AcceptedCompressionTypes, a.DeltaTemporality = telemetry.Accepted(), true
	return a
}

// pushTelemetry stores a client's metrics.
func (api *telemetryAPIs) pushTelemetry(c *rpc.Call, q *wire.PushTelemetryRequest, _ *rpc.Reply) wire.Message {
	a := wire.NewPushTelemetryResponse()
	who := api.telemetryClient(c)
	p := telemetry.Push{Instance: q.ClientInstanceId, Subscription: q.SubscriptionId, Terminating: q.Terminating, Compression: q.CompressionType, Size: len(q.Metrics)}
	err := api.clients.Admit(p, who, c.Arrived)
	if err == nil {
		err = api.keepTelemetry(c, p, who, q.Metrics)
		api.clients.Settle(p, err)
	}
	if err != nil {
		a.ErrorCode = int16(code.Of(err))
		api.log.Debug("client metrics refused", "event", "telemetry_refused", "client_id", c.Header.ClientID, "remote", c.Conn.Remote, "error", err)
	}
	return a
}

// keepTelemetry decompresses and stores the metrics of a push.
func (api *telemetryAPIs) keepTelemetry(c *rpc.Call, p telemetry.Push, who telemetry.Client, metrics []byte) error {
	if len(metrics) == 0 {
		return nil
	}
	const magic = 2 // selects the LZ4 frame format
	plain, err := api.codecs.Decompress(metrics, record.Codec(p.Compression), magic, api.clients.MaxBytes())
	switch code.Of(err) {
	case code.None:
	case code.MessageTooLarge:
		return code.Errorf(code.TelemetryTooLarge, "the metrics decompress to more than telemetry.max.bytes (%d); push fewer metrics, or increase the limit", api.clients.MaxBytes())
	default:
		return code.Errorf(code.InvalidRecord, "cannot decompress the metrics: %v", err)
	}
	defer plain.Release()
	return api.clients.Keep(p, who, plain.Bytes(), c.Arrived)
}
