package released

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLowLevelsStartNothingInUpgradesAndRollbacks begins with a cluster whose levels were never raised, and whose file asks for
// restore points.
func TestLowLevelsStartNothingInUpgradesAndRollbacks(t *testing.T) {
	if *lastRelease == "" {
		t.Skip("it needs -last BINARY")
	}

	p := newProgram(t)
	p.path = *lastRelease
	stop := p.start()
	p.do("cluster downgrade", "topic create secrets -c cleanup.policy=compact")
	stop(os.Interrupt)

	must(t, os.Mkdir(filepath.Join(p.dir, storeDir), 0o755))
	for _, path := range []string{"", *lastRelease, ""} {
		p.path = path
		stop := p.start(points)

		if _, err := p.run("", "backup", "create"); err == nil || !strings.Contains(err.Error(), "klamm.backup.scope is none") {
			t.Errorf("a restore point gives %v", err)
		}
		paused := p.output("cluster", "balancer", "-o", "template={{.state}} {{.paused}}")
		p.expect("the balancer's state, and whether it is paused", strings.Fields(paused), []string{"off", "true"})
		stop(os.Interrupt)
	}

	if taken, _ := filepath.Glob(filepath.Join(p.dir, storeDir, "*", "points")); len(taken) > 0 {
		t.Errorf("the store has %q", taken)
	}

	p.start(points)
	p.do("cluster config --unset klamm.backup.scope", "backup create")
	if taken, _ := filepath.Glob(filepath.Join(p.dir, storeDir, "*", "points")); len(taken) == 0 {
		t.Error("the store has no point although the operator has asked for one")
	}
}
