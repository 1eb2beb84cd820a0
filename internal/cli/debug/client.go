package debug

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/admins"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node/admin"
)

// Clients returns klamm client.
func Clients(a *app.App) *cobra.Command {
	return app.Noun("client", "clients", "List the clients that are connected", "  klamm client list\n  klamm client list --watch", clientList(a))
}

// adminFlag adds --admin to a command.
func adminFlag(c *cobra.Command) *string {
	return c.Flags().String("admin", "", "host:port of a node's admin listener (default: ask the brokers)")
}

// clientRow is one connection, with the field names of the admin listener.
type clientRow struct {
	NodeID int32 `json:"node_id"`
	admin.Client
}

// mostClients is the greatest accepted size of a broker's page, in bytes.
const mostClients = 256 << 20

// clientList returns klamm client list.
func clientList(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List connections with their client library, topics and rates", Args: app.Exactly(),
		Long:    "List connections with their client library, topics and rates. Rates are averages over the last\nminute. The data comes from the admin listeners of Klamm nodes (admin.listener).",
		Example: "  klamm client list\n  klamm client list --topic orders\n  klamm client list --watch\n  klamm client list -o wide\n  klamm client list --admin 10.0.0.5:9644 -o json",
	}
	form := app.OutputFlag(c)
	admin := adminFlag(c)
	topic := c.Flags().String("topic", "", "only clients that produce to or consume this topic")
	id := c.Flags().String("client-id", "", "only clients with this client id")
	_ = c.RegisterFlagCompletionFunc("topic", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, _ []string) error {
		rows, done, fails, err := connections(a, c, *admin)
		if err != nil {
			return err
		}
		rows = slices.DeleteFunc(rows, func(r clientRow) bool {
			return *id != "" && r.ClientID != *id || *topic != "" && !slices.Contains(r.TopicsProduced, *topic) && !slices.Contains(r.TopicsFetched, *topic)
		})
		switch {
		case len(rows) > 0 || !form.Human():
			if done == 0 && len(fails) > 0 {
				break
			}
			if err := app.PrintList(a, form, clientRows(rows)); err != nil {
				return err
			}
		case done > 0:
			a.Say("no matching connections")
		}
		return app.Partly(a, done, fails)
	}
	a.Watchable(c)
	return c
}

// connections returns the connections of all brokers, or of the one with the admin listener said. done is the number of
// brokers that answered.
func connections(a *app.App, c *cobra.Command, said string) (rows []clientRow, done int, fails []*failure.Error, err error) {
	ask := func(ctx context.Context, all []admins.Listener) {
		for _, at := range all {
			page, f := clientsOf(ctx, at)
			if f != nil {
				fails = append(fails, f)
				continue
			}
			done++
			rows = append(rows, page...)
		}
	}
	if said != "" {
		// The address is known, so there is no need to ask a broker for it.
		ctx, cancel := context.WithTimeout(c.Context(), a.Timeout())
		defer cancel()
		ask(ctx, []admins.Listener{admins.Named(a.Web(), said)})
	} else {
		err = a.Run(c, func(ctx context.Context, cl *client.Client) error {
			md, err := cl.Admin.BrokerMetadata(ctx)
			if err != nil {
				return failure.Wrap(err, "could not list the brokers")
			}
			ask(ctx, admins.Find(ctx, a.Web(), cl, md.Brokers, md.Cluster, ""))
			return nil
		})
	}
	slices.SortStableFunc(rows, func(x, y clientRow) int {
		return cmp.Or(strings.Compare(x.ClientID, y.ClientID), strings.Compare(x.Address, y.Address))
	})
	return rows, done, fails, err
}

// clientsOf returns the connections of one broker.
func clientsOf(ctx context.Context, at admins.Listener) ([]clientRow, *failure.Error) {
	if at.Err != nil {
		return nil, at.Err
	}
	var b bytes.Buffer
	if err := at.Get(ctx, "/clients", mostClients, &b); err != nil {
		return nil, at.Unreachable(err)
	}
	var page admin.Clients
	if err := json.Unmarshal(b.Bytes(), &page); err != nil {
		return nil, failure.Input(err, "unexpected response from %s://%s/clients", at.Scheme, at.Addr)
	}
	rows := make([]clientRow, len(page.Clients))
	for i, c := range page.Clients {
		rows[i] = clientRow{page.NodeID, c}
		r := &rows[i]
		for _, list := range []*[]string{&r.TopicsProduced, &r.TopicsFetched, &r.Groups} {
			if *list == nil {
				*list = []string{}
			}
		}
	}
	return rows, nil
}

// clientRows returns the list of connections to print.
func clientRows(rows []clientRow) app.List[clientRow] {
	rate := func(get func(clientRow) float64) func(clientRow) string {
		return func(r clientRow) string { return humanize.Bytes(int64(get(r))) + "/s" }
	}
	names := func(l []string) string { return humanize.OrDash(strings.Join(l, ",")) }
	throttled := func(r clientRow) string {
		if r.Throttled {
			return "yes"
		}
		return "-"
	}

	return app.List[clientRow]{
		Items: rows,
		ID:    func(r clientRow) string { return r.Address },
		Columns: []app.Column[clientRow]{
			{Name: "node_id", Wide: true}, {Name: "client_id"}, {Name: "address"}, {Name: "principal"},
			{Name: "library", Text: func(r clientRow) string { return humanize.OrDash(strings.TrimSpace(r.Library + " " + r.Version)) }},
			{Name: "topics", Text: func(r clientRow) string {
				return names(slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.TopicsProduced, r.TopicsFetched)))))
			}},
			{Name: "in", Text: rate(func(r clientRow) float64 { return r.BytesInPerSecond })},
			{Name: "out", Text: rate(func(r clientRow) float64 { return r.BytesOutPerSecond })},
			{Name: "requests", Text: func(r clientRow) string { return fmt.Sprintf("%.1f/s", r.RequestsPerSecond) }},
			{Name: "throttled", Sparse: true, Text: throttled},
			{Name: "produces", Wide: true, Text: func(r clientRow) string { return names(r.TopicsProduced) }},
			{Name: "records_produced", Wide: true},
			{Name: "produced", Wide: true, Text: func(r clientRow) string { return fmt.Sprintf("%.1f/s", r.RecordsProducedPerSecond) }},
			{Name: "fetches", Wide: true, Text: func(r clientRow) string { return names(r.TopicsFetched) }},
			{Name: "records_fetched", Wide: true},
			{Name: "fetched", Wide: true, Text: func(r clientRow) string { return fmt.Sprintf("%.1f/s", r.RecordsFetchedPerSecond) }},
			{Name: "groups", Wide: true, Text: func(r clientRow) string { return names(r.Groups) }},
			{Name: "listener", Wide: true}, {Name: "connected_at", Wide: true, Text: func(r clientRow) string { return r.ConnectedAt.UTC().Format(time.RFC3339) }},
			{Name: "last_request", Wide: true}, {Name: "metrics_series", Wide: true},
		},
	}
}
