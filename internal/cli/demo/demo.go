// Package demo is klamm demo: a broker in memory with sample data and live traffic, for trying commands.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

const (
	// past is how many events the shop has when the demo starts.
	past = 1500
	// pace is the default of --load, in events per second.
	pace = 40
	// segmentBytes is small, because a log frees its memory one segment at a time.
	segmentBytes = "4194304"
)

// Command returns klamm demo. run runs a klamm command that is typed at the prompt.
func Command(a *app.App, run func(ctx context.Context, a *app.App, args []string) int) *cobra.Command {
	c := &cobra.Command{
		Use: "demo [shop]", Short: "Run a broker in memory with live traffic, for trying commands",
		Example: "  klamm demo shop\n  klamm demo shop --load 500 --seed 7\n  klamm demo shop --listen localhost:19092",
		Long: "Run a broker in memory with the data of a made-up shop: topics with live traffic, a consumer group that\n" +
			"lags on purpose, a job queue, a materialized view, and a pipeline from SQLite through Avro to a SQL\n" +
			"query. It prints the address of its console and shows a prompt for klamm commands, and any Kafka\n" +
			"client can connect. Nothing is saved.",
		ValidArgs: []string{"shop"},
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] != "shop" {
				return app.Usage(c, "no demo %q; the only one is shop", args[0])
			}
			return app.AtMostOne(c, args)
		},
	}
	d := demo{app: a, run: run}
	c.Flags().StringVar(&d.listen, "listen", app.DefaultBroker, "host:port to listen on; the host must be a loopback address")
	c.Flags().Uint64Var(&d.seed, "seed", 1, "random seed; the same seed gives the same events")
	load := c.Flags().Int("load", pace, "events per second")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *load < 0 || *load > 1_000_000 {
			return app.Usage(c, "--load %d: must be from 0 to 1000000 events per second", *load)
		}
		d.load.Store(int64(*load))
		return d.main(c.Context())
	}
	return c
}

// demo is one run of klamm demo.
type demo struct {
	app    *app.App
	run    func(ctx context.Context, a *app.App, args []string) int
	listen string
	seed   uint64
	load   atomic.Int64 // events per second

	at       run.Addresses
	happened atomic.Int64 // events since the demo started
}

// main runs the demo until the user ends it.
func (d *demo) main(ctx context.Context) error {
	began := time.Now()
	// The shop also works without its database, as on a file system that is read-only.
	database, noDatabase := openReviews(ctx, newShop(^d.seed, began))
	files := ""
	if noDatabase == nil {
		defer database.close()
		files = database.dir
	}

	// Clients find the admin listener in the node's configuration, so its free port must be known before the node starts.
	admin, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return failure.Wrap(err, "could not open the admin listener of the demo")
	}
	defer admin.Close()

	stop, err := d.start(ctx, files, admin)
	if err != nil {
		return err
	}
	defer d.app.Announce(d.at.Broker, "in memory", "", d.at.Registry, d.at.Connect, d.at.SQL)()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := newShop(d.seed, d.app.Time().Add(-past*50*time.Millisecond))
	if err := d.history(ctx, s); err != nil {
		return errors.Join(failure.Wrap(err, "could not start the demo"), stop())
	}

	var wg sync.WaitGroup
	wg.Go(func() { d.bill(ctx) })
	wg.Go(func() { d.analyze(ctx) })
	wg.Go(func() { d.ship(ctx) })
	wg.Go(func() { d.workOnEmails(ctx) })
	if err := d.prepare(ctx, database); err != nil {
		cancel()
		wg.Wait()
		return errors.Join(failure.Wrap(err, "could not start the demo"), stop())
	}

	// The traffic begins last, so that a high load does not delay the prompt.
	wg.Go(func() { d.trade(ctx, s) })
	wg.Go(func() { d.sendEmails(ctx) })
	if noDatabase == nil {
		wg.Go(func() { d.review(ctx, database) })
	}

	d.block(time.Since(began), noDatabase)
	d.prompt(ctx)
	cancel()
	wg.Wait()
	d.app.Say("  %s; nothing was saved.", humanize.Count(d.happened.Load()+past, "event"))
	return stop()
}

// createTopics creates the topics of the shop.
func createTopics(ctx context.Context, adm *kadm.Client) error {
	for _, t := range []struct {
		partitions int32
		configs    map[string]*string
		names      []string
	}{
		{6, nil, []string{topicOrders, topicClicks}},
		{3, nil, []string{topicPayments}},
		{3, map[string]*string{"cleanup.policy": new("compact")}, []string{topicCustomers, topicInventory}},
		{1, nil, []string{topicReviews}},
		{1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, []string{topicDeadLetters}},
	} {
		created, err := adm.CreateTopics(ctx, t.partitions, 1, t.configs, t.names...)
		if err = cmp.Or(err, created.Error()); err != nil {
			return err
		}
	}
	return nil
}

