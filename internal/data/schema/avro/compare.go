package avro

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/changes"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Changes compares the schemas by Avro's rules of schema resolution, with s as the reader and old as the writer. Paths look
// like Order.items[].price. Only breaking changes have names in Confluent's registry; the names of the others are ours.
func (s *Schema) Changes(old schema.Schema, o schema.Options) []schema.Change {
	writer, ok := old.(*Schema)
	if !ok {
		return changes.OtherType(old, s)
	}
	list := &changes.List{}
	c := comparison{list: list, results: map[pair]bool{}}
	c.trial = &comparison{list: list, results: map[pair]bool{}, silent: true}
	c.trial.trial = c.trial
	_, name := splitName(s.root.tag())
	c.compare(s.root, writer.root, name)
	list.Reserved(o, func(name string) bool {
		_, ok := s.root.index[name]
		return ok && s.root.kind == kindRecord
	})
	return list.Result()
}

type pair struct{ reader, writer *node }

type comparison struct {
	list    *changes.List
	results map[pair]bool // of named types; true while a pair is in progress, which ends recursion
	trial   *comparison   // tries the branches of unions
	silent  bool
}

// broken records a breaking change, and returns false as the verdict.
func (c *comparison) broken(rule, path, format string, args ...any) bool {
	if !c.silent {
		c.list.Add(true, rule, path, format, args...)
	}
	return false
}

func (c *comparison) note(rule, path, format string, args ...any) {
	if !c.silent {
		c.list.Add(false, rule, path, format, args...)
	}
}

// compare reports whether r can read what w wrote.
func (c *comparison) compare(r, w *node, path string) bool {
	if !c.list.Enter() {
		return false
	}
	defer c.list.Leave()
	switch {
	case r.kind == kindUnion || w.kind == kindUnion:
		return c.unions(r, w, path)
	case promotes(w.kind, r.kind):
		c.note("TYPE_PROMOTED", path, "The type changed from %s to %s.", w, r)
		return true
	case r.kind != w.kind:
		return c.broken("TYPE_MISMATCH", path, "The type %s cannot read old values of type %s. Keep the type, or add a new field.", r, w)
	}
	if r.logical != w.logical {
		c.note("LOGICAL_TYPE_CHANGED", path, "The logical type changed. Old values stay readable, but their meaning may differ.")
	}
	switch {
	case r.kind == kindArray:
		return c.compare(r.elem, w.elem, changes.Join(path, "[]"))
	case r.kind == kindMap:
		return c.compare(r.elem, w.elem, changes.Join(path, "{}"))
	case r.name == "":
		return true
	}
	ok, known := c.results[pair{r, w}]
	if !known {
		c.results[pair{r, w}] = true
		ok = c.named(r, w, path)
		c.results[pair{r, w}] = ok
	}
	return ok
}

func promotes(from, to kind) bool {
	return from >= kindInt && from < to && to <= kindDouble ||
		from == kindBytes && to == kindString || from == kindString && to == kindBytes
}

func (c *comparison) namesMatch(r, w *node) bool {
	namespace, reader := splitName(r.name)
	writerNamespace, writer := splitName(w.name)
	isWriter := func(alias string) bool {
		return alias == writer && namespace == writerNamespace || alias != writer && strings.TrimPrefix(alias, ".") == w.name
	}
	return reader == writer || c.list.Spend(len(r.aliases)) && slices.ContainsFunc(r.aliases, isWriter)
}

func (c *comparison) named(r, w *node, path string) bool {
	ok := c.namesMatch(r, w)
	switch {
	case !ok && c.silent:
		return false
	case !ok:
		c.broken("NAME_MISMATCH", path, "The %s %s was renamed to %s. Add the old name to its aliases.", r.kind, w, r)
	case r.name != w.name:
		c.note("NAME_CHANGED", path, "The %s %s was renamed to %s.", r.kind, w, r)
	}
	c.docs(r.doc, w.doc, path)
	switch {
	case r.kind == kindRecord:
		return c.fields(r, w, path) && ok
	case r.kind == kindEnum:
		return c.symbols(r, w, path) && ok
	case r.size != w.size:
		return c.broken("FIXED_SIZE_MISMATCH", path, "The size of %s changed from %d to %d. Keep the size.", r, w.size, r.size)
	}
	return ok
}

