package run

import (
	"context"
	"log/slog"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// process is a node with the services beside it.
type process struct {
	cfg      nodeconfig.Config
	host     node.Host
	log      *slog.Logger
	services *beside
	// otherPort is the advice if a port is in use, and otherwise the advice if the node does not start for another reason.
	otherPort, otherwise string
	// announce is called when the node serves clients, before the services start. It may be nil.
	announce func(node.Info)
	// ready is called when the services run too, before the log says so: scripts wait for that line.
	ready func(node.Info)
}

// run runs the node until ctx ends.
func (p *process) run(ctx context.Context) error {
	began := time.Now()
	limitMemory()
	metrics := newRegistry()
	if err := p.services.equip(&p.host, p.cfg, p.log); err != nil {
		return app.StartFailure(err, "the node", p.otherPort, p.otherwise)
	}
	n, err := node.New(p.cfg, p.host, p.log, metrics)
	if err != nil {
		return app.StartFailure(err, "the node", p.otherPort, p.otherwise)
	}
	nodeCtx, stopNode := context.WithCancel(context.WithoutCancel(ctx))
	defer stopNode()
	starting := context.AfterFunc(ctx, stopNode)
	var runErr error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		runErr = n.Run(nodeCtx)
	}()
	select {
	case <-ended:
		if runErr != nil {
			return app.StartFailure(runErr, "the node", p.otherPort, p.otherwise)
		}
		return nil
	case <-n.Ready():
		starting()
	}

	i := n.Info()
	if p.announce != nil {
		p.announce(i)
	}
	p.services.awaitTopic = n.AwaitTopic
	p.services.awaitRestore = n.AwaitRestore
	p.services.hasTopic = n.HasTopic
	p.services.awaitDelayTopics = n.AwaitDelayTopics
	stopServices, err := p.services.start(p.cfg, i, p.log, metrics)
	if err == nil {
		p.ready(i)
		p.logReady(i, began)
		select {
		case <-ctx.Done():
		case <-ended:
		}
	}
	stopServices()
	stopNode()
	<-ended
	if err != nil {
		return err
	}
	if runErr != nil {
		p.log.Error("stopped because of an error", "event", "stopped", "err", runErr)
		return &failure.Error{
			Code: failure.CodeStopped, What: "the node stopped because of an error", Why: runErr.Error(),
			Try: "klamm doctor, and the messages before this one in the log",
		}
	}
	p.log.Info("stopped", "event", "stopped")
	return nil
}

func (p *process) logReady(i node.Info, began time.Time) {
	log := p.log
	for _, e := range p.services.endpoints() {
		log = log.With(e.Name, e.URL)
	}
	log.Info("ready", "event", "ready", "version", app.Version, "cluster_id", i.ClusterID, "node_id", p.cfg.NodeID, "new", i.New,
		"topics", i.Topics, "bytes", i.Bytes, "addr", i.Addr, "ready_ms", i.ReadyIn.Milliseconds(), "process_ms", time.Since(began).Milliseconds())
}
