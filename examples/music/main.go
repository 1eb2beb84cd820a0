// Music computes charts from songs and plays in Avro. Two processes share the work, and each answers for all charts over HTTP. Then
// one is killed, and the other takes over its state. It keeps playing songs and serving charts until you interrupt it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
)

var catalog = []Song{
	{1, "The Offsets", "Commit to Me", "Punk"},
	{2, "MC Replica", "In Sync", "Hip Hop"},
	{3, "The Offsets", "Out of Range", "Punk"},
	{4, "Lil Lag", "Catching Up", "Hip Hop"},
	{5, "Dead Letters", "Poison Pill", "Punk"},
	{6, "MC Replica", "Follow the Leader", "Hip Hop"},
	{7, "Dead Letters", "Tombstone", "Punk"},
}

type play = kafka.Record[string, PlayEvent]

// station runs the instances and plays the songs.
type station struct {
	*demo.Env
	songs serde.Serde[Song]
	plays serde.Serde[PlayEvent]
}

var isInstance = flag.Bool("instance", false, "only run one instance, until standard input closes")

func main() { demo.Main(run) }

func run(ctx context.Context, env *demo.Env) error {
	registry, err := env.Registry(ctx)
	if err != nil {
		return err
	}
	songs, songErr := avro.New[Song](registry, avro.Options{Namespace: "klamm.examples"})
	plays, playErr := avro.New[PlayEvent](registry, avro.Options{Namespace: "klamm.examples"})
	if err := errors.Join(songErr, playErr); err != nil {
		return err
	}
	s := station{env, songs, plays}
	if *isInstance {
		return s.serveCharts(ctx)
	}
	if err := env.CreateTopics(ctx, 4, songTopic, playTopic); err != nil {
		return err
	}
	if err := env.ShortenSessionTimeout(ctx, applicationID); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.broadcast(ctx, group) })
	return group.Wait()
}

func (s station) broadcast(ctx context.Context, group *errgroup.Group) error {
	records := flow.Map(flow.Of(catalog...), func(song Song) kafka.Record[int64, Song] {
		return kafka.Record[int64, Song]{Key: song.ID, Value: song}
	})
	if err := records.To(ctx, kafka.To(s.Cluster, songTopic, kafka.SinkOptions[int64, Song]{Values: s.songs})); err != nil {
		return err
	}
	first, err := s.startInstance(ctx, group)
	if err != nil {
		return err
	}
	second, err := s.startInstance(ctx, group)
	if err != nil {
		return err
	}

	speaker := kafka.To(s.Cluster, playTopic, kafka.SinkOptions[string, PlayEvent]{Values: s.plays})
	if err := flow.Of(round()...).To(ctx, speaker); err != nil {
		return err
	}
	if err := errors.Join(s.show(ctx, "first", first.url, 1), s.show(ctx, "second", second.url, 1)); err != nil {
		return err
	}
	if err := first.kill(); err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "The first instance has ended (%s). The second takes over when the first one's session times out.\n",
		first.cmd.ProcessState)
	fmt.Fprintln(s.Out, "Playing everything again.")
	if err := flow.Of(round()...).To(ctx, speaker); err != nil {
		return err
	}
	if err := s.show(ctx, "second", second.url, 2); err != nil {
		return err
	}

	fmt.Fprintf(s.Out, "Still playing until Ctrl-C. Try /state/charts/all, /state/genre-charts/punk or /state/songs/1 at %s\n", second.url)
	for {
		if err := flow.Of(round()...).Throttle(1, 100*time.Millisecond).To(ctx, speaker); err != nil {
			return err
		}
	}
}

// round plays the first song seven times, the second six times, and so on. The last is also skipped often, which does not count.
func round() []play {
	var plays []play
	for i, song := range catalog {
		plays = append(plays, slices.Repeat([]play{{Key: "uk", Value: PlayEvent{song.ID, 60_000}}}, len(catalog)-i)...)
		plays = append(plays, play{Key: "uk", Value: PlayEvent{7, 2_000}})
	}
	return plays
}

// show prints an instance's top five as soon as they include a number of rounds.
func (s station) show(ctx context.Context, name, url string, rounds int64) error {
	rows, err := demo.Poll(ctx, url+"/state/charts/all", func(rows []struct{ Value chart }) bool {
		var total int64
		for _, e := range rows[0].Value {
			total += e.Plays
		}
		return total >= rounds*(7+6+5+4+3)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Top five from the %s instance:\n", name)
	for _, e := range rows[0].Value {
		fmt.Fprintf(s.Out, "%4d  %s: %s\n", e.Plays, e.Artist, e.Name)
	}
	return nil
}
