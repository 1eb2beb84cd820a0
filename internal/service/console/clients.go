package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/admins"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/process/budget"
)

// maxClientsBytes limits a node's list of connections. That is enough for about 15,000 of them.
const maxClientsBytes = 16 << 20

func clientRoutes() []route { return []route{{"GET /clients", reads, listClients}} }

// connection is the part of an admin listener's page /clients that the console shows.
type connection struct {
	Node        int32    `json:"node_id"`
	Connection  uint64   `json:"connection"`
	ClientID    string   `json:"client_id"`
	Address     string   `json:"address"`
	Principal   string   `json:"principal"`
	Library     string   `json:"library"`
	Version     string   `json:"version"`
	LastRequest string   `json:"last_request"`
	Requests    float64  `json:"requests_per_second"`
	In          float64  `json:"bytes_in_per_second"`
	Out         float64  `json:"bytes_out_per_second"`
	Produces    []string `json:"topics_produced"`
	Fetches     []string `json:"topics_fetched"`
	Groups      []string `json:"groups"`
	Throttled   bool     `json:"throttled"`
}

// listClients asks the admin listeners, which may need no login. Only a user who may read the brokers' configuration learns
// their addresses, so nobody else gets the list.
func listClients(q *request) (any, error) {
	cluster, err := health.Describe(q.ctx, q.client, false)
	if err != nil {
		return nil, err
	}
	meta, err := q.client.Admin.BrokerMetadata(q.ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the brokers")
	}

	var all []connection
	var fails []*failure.Error
	listeners := admins.Find(q.ctx, q.client.Config.HTTPClient(), q.client, meta.Brokers, meta.Cluster, "")
	for _, at := range listeners {
		found, err := connectionsOf(q, at)
		if err != nil {
			fails = append(fails, failure.From(err))
		}
		all = append(all, found...)
	}
	if len(fails) > 0 && len(fails) == len(listeners) {
		return nil, asPermanent(fails[0])
	}

	all = slices.DeleteFunc(all, func(c connection) bool {
		names := []string{c.ClientID, c.Address, c.Principal, c.Library + " " + c.Version}
		return q.query.Has("throttled") && !c.Throttled || !q.matches(slices.Concat(names, c.Produces, c.Fetches, c.Groups)...)
	})
	sortConnections(all, q.query.Get("sort"))
	page, err := paginate(q, all)

	result := partialList{list: list{page, len(all)}}
	for _, f := range fails {
		result.Notes = append(result.Notes, f.What+", so its clients are missing")
	}
	if down := cluster.Down(); len(down) > 0 {
		result.Notes = append(result.Notes, humanize.Numbered("node", down)+humanize.Pick(len(down), " is", " are")+" down")
	}
	return result, err
}

// asPermanent keeps the page from taking an admin listener on another machine's loopback address for an outage.
func asPermanent(f *failure.Error) error {
	if f.Code == failure.CodeUnreachable {
		f.Code, f.Try = failure.CodeNotHere, "set admin.listener to an address that the console can reach"
	}

	return f
}

func connectionsOf(q *request, at admins.Listener) ([]connection, error) {
	if at.Err != nil {
		return nil, at.Err
	}

	ctx, account := budget.Scope(q.ctx)
	defer account.Close()
	if err := account.Charge("a list of clients", maxClientsBytes); err != nil {
		return nil, err
	}

	var text bytes.Buffer
	if err := at.Get(ctx, "/clients", maxClientsBytes, &text); err != nil {
		return nil, at.Unreachable(err)
	}
	if err := budget.FromContext(q.ctx).Charge("the clients", int64(text.Len())); err != nil {
		return nil, err
	}

	var page struct{ Clients []connection }
	if err := json.Unmarshal(text.Bytes(), &page); err != nil {
		return nil, failure.Input(err, "the admin listener of broker %d sent an unexpected answer", at.Node)
	}
	for i := range page.Clients {
		page.Clients[i].Node = at.Node
	}
	return page.Clients, nil
}

func sortConnections(all []connection, by string) {
	column, descending := strings.CutPrefix(by, "-")
	slices.SortStableFunc(all, func(x, y connection) int {
		order := map[string]int{
			"in":       cmp.Compare(x.In, y.In),
			"out":      cmp.Compare(x.Out, y.Out),
			"requests": cmp.Compare(x.Requests, y.Requests),
		}[column]
		return directed(cmp.Or(order, strings.Compare(x.ClientID, y.ClientID)), descending)
	})
}
