package properties

import (
	"testing"

	javaprops "github.com/klamm/klamm/internal/foundation/properties"
)

func TestMigrateKeepsEveryValueHoweverTheFileWasSaved(t *testing.T) {
	const clean = "log.retention.hours=7200\nnode.id=1\nlog.dir=d\\u00e4ta\n"
	utf16 := "\xff\xfe"
	for _, c := range "log.retention.hours=7200\r\nnode.id=1\r\nlog.dirs=däta\r\n" {
		utf16 += string([]byte{byte(c), 0})
	}
	for name, content := range map[string]string{
		"clean":                 clean,
		"byte order mark":       "\ufeff" + clean,
		"UTF-16":                utf16,
		"Latin-1":               "log.retention.hours=7200\nnode.id=1\nlog.dirs=d\xe4ta\n",
		"a continued last line": "log.dirs=däta\nlog.retention.hours=7200\\",
	} {
		m := &migration{file: "old", keys: keys(), rewrites: map[string]rewrite{}, replaced: map[string]string{}}
		if err := m.run([]byte(content)); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		f, err := javaprops.Parse("new", m.out.Bytes())
		if err != nil || f.Map()["log.retention.hours"] != "7200" || f.Map()["log.dirs"] != "däta" || f.Map()["node.id"] != "1" {
			t.Errorf("%s: %v, in\n%s", name, err, &m.out)
		}
	}
}
