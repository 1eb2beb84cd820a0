package jsonschema

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

const (
	maxNesting   = 10 * schema.MaxPayloadDepth // subschemas that are being applied at once
	bytesPerStep = 16                          // of text that is scanned or compared
)

// errMismatch replaces the error while only the verdict matters.
var errMismatch = errors.New("mismatch")

// validator checks one payload.
type validator struct {
	budget    walk.Budget
	annotates bool
	fatal     error       // ends the validation, even inside "not" or "anyOf"
	scopes    []*resource // one for each subschema that is being applied
	trials    int         // how many of them only ask for a verdict
}

func (v *validator) spend(n int) bool {
	if !v.budget.Spend(n) && v.fatal == nil {
		v.fatal = walk.ErrSteps
	}
	return v.fatal == nil
}

func (v *validator) fail(format string, args ...any) error {
	if v.trials > 0 {
		return errMismatch
	}
	return fmt.Errorf(format, args...)
}

// inside returns err as a fault in the member or item i of parent.
func (v *validator) inside(parent *jsontree.Value, i int, err error) error {
	if parent.Kind == jsontree.Object {
		return v.inField(parent.Items[i].Key, err)
	}
	if v.trials > 0 {
		return err
	}
	return walk.InItem(i, err)
}

func (v *validator) inField(name string, err error) error {
	if v.trials > 0 {
		return err
	}
	return walk.InField(name, err)
}

// check applies a schema to a value. If the value is valid, it marks the members or items that the schema evaluated in
// evaluated, which may be nil.
func (v *validator) check(n *node, value *jsontree.Value, evaluated []bool) error {
	if len(v.scopes) > maxNesting && v.fatal == nil {
		v.fatal = fmt.Errorf("%w: validation nests more than %d subschemas", schema.ErrTooLarge, maxNesting)
	}
	if !v.spend(1) {
		return v.fatal
	}
	var own []bool
	if v.annotates && (evaluated != nil || n.unevaluatedItems != nil || n.unevaluatedProperties != nil) {
		v.spend(len(value.Items) / bytesPerStep)
		own = make([]bool, len(value.Items))
	}
	v.scopes = append(v.scopes, n.resource)
	err := v.keywords(n, value, own)
	v.scopes = v.scopes[:len(v.scopes)-1]
	for i := 0; err == nil && i < len(evaluated); i++ {
		evaluated[i] = evaluated[i] || own[i]
	}
	return err
}

func (v *validator) matches(n *node, value *jsontree.Value, evaluated []bool) bool {
	v.trials++
	err := v.check(n, value, evaluated)
	v.trials--
	return err == nil
}

// child applies a schema, if there is one, to the member or item i.
func (v *validator) child(n *node, parent *jsontree.Value, i int, evaluated []bool) error {
	if n == nil {
		return nil
	}
	if err := v.check(n, &parent.Items[i], nil); err != nil {
		return v.inside(parent, i, err)
	}
	if evaluated != nil {
		evaluated[i] = true
	}
	return nil
}

func (v *validator) keywords(n *node, value *jsontree.Value, evaluated []bool) error {
	switch {
	case n.never:
		return v.fail("the schema does not allow it")
	case n.meta != 0:
		return v.isSchema(value, n.meta)
	case n.onlyRef():
		return v.check(n.ref, value, evaluated)
	}
	err := v.assertions(n, value)
	if err == nil && value.Kind == jsontree.Array {
		err = v.array(n, value, evaluated)
	}
	if err == nil && value.Kind == jsontree.Object {
		err = v.object(n, value, evaluated)
	}
	if err == nil {
		err = v.combinations(n, value, evaluated)
	}
	rest := n.unevaluatedItems
	if value.Kind == jsontree.Object {
		rest = n.unevaluatedProperties
	}
	for i := 0; err == nil && rest != nil && i < len(value.Items); i++ {
		if !evaluated[i] {
			err = v.child(rest, value, i, evaluated)
		}
	}
	return err
}

func (v *validator) isSchema(value *jsontree.Value, d draft) error {
	if !v.spend(len(value.String())) {
		return v.fatal
	}
	c := newCompiler()
	c.patterns.skip = true
	if _, err := c.compile(value, newResource(defaultBase(), d)); err != nil {
		return v.fail("not a valid JSON Schema: %v", err)
	}
	return nil
}

func hasType(value *jsontree.Value, types []string) bool {
	return types == nil || slices.Contains(types, value.Kind.String()) ||
		value.Kind == jsontree.Number && slices.Contains(types, "integer") && value.Decimal().Exp >= 0
}

