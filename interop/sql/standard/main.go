// Sql-standard runs seeded queries in the standard dialect and on PostgreSQL, both over the Postgres protocol. It
// compares the names and types of their columns, their rows in text or binary, and the codes of their errors. The
// topics are in memory.
//
//	go run ./interop/sql/standard -postgres URL [-queries 10000] [-seed 1] [-only SHAPE,…] [-f FILE] [-zone ZONE]
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/internal/service/sql/pgwire"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func main() {
	url := flag.String("postgres", "", "the URL of a database with the locale C")
	queries := flag.Int("queries", 10_000, "how many queries to generate")
	seed := flag.Uint64("seed", 1, "the seed of the data and the queries")
	only := flag.String("only", "", "the shapes of queries to generate, with commas between them")
	file := flag.String("f", "", "a file of queries to run instead")
	zone := flag.String("zone", "UTC", "the time zone of both sessions")
	shown := flag.Int("show", 10, "how many differences to print")
	flag.Parse()

	if *url == "" {
		log.Fatal("-postgres is missing")
	}

	c := &comparison{klamm: startKlamm(), postgres: connect(*url), maxShown: *shown}
	g := &generator{Rand: rand.New(rand.NewPCG(*seed, 0))}
	c.setUp(g, *zone)

	name := fmt.Sprint("seed-", *seed)
	if *file != "" {
		name = strings.TrimSuffix(filepath.Base(*file), ".sql")
		c.runFile(*file)
	} else {
		shapes := shapesNamed(strings.FieldsFunc(*only, func(r rune) bool { return r == ',' }))
		for range *queries {
			c.compare(g.query(shapes), int16(g.IntN(2)))
		}
	}

	if *zone != "UTC" {
		name += "-in-" + *zone
	}
	if c.different > 0 {
		fmt.Printf("FAIL %s: %d of %d queries differ\n", name, c.different, c.queries)
		os.Exit(1)
	}
	fmt.Printf("ok %s: %d queries agree, with %d rows and %d errors\n", name, c.queries, c.rows, c.errors)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(url string) *pgconn.PgConn {
	c, err := pgconn.Connect(context.Background(), url)
	check(err)

	return c
}

// startKlamm returns a connection to a server that ends with this process.
func startKlamm() *pgconn.PgConn {
	e := engine.New(engine.Options{Store: catalog.InMemory()})
	cluster := &sqltest.Cluster{}
	server := &pgwire.Server{
		Logger: slog.Default(),
		Open: func(context.Context, string, string) (*engine.Session, func(), error) {
			return e.NewSession(cluster), func() {}, nil
		},
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	go server.Serve(context.Background(), listener)

	return connect("postgres://ann@" + listener.Addr().String() + "/postgres?sslmode=disable")
}

func (c *comparison) setUp(g *generator, zone string) {
	execute := func(on *pgconn.PgConn, sql string) { check(on.Exec(context.Background(), sql).Close()) }

	execute(c.postgres, "SET TIME ZONE '"+zone+"'; SET jit = off")
	execute(c.klamm, "SET TIME ZONE '"+zone+"'")
	for _, t := range tables {
		execute(c.postgres, fmt.Sprintf("CREATE TEMPORARY TABLE %s (%s)", t.name, columnDefinitions))
		execute(c.klamm, fmt.Sprintf("CREATE STREAM %s (%s) "+
			"WITH (kafka_topic='%[1]s', value_format='JSON', partitions=2)",
			t.name, columnDefinitions))

		for id := range t.rows {
			insert := g.insert(t.name, id)
			execute(c.postgres, insert)
			execute(c.klamm, insert)
		}
	}
}

// runFile compares each query of a file in both formats.
func (c *comparison) runFile(path string) {
	script, err := os.ReadFile(path)
	check(err)

	for _, text := range syntax.Split(string(script)) {
		for format := range int16(2) {
			c.compare(query{sql: text.SQL, mayFail: true}, format)
		}
	}
}
