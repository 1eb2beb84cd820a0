package jdbc_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/connector/jdbc"
)

// warnsOf requires that a source, which reads a query or a table, stops with some words, or warns with them if it is told to.
// Without words, it requires neither.
func (f *fixture) warnsOf(what, words string, pairs ...string) {
	f.Helper()

	key := "table.whitelist="
	if strings.HasPrefix(what, "SELECT") {
		key = "query="
	}

	pairs = append(pairs, key+what, "mode=incrementing", "incrementing.column.name=id", "topic.prefix=q",
		"validate.non.null=false", "table.types=TABLE,VIEW,PARTITIONED TABLE")
	if words != "" {
		f.fails(f.source(pairs...).open(), "could be missed", strings.ReplaceAll(words, "$T", f.table))
		pairs = append(pairs, "klamm.open.transactions=warn")
	}

	s := f.source(pairs...)
	defer s.crash()

	status := s.watch().String()
	if words = strings.ReplaceAll(words, "$T", f.table); !strings.Contains(status, words) || words == "" && status != "" {
		f.Errorf("%s: got the warning %q, want %q", what, status, words)
	}
}

func (f *fixture) address() *url.URL {
	address, err := url.Parse(strings.TrimPrefix(f.url, "jdbc:"))
	if err != nil {
		f.Fatal(err)
	}

	return address
}

func TestPostgresWarnsOfRowsFromOtherServers(t *testing.T) {
	eachServer(t, func(f *fixture) {
		if f.db.Name != "PostgreSQL" {
			f.Skip("it needs PostgreSQL")
		}

		address := f.address()
		self := fmt.Sprintf("host=%s port=%s dbname=%s user=%s password=%s", address.Hostname(), address.Port(),
			address.Path[1:], address.Query().Get("user"), address.Query().Get("password"))

		f.exec("CREATE TABLE $T (id serial PRIMARY KEY)", "CREATE TABLE $T_own (id serial PRIMARY KEY)",
			"CREATE TABLE $T_root (id int) PARTITION BY LIST (id)", "CREATE TABLE $T_leaf PARTITION OF $T_root DEFAULT",
			"CREATE TABLE $T_all (id int) PARTITION BY LIST (id)", "CREATE TABLE $T_part PARTITION OF $T_all FOR VALUES IN (1)",
			"CREATE TABLE $T_sibling PARTITION OF $T_all DEFAULT",
			"CREATE VIEW $T_inner AS SELECT * FROM $T", "CREATE VIEW $T_view AS SELECT * FROM $T_inner",
			"CREATE MATERIALIZED VIEW $T_stored AS SELECT * FROM $T_view", "CREATE VIEW $T_ownview AS SELECT * FROM $T_own",
			"CREATE FUNCTION $T_rows() RETURNS SETOF $T LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM $T; END'",
			"CREATE EXTENSION IF NOT EXISTS dblink", "CREATE EXTENSION IF NOT EXISTS postgres_fdw",
			"CREATE VIEW $T_linked AS SELECT * FROM dblink('"+self+"', 'SELECT 1') r (id int)",
			"CREATE SERVER $T FOREIGN DATA WRAPPER postgres_fdw",
			"CREATE FOREIGN TABLE $T_far (id int) SERVER $T", "CREATE VIEW $T_farview AS SELECT * FROM $T_far",
			"CREATE TABLE $T_cached (id int GENERATED ALWAYS AS IDENTITY (CACHE 10))",
			"CREATE PUBLICATION $T FOR TABLE $T, $T_root, $T_part WITH (publish_via_partition_root)",
			"CREATE USER $T PASSWORD 'pw'", "GRANT SELECT ON ALL TABLES IN SCHEMA public TO $T")
		defer f.exec("DROP PUBLICATION $T")

		reader := []string{"connection.user=$T", "connection.password=pw"}
		f.warnsOf("$T_view", "", reader...)

		running := f.source("mode=incrementing", "table.whitelist=$T")
		status := running.watch()
		f.equal(status.String(), "")

		// The database subscribes to itself, so nothing may be replicated.
		f.exec("CREATE SUBSCRIPTION $T CONNECTION '" + self + "' PUBLICATION $T " +
			"WITH (create_slot = false, enabled = false, copy_data = false, slot_name = NONE)")
		defer f.exec("DROP SUBSCRIPTION $T")

		for what, words := range map[string]string{
			"$T":                      "$T come from a subscription",
			"$T_view":                 "$T come from a subscription",
			"$T_all":                  "$T_part come from a subscription",
			"SELECT * FROM $T_leaf":   "$T_root come from a subscription",
			"SELECT * FROM $T_stored": "$T come from a subscription",
			"SELECT * FROM $T_rows()": "come from a subscription",
			"SELECT * FROM $T_own WHERE id IN (SELECT id FROM $T)": "$T come from a subscription",
			"SELECT * FROM $T_far":                                 "$T_far are on another server",
			"$T_farview":                                           "$T_far are on another server",
			"$T_linked":                                            "dblink are on another server",
			"SELECT * FROM $T_cached":                              "CACHE 1",
			"$T_own":                                               "",
			"$T_ownview":                                           "",
			"SELECT * FROM $T_sibling":                             "",
			"SELECT id FROM $T_own JOIN $T_cached USING (id)": "",
		} {
			f.warnsOf(what, words, reader...)
		}

		jdbc.ExpireChecks(running.SourceTask)
		f.exec("INSERT INTO $T DEFAULT VALUES")
		_, err := running.Poll(f.Context())
		f.fails(err, "could be missed", "subscription")
	})
}