func (v *validator) key(value *jsontree.Value) string {
	k := key(value)
	if value.Kind == jsontree.String {
		v.spend(len(k) / bytesPerStep)
	} else {
		v.spend((len(k) + len(value.Text)) / 4)
	}
	return k
}

func (v *validator) assertions(n *node, value *jsontree.Value) error {
	if value.Kind == jsontree.Number {
		v.spend(len(value.Text) / bytesPerStep)
	}
	if !hasType(value, n.types) {
		if v.trials > 0 {
			return errMismatch // the most frequent outcome of a trial, so it formats nothing
		}
		return v.fail("expected %s, found %s", strings.Join(n.types, " or "), value.Describe())
	}
	if n.enum != nil && !n.enum[v.key(value)] {
		return v.notAmong(n, "enum")
	}
	if n.equal != nil && !n.equal[v.key(value)] {
		return v.notAmong(n, "const")
	}
	for i := range n.bounds {
		if b := &n.bounds[i]; b.kind == value.Kind && !b.countsMatches() && !b.allows(v.magnitude(value)) {
			return v.fail("the value violates %s %s", b.keyword, b.text)
		}
	}
	if m := n.multipleOf; m != nil && value.Kind == jsontree.Number {
		if v.spend(8+len(value.Text)+8*len(m.Text)) && !value.Decimal().MultipleOf(m.Decimal()) {
			return v.fail("the value is not a multiple of %s", m.Text)
		}
	}
	if n.pattern != nil && value.Kind == jsontree.String && !v.match(n.pattern, value.Text) {
		return v.fail("the value does not match the pattern %q", walk.Clip(n.pattern.text))
	}
	return nil
}

func (v *validator) notAmong(n *node, keyword string) error {
	if v.trials > 0 {
		return errMismatch
	}
	return v.fail("the value does not match %s %s", keyword, walk.Clip(n.source.Get(keyword).String()))
}

// magnitude returns what bounds apply to: a number itself, or the length of another value.
func (v *validator) magnitude(value *jsontree.Value) jsontree.Decimal {
	switch value.Kind {
	case jsontree.Number:
		return value.Decimal()
	case jsontree.String:
		v.spend(len(value.Text) / bytesPerStep)
		return decimal(utf8.RuneCountInString(value.Text))
	}
	return decimal(len(value.Items))
}

func decimal(n int) jsontree.Decimal { return (&jsontree.Value{Text: strconv.Itoa(n)}).Decimal() }

func (v *validator) match(p *pattern, text string) bool {
	if p.regexp == nil && v.fatal == nil {
		v.fatal = fmt.Errorf("cannot check the pattern %q; rewrite it in RE2 syntax, without lookaround or backreferences",
			walk.Clip(p.text))
	}
	return v.spend(p.cost(text)) && p.regexp.MatchString(text)
}

func (v *validator) array(n *node, value *jsontree.Value, evaluated []bool) error {
	for i := range value.Items {
		item := n.items
		if i < len(n.prefixItems) {
			item = n.prefixItems[i]
		} else if item == nil {
			break
		}
		if err := v.child(item, value, i, evaluated); err != nil {
			return err
		}
	}
	if n.uniqueItems && v.spend(len(value.Items)) {
		seen := make(map[string]int, len(value.Items))
		for i := range value.Items {
			k := v.key(&value.Items[i])
			if first, ok := seen[k]; ok {
				return v.fail("the items %d and %d are equal, which violates uniqueItems", first, i)
			}
			seen[k] = i
		}
	}
	if n.contains == nil {
		return nil
	}
	count := 0
	for i := 0; i < len(value.Items) && v.fatal == nil; i++ {
		if v.matches(n.contains, &value.Items[i], nil) {
			count++
			if evaluated != nil && n.resource.draft >= draft2020 {
				evaluated[i] = true
			}
		}
	}
	if count == 0 && n.bound("minContains") == nil {
		return v.fail("no item matches the schema of contains")
	}
	for i := range n.bounds {
		if b := &n.bounds[i]; b.countsMatches() && !b.allows(decimal(count)) {
			return v.fail("%d items match the schema of contains, which violates %s %s", count, b.keyword, b.text)
		}
	}
	return nil
}