// start runs a node and its services in memory. They outlast ctx, so that the shop's clients can leave their groups, and end with
// stop. Connectors may use the directory files.
func (d *demo) start(ctx context.Context, files string, admin net.Listener) (stop func() error, err error) {
	cfg, err := nodeconfig.Dev("/memory", d.listen, append(d.settings(files), "admin.listener="+admin.Addr().String()))
	if err != nil {
		return nil, &failure.Error{
			Code: failure.CodeConfig, Class: failure.CodeUsage,
			What: "the demo cannot start with these settings", Why: err.Error(), Try: "klamm demo --help",
		}
	}
	ready, ended := make(chan run.Addresses, 1), make(chan error, 1)
	node := run.Memory{
		Config: cfg, Admin: admin,
		Logger:    slog.New(slog.NewTextHandler(d.app.Err, &slog.HandlerOptions{Level: slog.LevelError})),
		OtherPort: "klamm demo shop --listen " + app.OtherPort(d.listen), Otherwise: "klamm demo shop --help",
		Ready: func(at run.Addresses) { ready <- at },
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	go func() { ended <- node.Run(running, d.app) }()
	stop = func() error {
		cancel()
		return <-ended
	}
	select {
	case d.at = <-ready:
		return stop, nil
	case err := <-ended:
		cancel()
		return nil, err
	case <-ctx.Done():
		return nil, cmp.Or(stop(), ctx.Err())
	}
}

// settings returns the node's configuration. Retention by size bounds the memory, because a demo can run for days.
func (d *demo) settings(files string) []string {
	settings := []string{
		"log.retention.bytes=16777216",
		"log.retention.check.interval.ms=10000",
		"log.segment.delete.delay.ms=1000",
		"log.segment.bytes=" + segmentBytes,
		"offsets.topic.segment.bytes=" + segmentBytes,
		"transaction.state.log.segment.bytes=" + segmentBytes,
		"share.coordinator.state.topic.segment.bytes=" + segmentBytes,
		nodeconfig.KeyServices + "=" + strings.Join(services.Names(), ","),
		nodeconfig.ServicePrefix(services.Connect) + "allowed.paths=" + files,
		nodeconfig.ServicePrefix(services.Console) + "cluster.name=demo",
	}
	if strings.HasSuffix(d.listen, ":0") { // this demo wants no fixed ports
		for _, name := range services.Names() {
			settings = append(settings, nodeconfig.ServicePrefix(name)+"listeners=http://127.0.0.1:0")
		}
	}
	return settings
}

// client returns a client of the demo's broker.
func (d *demo) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(d.at.Broker), kgo.DisableClientMetrics(), kgo.ClientID("shop")}, opts...)...)
}

// connect is like client, for the packages that need a client.Client.
func (d *demo) connect(ctx context.Context, opts ...kgo.Opt) (*client.Client, error) {
	cfg, err := client.NewConfig(map[string]string{"bootstrap.servers": d.at.Broker, "client.id": "shop"}, nil)
	if err != nil {
		return nil, err
	}
	return cfg.Connect(ctx, opts...)
}

