package store

import "testing"

func TestAnInheritedConnectorIsPausedUntilItGetsATargetState(t *testing.T) {
	c := NewConfigs(nil, func() {})
	write := func(apply func(key, value []byte) error, records ...Record) {
		for _, r := range records {
			if err := apply(r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
		}
	}
	expect := func(name string, target Target, byRestore bool) {
		t.Helper()
		if got := c.Snapshot()[name]; got.Target != target || got.PausedByRestore != byRestore {
			t.Errorf("%s is %s, by the restore: %t", name, got.Target, got.PausedByRestore)
		}
	}
	config := map[string]string{"a": "b"}

	// Java's worker writes no target state for a new connector.
	write(c.Inherit, ConnectorRecord("java", config), TargetRecord("stopped", Stopped), ConnectorRecord("stopped", config))
	write(c.Inherit, TargetRecord("started", Started), ConnectorRecord("started", config))
	write(c.Apply, ConnectorRecord("started", config), ConnectorRecord("new", config))
	expect("java", Paused, true)
	expect("stopped", Stopped, false)
	expect("started", Paused, true)
	expect("new", Started, false)

	write(c.Apply, TargetRecord("started", Started))
	expect("started", Started, false)

	write(c.Apply, DeleteRecords(c.Snapshot()["java"])...)
	write(c.Apply, ConnectorRecord("java", config))
	expect("java", Started, false)
}
