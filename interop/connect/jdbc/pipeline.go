//go:build unix

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// steps is in how many parts the rows are inserted: one before the ten faults, and one after each.
const steps = 11

// pipeline copies the table items from one server to another.
type pipeline struct {
	klamm, dir, bootstrap string
	port, rows            int
	seed                  uint64
	from, to              *server
	inserted              int
}

func (p *pipeline) run(ctx context.Context) error {
	brokers, bootstrap, err := launcher.StartThree(ctx, p.klamm, p.dir, p.port,
		"offsets.topic.num.partitions=3", "default.replication.factor=3")
	for _, b := range brokers {
		defer b.Kill()
	}
	if p.bootstrap = bootstrap; err != nil {
		return err
	}
	if _, err := p.from.db.ExecContext(ctx, "CREATE TABLE items (id BIGINT PRIMARY KEY, name TEXT NOT NULL)"); err != nil {
		return err
	}
	source, err := p.startWorker("source", "connector.class=JdbcSource", "connection.url="+p.from.url,
		"table.whitelist=items", "mode=incrementing", "poll.interval.ms=100")
	defer source.Kill()
	if err != nil {
		return err
	}
	sink, err := p.startWorker("sink", "connector.class=JdbcSink", "connection.url="+p.to.url, "topics=items",
		"insert.mode=upsert", "pk.mode=record_value", "pk.fields=id", "auto.create=true",
		"consumer.override.session.timeout.ms=6000", "consumer.override.heartbeat.interval.ms=1000")
	defer sink.Kill()
	if err != nil {
		return err
	}
	// Each fault begins while the last rows are still on their way.
	after := func() error {
		target := p.inserted
		return errors.Join(p.insert(ctx), p.awaitRow(ctx, target+1))
	}
	during := func() error {
		time.Sleep(time.Second)
		return nil
	}
	if err := after(); err != nil {
		return err
	}
	groups := [][]*launcher.Process{{source}, {sink}, brokers, {&p.from.Process}, {&p.to.Process}}
	if err := launcher.Attack(rand.New(rand.NewPCG(p.seed, 1)), during, after, groups...); err != nil {
		return err
	}
	return errors.Join(p.compareTables(ctx), p.checkTopic(ctx))
}

// startWorker starts a standalone worker with one connector.
func (p *pipeline) startWorker(name string, properties ...string) (*launcher.Process, error) {
	path := filepath.Join(p.dir, name)
	worker := &launcher.Process{
		Args: []string{p.klamm, "connect", "run", path + ".properties", "-b", p.bootstrap, "--listen", "", "--timeout", "3m"},
		Log:  path + ".log",
	}
	if err := os.WriteFile(path+".properties", []byte(strings.Join(append(properties, "name="+name), "\n")), 0o600); err != nil {
		return worker, err
	}
	return worker, worker.Start()
}

// insert adds the next part of the rows.
func (p *pipeline) insert(ctx context.Context) error {
	first := p.inserted + 1
	p.inserted = min(p.inserted+(p.rows+steps-1)/steps, p.rows)
	return launcher.Retry(ctx, func() error {
		_, err := p.from.db.ExecContext(ctx,
			"INSERT INTO items SELECT n, md5(n::text) FROM generate_series($1::bigint, $2::bigint) n ON CONFLICT DO NOTHING", first, p.inserted)
		return err
	})
}

func (p *pipeline) awaitRow(ctx context.Context, id int) error {
	return launcher.Retry(ctx, func() error {
		if err := p.to.db.QueryRowContext(ctx, "SELECT id FROM items WHERE id = ?", id).Scan(&id); err != nil {
			return fmt.Errorf("row %d of the target: %w", id, err)
		}
		return nil
	})
}

// compareTables checks that the target has each row, and no other. A row's name follows from its id.
func (p *pipeline) compareTables(ctx context.Context) error {
	if err := p.awaitRow(ctx, p.rows); err != nil {
		return err
	}
	var all, right int
	query := "SELECT count(*), sum(id BETWEEN 1 AND ? AND name = md5(id)) FROM items"
	if err := p.to.db.QueryRowContext(ctx, query, p.rows).Scan(&all, &right); err != nil {
		return err
	}
	if all != p.rows || right != p.rows {
		return fmt.Errorf("the target has %d rows, and %d of the %d right ones", all, right, p.rows)
	}
	return nil
}

// checkTopic checks that the topic has each row once, in order.
func (p *pipeline) checkTopic(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(p.bootstrap, ",")...),
		kgo.ConsumeTopics("items"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	next := 1
	for next <= p.rows && ctx.Err() == nil {
		for _, r := range cl.PollFetches(ctx).Records() {
			if !bytes.Contains(r.Value, fmt.Appendf(nil, `"payload":{"id":%d,`, next)) {
				return fmt.Errorf("offset %d holds %s, where row %d belongs", r.Offset, r.Value, next)
			}
			next++
		}
	}
	if next <= p.rows {
		return fmt.Errorf("the topic ends before row %d", next)
	}
	return nil
}
