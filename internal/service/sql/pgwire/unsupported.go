package pgwire

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// refuseUnsupported explains the statements of Postgres that tools such as dbt send and Klamm lacks. Their users have
// not written them, so a syntax error would not tell what to change.
func refuseUnsupported(tokens []syntax.Token) error {
	words := wordsOf(tokens[:min(len(tokens), 3)]) + " "
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(words, prefix+" ") })
	}
	hasSchema := len(tokens) > 3 && tokens[3].Word == "."

	var reason string
	switch {
	case begins("CREATE TEMP TABLE", "CREATE TEMPORARY TABLE", "CREATE UNLOGGED TABLE"), begins("CREATE TABLE") && hasSchema:
		reason = "Postgres's CREATE TABLE is not supported; use CREATE MATERIALIZED VIEW, which is " +
			"materialized='materialized_view' in the config of a dbt model, or declare a table on a topic, without a schema"
	case begins("CREATE SCHEMA", "DROP SCHEMA"):
		reason = "there is only the schema public; in dbt, set schema: public in profiles.yml, and none for a model"
	case begins("CREATE INDEX", "CREATE UNIQUE INDEX"):
		reason = "indexes are not supported, and a lookup by key needs none; in dbt, remove indexes from the model's config"
	case begins("COMMENT ON"):
		reason = "COMMENT is not supported; in dbt, remove persist_docs from the config"
	case begins("GRANT", "REVOKE"):
		reason = "the ACLs of topics decide who may do what; use klamm acl, and in dbt remove grants from the config"
	default:
		return nil
	}

	return sqlstate.FeatureNotSupported.Errorf("%s", reason)
}