func TestMariaDBWarnsOfRowsFromOtherServers(t *testing.T) {
	eachServer(t, func(f *fixture) {
		if !strings.HasPrefix(f.url, "jdbc:mariadb:") {
			f.Skip("it needs MariaDB")
		}

		address := f.address()
		self := fmt.Sprintf("mysql://%s:%s@%s%s/$T", address.Query().Get("user"), address.Query().Get("password"),
			address.Host, address.Path)

		f.exec("INSTALL SONAME 'ha_federatedx'", "CREATE TABLE $T (id INT PRIMARY KEY, $T_far INT)",
			"CREATE TABLE $T_far (id INT PRIMARY KEY) ENGINE = FEDERATED CONNECTION = '"+self+"'",
			"CREATE VIEW $T_inner AS SELECT * FROM $T_far", "CREATE VIEW $T_view AS SELECT * FROM $T_inner",
			"CREATE VIEW $T_ownview AS SELECT * FROM $T", "CREATE TABLE $T_aria (id INT PRIMARY KEY) ENGINE = Aria")
		defer f.exec("DROP VIEW $T_view, $T_inner", "DROP TABLE $T_far", "UNINSTALL SONAME 'ha_federatedx'")

		for _, what := range []string{"$T_far", "$T_view", "SELECT id FROM $T JOIN `$T_far` USING (id)"} {
			f.warnsOf(what, "$T_far, which has the engine FEDERATED")
		}
		for _, what := range []string{"$T", "$T_ownview", "$T_aria", "SELECT id, $T_far FROM $T"} {
			f.warnsOf(what, "")
		}
	})
}

func TestAReplicaOfMySQLWarnsAlthoughItIsWritable(t *testing.T) {
	eachServer(t, func(f *fixture) {
		if f.db.Name != "MySQL" {
			f.Skip("it needs MySQL or MariaDB")
		}

		f.exec("CREATE TABLE $T (id INT PRIMARY KEY)")
		f.warnsOf("$T", "")

		// The server is its own source, and refuses the login, so the replica keeps trying.
		change := "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'nobody', MASTER_PORT = " + f.address().Port()
		if strings.HasPrefix(f.url, "jdbc:mysql:") {
			change = strings.NewReplacer("CHANGE MASTER", "CHANGE REPLICATION SOURCE", "MASTER", "SOURCE").Replace(change)
		}
		f.exec(change, "START REPLICA")
		defer f.exec("STOP REPLICA", "RESET REPLICA ALL")

		f.warnsOf("$T", "a replica")
	})
}
