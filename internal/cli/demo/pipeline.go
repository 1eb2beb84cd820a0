package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/client"
)

// firstReviewSchema is from the time before reviews had comments. The connector registers the second version.
const firstReviewSchema = `{"type": "record", "name": "reviews", "fields": [
	{"name": "id", "type": "long"},
	{"name": "sku", "type": "string"},
	{"name": "customer_id", "type": "string"},
	{"name": "stars", "type": "long"}
]}`

// statements keep the average rating of each product in a table.
const statements = `SET 'auto.offset.reset'='earliest';
CREATE STREAM reviews (id BIGINT, sku STRING, customer_id STRING, stars BIGINT, comment STRING)
  WITH (KAFKA_TOPIC='reviews', VALUE_FORMAT='AVRO');
CREATE TABLE ratings WITH (KAFKA_TOPIC='ratings') AS
  SELECT sku, COUNT(*) AS reviews, ROUND(AVG(stars), 2) AS stars FROM reviews GROUP BY sku;`

// startPipeline has a connector copy the reviews from SQLite to a topic as Avro, and a persistent query turn them into ratings.
func (d *demo) startPipeline(ctx context.Context, r *reviews) error {
	versions := d.at.Registry + "/subjects/" + topicReviews + "-value/versions"
	if err := post(ctx, versions, map[string]any{"schema": firstReviewSchema}, nil); err != nil {
		return err
	}
	err := post(ctx, d.at.Connect+"/connectors", map[string]any{"name": "shop-reviews", "config": map[string]string{
		"connector.class":                     "JdbcSource",
		"connection.url":                      "jdbc:sqlite:" + r.path(),
		"table.whitelist":                     topicReviews,
		"mode":                                "incrementing",
		"poll.interval.ms":                    "1000",
		"key.converter":                       "StringConverter",
		"value.converter":                     "AvroConverter",
		"value.converter.schema.registry.url": d.at.Registry,
	}}, nil)
	if err != nil {
		return err
	}
	return d.execute(ctx, statements)
}

// hasRatings reports whether the table counts all past reviews.
func (d *demo) hasRatings(ctx context.Context) (bool, error) {
	var answer []struct{ Row struct{ Columns []int } }
	if err := post(ctx, d.at.SQL+"/query", map[string]any{"ksql": "SELECT reviews FROM ratings;"}, &answer); err != nil {
		return false, err
	}

	counted := 0
	for _, item := range answer {
		if len(item.Row.Columns) > 0 { // the header has none
			counted += item.Row.Columns[0]
		}
	}
	return counted >= pastReviews, nil
}

// execute runs statements on the demo's SQL server.
func (d *demo) execute(ctx context.Context, script string) error {
	return post(ctx, d.at.SQL+"/ksql", map[string]any{"ksql": script}, nil)
}

// review writes reviews in proportion to the load.
func (d *demo) review(ctx context.Context, r *reviews) {
	const mostPerSecond = 1000
	for due := int64(0); client.Sleep(ctx, time.Second); due %= eventsPerReview {
		if due += d.load.Load(); due < eventsPerReview {
			continue
		}
		if err := r.write(ctx, int(min(due/eventsPerReview, mostPerSecond))); err != nil {
			if ctx.Err() == nil {
				d.app.Say("warning: there are no further reviews, because writing to %s failed: %v", r.path(), err)
			}
			return
		}
	}
}

// post sends JSON to one of the demo's services, and decodes the response into answer unless that is nil.
func post(ctx context.Context, url string, body map[string]any, answer any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(data))
	if err != nil {
		return err
	}
	q.Header.Set("Content-Type", "application/json")
	q.Close = true
	a, err := http.DefaultClient.Do(q)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	said, err := io.ReadAll(io.LimitReader(a.Body, 1<<16))
	if a.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s answered %s: %s", url, a.Status, bytes.TrimSpace(said))
	}
	if err != nil || answer == nil {
		return err
	}
	return json.Unmarshal(said, answer)
}
