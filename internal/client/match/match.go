// Package match selects records by text, a regular expression or a CEL expression. It is separate from package records,
// so that programs that only read records do not link CEL.
package match

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/jsonscan"
)

// Places returns the parts of a record that a Pattern can search.
func Places() []string { return []string{"key", "value", "headers"} }

// Matcher selects records. Several goroutines can use it.
type Matcher struct {
	key, value, headers bool
	find                func([]byte) bool // nil if expr is set
	expr                *expression
	invert              bool
}

// Pattern selects records by content.
type Pattern struct {
	Text              string
	Regex, IgnoreCase bool     // how to match Text
	Invert            bool     // select the records that do not match
	CEL               string   // an expression to use instead of Text
	In                []string // where to look for Text, of Places; none means everywhere
}

// Compile returns the Matcher for the pattern.
func (m Pattern) Compile() (*Matcher, error) {
	w := &Matcher{invert: m.Invert, key: len(m.In) == 0, value: len(m.In) == 0, headers: len(m.In) == 0}
	for _, p := range m.In {
		if !slices.Contains(Places(), p) {
			return nil, failure.Invalid("--in %s: use %s", p, strings.Join(Places(), ", "))
		}
		w.key, w.value, w.headers = w.key || p == "key", w.value || p == "value", w.headers || p == "headers"
	}
	if m.CEL != "" {
		var err error
		if w.expr, err = newExpression(m.CEL); err != nil {
			return nil, failure.Invalid("--cel %s: %s", m.CEL, err)
		}
		return w, nil
	}
	if m.Regex || m.IgnoreCase {
		text := m.Text
		if !m.Regex {
			text = regexp.QuoteMeta(text)
		}
		if m.IgnoreCase {
			text = "(?i)" + text
		}
		re, err := regexp.Compile(text)
		if err != nil {
			return nil, failure.Invalid("%s: %s", m.Text, err)
		}
		if w.find = re.Match; !m.Regex {
			w.find = foldedFinder(m.Text, re.Match)
		}
		w.find = alsoUnescaped(w.find)
		return w, nil
	}
	text := []byte(m.Text)
	w.find = alsoUnescaped(func(b []byte) bool { return bytes.Contains(b, text) })
	return w, nil
}

// Match reports whether a record is selected.
func (w *Matcher) Match(r *kgo.Record) bool {
	if w.expr != nil {
		return w.expr.match(r, validText(r.Key)) != w.invert
	}
	return w.contains(r) != w.invert
}

// MatchDecoded is like Match. To an expression, a key that was decoded to the JSON "abc" is the string abc.
func (w *Matcher) MatchDecoded(r *records.Decoded) bool {
	if w.expr != nil && r.KeyIsJSON && bytes.HasPrefix(r.Key, []byte(`"`)) {
		return w.expr.match(&r.Record, jsonscan.Unquote(r.Key)) != w.invert
	}
	return w.Match(&r.Record)
}

// contains reports whether a record has the text in one of the places.
func (w *Matcher) contains(r *kgo.Record) bool {
	if w.value && r.Value != nil && w.find(r.Value) || w.key && r.Key != nil && w.find(r.Key) {
		return true
	}
	if w.headers {
		for _, h := range r.Headers {
			if w.find([]byte(h.Key)) || w.find(h.Value) {
				return true
			}
		}
	}
	return false
}

// expression is a CEL expression about a record.
type expression struct {
	program cel.Program
	json    bool // uses the parsed value
	headers bool

	mu     sync.Mutex // guards the fields below
	failed int64
	first  error
}

// newExpression compiles an expression, which must return true or false.
func newExpression(text string) (*expression, error) {
	env, err := cel.NewEnv(
		cel.Variable("key", cel.StringType), cel.Variable("value", cel.StringType), cel.Variable("json", cel.DynType),
		cel.Variable("headers", cel.MapType(cel.StringType, cel.StringType)), cel.Variable("topic", cel.StringType),
		cel.Variable("partition", cel.IntType), cel.Variable("offset", cel.IntType), cel.Variable("timestamp", cel.TimestampType),
	)
	if err != nil {
		return nil, err
	}
	ast, issues := env.Compile(text)
	if err := issues.Err(); err != nil {
		return nil, errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "ERROR: <input>:")))
	}
	if t := ast.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("the expression returns %s instead of true or false", t)
	}
	program, err := env.Program(ast, cel.EvalOptions(cel.OptOptimize), cel.CostLimit(10_000_000))
	if err != nil {
		return nil, err
	}
	return &expression{program: program, json: strings.Contains(text, "json"), headers: strings.Contains(text, "headers")}, nil
}

// match evaluates the expression. Several goroutines can call it.
func (e *expression) match(r *kgo.Record, key string) bool {
	vars := map[string]any{
		"key": key, "value": validText(r.Value), "topic": r.Topic, "partition": int64(r.Partition), "offset": r.Offset,
		"timestamp": r.Timestamp, "json": types.NullValue, "headers": map[string]string{},
	}
	if e.json && len(r.Value) > 0 {
		var v any
		d := json.NewDecoder(bytes.NewReader(r.Value))
		d.UseNumber()
		if d.Decode(&v) == nil && v != nil && len(bytes.TrimSpace(r.Value[d.InputOffset():])) == 0 {
			vars["json"] = withExactNumbers(v)
		}
	}
	if e.headers && len(r.Headers) > 0 {
		all := make(map[string]string, len(r.Headers))
		for _, h := range r.Headers {
			all[strings.ToValidUTF8(h.Key, "\ufffd")] = validText(h.Value)
		}
		vars["headers"] = all
	}
	out, _, err := e.program.Eval(vars)
	if err == nil {
		if yes, ok := out.Value().(bool); ok {
			return yes
		}
		err = fmt.Errorf("the expression returns %s instead of true or false", out.Type())
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.failed++; e.first == nil {
		e.first = fmt.Errorf("partition %d offset %d: %w", r.Partition, r.Offset, e.explain(err))
	}
	return false
}

// explain adds a remedy to the error for arithmetic on a number from JSON. CEL has no sentinel for it.
func (e *expression) explain(err error) error {
	if !e.json || !strings.HasPrefix(err.Error(), "no such overload") {
		return err
	}
	return fmt.Errorf("%w; the types do not fit, and numbers in json are doubles: write int(json.id) %% 2, or json.total * 2.0", err)
}

// withExactNumbers replaces the numbers in parsed JSON with doubles, or with integers where a double would lose digits.
func withExactNumbers(v any) any {
	const maxExact = 1 << 53
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			v[name] = withExactNumbers(member)
		}
	case []any:
		for i, item := range v {
			v[i] = withExactNumbers(item)
		}
	case json.Number:
		f, _ := v.Float64() // infinite if it is out of range
		if math.Abs(f) < maxExact {
			return f
		}
		if n, err := v.Int64(); err == nil {
			return n
		}
		if n, err := strconv.ParseUint(v.String(), 10, 64); err == nil {
			return n
		}
		return f
	}
	return v
}

// validText returns b as a string, with a mark instead of invalid UTF-8.
func validText(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return strings.ToValidUTF8(string(b), "\ufffd")
}

// Failures returns for how many records the expression has failed, and the first error.
func (w *Matcher) Failures() (count int64, first error) {
	if w.expr == nil {
		return 0, nil
	}

	w.expr.mu.Lock()
	defer w.expr.mu.Unlock()
	return w.expr.failed, w.expr.first
}
