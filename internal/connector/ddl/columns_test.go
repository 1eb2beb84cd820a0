package ddl

import (
	"fmt"
	"testing"
)

func TestAStatementNamesTheColumnsAndKeysThatItChanges(t *testing.T) {
	for sql, want := range map[string]string{
		"ALTER TABLE t DROP a, DROP COLUMN IF EXISTS `b`, ADD COLUMN c int":     "[a b] [c] false",
		"ALTER TABLE t ADD (a int, b int, KEY (a)), DROP INDEX i":               "[] [a b] false",
		"ALTER TABLE t DROP FOREIGN KEY f, ADD note text COMMENT 'PRIMARY KEY'": "[] [note] false",
		"ALTER TABLE t ADD `primary` int":                                       "[] [primary] false",
		"ALTER TABLE t DROP PRIMARY KEY":                                        "[] [] true",
		"ALTER TABLE t DROP INDEX `PRIMARY`":                                    "[] [] true",
		"DROP INDEX IF EXISTS `PRIMARY` ON t":                                   "[] [] true",
		"ALTER TABLE t ADD CONSTRAINT k PRIMARY KEY (a)":                        "[] [] true",
		"ALTER TABLE t MODIFY a int PRIMARY KEY":                                "[] [] true",
	} {
		if s := Parse(sql, "d"); fmt.Sprint(s.Dropped, s.Added, s.Rekeys) != want {
			t.Errorf("%s gives %v, %v and %v; want %s", sql, s.Dropped, s.Added, s.Rekeys, want)
		}
	}
}
