package coordinator

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// RouterConfig is what a Router needs. All fields must be set.
type RouterConfig struct {
	// NodeID is this broker's id, and Replicas are its partitions.
	NodeID   int32
	Replicas *replica.Set
	// Image returns the cluster as this broker knows it.
	Image func() *metadata.Image
	// Call makes a request to a broker over the network.
	Call func(ctx context.Context, node int32, q wire.Message) (wire.Message, error)
	// Ask makes a request to the controller, and returns once Image has the result.
	Ask func(ctx context.Context, q wire.Message) (wire.Message, error)
	// Keys are all configuration keys, and Static the values from the configuration file.
	Keys   *config.Set
	Static map[string]string
	Logger *slog.Logger
}

// Router carries requests between coordinators and partitions, on this broker or another one: the markers that end a transaction,
// the partitions that join one, and the state of share groups. It creates a coordinator's topic when that is first needed.
type Router struct {
	cfg          RouterConfig
	groups       *Groups
	transactions *Transactions
	shares       *Shares
	shareBatches shareBatcher
	watchdog     *Watchdog
	// uncreated is why a topic could not be created the last time. Clients ask again and again, and each reason is logged once.
	uncreated atomic.Pointer[string]
}

// NewRouter returns a router without coordinators. They are created with its Send, and then given to Connect.
func NewRouter(cfg RouterConfig) *Router { return &Router{cfg: cfg} }

// Connect gives the router this broker's coordinators. Call it before any of them runs.
func (r *Router) Connect(groups *Groups, transactions *Transactions, shares *Shares) {
	r.groups, r.transactions, r.shares = groups, transactions, shares
}

// SetWatchdog gives the router this broker's watchdog. Call it before the broker serves requests.
func (r *Router) SetWatchdog(w *Watchdog) { r.watchdog = w }

// Send makes a request to a broker. Markers and questions about transactions reach this broker without a connection. A request about
// the state of share groups goes to the brokers that keep it, whatever node is.
func (r *Router) Send(ctx context.Context, node int32, q wire.Message) (wire.Message, error) {
	switch q := q.(type) {
	case *wire.InitializeShareGroupStateRequest, *wire.ReadShareGroupStateRequest, *wire.WriteShareGroupStateRequest,
		*wire.DeleteShareGroupStateRequest, *wire.ReadShareGroupStateSummaryRequest:
		return r.ShareState(ctx, q), nil
	case *wire.WriteTxnMarkersRequest:
		if node == r.cfg.NodeID {
			return r.WriteMarkers(ctx, q, code.None), nil
		}
	case *wire.FindTransactionsRequest:
		if node == r.cfg.NodeID {
			return r.transactions.Find(ctx, q), nil
		}
	}
	return r.cfg.Call(ctx, node, q)
}
