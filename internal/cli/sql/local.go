package sql

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// commandReplicas is for a command topic that this process creates. A smaller cluster gets one on each broker.
const commandReplicas = 3

// local is the backend that runs the engine in this process.
type local struct {
	session *engine.Session
	client  *client.Client
	stop    func()
	advised bool // there is no need to say that persistent queries need a server
}

func openLocal(a *app.App, c *cobra.Command, serviceID string) (*local, error) {
	var registry format.Registry
	if found, err := a.Registry(c); err == nil {
		registry = format.NewRegistry(found.Client())
	} else if !app.NoRegistry(err) {
		return nil, err
	}
	cl, err := a.Client(c.Context(), c, kgo.RetryTimeout(a.Timeout()))
	if err != nil {
		return nil, err
	}
	store, log := catalog.Open(cl.Config, serviceID, commandReplicas, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	running.Go(func() { log.Run(ctx) })
	l := &local{client: cl, stop: func() { cancel(); running.Wait() }}
	l.advised = serviceID == engine.DefaultServiceID && a.HasLocalSQLServer()
	l.session = engine.New(engine.Options{Store: store, ServiceID: serviceID}).NewSession(engine.NewCluster(cl, registry))
	l.session.Identify = func(ctx context.Context) (auth.Identity, error) { return acls.Identify(ctx, cl) }
	if url, web, err := a.Worker(c); err == nil { // otherwise the statements about connectors say that there is no worker
		l.session.Connect = engine.Connect{URL: url, Client: web}
	}
	return l, nil
}

func (l *local) Close() {
	l.stop()
	l.client.Close()
}

func (l *local) Execute(ctx context.Context, statement syntax.Text, to sqlclient.Receiver) error {
	limited, cancel := sqlclient.Limit(ctx, statement, l.client.Timeout)
	defer cancel()
	result, err := l.session.Run(limited, statement)
	if err != nil {
		return err
	}
	if err := deliver(ctx, result, to); err != nil {
		return err
	}
	if status, ok := result.(*engine.Status); ok && status.QueryID != "" && !l.advised {
		if l.advised = true; !l.hasServer(limited) {
			to.Say("A SQL server has to run this query. If there is none, start one with: klamm sql serve")
		}
	}
	return nil
}

// hasServer reports whether a server evidently runs the service's queries.
func (l *local) hasServer(ctx context.Context) bool {
	groups, _ := l.client.Admin.ListGroups(ctx, "Stable") // an error is no evidence
	for name := range groups {
		if strings.Contains(name, engine.ApplicationPrefix(l.session.ServiceID)) {
			return true
		}
	}
	return false
}

// deliver passes a result of the engine on. The receiver must not keep the cells of a row.
func deliver(ctx context.Context, result engine.Result, to sqlclient.Receiver) error {
	switch result := result.(type) {
	case *engine.Status:
		sqlclient.Report(result, to)
	case *engine.Query:
		return runQuery(ctx, result, to)
	case *engine.Printout:
		to.Begin(nil, true)
		return result.Run(ctx, to.Line)
	case engine.Listing:
		columns, rows := result.Table()
		if !to.Begin(sqlclient.ColumnsOf(columns), false) {
			return nil
		}
		encoder := rowEncoder{columns: columns}
		for _, values := range rows {
			if err := to.Row(sqlclient.Row{Cells: encoder.cellsOf(values)}); err != nil {
				return err
			}
		}
	}
	return nil
}

// faultInterval is how often a push query repeats the warning about its faults, if there are more.
const faultInterval = 10 * time.Second

func runQuery(ctx context.Context, q *engine.Query, to sqlclient.Receiver) error {
	for _, warning := range q.Warnings {
		to.Warn(warning)
	}
	columns := q.Plan.Fields()
	if !to.Begin(sqlclient.ColumnsOf(columns), q.Plan.Mode == plan.Push) {
		return nil
	}
	var reported string
	var reportedAt time.Time
	reportFaults := func() {
		if faults := q.Faults(); faults != reported {
			reported, reportedAt = faults, time.Now()
			to.Warn(faults)
		}
	}
	defer reportFaults()
	encoder := rowEncoder{columns: columns}
	if q.Plan.Mode != plan.Push {
		rows := newPipe(func(row types.Row) error { return to.Row(sqlclient.Row{Cells: encoder.cellsOf(row)}) })
		_, err := q.Run(ctx, func(c exec.Change) error { return rows.add(c.Row) }, nil)
		return cmp.Or(rows.close(), err)
	}

	_, err := q.Run(ctx, func(c exec.Change) error {
		return to.Row(sqlclient.Row{Cells: encoder.cellsOf(c.Row), Deleted: c.Deleted})
	}, func() error {
		if time.Since(reportedAt) > faultInterval {
			reportFaults()
		}
		return to.Flush()
	})
	return err
}
