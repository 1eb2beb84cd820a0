package changes

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/process/audit"
)

// The topics to which commands write their changes directly, without asking a service.
const (
	mirrorsTopic   = "_klamm_mirrors"
	sqlTopicPrefix = "_klamm-sql-"
	sqlTopicSuffix = "commands"
)

// commandedPhases are the phases of a mirrored topic that only a command begins.
var commandedPhases = []string{"promoting", "failing over", "reversing", "resyncing"}

// HasCommands reports whether the records of a topic can be changes for OfCommand.
func HasCommands(topic string) bool {
	return topic == mirrorsTopic || strings.HasPrefix(topic, sqlTopicPrefix) && strings.HasSuffix(topic, sqlTopicSuffix)
}

// OfCommand returns the change that a record of such a topic asks for, if any. It takes effect when its transaction commits.
func OfCommand(topic string, key, value []byte) (e audit.Entry, isChange bool) {
	kind, name, _ := strings.Cut(string(key), "/")
	e = audit.Entry{Name: name, Detail: "store", Outcome: audit.Submitted}
	if value == nil {
		e.Detail = "delete"
	}

	if topic != mirrorsTopic {
		e.Resource = "sql-" + kind
		return e, kind != "head" && kind != "status"
	}
	if kind != "mirror" && kind != "topic" {
		return e, false
	}

	var state struct {
		Paused bool
		Phase  string
	}
	_ = json.Unmarshal(value[min(len(value), 1):], &state) // after the format; the key alone still says what has changed

	e.Resource = "mirror"
	if state.Paused {
		e.Detail = "store as paused"
	} else if value != nil {
		e.Detail = "store as running"
	}
	if kind == "mirror" {
		return e, true
	}

	mirror, mirrored, _ := strings.Cut(name, "/")
	e.Name, e.Detail = mirror, state.Phase+" topic "+mirrored
	return e, slices.Contains(commandedPhases, state.Phase)
}
