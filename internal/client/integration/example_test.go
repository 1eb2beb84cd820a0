package integration_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/match"
	"github.com/klamm/klamm/internal/client/records"
)

// connect starts a broker whose topic orders has three records, and connects to it.
func connect(ctx context.Context) (cl *client.Client, stop func()) {
	broker := must(klamm.Start(ctx, klamm.Options{Topics: []klamm.Topic{{Name: "orders"}}}))
	config := must(client.NewConfig(map[string]string{"bootstrap.servers": broker.Addr(), "client.id": "example"}, nil))
	cl = must(config.Connect(ctx))
	for _, value := range []string{`{"total": 20}`, `{"total": 300}`, `{"total": 150}`} {
		must(cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).First())
	}
	return cl, func() {
		cl.Close()
		broker.Close()
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func Example_health() {
	ctx := context.Background()
	cl, stop := connect(ctx)
	defer stop()

	report := must(health.Check(ctx, cl, health.Options{}))
	fmt.Println(report[0].Check, report[0].Status, report[0].Detail)
	fmt.Println(report.Err())
	// Output:
	// brokers ok 1 broker answers
	// <nil>
}

func Example_scan() {
	ctx := context.Background()
	cl, stop := connect(ctx)
	defer stop()

	large := must(match.Pattern{CEL: "json.total > 100.0"}.Compile())
	query := records.Query{Topics: []string{"orders"}, Range: records.Whole()}
	query.Filter = large.Match
	err := records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		fmt.Printf("%d %s\n", r.Offset, r.Value)
		return nil
	})
	fmt.Println(err)
	// Output:
	// 1 {"total": 300}
	// 2 {"total": 150}
	// <nil>
}

// Move a group to the end of a topic and back to the start, explain why it is behind, and undo the second move.
func Example_seek() {
	ctx := context.Background()
	cl, stop := connect(ctx)
	defer stop()

	apply := func(plan groups.Plan) groups.Plan {
		undo, fails := groups.Apply(ctx, cl, plan)
		for _, cause := range must(explain.Group(ctx, cl, "billing")) {
			fmt.Println(plan.Moves[0].From, "to", plan.Moves[0].To, fails, cause.State)
		}
		return undo
	}
	apply(must(groups.PlanSeek(ctx, cl, "billing", groups.Target{End: true, Only: []groups.Selection{{Topic: "orders"}}})))
	undo := apply(must(groups.PlanSeek(ctx, cl, "billing", groups.Target{Start: true})))
	apply(undo)
	// Output:
	// -1 to 3 [] ok
	// 3 to 0 [] stuck
	// 0 to 3 [] ok
}

func Example_failure() {
	ctx := context.Background()
	cl, stop := connect(ctx)
	defer stop()

	_, err := explain.Name(ctx, cl, "partition", "ordres:0")
	f := failure.From(err)
	fmt.Printf("%s: %s\n%s\n", f.Code, f.What, f.Try)
	_, err = groups.PlanSeek(ctx, cl, "billing", groups.Target{})
	fmt.Println(err)
	// Output:
	// K1003: topic ordres not found
	// did you mean orders? klamm topic list
	// the target of group billing does not say where to move it
}