func (v *validator) object(n *node, value *jsontree.Value, evaluated []bool) error {
	if err := v.presence(n, value, evaluated); err != nil {
		return err
	}
	if n.properties == nil && n.patternProperties == nil && n.additionalProperties == nil && n.propertyNames == nil {
		return nil
	}
	for i := range value.Items {
		name := value.Items[i].Key
		if !v.spend(1 + len(name)/bytesPerStep) {
			return v.fatal
		}
		if n.propertyNames != nil && !v.matches(n.propertyNames, &jsontree.Value{Kind: jsontree.String, Text: name}, nil) {
			return v.inField(name, v.fail("the name violates propertyNames"))
		}
		declared, covered := n.properties[name]
		err := v.child(declared, value, i, evaluated)
		for _, p := range n.patternProperties {
			if err == nil && v.match(p.pattern, name) {
				covered = true
				err = v.child(p.schema, value, i, evaluated)
			}
		}
		if !covered {
			err = v.child(n.additionalProperties, value, i, evaluated)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// presence checks required and the dependencies.
func (v *validator) presence(n *node, value *jsontree.Value, evaluated []bool) error {
	has := func(name string) bool { return v.spend(1+len(name)/bytesPerStep) && value.Get(name) != nil }
	if len(value.Items) > 32 && len(n.required)+len(n.dependencies) > 0 {
		names := make(map[string]bool, len(value.Items))
		for _, m := range value.Items {
			names[m.Key] = v.spend(1 + len(m.Key)/bytesPerStep)
		}
		has = func(name string) bool { return v.spend(1+len(name)/bytesPerStep) && names[name] }
	}
	for _, name := range n.required {
		if !has(name) {
			return v.inField(name, v.fail("the required property is missing"))
		}
	}
	for _, d := range n.dependencies {
		if !has(d.property) {
			continue
		}
		for _, name := range d.required {
			if !has(name) {
				return v.inField(name, v.fail("the property is missing, and %q requires it", walk.Clip(d.property)))
			}
		}
		if d.schema != nil {
			if err := v.check(d.schema, value, evaluated); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *validator) combinations(n *node, value *jsontree.Value, evaluated []bool) error {
	var branch *node
	if n.condition != nil {
		if branch = n.fallback; v.matches(n.condition, value, evaluated) {
			branch = n.then
		}
	}
	for _, group := range [...][]*node{{n.ref, v.dynamicTarget(n), branch}, n.allOf} {
		for _, part := range group {
			if part == nil {
				continue
			}
			if err := v.check(part, value, evaluated); err != nil {
				return err
			}
		}
	}
	if n.not != nil && v.matches(n.not, value, nil) {
		return v.fail(`the value matches the schema of "not"`)
	}
	// To find all evaluated members, anyOf must try every branch.
	enough := 1
	if evaluated != nil {
		enough = len(n.anyOf)
	}
	if n.anyOf != nil && v.count(n.anyOf, enough, value, evaluated) == 0 {
		return v.noBranch("anyOf", n.anyOf, value)
	}
	if n.oneOf == nil {
		return nil
	}
	switch v.count(n.oneOf, 2, value, evaluated) {
	case 0:
		return v.noBranch("oneOf", n.oneOf, value)
	case 2:
		return v.fail("the value matches more than one branch of oneOf")
	}
	return nil
}

func (v *validator) dynamicTarget(n *node) *node {
	if n.dynamicAnchor != nil && v.spend(len(v.scopes)/bytesPerStep) {
		for _, r := range v.scopes {
			if outer := r.dynamicAnchors[*n.dynamicAnchor]; outer != nil {
				return outer
			}
		}
	}
	return n.dynamicRef
}

// count returns how many branches match, up to enough.
func (v *validator) count(branches []*node, enough int, value *jsontree.Value, evaluated []bool) int {
	count := 0
	for i := 0; i < len(branches) && count < enough && v.fatal == nil; i++ {
		if v.matches(branches[i], value, evaluated) {
			count++
		}
	}
	return count
}

// noBranch explains a value that matches no branch. If only one branch has its type, as with a nullable object, the error
// comes from that branch and so names the field.
func (v *validator) noBranch(keyword string, branches []*node, value *jsontree.Value) error {
	if v.trials > 0 || v.fatal != nil {
		return errMismatch
	}
	candidates := slices.DeleteFunc(slices.Clone(branches), func(b *node) bool {
		for b.ref != nil && b.types == nil {
			b = b.ref
		}
		return !hasType(value, b.types)
	})
	if len(candidates) == 1 {
		if err := v.check(candidates[0], value, nil); err != nil {
			return err
		}
	}
	return v.fail("the value is %s that matches no branch of %s", value.Describe(), keyword)
}
