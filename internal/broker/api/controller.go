package api

import (
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Controller is the cluster's active controller, wherever it runs.
type Controller interface {
	// Ask returns the controller's response, and the metadata offset that the response is based on.
	Ask(ctx context.Context, by controller.Asker, q wire.Message) (response wire.Message, at int64, err error)
	// Leader returns the node id and the epoch of the controller; ok is false when none is known.
	Leader() (id, epoch int32, ok bool)
}

// Feed is this broker's view of the cluster's metadata.
type Feed interface {
	// Image returns the latest metadata.
	Image() *metadata.Image
	// Reached waits until this broker has applied the metadata up to offset.
	Reached(ctx context.Context, offset int64) error
}

// controllerClient sends requests to the controller on behalf of clients.
type controllerClient struct {
	Controller
	feed   Feed
	nodeID int32
	// direct are the names of the listeners on which clients reach the controller itself.
	direct []string
	// quorum is the controller of this node, or nil. It knows at once when the leader has failed.
	quorum  Controller
	auditor *auditor
}

// broker returns which of some brokers clients are told is the controller. All brokers pass requests on to it. While there is
// none, or if it is no broker, clients get this one, which certainly answers.
func (cc *controllerClient) broker(ids []int32) int32 {
	who := cc.Controller
	if cc.quorum != nil {
		who = cc.quorum
	}
	if id, _, ok := who.Leader(); ok && slices.Contains(ids, id) {
		return id
	}
	if len(ids) > 0 && !slices.Contains(ids, cc.nodeID) {
		return ids[0]
	}
	return cc.nodeID
}

// ask returns the controller's response once this broker has applied what the response is based on, so that
// clients read their own writes. c is nil if the broker asks for itself.
func (cc *controllerClient) ask(ctx context.Context, c *rpc.Call, q wire.Message) (wire.Message, error) {
	by := controller.Asker{Broker: cc.nodeID}
	_, by.Version = q.Versions()
	if c != nil {
		if q.Key() == c.Header.Key {
			by.Version = c.Header.Version
		}
		if slices.Contains(cc.direct, c.Conn.Listener) {
			by.Broker = controller.AnyReceiver
		}
		by.Principal, by.ClientID, by.Address = c.Conn.Principal.String(), strings.Clone(c.Header.ClientID), hostOf(c.Conn.Remote)
	}
	response, at, err := cc.Ask(ctx, by, q)
	if err == nil {
		err = cc.feed.Reached(ctx, at)
	}
	if create, ok := q.(*wire.CreateTopicsRequest); ok && c != nil && c.Header.Key != keyCreateTopics {
		cc.auditor.created(c, create, response)
	}
	return response, err
}
