package demo

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"modernc.org/sqlite"
)

const (
	// pastReviews is how many reviews the database has when the demo starts.
	pastReviews = 120
	// keptReviews bounds the database, because a demo can run for days.
	keptReviews = 10_000
	// eventsPerReview is how many of the shop's events happen for each review.
	eventsPerReview = 40
)

const createReviews = `CREATE TABLE reviews (
	id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL,
	sku TEXT NOT NULL,
	customer_id TEXT NOT NULL,
	stars INTEGER NOT NULL,
	comment TEXT
)`

// reviews is the shop's SQLite database, in which customers rate products. A connector copies it to a topic.
type reviews struct {
	dir  string // temporary
	db   *sql.DB
	shop *shop // a random source of its own, so that reviews do not change the other events of a seed
}

// openReviews creates the database in a temporary directory. The caller must call close.
func openReviews(ctx context.Context, s *shop) (*reviews, error) {
	dir, err := os.MkdirTemp("", "klamm-demo-")
	if err != nil {
		return nil, err
	}
	r := &reviews{dir: dir, shop: s}
	file := url.URL{
		Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(r.path()), "/"),
		RawQuery: "_pragma=busy_timeout(10000)&_pragma=synchronous(off)",
	}
	connector, err := sqlite.NewConnector(file.String())
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	r.db = sql.OpenDB(connector)
	if _, err = r.db.ExecContext(ctx, createReviews); err == nil {
		err = r.write(ctx, pastReviews)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *reviews) path() string { return filepath.Join(r.dir, "shop.db") }

// write adds n reviews, and deletes old ones.
func (r *reviews) write(ctx context.Context, n int) error {
	tx, err := r.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // it fails after the commit
	for range n {
		v := r.shop.review()
		const insert = "INSERT INTO reviews (sku, customer_id, stars, comment) VALUES (?, ?, ?, nullif(?, ''))"
		if _, err := tx.ExecContext(ctx, insert, v.sku, v.customer, v.stars, v.comment); err != nil {
			return err
		}
	}
	if _, err := tx.ExecContext(ctx, fmt.Sprint("DELETE FROM reviews WHERE id <= last_insert_rowid() - ", keptReviews)); err != nil {
		return err
	}
	return tx.Commit()
}

// close deletes the database.
func (r *reviews) close() {
	_ = r.db.Close()
	_ = os.RemoveAll(r.dir)
}
