// Rides shows drivers and riders on a live map. Flows connect WebSockets to topics, and a streams application computes the average
// trip time and the demand in each area. The drivers and most riders are simulated; click on the map to call a car yourself.
package main

import (
	"context"
	_ "embed"
	"fmt"
	"log"
	"net/http"
	"time"

	ws "github.com/coder/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/flow/websocket"
	"github.com/klamm/klamm/streams"
)

const driverTopic, riderTopic = "rides-drivers", "rides-riders"

//go:embed map.html
var page []byte

// message is a driver's position, or a rider's request for a car.
type message struct {
	ID string `json:"id"`
	point
	// Status is a driver's: available, pickup or driving.
	Status string `json:"status,omitempty"`
	// Rider is the rider that a driver is fetching or carrying.
	Rider string `json:"rider,omitempty"`
	// TripSeconds is set when a driver has finished a trip.
	TripSeconds float64 `json:"tripSeconds,omitempty"`
}

type record = kafka.Record[string, message]

// trips sums up the finished trips.
type trips struct {
	Count   int64   `json:"count"`
	Seconds float64 `json:"seconds"`
}

func main() {
	demo.Main(func(ctx context.Context, env *demo.Env) error { return run(ctx, env, 100*time.Millisecond) })
}

// run moves the simulated city on at each tick.
func run(ctx context.Context, env *demo.Env, tick time.Duration) error {
	if err := env.CreateTopics(ctx, 2, driverTopic, riderTopic); err != nil {
		return err
	}
	app, err := streams.New(statistics(), env.Config("rides-statistics"))
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(page) })
	mux.Handle("GET /state/", app.Handler())
	mux.Handle("GET /driver-ws", socket(env.Cluster, driverTopic, riderTopic))
	mux.Handle("GET /rider-ws", socket(env.Cluster, riderTopic, driverTopic))
	listener, url, err := demo.Listen()
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return app.Run(ctx) })
	group.Go(func() error { return demo.Serve(ctx, listener, mux) })
	group.Go(func() error { return simulateRiders(ctx, env.Cluster, tick) })
	group.Go(func() error { return simulateDrivers(ctx, env.Cluster, tick) })
	fmt.Fprintln(env.Out, "The map runs until Ctrl-C at", url)
	return group.Wait()
}

// statistics has the stores trips, with its single key "all", and demand, with the requests per square kilometer and half hour.
func statistics() *streams.Builder {
	b := streams.NewBuilder()
	finished := streams.From[string, message](b, driverTopic).Filter(func(_ string, m message) bool { return m.TripSeconds > 0 })
	all := streams.GroupBy(finished, func(string, message) string { return "all" })
	streams.Aggregate(all, func(_ string, m message, t trips) trips {
		return trips{t.Count + 1, t.Seconds + m.TripSeconds}
	}, streams.As("trips"))

	requests := streams.From[string, message](b, riderTopic)
	byArea := streams.GroupBy(requests, func(_ string, m message) string { return fmt.Sprintf("%d,%d", int(m.X), int(m.Y)) })
	streams.Window(byArea, streams.Hopping(30*time.Minute, 5*time.Minute).Grace(time.Minute)).Count(streams.As("demand"))
	return b
}

// socket writes a peer's messages to one topic, and sends it the news of another.
func socket(cluster kafka.Cluster, writes, reads string) http.HandlerFunc {
	// A slow browser misses old positions instead of falling behind.
	news := read(cluster, reads, kafka.SourceOptions[string, message]{FromEnd: true}).Buffer(256, flow.DropOldest)
	checked := func(s flow.Source[message]) flow.Source[message] {
		return s.Filter(func(m message) bool { return m.ID != "" && m.inCity() }).Throttle(20, time.Second)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		conn, err := ws.Accept(w, r, nil)
		if err != nil {
			return // Accept has answered the request.
		}
		if err := websocket.Serve(r.Context(), conn, flow.Via(checked, write(cluster, writes)), news); err != nil && r.Context().Err() == nil {
			log.Printf("%s: %v", r.URL.Path, err)
		}
	}
}

func read(cluster kafka.Cluster, topic string, o kafka.SourceOptions[string, message]) flow.Source[message] {
	return flow.Map(kafka.From(cluster, topic, o), func(r record) message { return r.Value })
}

func write(cluster kafka.Cluster, topic string) flow.Sink[message] {
	keyed := func(s flow.Source[message]) flow.Source[record] {
		return flow.Map(s, func(m message) record { return record{Key: m.ID, Value: m} })
	}
	return flow.Via(keyed, kafka.To(cluster, topic, kafka.SinkOptions[string, message]{}))
}
