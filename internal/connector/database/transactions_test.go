package database

import (
	"strings"
	"testing"
)

const innoDBStatus = `
LIST OF TRANSACTIONS FOR EACH SESSION:
---TRANSACTION (0x7f00), ACTIVE 9 sec
0 lock struct(s), heap size 1128, 0 row lock(s)
MariaDB thread id 4, OS thread handle 1, query id 2
---TRANSACTION 71, ACTIVE 5 sec
1 lock struct(s), heap size 1128, 0 row lock(s), undo log entries 1
MariaDB thread id 5, OS thread handle 1, query id 3
--------
FILE I/O
`

func TestOnlyAWholeStatusListsInnoDBsWriters(t *testing.T) {
	open, err := parseInnoDBStatus(innoDBStatus)
	if err != nil || len(open) != 1 || open[0] != (Transaction{ID: "71", Name: "connection 5"}) {
		t.Errorf("got %v and %v", open, err)
	}

	for _, part := range []string{innoDBStatus[:100], innoDBStatus[100:]} {
		if _, err := parseInnoDBStatus(part); err == nil {
			t.Errorf("%q passes for a whole status", part)
		}
	}
}

func FuzzInnoDBStatus(f *testing.F) {
	f.Add(innoDBStatus)
	f.Fuzz(func(t *testing.T, status string) {
		if open, _ := parseInnoDBStatus(status); len(open) > strings.Count(status, "undo log entries") {
			t.Errorf("%q has fewer writers than %v", status, open)
		}
	})
}
