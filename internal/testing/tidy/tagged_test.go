package tidy

import (
	"fmt"
	"go/ast"
	"go/token"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

func TestTaggedFieldsAreDeclaredInOneTable(t *testing.T) {
	declared := map[string]bool{}
	for _, f := range tagged.Fields() {
		declared[fmt.Sprintf("%#x", f.ID)] = true
	}

	files(t, filepath.Join(root, "internal"), func(_ string, file *ast.File, set *token.FileSet) {
		for node := range ast.Preorder(file) {
			id, ok := node.(*ast.BasicLit)
			if !ok || len(id.Value) != len("0x6b00") || !strings.HasPrefix(id.Value, "0x6b") {
				continue
			}
			if file.Name.Name != "tagged" || !declared[id.Value] {
				t.Errorf("%s: declare the field %s in the table of package tagged", set.Position(id.Pos()), id.Value)
			}
		}
	})
}
