//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// smoke follows a table through a snapshot, the log, and a change of its columns while the worker is down.
func (r *rig) smoke(ctx context.Context, s *server) error {
	name := "smoke_" + strings.ToLower(rand.Text()[:8]) // the broker may have seen earlier runs
	err := s.exec(ctx, "klamm", "CREATE TABLE items (id int PRIMARY KEY, n text)", "INSERT INTO items VALUES (1, 'a'), (2, 'b')")
	if err != nil {
		return err
	}
	worker, err := r.run(name, s.connector(name, "klamm", "value.converter=org.apache.kafka.connect.json.JsonConverter",
		"value.converter.schemas.enable=false", "tombstones.on.delete=false",
		"topic.creation.default.partitions=1", "topic.creation.default.replication.factor=-1"))
	defer worker.Kill()
	if err != nil {
		return err
	}
	want := []string{
		`r {"id":1,"n":"a"}`, `r {"id":2,"n":"b"}`, `u {"id":2,"n":"c"}`, `d null`, `c {"id":3,"n":"d","price":5}`,
	}
	seen := 0
	err = r.consume(ctx, "^"+name+`\..*\.items$`, func(record *kgo.Record) (bool, error) {
		var event struct {
			Op    string
			After json.RawMessage
		}
		if _ = json.Unmarshal(record.Value, &event); event.Op+" "+string(event.After) != want[seen] {
			return false, fmt.Errorf("offset %d holds %s, where %s belongs", record.Offset, record.Value, want[seen])
		}
		switch seen++; seen {
		case 2:
			return false, s.exec(ctx, "klamm", "UPDATE items SET n = 'c' WHERE id = 2")
		case 3:
			worker.Kill()
			err := s.exec(ctx, "klamm", "DELETE FROM items WHERE id = 1", "ALTER TABLE items ADD price int", "INSERT INTO items VALUES (3, 'd', 5)")
			return false, errors.Join(err, worker.Start())
		}
		return seen == len(want), nil
	})
	if err == nil {
		fmt.Println("ok", s.name)
	}
	return err
}
