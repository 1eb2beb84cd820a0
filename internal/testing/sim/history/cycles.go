package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Edges between operations. An edge says which one comes first.
const (
	writeOrder = 1 << iota // they wrote neighbouring records of a partition
	writeRead              // one read what the other wrote
	process                // one process did them one after the other
	realtime               // one had ended when the other began
)

type edge struct{ to, kind int }

// cycles looks for operations that all come before each other. The graph has the operations that must have
// taken effect. For real time it also has a node for each moment at which one ended, in a chain, so that it has
// few edges.
func (c *checker) cycles(o Options) {
	n := len(c.ops)
	graph := make([][]edge, 2*n)
	join := func(from, to, kind int) {
		if from != to {
			graph[from] = append(graph[from], edge{to, kind})
		}
	}
	for _, p := range c.parts {
		last := -1
		for _, v := range p.order {
			w, ok := p.writer[v]
			if !ok || !c.committed(w) {
				continue
			}
			if last >= 0 {
				join(last, w, writeOrder)
			}
			last = w
			for _, r := range p.readers[v] {
				join(w, r, writeRead)
			}
		}
	}
	before := map[int]int{}
	var ended []int
	for i := range c.ops {
		if !c.committed(i) {
			continue
		}
		if b, ok := before[c.ops[i].Process]; ok {
			join(b, i, process)
		}
		before[c.ops[i].Process] = i
		if c.ops[i].Type == OK {
			ended = append(ended, i)
		}
	}
	slices.SortFunc(ended, func(a, b int) int { return cmp.Compare(c.ops[a].End, c.ops[b].End) })
	for k, i := range ended {
		join(i, n+k, realtime)
		if k > 0 {
			join(n+k-1, n+k, realtime)
		}
	}
	k := 0
	for i := range c.ops { // by their start
		for k < len(ended) && c.ops[ended[k]].End < c.ops[i].Start {
			k++
		}
		if k > 0 && c.committed(i) {
			join(n+k-1, i, realtime)
		}
	}
	look := func(name string, fails bool, kinds int) bool {
		all := components(graph, kinds)
		for _, s := range all {
			var names []string
			for _, i := range s {
				if i < n {
					names = append(names, c.name(i))
				}
			}
			slices.Sort(names)
			more := ""
			if len(names) > 5 {
				names, more = names[:5], fmt.Sprintf(" and %d more", len(names)-5)
			}
			c.report(name, fails, "each comes before the others: %s%s", strings.Join(names, ", "), more)
		}
		return len(all) > 0
	}
	// Each kind of edge is added only if there is no cycle without it.
	found := look("G0", false, writeOrder) || look("G0-process", false, writeOrder|process) || look("G0-realtime", false, writeOrder|process|realtime)
	reads := writeRead
	if o.WriteOrder {
		reads |= writeOrder
	}
	found = look("G1c", !o.WriteOrder, reads) || look("G1c-process", !o.WriteOrder, reads|process) || look("G1c-realtime", !o.WriteOrder, reads|process|realtime) || found
	if !found {
		look("PL-2-cycle-exists", false, writeOrder|writeRead|process|realtime)
	}
}

// components returns the strongly connected components with more than one node, by Tarjan's algorithm without
// recursion.
func components(graph [][]edge, kinds int) (found [][]int) {
	type visit struct{ node, next int }
	index, low, on := make([]int, len(graph)), make([]int, len(graph)), make([]bool, len(graph))
	var stack []int
	count := 0
	for root := range graph {
		if index[root] > 0 {
			continue
		}
		for path := []visit{{root, 0}}; len(path) > 0; {
			v := &path[len(path)-1]
			if v.next == 0 {
				count++
				index[v.node], low[v.node], on[v.node] = count, count, true
				stack = append(stack, v.node)
			}
			deeper := false
			for v.next < len(graph[v.node]) {
				e := graph[v.node][v.next]
				v.next++
				switch {
				case e.kind&kinds == 0:
				case index[e.to] == 0:
					path = append(path, visit{e.to, 0})
					deeper = true
				case on[e.to]:
					low[v.node] = min(low[v.node], index[e.to])
				}
				if deeper {
					break
				}
			}
			if deeper {
				continue
			}
			node := v.node
			if low[node] == index[node] {
				at := len(stack) - 1
				for stack[at] != node {
					at--
				}
				if len(stack)-at > 1 {
					found = append(found, slices.Clone(stack[at:]))
				}
				for _, i := range stack[at:] {
					on[i] = false
				}
				stack = stack[:at]
			}
			path = path[:len(path)-1]
			if len(path) > 0 {
				parent := path[len(path)-1].node
				low[parent] = min(low[parent], low[node])
			}
		}
	}
	return found
}