// history creates the shop's topics and its queue, and writes its past events and the offsets that the groups have committed.
func (d *demo) history(ctx context.Context, s *shop) error {
	cl, err := d.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := createTopics(ctx, cl.Admin); err != nil {
		return err
	}
	if err := configureShipping(ctx, cl.Client); err != nil {
		return err
	}
	records := s.furnish()
	for range past {
		records = append(records, s.next())
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	if err := commitPastOffsets(ctx, cl.Admin); err != nil {
		return err
	}
	return createEmails(ctx, cl)
}

// trade produces events at the rate of load.
func (d *demo) trade(ctx context.Context, s *shop) {
	cl, err := d.client(kgo.ProducerLinger(5 * time.Millisecond))
	if err != nil {
		return
	}
	defer cl.Close()
	due := 0.0
	const tick = 25 * time.Millisecond
	for client.Sleep(ctx, tick) {
		now := d.app.Time()
		for due += float64(d.load.Load()) * tick.Seconds(); due >= 1; due-- {
			s.clock = now // each event advances it, which at a high load would lead minutes into the future
			r := s.next()
			r.Timestamp = now
			cl.Produce(ctx, r, func(_ *kgo.Record, err error) {
				if err == nil {
					d.happened.Add(1)
				}
			})
		}
		due = math.Min(due, 1)
	}
}

// block prints what the demo has, and what to try. noDatabase is why it has no reviews, or nil.
func (d *demo) block(took time.Duration, noDatabase error) {
	a := d.app
	bold := func(s string) string { return a.Paint(a.Err, "bold", s) }
	a.Say("\n  %s  a temporary broker in memory; nothing is saved.  ready in %d ms\n", bold("klamm demo"), took.Milliseconds())
	a.Say("  Console   %s  open it in a browser", bold(d.at.Console))
	a.Say("  Kafka     %s  any client, no authentication, this machine only", bold(fmt.Sprintf("%-16s", d.at.Broker)))
	a.Say("  Schemas   %s\n  Connect   %s\n  SQL       %s\n", d.at.Registry, d.at.Connect, d.at.SQL)
	a.Say("  Dataset   shop: 5 topics, 3 consumer groups (analytics is slow, reports has stopped), %d events/s of live traffic", d.load.Load())
	a.Say("  Queue     %s has a worker, reminders that are due later, and %d dead jobs", queueEmails, deadEmails)
	a.Say("  View      sales sums up the payments by method, and stays up to date")
	a.Say("  Shipping  the share group %s works through the orders, and leaves a few in %s", groupShipping, topicDeadLetters)
	if noDatabase == nil {
		a.Say("  Pipeline  SQLite → connector shop-reviews → topic reviews in Avro → SQL query → table ratings")
	} else {
		a.Say("  Pipeline  none, because its SQLite database could not be created: %v", noDatabase)
	}
	a.Say("\n  Try:  queue list · queue retry emails · sql 'SELECT * FROM sales'")
	a.Say("        topic list · topic describe orders · tail orders -n 3 · group lag · topic grep payments refused")
	a.Say("        connect list · schema list · sql 'SELECT * FROM ratings' · share redrive shipping · client list")
	a.Say("        or any other klamm command · load 500 · load 0 · help · quit\n")
}

// maxCommand is the size limit of a command line at the prompt.
const maxCommand = 1 << 20

// prompt runs the commands that the user types, until the input ends.
func (d *demo) prompt(ctx context.Context) {
	in := text.NewLines(recordcmd.Interruptible(ctx, d.app.In), maxCommand)
	for {
		if d.app.Interactive() {
			fmt.Fprint(d.app.Err, "demo> ")
		}
		line, err := in.Next()
		if bad, ok := errors.AsType[*text.LineError](err); ok {
			d.app.Say("standard input, %s", bad)
		}
		if err != nil || !d.command(ctx, string(line)) {
			return
		}
	}
}

// command runs one line. It returns false if the demo is to end.
func (d *demo) command(ctx context.Context, line string) bool {
	words, err := split(line)
	switch {
	case err != nil:
		d.app.Say("%s", err)
		return true
	case len(words) == 0:
		return true
	}
	if words[0] == "klamm" && len(words) > 1 {
		words = words[1:]
	}
	switch words[0] {
	case "quit", "exit", "q":
		return false
	case "help", "?":
		d.app.Say("Type a klamm command (topic, group, queue, produce, consume, tail, schema, connect, sql, cluster, ...), or:\n" +
			"load N   produce N events per second\nquit     end the demo; nothing is saved")
		return true
	case "load":
		n, err := strconv.Atoi(strings.TrimSuffix(strings.Join(words[1:], ""), "/s"))
		if err != nil || n < 0 || n > 1_000_000 {
			d.app.Say("load N: N must be from 0 to 1000000 events per second")
			return true
		}
		d.load.Store(int64(n))
		d.app.Say("%d events/s", n)
		return true
	case "demo", "dev", "server":
		d.app.Say("the demo is running already; quit ends it")
		return true
	}
	inner := &app.App{In: strings.NewReader(""), Out: d.app.Out, Err: d.app.Err, Env: d.env, Now: d.app.Now}
	if d.app.Interactive() {
		inner.In = io.MultiReader() // the terminal belongs to the prompt
	}
	inner.SetConnection(d.at.Broker, nil)
	d.run(ctx, inner, append([]string{"klamm"}, words...))
	return true
}

// env is the environment of commands at the prompt. They use the demo's services, even if the user's variables name others.
func (d *demo) env(name string) string {
	own := map[string]string{"KLAMM_REGISTRY": d.at.Registry, "KLAMM_CONNECT": d.at.Connect, "KLAMM_SQL_SERVER": d.at.SQL}
	return cmp.Or(own[name], d.app.Env(name))
}

// split splits a line into words like a shell, with quotes.
func split(line string) (words []string, err error) {
	var word strings.Builder
	quote, begun := rune(0), false
	for _, r := range line {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			quote, begun = r, true
		case r == ' ' || r == '\t':
			if begun {
				words = append(words, word.String())
				word.Reset()
				begun = false
			}
		case r == '#' && !begun:
			return words, nil
		default:
			word.WriteRune(r)
			begun = true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("unclosed quote %c", quote)
	}
	if begun {
		words = append(words, word.String())
	}
	return words, nil
}
