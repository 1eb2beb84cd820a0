package api

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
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
	quorum Controller
	// audited says that audit has to know of changes.
	audited bool
	audit   *slog.Logger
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
	if cc.audited && c != nil {
		cc.note(c, by, q, err)
	}
	return response, err
}

// note notes in the audit log who has asked for a change.
func (cc *controllerClient) note(c *rpc.Call, by controller.Asker, q wire.Message, err error) {
	if what := subjects(q); what != nil {
		known, _ := wire.APIOf(q.Key())
		cc.audit.Info("asked the controller for a change", "event", "audit_change", "principal", by.Principal, "remote", fmt.Sprint(c.Conn.Remote), "client_id", by.ClientID, "api", known.Name, "names", what, "error", err)
	}
}

// subjects returns what a request to the controller is about, or nil if it changes nothing that people care about. It never has
// the value of a setting, which may be a secret.
func subjects(q wire.Message) []string {
	names := []string{}
	add := func(name string) { names = append(names, strings.Clone(name)) }
	switch q := q.(type) {
	case *wire.AllocateProducerIdsRequest:
		return nil
	case *wire.CreateTopicsRequest:
		for i := range q.Topics {
			add(q.Topics[i].Name)
		}
	case *wire.DeleteTopicsRequest:
		for i := range q.Topics {
			if t := &q.Topics[i]; t.Name != nil {
				add(*t.Name)
			} else {
				add(t.TopicId.String())
			}
		}
	case *wire.CreatePartitionsRequest:
		for i := range q.Topics {
			add(q.Topics[i].Name)
		}
	case *wire.AlterPartitionReassignmentsRequest:
		for i := range q.Topics {
			add(q.Topics[i].Name)
		}
	case *wire.AlterConfigsRequest:
		for i := range q.Resources {
			add(q.Resources[i].ResourceName)
		}
	case *wire.IncrementalAlterConfigsRequest:
		for i := range q.Resources {
			for k := range q.Resources[i].Configs {
				add(q.Resources[i].ResourceName + " " + q.Resources[i].Configs[k].Name)
			}
		}
	case *wire.CreateAclsRequest:
		for i := range q.Creations {
			e := &q.Creations[i]
			add(fmt.Sprintf("%s %s %s:%s", e.Principal, auth.Operation(e.Operation), auth.ResourceType(e.ResourceType), e.ResourceName))
		}
	case *wire.AlterUserScramCredentialsRequest:
		for i := range q.Upsertions {
			add(q.Upsertions[i].Name)
		}
		for i := range q.Deletions {
			add(q.Deletions[i].Name)
		}
	}
	return names
}
