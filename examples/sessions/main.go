// Sessions counts the songs that each listener plays without a pause of more than half an hour. The plays are Avro. One of them
// arrives late and joins two sessions.
//
// The plays span hours, so a second run would be late for the first one's windows. Each run therefore has its own topics.
package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/streams"
)

// PlayEvent says that a song was played for a number of milliseconds.
type PlayEvent struct {
	SongID   int64 `avro:"song_id"`
	Duration int64 `avro:"duration"`
}

func main() { demo.Main(run) }

func countSessions(plays streams.Stream[string, PlayEvent]) streams.Table[streams.Windowed[string], int64] {
	sessions := streams.Sessions(30 * time.Minute).Grace(time.Hour)
	return streams.Window(plays.GroupByKey(), sessions).Count(streams.As("plays-per-session"))
}

func run(ctx context.Context, env *demo.Env) error {
	id := fmt.Sprint("sessions-", time.Now().UnixMilli())
	input, output := id+"-plays", id+"-counts"
	registry, err := env.Registry(ctx)
	if err != nil {
		return err
	}
	if err := env.CreateTopics(ctx, 1, input, output); err != nil {
		return err
	}
	events, err := avro.New[PlayEvent](registry, avro.Options{Namespace: "klamm.examples"})
	if err != nil {
		return err
	}

	start := time.Now().Add(-2 * time.Hour).Truncate(time.Minute)
	play := func(listener string, minute time.Duration) kafka.Record[string, PlayEvent] {
		event := PlayEvent{SongID: 1, Duration: 180_000}
		return kafka.Record[string, PlayEvent]{Key: listener, Value: event, Time: start.Add(minute * time.Minute)}
	}
	plays := flow.Of(
		play("ann", 0), play("bob", 3), play("eve", 6),
		play("bob", 30), play("ann", 40), play("eve", 60),
		play("ann", 20), // connects her two sessions
		play("eve", 66), play("bob", 90),
	)
	if err := plays.To(ctx, kafka.To(env.Cluster, input, kafka.SinkOptions[string, PlayEvent]{Values: events})); err != nil {
		return err
	}

	b := streams.NewBuilder()
	streams.UseSerde(b, events)
	updates := countSessions(streams.From[string, PlayEvent](b, input)).ToStream()
	named := streams.SelectKey(updates, func(session streams.Windowed[string], _ int64) string {
		return fmt.Sprintf("%s, minutes %.0f to %.0f", session.Key, session.Start.Sub(start).Minutes(), session.End.Sub(start).Minutes())
	})
	latest := map[string]int64{} // A bounded application has one thread.
	named.Peek(func(session string, plays int64) { latest[session] = plays }).To(output)
	if err := env.RunBounded(ctx, id, b); err != nil {
		return err
	}
	for _, session := range slices.Sorted(maps.Keys(latest)) {
		// A session that has grown into another is deleted with a null, which Peek shows as 0.
		if latest[session] > 0 {
			fmt.Fprintf(env.Out, "%s: %d played\n", session, latest[session])
		}
	}
	return nil
}
