package released

import (
	"go/ast"
	"go/token"
	"go/types"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

var (
	route = regexp.MustCompile(`^(GET|POST|PUT|PATCH|DELETE) /\S*$`)
	// The pages of metrics and events only cover a node. Services and libraries have more.
	serviceMetric = regexp.MustCompile(`^klamm_(connect|mirror|registry|rest|scheduler|service|sql)_[a-z_]*[a-z]$`)
	libraryEvent  = regexp.MustCompile(`^(streams|flow)_[a-z_]+$`)
)

// addStrings adds the routes, JSON fields, metrics and events that a file's strings name. path is relative to the tree.
func addStrings(file *ast.File, path string, to entries) {
	isLibrary := strings.HasPrefix(path, "streams/") || strings.HasPrefix(path, "flow/")
	names := stringNames{}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.ValueSpec:
			for i, value := range n.Values {
				names.bind(n.Names[i], value)
			}
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				names.bind(n.Lhs[0], n.Rhs[0])
			}
		case *ast.SwitchStmt:
			addScannedFields(n, names, to)
		case *ast.BinaryExpr:
			if text, ok := names.evaluate(n); ok && route.MatchString(text) {
				to.add("route", text)
				return false // its parts are no routes
			}
		case *ast.BasicLit:
			text, _ := names.evaluate(n)
			field, _, _ := strings.Cut(reflect.StructTag(text).Get("json"), ",")
			switch {
			case route.MatchString(text):
				to.add("route", text)
			case field != "" && field != "-":
				to.add("json", field)
			case serviceMetric.MatchString(text):
				to.add("metric", text)
			case isLibrary && libraryEvent.MatchString(text):
				to.add("event", text)
			}
		}

		return true
	})
}

// addScannedFields adds the cases of a switch over the names that a jsonscan.Scanner reads, which have no struct tags.
func addScannedFields(s *ast.SwitchStmt, names stringNames, to entries) {
	init, ok := s.Init.(*ast.AssignStmt)
	if !ok || !strings.HasSuffix(types.ExprString(init.Rhs[0]), ".Key()") {
		return
	}

	for _, clause := range s.Body.List {
		for _, name := range clause.(*ast.CaseClause).List {
			if field, ok := names.evaluate(name); ok {
				to.add("json", field)
			}
		}
	}
}

// stringNames has the constants and variables of a file, so far, whose values are known strings.
type stringNames map[string]string

func (s stringNames) bind(name, value ast.Expr) {
	ident, ok := name.(*ast.Ident)
	if !ok {
		return
	}

	if text, ok := s.evaluate(value); ok {
		s[ident.Name] = text
	} else {
		delete(s, ident.Name)
	}
}

// evaluate returns the value of a string literal, a known name, or a sum of those.
func (s stringNames) evaluate(e ast.Expr) (text string, ok bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil && e.Kind == token.STRING
	case *ast.Ident:
		text, ok = s[e.Name]
		return text, ok
	case *ast.BinaryExpr:
		left, leftKnown := s.evaluate(e.X)
		right, rightKnown := s.evaluate(e.Y)
		return left + right, leftKnown && rightKnown && e.Op == token.ADD
	}

	return "", false
}
