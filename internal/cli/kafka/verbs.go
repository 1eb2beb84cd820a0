package kafka

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
)

// verbs are the subcommands of a tool, in the order of its usage. The options of all subcommands are those of the tool.
type verbs []string

// badLine returns the error for a command line that a tool with subcommands cannot parse.
func (r *run) badLine(format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if r.tool.terse {
		return plainf("Command line error: %s. Type --help for help.", text)
	}
	name := cmp.Or(r.tool.called, r.tool.name)
	return plainf("usage: %s [OPTION]... {%s} [OPTION]...\n%s: error: %s", name, strings.Join(r.tool.verbs, ","), name, text)
}

// verb returns the subcommand.
func (r *run) verb() (string, error) {
	switch words := *r.words; {
	case len(words) == 0:
		return "", r.badLine("too few arguments")
	case !slices.Contains(r.tool.verbs, words[0]):
		near := failure.Nearest(words[0], r.tool.verbs)
		if near != "" {
			near = "\n\nDid you mean:\n\t" + near
		}
		return "", r.badLine("invalid choice: '%s' (choose from '%s')%s", words[0], strings.Join(r.tool.verbs, "', '"), near)
	default:
		return words[0], nil
	}
}

// seeds connects to the brokers that the command line names, or to the active one of the controllers.
func (r *run) seeds() error {
	if !r.has("bootstrap-controller") {
		return r.admin()
	}
	if r.has("bootstrap-server") {
		return r.badLine("argument --bootstrap-controller: not allowed with argument --bootstrap-server")
	}
	return r.controller()
}

// controller connects to the active one of the controllers that the command line names. If it is not known, any of them has to
// answer.
func (r *run) controller() error {
	_ = r.flags.Set("bootstrap-server", r.text("bootstrap-controller"))
	if err := r.admin(); err != nil {
		return err
	}
	cluster, err := ask[*kmsg.DescribeClusterResponse](r, r.describeCluster())
	if err != nil {
		return nil // the next request says it
	}
	for _, c := range cluster.Brokers {
		if c.NodeID == cluster.ControllerID {
			r.cl.Close()
			_ = r.flags.Set("bootstrap-server", net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))))
			return r.admin()
		}
	}
	return nil
}

// ask sends a request to the addresses that the command line names, one after the other until one answers. A controller
// cannot be asked in another way, because it has no metadata for clients.
func ask[T kmsg.Response](r *run, req kmsg.Request) (resp T, err error) {
	if !r.has("bootstrap-controller") {
		return answer[T](r.cl.Request(r.ctx, req))
	}
	return askAny[T](r.ctx, r.cl.SeedBrokers(), req)
}

// askAny sends a request to brokers, one after the other until one answers.
func askAny[T kmsg.Response](ctx context.Context, brokers []*kgo.Broker, req kmsg.Request) (resp T, err error) {
	for _, b := range brokers {
		if resp, err = answer[T](b.RetriableRequest(ctx, req)); err == nil {
			break
		}
	}
	return resp, err
}

// answer returns a response as its own type.
func answer[T kmsg.Response](resp kmsg.Response, err error) (T, error) {
	got, _ := resp.(T)
	return got, err
}

// padded returns a table as Kafka's tools print it: each cell is padded to the width of its column, and followed by a tabulator.
func padded(rows [][]string) string {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	var b strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			fmt.Fprintf(&b, "%-*s\t", widths[i], cell)
		}
		b.WriteByte('\n')
	}
	return b.String()
}