func (c *comparison) docs(r, w *jsontree.Value, path string) {
	if !c.silent && r.Str() != w.Str() {
		c.note("DOC_CHANGED", path, "The documentation changed.")
	}
}

func (c *comparison) fields(r, w *node, path string) bool {
	if !c.list.Spend(len(r.fields) + len(w.fields)) {
		return false
	}
	ok := true
	read := map[*field]bool{}
	for _, f := range r.fields {
		at := changes.Join(path, "."+f.name)
		switch old := c.writerField(f, w); {
		case old != nil:
			read[old] = true
			c.attributes(f, old, at)
			ok = c.compare(f.typ, old.typ, at) && ok
		case f.def == nil:
			ok = c.broken("READER_FIELD_MISSING_DEFAULT_VALUE", at,
				"The field %s has no default, and data written with the other schema lacks it. Give it a default.", f.name)
		default:
			c.note("FIELD_ADDED", at, "The field %s was added with a default.", f.name)
		}
	}
	for _, f := range w.fields {
		if !read[f] {
			c.note("FIELD_REMOVED", changes.Join(path, "."+f.name), "The field %s was removed.", f.name)
		}
	}
	return ok
}

func (c *comparison) writerField(f *field, w *node) *field {
	c.list.Spend(len(f.aliases))
	for _, name := range append([]string{f.name}, f.aliases...) {
		if i, ok := w.index[name]; ok {
			return w.fields[i]
		}
	}
	return nil
}

func (c *comparison) attributes(f, old *field, path string) {
	if c.silent {
		return
	}
	if f.name != old.name {
		c.note("FIELD_RENAMED", path, "The field %s was renamed to %s, with an alias.", old.name, f.name)
	}
	none := &jsontree.Value{Text: "none"}
	before, after := cmp.Or(old.def, none).String(), cmp.Or(f.def, none).String()
	if c.list.Spend((len(before)+len(after))/bytesPerStep) && before != after {
		c.note("DEFAULT_CHANGED", path, "The default changed from %s to %s.", before, after)
	}
	c.docs(f.doc, old.doc, path)
}

func (c *comparison) symbols(r, w *node, path string) bool {
	if !c.list.Spend(len(r.symbols) + len(w.symbols)) {
		return false
	}
	ok := true
	for _, s := range w.symbols {
		if _, kept := r.index[s]; !kept && r.def == nil {
			ok = c.broken("MISSING_ENUM_SYMBOLS", path, "The enum %s lacks the symbol %s. Add it, or give the enum a default.", r, s)
		} else if !kept {
			c.note("ENUM_SYMBOL_REMOVED", path, "The symbol %s was removed, and is read as %s.", s, r.def.Text)
		}
	}
	for _, s := range r.symbols {
		if _, existed := w.index[s]; !existed {
			c.note("ENUM_SYMBOL_ADDED", path, "The symbol %s was added.", s)
		}
	}
	return ok
}

func (c *comparison) unions(r, w *node, path string) bool {
	written := w.branches
	if w.kind != kindUnion {
		written = []*node{w}
	}
	ok := true
	used := map[*node]bool{}
	for _, old := range written {
		if r.kind != kindUnion {
			ok = c.compare(r, old, path) && ok
			continue
		}
		branch, readable := c.readerBranch(r, old)
		if !readable {
			ok = c.broken("MISSING_UNION_BRANCH", path, "No branch of the union %s can read old values of type %s. Keep that type.", r, old)
		}
		if branch != nil && !c.silent {
			used[branch] = true
			ok = c.compare(branch, old, path) && ok
		}
	}
	if !c.silent && c.list.Spend(len(r.branches)) {
		for _, b := range r.branches {
			if !used[b] {
				c.note("UNION_BRANCH_ADDED", path, "The type %s was added to the union.", b)
			}
		}
	}
	return ok
}

// readerBranch returns a branch that can read w. If there is none, it returns the branch with the same name, if any, because
// comparing that branch shows the field at fault.
func (c *comparison) readerBranch(union, w *node) (branch *node, readable bool) {
	if i, ok := union.index[w.tag()]; ok {
		if branch = union.branches[i]; c.trial.compare(branch, w, "") {
			return branch, true
		}
	}
	for _, b := range union.branches {
		if !c.list.Spend(1) {
			break
		}
		if b != branch && c.trial.compare(b, w, "") {
			return b, true
		}
	}
	return branch, false
}
