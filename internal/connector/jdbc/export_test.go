package jdbc

import (
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// ResumeAfterServer reports whether a table waits for work that no test controls, and gives it the next turn. MySQL
// lists a statement for a moment after it has answered, and saves its statistics in transactions without a session.
func ResumeAfterServer(task connect.SourceTask) bool {
	isServers := func(t database.Transaction) bool { return t.MaxAge > 0 || t.Name == "a prepared transaction" }

	t := task.(*sourceTask)
	for i, p := range t.pollers {
		if p.fence != nil && slices.ContainsFunc(p.fence.open, isServers) {
			p.due = time.Now()
			t.pollers = slices.Insert(slices.Delete(t.pollers, i, i+1), 0, p)
			return true
		}
	}

	return false
}

// ExpireChecks makes a task look for blind spots again with its next new row.
func ExpireChecks(task connect.SourceTask) {
	for _, p := range task.(*sourceTask).pollers {
		p.checked = p.checked.Add(-recheckAfter)
	}
}

// DatabaseOf returns the connection of a sink's task.
func DatabaseOf(task connect.SinkTask) *database.DB { return task.(*sinkTask).db }
