package service

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// maxTypos is the most letters in which a misspelled name differs from the intended one. With more, keys of the Java
// products that Klamm does not declare would count as misspelled.
const maxTypos = 2

// Knows reports whether the service takes a property of this name. A family may take a misspelled one too.
func (keys Keys) Knows(name string) bool {
	_, ok := keys.Explaining(name)
	return ok || keys.isAlias(name)
}

// Intended returns the key that was probably meant by a misspelled name. It returns "" if the name is right, or is not
// close to any key.
func (keys Keys) Intended(name string) string {
	key, known := keys.Explaining(name)
	if key.Name == name || known && key.Includes != nil || keys.isAlias(name) {
		return ""
	}

	if key.Nested {
		rest, _ := key.cutFamily(name)
		_, inner, _ := strings.Cut(rest, ".")
		if intended := keys.Intended(inner); intended != "" {
			return strings.TrimSuffix(name, inner) + intended
		}
		return ""
	}

	// A family that takes any name hides mistakes: offset.storage.* takes offset.storage.topc. So its names are compared too.
	best, least := "", maxTypos+1
	for _, other := range keys {
		for _, candidate := range other.candidates(name) {
			if candidate == name && other.matches(name) {
				return ""
			}

			if typos, ok := Typos(name, candidate); ok && typos < least && other.matches(candidate) {
				best, least = candidate, typos
			}
		}
	}

	return best
}

// Typos counts the letters in which a name differs from a key, and reports whether they are few enough for a
// misspelling. Case does not count, and neither does an underscore or a dash in place of a dot.
func Typos(name, key string) (typos int, few bool) {
	const lettersPerTypo = 3

	typos = config.Distance(fold(name), fold(key), maxTypos+1)
	return typos, typos <= min(maxTypos, len(key)/lettersPerTypo)
}

// NamesAfter returns a function for Key.Members, which lists what follows prefix in the names that have it.
func NamesAfter(prefix string, names func() []string) func() []string {
	return func() (rests []string) {
		for _, name := range names() {
			if rest, ok := strings.CutPrefix(name, prefix); ok {
				rests = append(rests, rest)
			}
		}
		return rests
	}
}

func (keys Keys) isAlias(name string) bool {
	return slices.ContainsFunc(keys, func(k Key) bool { return k.IsAlias != nil && k.IsAlias(name) })
}

// candidates returns the names of a key or a family that name may be a misspelling of.
func (k Key) candidates(name string) (names []string) {
	prefix, isFamily := strings.CutSuffix(k.Name, "*")
	if !isFamily {
		return []string{k.Name}
	}

	if k.Members != nil {
		for _, member := range k.Members() {
			names = append(names, prefix+member)
		}
		return names
	}

	// Only the prefix is known, so it replaces the first words of the name.
	words := strings.Split(name, ".")
	if k.Nested && len(words) < 3 { // it has no room for an id
		return nil
	}

	copy(words, strings.Split(strings.TrimSuffix(prefix, "."), "."))
	if corrected := strings.Join(words, "."); corrected != name {
		return []string{corrected}
	}
	return nil
}

func fold(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "_", "."), "-", ".")
}
