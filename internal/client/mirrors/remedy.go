package mirrors

import (
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
)

// SourceRemedy returns what to try about a failed request to a mirror's source. The usual remedies are about the connection of
// the command, which leads to the other cluster.
func SourceRemedy(err error) string {
	switch f := failure.From(err); {
	case f.Try == failure.TryHealth, f.Try == failure.TryTimeout:
		return "check " + keyBrokers + ", and that the mirror service can reach the source"
	case f.Try == "" && f.Code == failure.CodeAuth:
		return "check the mirror's login, and the secret that the mirror service reads for it"
	default:
		return strings.ReplaceAll(f.Try, "-X ", "--set ")
	}
}
