//go:build unix

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files
)

// inServerZone names no zone, so a query must see the server's.
func (t *pollTrial) inServerZone() error {
	const zone = "America/New_York"
	if err := t.fillSeasons(zone); err != nil {
		return err
	}

	// MySQL keeps the zone, on which no other trial depends.
	setDefault := t.by("ALTER DATABASE "+t.id+" SET timezone", "SET GLOBAL time_zone", "")
	if err := t.exec("%s = '%s'", setDefault, zone); err != nil {
		return err
	}
	return t.pollHours(zone)
}

func (t *pollTrial) inNamedZone() error {
	zone := t.choose("Europe/Berlin", "Australia/Lord_Howe")
	if err := t.fillSeasons(zone); err != nil {
		return err
	}

	if t.rng.IntN(2) == 0 {
		t.config["db.timezone"] = zone
	} else {
		t.config["connection.url"] += t.by("&options=-c%20TimeZone%3D", "&connectionTimeZone=", "") + zone
	}
	return t.pollHours(zone)
}

// pollHours lets the source's session compute the versions that fillSeasons has stored.
func (t *pollTrial) pollHours(zone string) error {
	start := t.choose("SELECT", "SELECT DISTINCT")
	query := func(hour string) string { return start + " id, " + hour + " AS version, at FROM " + t.id }
	plain := query(t.by("extract(hour FROM at)::int", "HOUR(at)", ""))
	if t.kind != "mysql" {
		return t.startSource(plain)
	}

	// MySQL cannot give both the hours and the points in time. The task must say so, and its advice must work.
	if err := errors.Join(t.startSource(plain+" WHERE id < 0"), t.awaitStatus("CONVERT_TZ")); err != nil {
		return err
	}
	t.pipeline.worker.Log = filepath.Join(t.dir, "advised-worker.log")
	return t.startSource(query("HOUR(CONVERT_TZ(at, @@time_zone, '" + zone + "'))"))
}

// fillSeasons inserts points in time around two changes of a zone's offset. The version of each is its hour in that
// zone.
func (t *pollTrial) fillSeasons(name string) error {
	zone, err := time.LoadLocation(name)
	if err != nil {
		return err
	}
	if err := errors.Join(t.teachZone(zone), t.create(t.by("timestamptz", "timestamp(6)", ""))); err != nil {
		return err
	}

	var rows []string
	first, second := time.Date(2024, time.July, 1, 0, 0, 0, 0, zone).ZoneBounds()
	for _, change := range []time.Time{first, second} {
		for minutes := -70; minutes <= 70; minutes += 10 {
			at := change.Add(time.Duration(minutes) * time.Minute)
			rows = append(rows, fmt.Sprintf("(%d, '%s.25')", at.Hour(), at.UTC().Format(time.DateTime)))
		}
	}
	return t.exec("INSERT INTO %s (version, at) VALUES %s", t.id, strings.Join(rows, ", "))
}

// teachZone fills MySQL's time zone tables, which are empty at first. The name comes last, because the server caches
// a zone.
func (t *pollTrial) teachZone(zone *time.Location) error {
	if isPostgres(t.kind) {
		return nil
	}

	id := crc32.ChecksumIEEE([]byte(zone.String())) >> 8
	var script strings.Builder
	insert := func(table, format string, args ...any) {
		fmt.Fprintf(&script, "INSERT IGNORE INTO mysql.%s VALUES (%s);", table, fmt.Sprintf(format, args...))
	}

	insert("time_zone", "%d, 'N'", id)
	at := time.Date(2010, time.January, 1, 0, 0, 0, 0, zone)
	for i := 0; at.Year() <= time.Now().Year(); i++ {
		_, offset := at.Zone()
		insert("time_zone_transition_type", "%d, %d, %d, %t, ''", id, i%2, offset, at.IsDST())
		insert("time_zone_transition", "%d, %d, %d", id, at.Unix(), i%2)
		_, at = at.ZoneBounds()
	}
	insert("time_zone_name", "'%s', %d", zone, id)
	return t.exec("%s", &script)
}

// turnClockBack writes the readings of a clock whose summers and winters last a few seconds. Only the worker knows
// its zone.
func (t *pollTrial) turnClockBack() error {
	const name = "Iceland" // a name that the servers accept

	data := hurriedZone(time.Now())
	zone, err := time.LoadLocationFromTZData(name, data)
	if err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(filepath.Join(t.dir, name), data, 0o644),
		t.create(t.by("timestamp", "datetime(6)", ""))); err != nil {
		return err
	}

	// A reading does not say which point in time it is.
	t.expected = "SELECT id, version, 0 FROM " + t.id
	t.config["timestamp.column.name"] = "reading"
	t.config["db.timezone"] = name
	t.environment = append(t.environment, "ZONEINFO="+t.dir)
	query := "SELECT id, version, at AS reading FROM " + t.id
	if err := errors.Join(t.startSource(query), t.awaitStatus("RUNNING")); err != nil {
		return err
	}

	for end := time.Now().Add(3 * season); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		reading := time.Now().In(zone).Format(time.DateTime + ".000")
		if err := t.exec("INSERT INTO %s (at) VALUES ('%s')", t.id, reading); err != nil {
			return err
		}
	}
	return nil
}

const season = 4 * time.Second

// hurriedZone returns a zone file, as in RFC 8536, whose clock is three seconds ahead in every other season.
func hurriedZone(start time.Time) []byte {
	const changes, ahead = 200, 3

	data := append([]byte("TZif"), make([]byte, 28)...)
	for _, count := range []uint32{changes, 2, 2} { // transitions, types and bytes of names
		data = binary.BigEndian.AppendUint32(data, count)
	}
	for i := range changes {
		data = binary.BigEndian.AppendUint32(data, uint32(start.Add(time.Duration(i)*season).Unix()))
	}
	for i := range changes {
		data = append(data, byte(i%2))
	}

	data = append(data, 0, 0, 0, 0, 0, 0)
	data = append(data, 0, 0, 0, ahead, 1, 0)
	return append(data, 'X', 0)
}
