package spec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func TestAMistakeIsRefusedAndStopsAStoredConnectorOnlyIfItLeaks(t *testing.T) {
	const (
		mask    = "transforms.hide.type=MaskField$Value transforms.hide.fields=card "
		replace = "transforms=hide transforms.hide.type=ReplaceField$Value "
	)

	w, err := ParseWorker(nil, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	w.Connectors = []connect.Connector{sink{}}

	for _, c := range []struct {
		lines, want string
		leaks       bool
	}{
		{"insert.mod=upsert", "did you mean insert.mode?", false},
		{"errors_tolerance=all", "did you mean errors.tolerance?", false},
		{"value.converter=Json value.converter.schema.enable=false", "value.converter.schemas.enable?", false},
		{"value.converter=Json value.convertor.schemas.enable=false", "value.converter.schemas.enable?", false},
		{"consumer.override.isolation.levl=read_committed", "consumer.override.isolation.level?", false},
		{"transforms.a.type=Filter", "does not list a", false},
		{"predicates.p.type=RecordIsTombstone", "does not list p", false},

		{"columns.exclude.list=a", "column.exclude.list?", true},
		{"columns.excluded.list=a", "column.exclude.list?", true},
		{"column.exclude=a", "column.exclude.list?", true},
		{"column.exclude.list=a exclude.column.list=b", "column.exclude.list?", true},
		{"column.masks.with.3.chars=a", "column.mask.with.3.chars?", true},
		{mask, "does not list hide", true},
		{mask + "transform=hide", "does not list hide", true},
		{replace + "transforms.hide.excludes=card", "transforms.hide.exclude?", true},
		{replace + "transforms.hid.exclude=card", "does not list hid", true},
		{replace + "transform.hide.exclude=card", "transforms.hide.exclude?", true},

		{mask + "transforms=hide", "", false},
		{mask + "klamm.unused.keys=transforms.hide", "", false},
		{"insert.node=a klamm.unused.keys=insert.node", "", false},
		{"topic=in confluent.license=a column.include.list=a", "", false},
	} {
		config := connecttest.Config(strings.Fields("name=s connector.class=Sink topics=in " + c.lines)...)
		if _, err := w.ParseNew(config); (err != nil) != (c.want != "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: a new connector gets %v, want %q", c.lines, err, c.want)
		}

		stored, err := w.Parse(config)
		if (err != nil) != c.leaks || err == nil && !strings.Contains(fmt.Sprint(stored.Warnings), c.want) {
			t.Errorf("%s: a stored connector gets %v", c.lines, err)
		}
	}
}

func TestTheKeysOfJavaPluginsAreCheckedToo(t *testing.T) {
	defined := []string{"column.exclude.list", "transforms"}
	if err := Mistakes(connecttest.Config("column.exclude.list=a", "database.anything=b"), defined); err != nil {
		t.Error(err)
	}

	err := Mistakes(connecttest.Config("columns.exclude.list=a", "transforms.hide.type=com.example.Hide"), defined)
	if len(KeyErrors(err)) != 2 {
		t.Errorf("got %v", err)
	}
}
