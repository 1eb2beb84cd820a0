package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/streams"
)

const songTopic, playTopic = "music-songs", "music-plays"

// Song is a song of the catalog.
type Song struct {
	ID     int64  `avro:"id" json:"id"`
	Artist string `avro:"artist" json:"artist"`
	Name   string `avro:"name" json:"name"`
	Genre  string `avro:"genre" json:"genre"`
}

// PlayEvent says that a song was played for a number of milliseconds.
type PlayEvent struct {
	SongID   int64 `avro:"song_id"`
	Duration int64 `avro:"duration"`
}

type entry struct {
	Song
	Plays int64 `json:"plays"`
}

// chart is the five songs with the most plays. It can forget the others because plays only grow.
type chart []entry

// buildCharts adds the stores songs, plays, genre-charts, and charts with its single key "all".
func buildCharts(b *streams.Builder) {
	songs := streams.FromTable[int64, Song](b, songTopic, streams.As("songs"))
	plays := streams.From[string, PlayEvent](b, playTopic).Filter(func(_ string, p PlayEvent) bool { return p.Duration >= 30_000 })
	bySong := streams.SelectKey(plays, func(_ string, p PlayEvent) int64 { return p.SongID })
	played := streams.JoinTable(bySong, songs, func(_ int64, _ PlayEvent, song Song) Song { return song })
	entries := streams.Aggregate(played.GroupByKey(), func(_ int64, song Song, e entry) entry {
		return entry{song, e.Plays + 1}
	}, streams.As("plays"))

	rank := func(store string, keyOf func(entry) string) {
		groups := streams.GroupTableBy(entries, func(_ int64, e entry) (string, entry) { return keyOf(e), e })
		streams.AggregateTable(groups, add, remove, streams.As(store))
	}
	rank("genre-charts", func(e entry) string { return strings.ToLower(e.Genre) })
	rank("charts", func(entry) string { return "all" })
}

func add(_ string, e entry, c chart) chart {
	c = append(slices.Clone(c), e)
	slices.SortFunc(c, func(a, b entry) int { return cmp.Or(cmp.Compare(b.Plays, a.Plays), cmp.Compare(a.ID, b.ID)) })
	return c[:min(len(c), 5)]
}

func remove(_ string, e entry, c chart) chart {
	return slices.DeleteFunc(slices.Clone(c), func(other entry) bool { return other.ID == e.ID })
}
